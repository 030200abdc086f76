/**
 * Compares a projection with the contracts' storage, using proofs under the state root of the final block that the
 * projection has reached. Nodes can prove only recent blocks, so a snapshot cannot be checked at its own block: the
 * later events are applied to it first.
 */
import { AbiCoder, keccak256 } from "ethers";

import { authorityDifference } from "./authority-check.js";
import { batchHash, policyHash } from "./fleet-hashes.js";
import { g1Bytes } from "./points.js";
import { toHex0x } from "../base/encoding/hex.js";
import { MeshReader } from "./mesh-reader.js";
import type { Places } from "./places.js";
import type { Projection } from "./projection.js";
import type { LedgerSource } from "./source.js";
import type { VerifiedHeader } from "./state-proof.js";
import { ATTESTATION_SLOTS } from "./attestation-slots.js";
import {
  ANCHOR_SLOTS,
  FLEET_SLOTS,
  OFFICE_SLOTS,
  RECOVERY_SLOTS,
  REVOCATION_SLOTS,
  bitsOf,
  stolenGeneration,
} from "./storage-layout.js";

/** geth proves at most 1,024 slots in one request. */
export const SLOTS_AT_ONCE = 512;

export interface StateCheck {
  readonly projection: Projection;
  readonly source: LedgerSource;
  readonly places: Places;
  readonly attestationLog: string | undefined;
  /** Skips comparing the revocation list or the batch list if it has more storage words than this. */
  readonly maximumWords?: number;
}

/**
 * Returns the first thing that differs, as the subject of a sentence; undefined if nothing does.
 * @throws LedgerError
 */
export async function stateDifference(check: StateCheck, block: VerifiedHeader): Promise<string | undefined> {
  const { projection, source, places, attestationLog, maximumWords = Infinity } = check;
  if (projection.genesis === undefined) return "the genesis";
  const keys = await new MeshReader(source, places).groupKeys(block);
  const { office } = projection;
  const names = ["generation", "epoch", "ceremony", "edKey", "verificationRoot"] as const;
  const isSame =
    office === undefined
      ? keys.epoch === 0n
      : names.every((name) => keys[name] === office[name]) && keys.blsKey === toHex0x(g1Bytes(office.blsKey));
  if (!isSame) return "the committee in office";

  const place = places.at(block.number);
  const { addresses } = place;
  const areUsable = projection.disabledKeys === undefined && projection.dissolution === undefined;
  if (areUsable === (await areDisabled(source, addresses.groupKeys, block))) return "the standing of the group keys";
  const inRegistry: Prove = (slots) => provenWords(source, addresses.fleets, slots, block);
  const inLog: Prove = (slots) => provenWords(source, attestationLog ?? "", slots, block);
  const [counters = 0n] = await inRegistry([FLEET_SLOTS.nextIndex]);
  const fleetIds = idsOf(bitsOf(counters, 96n, 64n), projection.fleets);
  const record =
    (await fleetDifference(projection, fleetIds, inRegistry)) ??
    (await grantDifference(projection, idsOf(bitsOf(counters, 64n, 32n), projection.grants), inRegistry)) ??
    (await batchDifference(projection, maximumWords, inRegistry)) ??
    (attestationLog === undefined ? undefined : await requirementDifference(projection, fleetIds, inLog));
  if (record !== undefined) return record;
  if (bitsOf(counters, 0n, 64n) !== projection.nextIndexAt(block.number)) return "the number of devices";
  const authority = await authorityDifference({
    projection,
    addresses,
    formerAnchors: places.all.slice(0, places.all.indexOf(place)).map((former) => former.addresses.anchor),
    prove: (address, slots) => provenWords(source, address, slots, block),
  });
  if (authority !== undefined) return authority;

  const count = projection.wordCountAt(block.number);
  if (count > maximumWords) return undefined;
  const words = Array.from({ length: count }, (_, word) => word);
  const { bitmap } = projection;
  const lists = [
    [addresses.revocations, REVOCATION_SLOTS.revoked, (word: number) => bitmap.at(word, block.number).revoked],
    [addresses.revocations, REVOCATION_SLOTS.held, (word: number) => bitmap.at(word, block.number).held],
    [attestationLog, ATTESTATION_SLOTS.held, (word: number) => bitmap.unattested(word)],
  ] as const;
  for (const [address, slotOf, expected] of lists) {
    if (address === undefined) continue;
    const proven = await provenWords(source, address, words.map(slotOf), block);
    // Members ignore hold releases made under an unauthenticated successor, so they may have more holds than the
    // contract.
    const mayHaveMore = address === attestationLog && !projection.attestation.isTrusted("holds");
    const word = words.find((one) =>
      mayHaveMore ? ((proven[one] ?? 0n) & ~expected(one)) !== 0n : proven[one] !== expected(one),
    );
    if (word !== undefined) return `word ${word} of the revocation list`;
  }
  return undefined;
}

/** Returns proven words of one contract. */
type Prove = (slots: readonly bigint[]) => Promise<bigint[]>;

/** Returns the ids that the contract has given out, and any others that the projection has. */
function idsOf(count: bigint, known: ReadonlyMap<bigint, unknown>): readonly bigint[] {
  return [...new Set([...Array.from({ length: Number(count) }, (_, i) => BigInt(i + 1)), ...known.keys()])];
}

