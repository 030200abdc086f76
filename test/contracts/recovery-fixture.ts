/** Requests of the root CA for a recovery, and its ceremony, on a mesh with real shares. */
import { expect } from "chai";
import { concat, getBytes, id, toUtf8Bytes } from "ethers";

import { domainSeparator } from "../../src/base/statements/eip712.js";
import { recoveryDigest } from "../../src/operator/mesh/recovery.js";
import { Generations__factory, Recovery__factory } from "../../typechain-types/index.js";
import type { CeremonyMesh, Member } from "./ceremony-fixture.js";
import { joinNewKeyCeremony, newKeysToAcknowledge, seatsUpTo } from "./rotation-fixture.js";

export const WINDOW = 86_400n;
export const Stage = { None: 0n, Requested: 1n, Cancelled: 2n, Begun: 3n, Expired: 4n } as const;

export async function contractsOf({ ceremony, anchor }: CeremonyMesh) {
  const generations = Generations__factory.connect(await ceremony.generations(), anchor.runner);
  return { generations, recovery: Recovery__factory.connect(await generations.recovery(), anchor.runner) };
}

export interface Asked {
  readonly number?: bigint;
  readonly generation?: bigint;
  readonly isCompromised?: boolean;
  readonly members?: readonly { readonly account: string; readonly operator: string }[];
}

/** Members in ascending order of account, with their operators from the genesis. */
export function named(mesh: CeremonyMesh, members: readonly Member[]) {
  return members
    .map((member) => ({ account: member.wallet.address, operator: id(`operator ${mesh.members.indexOf(member)}`) }))
    .toSorted((a, b) => (a.account.toLowerCase() < b.account.toLowerCase() ? -1 : 1));
}

/** A request with the last four candidates, and the root CA's signature. */
export async function signed(mesh: CeremonyMesh, asked: Asked = {}) {
  const { recovery } = await contractsOf(mesh);
  const members = named(mesh, mesh.members.slice(-4));
  const request = { number: 1n, generation: 1n, isCompromised: false, members, ...asked };
  const verifyingContract = getBytes(recovery.target as string);
  const separator = domainSeparator({ chainId: 31337n, verifyingContract, meshId: mesh.meshId });
  const signature = mesh.rootSign(recoveryDigest(request, separator));
  return [
    { ...request, members: request.members.map((member) => ({ ...member })) },
    signature.slice(0, 32),
    signature.slice(32),
  ] as const;
}

export async function passWindow({ chain }: CeremonyMesh): Promise<void> {
  await chain.networkHelpers.time.increase(WINDOW + 1n);
}

/** The requested members generate keys and take office. */
export async function takeOfficeByRecovery(mesh: CeremonyMesh): Promise<void> {
  const { generations } = await contractsOf(mesh);
  await joinNewKeyCeremony(mesh);
  const derived = await newKeysToAcknowledge(mesh);
  const { generation, epoch } = await mesh.groupKeys.office();
  const digest = mesh.activationDigest(derived, mesh.meshId, epoch + 1n, generation + 1n);
  const signature = mesh.sign(derived, seatsUpTo(mesh.quorum.t), digest);
  await expect(mesh.ceremony.activate(mesh.id, 1, derived.outcome, signature)).to.be.revertedWithCustomError(
    mesh.ceremony,
    "WrongCaller",
  );
  await expect(
    generations.activateRekey(mesh.id, 1, derived.outcome, signature, signature),
  ).to.be.revertedWithCustomError(generations, "NotARekey");
  await generations.activateRecovery(mesh.id, 1, derived.outcome, signature);
  mesh.incumbents = { seated: mesh.seated, derived, quorum: mesh.quorum };
}

/** The operator that a recovery assigns to a member whose own operator is taken. */
export function operatorOfRecovery(account: string): string {
  return concat([toUtf8Bytes("swarmkeep of"), account]);
}
