/**
 * Describes the state in a snapshot by events that lead to it, so that all views fill their tables from a snapshot as
 * they do from the chain. Each event has its real block if the snapshot knows it, and otherwise the block in which the
 * mesh was founded.
 */
import { type ParamType, ZeroAddress, ZeroHash, toBeHex } from "ethers";

import { AttestationLogState } from "../attestation/ledger/attestation-log-state.js";
import { WEIGHT } from "../base/statements/sortition.js";
import { INTERFACES } from "../ledger/contracts.js";
import type { LedgerEvent } from "../ledger/events.js";
import { MeshRecords } from "../ledger/mesh-records.js";
import type { Projection } from "../ledger/projection.js";
import type { LedgerLog } from "../ledger/source.js";
import { WORD_BITS } from "../ca/core/drl.js";
import { ShardMapState } from "../shards/ledger/shard-map-state.js";
import type { MeshContracts } from "./decoding.js";

type Values = Readonly<Record<string, unknown>>;
/** A synthetic event. Arguments that `args` omits are encoded as zero. */
type Fact = readonly [contract: LedgerEvent["contract"], name: LedgerEvent["name"], args: object, block?: number];

/** The ledger state modules that `logsOfState` reads. */
export const SHOWN_PARTS = [MeshRecords, ShardMapState, AttestationLogState] as const;

/**
 * Returns logs in the order of their blocks, without a transaction.
 * @param last the block of the state
 */
export function logsOfState(projection: Projection, addresses: MeshContracts, last: number): LedgerLog[] {
  const { genesis } = projection;
  if (genesis === undefined) return [];
  const facts: Fact[] = [
    ["anchor", "GenesisAccepted", { ...genesis, contracts: addresses }],
    ...candidates(projection),
    ...fleets(projection),
    ...keys(projection),
    ...listings(projection, last),
    ...shardMaps(projection),
    ...service(projection, last),
  ];
  const dated = facts.map((fact) => ({ fact, blockNumber: Math.max(genesis.blockNumber, fact[3] ?? 0) }));
  const counts = new Map<number, number>();
  return dated
    .toSorted((a, b) => a.blockNumber - b.blockNumber)
    .flatMap(({ fact: [contract, name, args], blockNumber }) => {
      const [address, event] = [addresses[contract], INTERFACES[contract].getEvent(name)];
      if (address === undefined || event === null) return [];
      const logIndex = counts.get(blockNumber) ?? 0;
      counts.set(blockNumber, logIndex + 1);
      const encoded = INTERFACES[contract].encodeEventLog(event, valuesOf(event.inputs, args));
      const place = { blockNumber, blockHash: ZeroHash, transactionHash: ZeroHash, logIndex };
      return [{ address: address.toLowerCase(), ...encoded, ...place }];
    });
}

function valuesOf(inputs: readonly ParamType[], args: object): unknown[] {
  return inputs.map(({ name, baseType }) => (args as Values)[name] ?? zeroOf(baseType));
}

function zeroOf(type: string): unknown {
  return { address: ZeroAddress, bytes32: ZeroHash }[type] ?? 0;
}

function* candidates(projection: Projection): Generator<Fact> {
  for (const [rank, member] of projection.members().entries()) {
    const { account, operator, contact, state, jailedUntil } = member;
    yield ["registry", "ValidatorAdmitted", { account, operator: operator || ZeroHash }];
    if (contact !== undefined) yield ["registry", "ValidatorRegistered", { ...member, ...contact }];
    if (jailedUntil !== 0n) yield ["registry", "Jailed", { account, until: jailedUntil }];
    if (state === "exiting") yield ["registry", "ExitStarted", member];
    if (state === "exited") yield ["registry", "StakeWithdrawn", { account }];
    yield ["rotation", "WeightChanged", { rank, account, weight: projection.rotation.weightOf(rank) }];
  }
  const { seats } = projection.rotation;
  if (seats !== undefined) yield ["rotation", "CommitteeResized", { seats }];
}

function* fleets(projection: Projection): Generator<Fact> {
  for (const grant of projection.grants.values()) yield ["fleets", "GrantGiven", grant];
  for (const fleet of projection.fleets.values()) {
    yield ["fleets", "FleetRegistered", fleet];
    for (const batch of fleet.batches) yield ["fleets", "BatchAppended", batch, batch.blockNumber];
  }
  for (const policy of projection.stateOf(AttestationLogState).save().policies.values()) {
    yield ["attestations", "PolicyChanged", policy];
  }
}

