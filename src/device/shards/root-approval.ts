/**
 * Decides whether a device may give up its root for another (docs/protocol/shards.md, section 11). A signed map is not
 * enough, since the registrar's account alone can post one.
 */
import { randomBytes } from "node:crypto";

import type { CommitteeMember } from "../../ca/core/committee-list.js";
import { coseStatementDigest } from "../../committee/core/evidence.js";
import { GatherError } from "../../committee/core/gather.js";
import { QUESTION_NONCE_LENGTH, approvalToSign, masterNotApproved } from "../../shards/core/master-approval.js";
import { SHARD_PATH } from "../../shards/core/paths.js";
import type { ShardMapTerms } from "../../shards/core/shard-map.js";
import type { ShardContext } from "../../shards/keys/derivation.js";
import { firstGood } from "../../shards/keys/first-good.js";
import { holdersOf } from "../../shards/keys/placement.js";
import type { FetchShard } from "../../shards/keys/reconstruct.js";
import { masterOfRoot, rootSignatureId } from "../../shards/keys/root-signature.js";
import { askPartial, lied } from "../mesh/member-answers.js";
import type { Mesh } from "../mesh/mesh.js";
import type { SigningChecks } from "../mesh/swarm-signing.js";

interface Access {
  readonly mesh: Mesh;
  readonly checks: SigningChecks;
  readonly fetch: FetchShard;
  readonly signal: AbortSignal | undefined;
}

/**
 * Checks that a root is signed by a master that the operators of more than f members have approved for the fleet.
 * @throws SwarmkeepError `master-not-approved`
 */
export async function expectApprovedRoot(
  root: Uint8Array,
  context: ShardContext,
  { fleetId, holders, replicas }: ShardMapTerms,
  { mesh, checks, fetch, signal = new AbortController().signal }: Access,
): Promise<void> {
  const id = rootSignatureId(context);
  const master = await firstGood(holdersOf(id, holders, replicas), signal, async (holder) => {
    const signed = await fetch(holder, id);
    return signed && masterOfRoot(root, context, signed);
  }).catch((error: unknown) => {
    const reason = "no holder has shown its signature on this device's root";
    throw error instanceof GatherError ? masterNotApproved(fleetId, reason, error) : error;
  });
  await expectApproved(master, { meshId: context.meshId, fleetId }, { mesh, checks, signal }, masterNotApproved);
}

/** Checks that more than f members confirm the approval of a master's key or an owner's fingerprint. */
export async function expectApproved(
  master: Uint8Array,
  { meshId, fleetId }: { readonly meshId: Uint8Array; readonly fleetId: number },
  { mesh, checks, signal }: Omit<Access, "fetch">,
  refusal: typeof masterNotApproved,
): Promise<void> {
  const question = Buffer.concat([master, randomBytes(QUESTION_NONCE_LENGTH)]);
  const message = approvalToSign(meshId, fleetId, question);
  const signed = { message, digest: coseStatementDigest(message) };
  const request = { path: `${SHARD_PATH.master}/${fleetId}`, body: async () => question, signed };
  // The connection is no proof: it may rest on a channel key, which the registrar has too.
  const ask = async (member: CommitteeMember, stop: AbortSignal): Promise<void> => {
    const partial = await askPartial(mesh, member, { ...request, signal: stop }, checks);
    if (!checks.bls.verify(member.blsKey, message, partial)) throw lied(member, "an invalid partial signature");
  };
  const needed = mesh.quorum.f + 1;
  await mesh.ask(needed, ask, { signal }).catch((error: unknown) => {
    const reason = `fewer than ${needed} members confirm that it is approved`;
    throw error instanceof GatherError ? refusal(fleetId, reason, error) : error;
  });
}