/** Compares fleets by rehashing their values, because a forged snapshot could pair correct hashes with false values. */
async function fleetDifference({ fleets, grants }: Projection, ids: readonly bigint[], prove: Prove) {
  const records = await prove(ids.map(FLEET_SLOTS.fleet));
  const wrong = ids.find((id, i) => {
    const fleet = fleets.get(id);
    if (fleet === undefined) return records[i] !== 0n;
    const { grantId, batches } = fleet;
    return (
      fleet.fleetId !== id ||
      fleet.policyHash !== policyHash(fleet.policy) ||
      fleet.registrar !== grants.get(grantId)?.registrar ||
      batches.some(({ fleetId, batch }, position) => fleetId !== id || batch !== BigInt(position)) ||
      bitsOf(records[i] ?? 0n, 0n, 192n) !== BigInt(fleet.policyHash) ||
      bitsOf(records[i] ?? 0n, 192n, 32n) !== grantId ||
      bitsOf(records[i] ?? 0n, 224n, 32n) !== BigInt(batches.length)
    );
  });
  return wrong === undefined ? undefined : `fleet ${wrong}`;
}

/** Compares every grant, including grants without a fleet, such as grants of DNS names. */
async function grantDifference({ grants }: Projection, ids: readonly bigint[], prove: Prove) {
  const words = await prove(ids.map(FLEET_SLOTS.grant).flatMap((slot) => [slot, slot + 1n]));
  for (const [i, id] of ids.entries()) {
    const [record = 0n, scopesHash] = words.slice(2 * i, 2 * i + 2);
    const grant = grants.get(id);
    if (grant?.grantId !== id) return `grant ${id}`;
    // Members accept the signatures of a grant's registrar. If the projection missed a cancellation, which zeroes this
    // field, a stolen registrar key would keep its rights.
    if (bitsOf(record, 0n, 160n) !== BigInt(grant.registrar)) return `the registrar of grant ${id}`;
    if (BigInt(grant.registrar) === 0n) continue;
    const scopes = keccak256(AbiCoder.defaultAbiCoder().encode(["string[]"], [grant.scopes]));
    if (BigInt(scopes) !== scopesHash || bitsOf(record, 216n, 40n) !== grant.expiry) return `grant ${id}`;
  }
  return undefined;
}

async function batchDifference({ fleets }: Projection, maximum: number, prove: Prove) {
  const all = [...fleets.values()].flatMap(({ batches }) => batches);
  if (all.length > maximum) return undefined;
  const hashes = await prove(all.map(({ fleetId, batch }) => FLEET_SLOTS.batchHash(fleetId, batch)));
  const wrong = all.find((batch, i) => BigInt(batchHash(batch)) !== hashes[i]);
  return wrong && `batch ${wrong.batch} of fleet ${wrong.fleetId}`;
}

async function requirementDifference(projection: Projection, ids: readonly bigint[], prove: Prove) {
  const { attestation } = projection;
  const [decided = 0n, ...words] = await prove([ATTESTATION_SLOTS.decisions, ...ids.flatMap(ATTESTATION_SLOTS.policy)]);
  if (bitsOf(decided, 0n, 64n) !== attestation.validatorFleet) return "the fleet of attested validators";
  const wrong = ids.find((id, i) => {
    const { term = 0n, digest = 0n } = attestation.policyOf(id) ?? {};
    return bitsOf(words[2 * i] ?? 0n, 128n, 64n) !== term || words[2 * i + 1] !== BigInt(digest);
  });
  return wrong === undefined ? projection.partDifference() : `the appraisal policy of fleet ${wrong}`;
}

/** Whether the genesis is not final yet, as for validators that start right after it was sent. @throws LedgerError */
export async function isBeforeGenesis(check: StateCheck, block: VerifiedHeader): Promise<boolean> {
  if (check.projection.genesis !== undefined) return false;
  const words = await check.source.storage(check.places.first.addresses.anchor, ANCHOR_SLOTS.contracts, block);
  return words.every((word) => word === 0n);
}

/**
 * Whether the root CA and over a third of the committee have declared the keys in office stolen, or the mesh
 * was dissolved.
 * @throws LedgerError
 */
export async function areKeysStolen({ source, places }: Pick<StateCheck, "source" | "places">): Promise<boolean> {
  const block = await source.finalised();
  const { recovery, groupKeys } = places.at(block.number).addresses;
  if (await areDisabled(source, groupKeys, block)) return true;
  const [standing = 0n] = await source.storage(recovery, [RECOVERY_SLOTS.standing], block);
  const stolen = stolenGeneration(standing);
  return stolen !== undefined && stolen === (await new MeshReader(source, places).groupKeys(block)).generation;
}

async function areDisabled(source: LedgerSource, groupKeys: string, block: VerifiedHeader): Promise<boolean> {
  const [word = 0n] = await source.storage(groupKeys, [OFFICE_SLOTS.disabled], block);
  return bitsOf(word, 0n, 8n) === 1n;
}

export async function provenWords(
  source: LedgerSource,
  address: string,
  slots: readonly bigint[],
  block: VerifiedHeader,
): Promise<bigint[]> {
  const words: bigint[] = [];
  for (let at = 0; at < slots.length; at += SLOTS_AT_ONCE) {
    words.push(...(await source.storage(address, slots.slice(at, at + SLOTS_AT_ONCE), block)));
  }
  return words;
}
