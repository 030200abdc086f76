/** Moves of a mesh to other contracts: all steps separately, and a complete move. */
import { p256 } from "@noble/curves/nist.js";
import { AbiCoder, type Addressable, ZeroAddress, getBytes, hexlify, id, keccak256, solidityPacked } from "ethers";

import { releaseOf } from "../../src/ledger/release.js";
import {
  FAR,
  GROUP_SECRET,
  PARAMETERS,
  SCOPES,
  type Deployment,
  type Mesh,
  type Signer,
  blsSign,
  deployMesh,
  genesisOf,
  type officeOf,
  postHead,
  registrationOf,
  rootSign,
  secretOf,
  submit,
  word,
} from "./mesh.js";
import { HOLDERS, POLICY, mapOf } from "./shard-map-fixture.js";

/** Required number of members that register at the new contracts: the threshold of a committee of four. */
const ENOUGH = 3;

/** The first batch of the mesh that `use` returns. */
export const FIRST_BATCH = { fleetId: 1, batch: 0, manifestRoot: word(9), base: 0, count: 300 };

/** Registers member number `i` with the same keys at any place. */
export async function register(mesh: Mesh, i: number): Promise<void> {
  const member = mesh.members[i] as Signer;
  const registration = await registrationOf(mesh, member.address, secretOf(100n + BigInt(i)), 0x1000n + BigInt(i));
  await mesh.registry.connect(member).register(registration, { value: PARAMETERS.minimumStake });
}

/**
 * A mesh with data: six registered validators; fleet 1 with devices 0 to 299 and 768; fleet 2 with device 512; devices
 * 1 and 512 revoked, 2 held; three versions of fleet 1's shard map; a head.
 */
export async function use(mesh: Mesh): Promise<Mesh> {
  for (let i = 0; i < 6; i++) await register(mesh, i);
  const fleets = mesh.fleets.connect(mesh.registrar);
  await fleets.registerFleet(1, SCOPES, POLICY, word(9), 0, 300);
  await fleets.registerFleet(1, SCOPES, POLICY, word(10), 512, 1);
  await fleets.appendBatch(1, word(11), 768, 1);
  await revoke(mesh, [0, 2], [2n, 1n]);
  await mesh.revocations.connect(mesh.registrar).hold(FIRST_BATCH, [0], [4n]);
  const shards = mesh.shards.connect(mesh.registrar);
  const validFrom = BigInt(await mesh.on.networkHelpers.time.latest());
  for (const version of [1n, 2n, 3n]) {
    await shards.rotate(1, mapOf({ version, validFrom, validUntil: validFrom + 1_000_000n }), HOLDERS);
  }
  await shards.invalidate(1, 0, 2);
  await shards.limitScope(1, "grp:city", validFrom + 5_000n);
  await postHead(mesh, 3n);
  return mesh;
}

/** Revokes devices by a statement of the swarm. */
export async function revoke(mesh: Mesh, words: number[], masks: bigint[]): Promise<void> {
  const entriesHash = getBytes(keccak256(solidityPacked(["uint32[]", "uint256[]"], [words, masks])));
  const signature = await mesh.swarmSign(mesh.revocations, "Revocation", { entriesHash, reason: 1, expiry: FAR });
  await mesh.revocations.revoke(words, masks, 1, FAR, signature);
}

/** Gives a grant of 1,000 devices by a statement of the swarm. */
export async function giveGrant(
  mesh: Mesh,
  registrar: string,
  change: { scopes?: string[]; expiry?: bigint; indexes?: bigint } = {},
) {
  const salt = word(await mesh.fleets.grantCount());
  const grant = { registrar, scopes: SCOPES, indexes: 1_000n, candidates: 0n, expiry: FAR, salt, ...change };
  const scopesHash = getBytes(keccak256(AbiCoder.defaultAbiCoder().encode(["string[]"], [grant.scopes])));
  const { indexes, candidates, expiry } = grant;
  const values = { registrar: getBytes(registrar), scopesHash, indexes, candidates, expiry, salt: getBytes(salt) };
  return mesh.fleets.giveGrant(grant, await mesh.swarmSign(mesh.fleets, "Grant", values));
}

export async function cancelGrant(mesh: Mesh, grantId: bigint, expiry = FAR) {
  return mesh.fleets.cancelGrant(
    grantId,
    expiry,
    await mesh.swarmSign(mesh.fleets, "GrantCancellation", { grantId, expiry }),
  );
}

/** Transfers a fleet with `POLICY` by a statement of the swarm. */
export async function transferFleet(
  mesh: Mesh,
  fleetId: bigint,
  grantId: bigint,
  change: { decisions?: bigint; scopes?: string[]; policy?: typeof POLICY } = {},
) {
  const { decisions = await mesh.fleets.decisionCount(), scopes = SCOPES, policy = POLICY } = change;
  const signature = await mesh.swarmSign(mesh.fleets, "FleetTransfer", { fleetId, grantId, decisions, expiry: FAR });
  return mesh.fleets.transferFleet(fleetId, grantId, scopes, policy, decisions, FAR, signature);
}

export async function removeValidator(mesh: Mesh, account: string, replacement = ZeroAddress, expiry = FAR) {
  const values = { account: getBytes(account), replacement: getBytes(replacement), expiry };
  return mesh.registry.remove(account, replacement, expiry, await mesh.swarmSign(mesh.registry, "Removal", values));
}

