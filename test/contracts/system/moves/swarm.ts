/** Calls that need a signature of the group key. */
import { AbiCoder, ZeroAddress, ZeroHash, id, keccak256, solidityPacked } from "ethers";

import { FAR, SCOPES, blsPublicKey } from "../../mesh.js";
import { HOLDERS, POLICY, mapHash } from "../../shard-map-fixture.js";
import type { Actor, Moves } from "../actor.js";
import { addressOf } from "../place.js";
import { BATCH, anyDevice, anyGrant, entriesOf, nextMap } from "./registrar.js";

const abi = AbiCoder.defaultAbiCoder();

async function currentTick({ place: { anchor }, now }: Actor): Promise<bigint> {
  const { tickSeconds } = await anchor.parameters();
  // Contracts without a genesis have no parameters.
  return tickSeconds === 0n ? 0n : (BigInt(now) - (await anchor.start())) / tickSeconds;
}

export const SWARM_MOVES = {
  async "registry.admit"(a, { account = a.ownAccount() }) {
    const values = { account, operator: id(account), expiry: a.expiry() };
    const signature = await a.swarmSign("registry", "Admission", values);
    return a.place.registry.admit.populateTransaction(account, values.operator, values.expiry, signature);
  },
  async "registry.remove"(a, wish) {
    const [account, expiry] = [wish.account ?? (await a.anyAccount()), a.expiry()];
    const replacement = a.mostly(ZeroAddress, a.ownAccount(), await a.anyAccount());
    const signature = await a.swarmSign("registry", "Removal", { account, replacement, expiry });
    return a.place.registry.remove.populateTransaction(account, replacement, expiry, signature);
  },
  async "registry.admitDevice"(a) {
    const values = { account: a.sendAs(a.party.validators), index: anyDevice(a), expiry: a.expiry() };
    const signature = await a.swarmSign("registry", "DeviceAdmission", values);
    return a.place.registry.admitDevice.populateTransaction(BATCH, values.index, values.expiry, signature);
  },
  async "rotation.resize"(a, { number: seats = a.dice.pick([4n, 5n, 7n, 32n]) }) {
    const values = { seats, decision: (await a.place.rotation.decisions()) + 1n, expiry: a.expiry() };
    const signature = await a.swarmSign("rotation", "CommitteeResize", values);
    return a.place.rotation.resize.populateTransaction(seats, values.expiry, signature);
  },
  async "rotation.requestHandover"(a) {
    const epoch = await a.place.groupKeys.epoch();
    const values = { epoch: a.mostly(epoch, epoch + 1n), expiry: a.expiry() };
    const signature = await a.swarmSign("rotation", "Handover", values);
    return a.place.rotation.requestHandover.populateTransaction(values.epoch, values.expiry, signature);
  },
  async "rotation.postBeacon"(a) {
    const { epoch, blockNumber, prevrandao } = await a.place.rotation.turn();
    const values = { epoch, previous: await a.place.rotation.lastBeacon(), blockNumber, prevrandao };
    return a.place.rotation.postBeacon.populateTransaction(epoch, await a.swarmSign("rotation", "Beacon", values));
  },
  async "rotation.followAttestations"(a) {
    const values = { fleetId: 1, decision: 1, expiry: a.expiry() };
    const signature = await a.swarmSign(a.from as `0x${string}`, "AttestedValidators", values);
    return a.place.rotation.followAttestations.populateTransaction(1, 1, values.expiry, signature);
  },
  async "generations.startRekey"(a) {
    const [generation, expiry] = [(await a.place.groupKeys.generation()) + 1n, a.expiry()];
    const values = { generation, ceremony: await a.place.ceremony.current(), expiry };
    const signature = await a.swarmSign("generations", "RekeyAfter", values);
    return a.place.generations.startRekey.populateTransaction(generation, expiry, signature);
  },
  async "recovery.cancelRecovery"(a) {
    const { number } = await a.place.recovery.standing();
    const signature = await a.swarmSign("recovery", "RecoveryCancellation", { number });
    return a.place.recovery.cancelRecovery.populateTransaction(number, signature);
  },
  async "anchor.nameSuccessor"(a, { successor }) {
    const anchor = successor ?? a.dice.pick(a.world.places);
    const here = { chainId: 31337n, anchor: addressOf(anchor.anchor), meshId: await a.place.anchor.meshId() };
    const others = [{ chainId: 100n }, { anchor: a.party.sender }, { meshId: a.dice.word() }];
    const next = { ...here, ...(successor ? {} : a.dice.pick([{}, ...others])), expiry: a.expiry() };
    return a.place.anchor.nameSuccessor.populateTransaction(next, await a.swarmSign("anchor", "Successor", next));
  },
  async "anchor.renewNaming"(a) {
    const { anchor } = a.place;
    const values = { chainId: 31337n, anchor: addressOf(anchor), meshId: await anchor.meshId(), expiry: a.expiry() };
    return anchor.renewNaming.populateTransaction(values.expiry, await a.swarmSign("anchor", "Successor", values));
  },
  async "anchor.cancelRootReplacement"(a) {
    const values = { request: (await a.place.anchor.waitingRoot()).request, expiry: a.expiry() };
    const signature = await a.swarmSign("anchor", "RootCancellation", values);
    return a.place.anchor.cancelRootReplacement.populateTransaction(values.expiry, signature);
  },
  async "fleets.giveGrant"(a, { account: registrar = a.dice.pick(a.party.registrars) }) {
    const terms = { registrar, indexes: 100_000n, candidates: 2n, expiry: FAR, salt: a.dice.word() };
    const scopesHash = keccak256(abi.encode(["string[]"], [SCOPES]));
    const signature = await a.swarmSign("fleets", "Grant", { ...terms, scopesHash });
    return a.place.fleets.giveGrant.populateTransaction({ ...terms, scopes: SCOPES }, signature);
  },
  async "fleets.cancelGrant"(a, { number }) {
    const values = { grantId: number ?? (await anyGrant(a)), expiry: a.expiry() };
    const signature = await a.swarmSign("fleets", "GrantCancellation", values);
    return a.place.fleets.cancelGrant.populateTransaction(values.grantId, values.expiry, signature);
  },
  async "fleets.transferFleet"(a, { number }) {
    const { fleets } = a.place;
    const [grantId, decisions, expiry] = [number ?? (await anyGrant(a)), await fleets.decisionCount(), a.expiry()];
    const signature = await a.swarmSign("fleets", "FleetTransfer", { fleetId: 1, grantId, decisions, expiry });
    return fleets.transferFleet.populateTransaction(1, grantId, SCOPES, POLICY, decisions, expiry, signature);
  },
  async "revocations.revoke"(a, { number = anyDevice(a) }) {
    const [entries, expiry] = [entriesOf(number), a.expiry()];
    const entriesHash = keccak256(solidityPacked(["uint32[]", "uint256[]"], entries));
    const signature = await a.swarmSign("revocations", "Revocation", { entriesHash, reason: 1, expiry });
    return a.place.revocations.revoke.populateTransaction(...entries, 1, expiry, signature);
  },
  async "revocations.postHead"(a) {
    const number = (await currentTick(a)) + a.mostly(0n, 1_000_000n);
    const head = { number, root: a.dice.word(), words: 2, issued: a.now, expires: a.now + 1_800, blockNumber: 1 };
    return a.place.revocations.postHead.populateTransaction(head, await a.swarmSign("revocations", "DrlHead", head));
  },
  async "revocations.postCheckpoint"(a) {
    const checkpoint = { number: await currentTick(a), blockNumber: 1, blockHash: a.dice.word() };
    const signature = await a.swarmSign("revocations", "Checkpoint", checkpoint);
    return a.place.revocations.postCheckpoint.populateTransaction(checkpoint, signature);
  },
  async "shards.rotateBySwarm"(a) {
    const [subject, expiry] = [a.dice.pick([0n, anyDevice(a) + 1n]), a.expiry()];
    const map = await nextMap(a, subject);
    const values = { fleetId: 1, subject, mapHash: mapHash(map, HOLDERS), expiry };
    const signature = await a.swarmSign("shards", "ShardMapRoot", values);
    return a.place.shards.rotateBySwarm.populateTransaction(1, subject, map, HOLDERS, expiry, signature);
  },
  async "attestations.append"(a) {
    const log = a.place.attestations;
    const last = await log.head();
    const [number, root] = [last.number + 1n, a.dice.word()];
    const values = { number, previousHead: last.digest, root, records: 1, deadlines: ZeroHash, policyBlock: 1 };
    const signature = await a.swarmSign("attestations", "AttestationBatch", values);
    return log.append.populateTransaction(number, last.digest, root, 1, ZeroHash, 1, signature);
  },
  async "attestations.requireAttestedValidators"(a, { number: fleetId = a.dice.pick([0n, 1n]) }) {
    const log = a.place.attestations;
    const values = { fleetId, decision: (await log.decisions()) + 1n, expiry: a.expiry() };
    const signature = await a.swarmSign("attestations", "AttestedValidators", values);
    return log.requireAttestedValidators.populateTransaction(fleetId, values.expiry, signature);
  },
  async "directory.changeRecords"(a) {
    const last = await a.place.directory.directoryOf(ZeroHash);
    const [version, previousRoot, root] = [last.version + 1n, last.rootPrefix.padEnd(66, "0"), a.dice.word()];
    const values = { customer: ZeroHash, version, previousRoot, root, recordsHash: keccak256("0x80") };
    const signature = await a.swarmSign("directory", "KeyDirectoryRoot", values);
    return a.place.directory.changeRecords.populateTransaction(
      ZeroHash,
      version,
      previousRoot,
      root,
      "0x80",
      signature,
    );
  },
  async "credentials.setKey"(a) {
    const point = blsPublicKey(a.dice.secret());
    const keyHash = keccak256(abi.encode(["uint256[4][3]"], [[point, point, point].map(Object.values)]));
    const number = (await a.place.credentials.newest()).number + 1n;
    const values = { number, epoch: await a.world.home.groupKeys.epoch(), keyHash, dealingsHash: ZeroHash };
    const signature = await a.swarmSign("credentials", "CredentialKey", values);
    return a.place.credentials.setKey.populateTransaction(
      number,
      { x: point, y: point, z: point },
      ZeroHash,
      signature,
    );
  },
} satisfies Moves;
