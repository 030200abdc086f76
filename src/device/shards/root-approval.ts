/**
 * Asks holders which master has signed a root, and members whether their operators have approved a master or an owner
 * (docs/protocol/shards.md, section 11). A signed map is not enough, since the registrar's account alone can post one.
 */
import { randomBytes } from "node:crypto";

import { SwarmkeepError } from "../../base/runtime/errors.js";
import { retry } from "../../base/runtime/retry.js";
import type { CommitteeMember } from "../../ca/core/committee-list.js";
import { coseStatementDigest } from "../../committee/core/evidence.js";
import { GatherError } from "../../committee/core/gather.js";
import { QUESTION_NONCE_LENGTH, approvalToSign, type masterNotApproved } from "../../shards/core/master-approval.js";
import { SHARD_PATH } from "../../shards/core/paths.js";
import type { ShardMapTerms } from "../../shards/core/shard-map.js";
import type { ShardContext } from "../../shards/keys/derivation.js";
import { firstGood } from "../../shards/keys/first-good.js";
import { holdersOf } from "../../shards/keys/placement.js";
import type { FetchShard } from "../../shards/keys/reconstruct.js";
import { masterOfRoot, rootSignatureId } from "../../shards/keys/root-signature.js";
import { askPartial, lied } from "../mesh/member-answers.js";
import { isCrowded, isReadySoon, judgeFailures, tooFewAnswers } from "../mesh/refusals.js";
import type { DeviceShardsOptions } from "./shards-interface.js";

/** Members may hand over to the next committee for a short time. */
const ATTEMPTS = 5;
const RETRY_MILLISECONDS = 1_000;

/** Returns the public key of the master that has signed a root; undefined if no holder shows such a signature. */
export function signerOfRoot(
  root: Uint8Array,
  context: ShardContext,
  { holders, replicas }: ShardMapTerms,
  fetch: FetchShard,
  signal: AbortSignal = new AbortController().signal,
): Promise<Uint8Array | undefined> {
  const id = rootSignatureId(context);
  return firstGood(holdersOf(id, holders, replicas), signal, async (holder) => {
    const signed = await fetch(holder, id);
    return signed && masterOfRoot(root, context, signed);
  }).catch((error: unknown) => (error instanceof GatherError ? undefined : Promise.reject(error)));
}

/**
 * Checks that more than f members confirm the approval of a master's key or an owner's fingerprint.
 * @throws the result of `refusal` if more than f members deny it, and otherwise SwarmkeepError `too-few-validators`
 */
export async function expectApproved(
  master: Uint8Array,
  fleetId: number,
  { store, mesh, checks, clock }: DeviceShardsOptions,
  refusal: typeof masterNotApproved,
  signal: AbortSignal | undefined,
): Promise<void> {
  const question = Buffer.concat([master, randomBytes(QUESTION_NONCE_LENGTH)]);
  const message = approvalToSign(store.provisioning.meshId, fleetId, question);
  const signed = { message, digest: coseStatementDigest(message) };
  const request = { path: `${SHARD_PATH.master}/${fleetId}`, body: async () => question, signed };
  // The connection is no proof: it may rest on a channel key, which the registrar has too.
  const ask = async (member: CommitteeMember, stop: AbortSignal): Promise<void> => {
    const partial = await askPartial(mesh, member, { ...request, signal: stop }, checks);
    if (!checks.bls.verify(member.blsKey, message, partial)) throw lied(member, "an invalid partial signature");
  };
  /** At most f members lie, and a new committee signs its list only after it has taken office. */
  const isListOutdated = ({ failures }: GatherError<unknown>): boolean =>
    failures.filter(({ error }) => error instanceof SwarmkeepError && error.code === "bad-answer").length >
    mesh.quorum.f;
  const delayAfter = async (error: unknown): Promise<number | undefined> => {
    if (!(error instanceof GatherError)) return undefined;
    // A handover gives each member a new share, which the stored committee list cannot verify.
    if (await mesh.refresh([], signal)) return 0;
    return isListOutdated(error) || isReadySoon(error) || isCrowded(error) ? RETRY_MILLISECONDS : undefined;
  };
  try {
    await retry(() => mesh.ask(mesh.quorum.f + 1, ask, { signal }), { attempts: ATTEMPTS, signal, clock, delayAfter });
  } catch (error) {
    if (!(error instanceof GatherError)) throw error;
    // The refusal is an alarm of theft, which an outage must not raise.
    if (isListOutdated(error) || judgeFailures(error, mesh.quorum, 0).next !== "give-up") throw tooFewAnswers(error);
    throw refusal(fleetId, `fewer than ${error.needed} members confirm that it is approved`, error);
  }
}