/** Reports two heads of tick `number` that member `i` signed. */
export async function reportTwoHeads(mesh: Mesh, i: number, number: bigint) {
  const secret = secretOf(0x1000n + BigInt(i));
  const point = p256.getPublicKey(secret, false);
  const part = new Uint8Array(96);
  const vote = async (root: string) => {
    const rest = { words: 1n, issued: 1n, expires: 2n, blockNumber: 1n };
    const digest = await mesh.digest(mesh.revocations, "DrlHead", { number, root: getBytes(root), ...rest });
    const partialHash = keccak256(part);
    const values = { digest, partialHash: getBytes(partialHash) };
    const [r, s] = rootSign(secret, await mesh.digest(mesh.registry, "PartialEvidence", values));
    const types = ["uint64", "bytes32", "uint32", "uint64", "uint64", "uint64"];
    return {
      fields: AbiCoder.defaultAbiCoder().encode(types, [number, root, ...Object.values(rest)]),
      partialHash,
      r,
      s,
    };
  };
  return mesh.registry.connect(mesh.stranger).reportEquivocation({
    kind: 1,
    keyX: hexlify(point.subarray(1, 33)),
    keyY: hexlify(point.subarray(33)),
    first: await vote(word(1)),
    second: await vote(word(2)),
  });
}

/** Deploys the contracts to which `from` will move, before their genesis. */
export async function deploySuccessor(from: Mesh, deployment: Deployment = {}): Promise<Mesh> {
  return deployMesh(from.on, 1n, { from, isGenuine: true, ...deployment });
}

/** Submits the genesis of a place to which a mesh moves. */
export async function begin(next: Mesh, parameters: Partial<typeof PARAMETERS> = {}) {
  return submit(next, await genesisOf(next, parameters, { members: [], registrars: [] }));
}

/** Names `next` as the successor of `from`, by a statement of the swarm. */
export async function nameSuccessor(from: Mesh, next: { readonly anchor: Addressable }, expiry = FAR) {
  const named = {
    chainId: from.chainId,
    anchor: await next.anchor.getAddress(),
    meshId: from.meshId,
    expiry,
  };
  const values = { ...named, anchor: getBytes(named.anchor), meshId: getBytes(named.meshId) };
  return from.anchor.nameSuccessor(named, await from.swarmSign(from.anchor, "Successor", values));
}

/** Renews a naming by contracts of release 1, by a statement of the group key `secret`. */
export async function renewNaming(from: Mesh, next: Mesh, expiry = FAR - 1n, secret = GROUP_SECRET) {
  const anchor = getBytes(await next.anchor.getAddress());
  const values = { chainId: from.chainId, anchor, meshId: getBytes(from.meshId), expiry };
  return next.anchor.renewNaming(expiry, blsSign(secret, await from.digest(from.anchor, "Successor", values)));
}

/** Puts a committee into office at a successor, in the name of its key ceremony. */
export async function install({ on, ceremony, groupKeys }: Mesh, office: ReturnType<typeof officeOf>) {
  const address = await ceremony.getAddress();
  await on.networkHelpers.setBalance(address, 10n ** 20n);
  return groupKeys.connect(await on.ethers.getImpersonatedSigner(address)).setOffice(office);
}

/** Returns all batches of a place, in the order of their indexes. */
export async function batchesOf({ fleets }: Mesh) {
  const events = await fleets.queryFilter(fleets.filters.BatchAppended());
  return events.map(({ args }) => ({
    fleetId: args.fleetId,
    batch: args.batch,
    manifestRoot: args.manifestRoot,
    base: args.base,
    count: args.count,
  }));
}

/** Copies candidates, grants, batches, revocations, and the map and the limit of fleet 1. */
export async function adoptAll(from: Mesh, next: Mesh): Promise<void> {
  const by = next.stranger;
  await next.registry.connect(by).adopt(1_000);
  await next.fleets.connect(by).adoptGrants(1_000);
  await next.fleets.connect(by).adoptBatches(await batchesOf(from));
  await next.revocations.connect(by).adopt(0, 1_000);
  await next.shards.connect(by).adopt(1, [0]);
  if ((await releaseOf(await next.anchor.getAddress(), next.on.ethers.provider)) < 5) return;
  await next.shards.connect(by).adoptLimits(1, [id("grp:city")], []);
}

/** Lets t members of the committee of four send the same call. @returns the last transaction */
export async function confirm<T>(mesh: Mesh, send: (member: Signer) => Promise<T>): Promise<T> {
  await send(mesh.members[0] as Signer);
  await send(mesh.members[1] as Signer);
  return send(mesh.members[2] as Signer);
}

/** Completes all steps before the move itself. @param deployed by default new contracts of this source */
export async function prepare(from: Mesh, deployed?: Mesh): Promise<Mesh> {
  const next = deployed ?? (await deploySuccessor(from));
  await begin(next);
  await nameSuccessor(from, next);
  await adoptAll(from, next);
  for (let i = 0; i < ENOUGH; i++) await register(next, i);
  return next;
}

/** Completes a move. */
export async function move(from: Mesh, deployment?: Deployment): Promise<Mesh> {
  const next = await prepare(from, await deploySuccessor(from, deployment));
  await next.groupKeys.takeOver();
  return next;
}