function* keys(projection: Projection): Generator<Fact> {
  const { takeovers, successor, successorNamedIn } = projection;
  const { generationBlocks } = projection.stateOf(MeshRecords);
  for (const [generation, block] of generationBlocks) {
    const isRecent = takeovers.some(({ office }) => office.generation === generation);
    if (!isRecent) yield ["groupKeys", "OfficeTaken", projection.generation(generation) ?? {}, block];
  }
  for (const events of projection.ceremonies.values()) {
    for (const { name, args, blockNumber } of events) yield ["ceremony", name, args, blockNumber];
  }
  for (const { office, blockNumber } of takeovers) yield ["groupKeys", "OfficeTaken", office, blockNumber];
  for (const [generation, certificate] of projection.certificates) {
    yield ["anchor", "KeysCertified", { generation, certificate }, generationBlocks.get(generation) ?? 0];
  }
  for (const [generation, link] of projection.successions) {
    yield ["generations", "KeysSucceeded", link, generationBlocks.get(generation) ?? 0];
  }
  for (const change of projection.rootChanges)
    yield ["anchor", "isSpare" in change ? "RootReplaced" : "RootRenewed", change, 0];
  if (successor !== undefined) yield ["anchor", "SuccessorNamed", successor, successorNamedIn ?? 0];
  const { disabledKeys, dissolution } = projection;
  if (disabledKeys !== undefined) yield ["groupKeys", "KeysDisabled", { generation: disabledKeys }];
  if (dissolution !== undefined) yield ["anchor", "Dissolved", dissolution, dissolution.blockNumber];
}

function* listings(projection: Projection, last: number): Generator<Fact> {
  const { bitmap, latestHead, latestCheckpoint } = projection;
  for (const word of bitmap.touchedWords()) {
    const { fleetId = 0n } = projection.batchOf(BigInt(word * WORD_BITS)) ?? {};
    const { held } = bitmap.at(word, last);
    const groups = new Map<string, { readonly fact: Fact; mask: bigint }>();
    for (const { bit, since } of bitmap.listedSince(word, last)) {
      const [index, mask] = [word * WORD_BITS + bit, 1n << BigInt(bit)];
      const own: Fact[] = [];
      if (bitmap.isRevoked(index)) own.push(["revocations", "Revoked", { reason: bitmap.reasonOf(index) }, since]);
      if ((held & mask) !== 0n) own.push(["revocations", "Held", heldBy(projection, fleetId), since]);
      if (bitmap.isUnattested(index)) own.push(["attestations", "AttestationHeld", {}, since]);
      for (const fact of own) {
        const key = `${fact[1]} ${since} ${bitmap.reasonOf(index)}`;
        groups.set(key, { fact, mask: (groups.get(key)?.mask ?? 0n) | mask });
      }
    }
    for (const { fact, mask } of groups.values()) {
      const entries = toBeHex(word, 4) + toBeHex(mask, 32).slice(2);
      // Use a non-zero digest, because zero marks an entry that was copied during a move.
      yield [fact[0], fact[1], { ...fact[2], digest: toBeHex(1, 32), entries }, fact[3] ?? 0];
    }
  }
  if (latestHead !== undefined) yield ["revocations", "HeadPosted", latestHead, last];
  if (latestCheckpoint !== undefined) yield ["revocations", "CheckpointPosted", latestCheckpoint, last];
}

function heldBy({ fleets: all }: Projection, fleetId: bigint): object {
  return { fleetId, registrar: all.get(fleetId)?.registrar };
}

function* shardMaps(projection: Projection): Generator<Fact> {
  const book = projection.stateOf(ShardMapState);
  for (const { fleetId, subject, map, holders, invalidated } of book.all()) {
    yield ["shards", "MapRotated", { fleetId, subject, terms: map, holders }];
    if (invalidated) yield ["shards", "MapInvalidated", { fleetId, subject, version: map.version }];
  }
  const { scopes, devices } = book.save();
  for (const [fleetId, limits] of scopes) {
    for (const [scope, all] of limits)
      for (const until of all) yield ["shards", "ScopeLimited", { fleetId, scope, until }];
  }
  for (const [fleetId, limits] of devices) {
    for (const [index, all] of limits)
      for (const until of all) yield ["shards", "DeviceLimited", { fleetId, index, until }];
  }
  for (const offer of projection.stateOf(MeshRecords).offers.values()) yield ["shards", "HolderAdded", offer];
}

function* service(projection: Projection, last: number): Generator<Fact> {
  const { measurement, rewards } = projection;
  for (const { result, reports: _, ...round } of measurement.rounds.values()) {
    yield ["measurement", "RoundOpened", round, result?.settledIn ?? last];
    if (result !== undefined) yield ["measurement", "RoundSettled", { ...round, ...result }, result.settledIn];
  }
  const paid = rewards.unallotted + rewards.totalOwed + rewards.totalClaimed;
  if (paid > 0n) yield ["rewards", "PaidIn", { amount: paid, unallotted: paid }];
  for (const { account } of projection.members()) {
    for (const credit of measurement.creditsOf(account)) {
      yield ["reputation", "Credited", { ...credit, account }, credit.blockNumber];
    }
    const score = measurement.scoreOf(account);
    if (score !== (measurement.creditsOf(account).at(-1)?.score ?? WEIGHT.neutral)) {
      yield ["reputation", "ScoreAdopted", { account, score }, last];
    }
    const { earned, owed } = rewards.earningsOf(account);
    if (earned > 0n) yield ["rewards", "Earned", { account, epoch: rewards.lastEpoch, amount: earned }, last];
    if (earned > owed) yield ["rewards", "Claimed", { account, amount: earned - owed }, last];
  }
}
