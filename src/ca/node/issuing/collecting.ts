/**
 * Collects an X.509 certificate from the committee for a client of EST, CoAP or ACME. This member chooses the serial
 * and start time, and tries others if the signers report that its choice conflicts with what they have signed. The two
 * values are called a slot. A signer that has signed a request is "bound": it refuses the same request with another
 * slot.
 */
import { HttpError } from "../../../base/net/error-body.js";
import { SwarmkeepError } from "../../../base/statements/errors.js";
import { agreedByMoreThan } from "../../../base/statements/quorum.js";
import { PATH } from "../../../committee/core/api.js";
import { GatherError, gather } from "../../../committee/core/gather.js";
import { type FrostKind, encodeFrostCommitRequest } from "../../../committee/core/member-messages.js";
import {
  type FrostSigning,
  type FrostTopicAnswer,
  collectSignature,
  judgeOwnRequest,
} from "../../../committee/node/published.js";
import { signedBySwarm } from "../../core/x509/x509-authority.js";
import { type CertificateSlot, RETRY_RULE, isUsedError, slotIn, slotKey } from "./certificate-slot.js";
import { tooFewToSign } from "./too-few.js";

/** Limit for the serials that are tried in a row. */
const MAXIMUM_SERIALS = 8;

export interface CollectionRequest {
  readonly kind: FrostKind;
  /** The slot for a new certificate. */
  readonly slot: CertificateSlot;
  /** Encodes the request that is forwarded to the signers. */
  readonly encode: (slot: CertificateSlot) => Uint8Array;
  /** Set if the signers bind the request to one slot, so that a client that repeats it gets the same certificate. */
  readonly repeatable?: {
    /** The slot with which this member has signed the request before, if any. */
    readonly ownSlot: CertificateSlot | undefined;
    /** Builds the TBSCertificate of a forwarded request which only the other members can sign. */
    readonly messageIfAbstaining: (request: Uint8Array) => Uint8Array;
  };
}

interface Attempt {
  readonly slot: CertificateSlot;
  /** One of `RETRY_RULE`. */
  readonly rule: number;
  /** Counts the serials that were tried with this start time, including this one. */
  readonly serials: number;
  /**
   * Where the slot comes from, in the order in which they are tried: this member's own choice, a new choice after the
   * signers' reports, the slot that more than f signers have named, and the spare one. Except with the first, the others
   * sign alone if this member cannot.
   */
  readonly basis: "own" | "reports" | "agreed" | "spare";
}

type Outcome =
  | { readonly kind: "signed"; readonly certificate: Uint8Array }
  /**
   * A signer has used the serial for another certificate. `mustRelease` means that other signers are already bound to
   * this failed slot, and must be allowed to sign the request with the next one.
   */
  | { readonly kind: "serialTaken"; readonly next: number; readonly mustRelease: boolean }
  /** Members have signed this request before. `slots` has one entry for each of them. */
  | { readonly kind: "boundTo"; readonly slots: readonly CertificateSlot[] }
  | { readonly kind: "refused"; readonly error: unknown };

/**
 * Returns the certificate, DER.
 * @throws the refusal of this member, or of more than f others; HttpError `too-few-validators`
 */
export async function collectCertificate(
  signing: FrostSigning,
  wanted: CollectionRequest,
  signal: AbortSignal,
): Promise<Uint8Array> {
  const { repeatable } = wanted;
  let attempt: Attempt = {
    slot: repeatable?.ownSlot ?? wanted.slot,
    rule: repeatable === undefined ? RETRY_RULE.anySlot : RETRY_RULE.sameSlot,
    serials: 1,
    basis: "own",
  };
  for (;;) {
    const outcome = await trySlot(signing, wanted, attempt, signal);
    switch (outcome.kind) {
      case "signed":
        return outcome.certificate;
      case "serialTaken":
        attempt = {
          ...attempt,
          slot: { ...attempt.slot, k: outcome.next },
          rule: outcome.mustRelease ? RETRY_RULE.anySlot : attempt.rule,
          serials: attempt.serials + 1,
        };
        break;
      case "boundTo":
        attempt = reconcile(outcome.slots, wanted, signing.committee.quorum.f);
        break;
      case "refused":
        if (attempt.basis === "own" || attempt.basis === "spare" || !isSlotConflict(outcome.error)) throw outcome.error;
        // The chosen slot has no quorum, for example because its signers have left. Without a spare slot, the client
        // would be refused for as long as their claims last.
        attempt = { slot: wanted.slot, rule: RETRY_RULE.anySlot, serials: 1, basis: "spare" };
    }
  }
}

/** Asks the committee once. */
async function trySlot(
  signing: FrostSigning,
  { kind, encode, repeatable }: CollectionRequest,
  attempt: Attempt,
  signal: AbortSignal,
): Promise<Outcome> {
  const forwarded = { kind, number: attempt.rule, request: encode(attempt.slot) };
  const known = { attempt, repeatable, f: signing.committee.quorum.f };
  let own: FrostTopicAnswer;
  let abstains = false;
  let rivalClaim: { readonly error: unknown } | undefined;
  try {
    own = await judgeOwnRequest(signing, forwarded);
  } catch (error) {
    if (repeatable !== undefined && attempt.basis === "own" && isRefusal(error, "quota-exceeded")) {
      const last = { ...attempt.slot, k: Number(error.details["quota"]) - 1 };
      const slots = await boundSlots(signing, { kind, request: encode(last) }, signal);
      if (slots.length > 0) return { kind: "boundTo", slots };
    }
    // This member may have claimed the serial for other bytes, while the others have signed the client's certificate.
    if (attempt.basis === "agreed" && attempt.serials === 1 && isRefusal(error, "serial-taken")) rivalClaim = { error };
    const isOwnLimit = isAboutSlot(error) || isRefusal(error, "quota-exceeded") || rivalClaim !== undefined;
    if (repeatable === undefined || attempt.basis === "own" || !isOwnLimit) return outcomeOf({ error }, known);
    own = { message: repeatable.messageIfAbstaining(forwarded.request) };
    abstains = true;
  }
  // With one-round signing, signers become bound before they know that a quorum accepts the slot. Only a first attempt
  // takes that risk.
  const isFirst = attempt.serials === 1 && attempt.basis === "own";
  const inOneRound = isFirst && repeatable !== undefined && repeatable.ownSlot === undefined;
  const result = await collectSignature(signing, { ...forwarded, inTurns: true, inOneRound, abstains }, own, signal);
  // If the others cannot sign alone, this member can still sign the serial after its rival claim.
  if (result.kind === "failed") return outcomeOf(rivalClaim ?? result, known);
  return { kind: "signed", certificate: signedBySwarm(own.message, result.signature) };
}

/**
 * Returns the slots to which other members are bound, if more than f name one. After a handover, this member can know
 * that the last serial of a quota is used without knowing that this very request has used it. The members are asked
 * for FROST's first round only, so nothing is signed.
 */
async function boundSlots(
  { committee, signer, peers }: FrostSigning,
  forwarded: { readonly kind: FrostKind; readonly request: Uint8Array },
  signal: AbortSignal,
): Promise<CertificateSlot[]> {
  const body = encodeFrostCommitRequest({ ...forwarded, number: RETRY_RULE.sameSlot, seat: signer.seat });
  const slots: CertificateSlot[] = [];
  const ask = async (seat: number): Promise<void> => {
    const answer = await peers.post(seat, PATH.frostCommit, body, signal).catch((error: unknown) => error);
    const slot = answer instanceof SwarmkeepError ? slotIn(answer) : undefined;
    if (slot === undefined) throw new Error(`seat ${seat} names no slot`);
    slots.push(slot);
  };
  // All answers are wanted, since f of them may be lies. After the first without a slot, `gather` waits only briefly.
  await gather({ members: peers.seats, needed: peers.seats.length, ask }).catch(() => undefined);
  return slots.length > committee.quorum.f ? slots : [];
}

/**
 * Decides how to continue after a failed attempt. Retries are finite: at most `MAXIMUM_SERIALS` serials are tried in a
 * row, and each basis of a slot at most once.
 */
function outcomeOf(
  { error, hasBoundMembers = false }: { error: unknown; hasBoundMembers?: boolean },
  { attempt, repeatable, f }: { attempt: Attempt; repeatable: CollectionRequest["repeatable"]; f: number },
): Outcome {
  const refusals = refusalsIn(error);
  const named = refusals.map(slotIn).filter((slot) => slot !== undefined);
  // Signers that refuse an outdated slot for its start time name their own only at the next attempt.
  const mayAgree = repeatable !== undefined && (attempt.basis === "own" || attempt.basis === "reports");
  if (mayAgree && agreedByMoreThan(f, named, slotKey).length > 0) return { kind: "boundTo", slots: named };
  // Taking the lowest serial lets a dishonest member cause one more round, but not exhaust the device's quota.
  const next = Math.min(...refusals.map((refusal) => nextSerialIn(refusal, attempt.slot.k)));
  if (next !== Infinity && attempt.serials < MAXIMUM_SERIALS) {
    // Members that are bound to another slot may have signed a certificate, and must not be released for a second one.
    return { kind: "serialTaken", next, mustRelease: hasBoundMembers && !refusals.some(isUsedError) };
  }
  if (repeatable !== undefined && attempt.basis === "own" && refusals.some(isAboutSlot)) {
    const slots = [repeatable.ownSlot, ...named].filter((slot) => slot !== undefined);
    if (slots.length > 0) return { kind: "boundTo", slots };
  }
  const reliable = reliableError(error, f);
  // A refusal of the slot is not the client's fault, since this member chose it. Report a temporary error instead: the
  // members that can sign that slot may be back soon.
  return {
    kind: "refused",
    error: attempt.basis !== "own" && isAboutSlot(reliable) ? tooFewToSign(reliable) : reliable,
  };
}

/**
 * Chooses the slot for a request that some members have signed before. If more than f are bound to the same slot, that
 * certificate may exist, and is signed again. If at most f are bound, none can exist, and the others sign a new one.
 */
function reconcile(
  bound: readonly CertificateSlot[],
  { slot: fresh, repeatable }: CollectionRequest,
  f: number,
): Attempt {
  const [agreed] = agreedByMoreThan(f, bound, slotKey);
  const own = repeatable?.ownSlot;
  // If only this member has used up the previous serial, the others can still sign it.
  const k = own?.period === fresh.period && own.k + 1 === fresh.k ? own.k : fresh.k;
  const rule = bound.length > f ? RETRY_RULE.anySlot : RETRY_RULE.sameSlot;
  return { slot: agreed ?? { ...fresh, k }, rule, serials: 1, basis: agreed === undefined ? "reports" : "agreed" };
}

/** Returns the free serial that a `serial-taken` refusal names, or Infinity if there is no plausible one. */
function nextSerialIn({ code, details: { next } }: SwarmkeepError, k: number): number {
  const isPlausible = typeof next === "number" && Number.isSafeInteger(next) && next > k && next <= 0xffff;
  return code === "serial-taken" && isPlausible ? next : Infinity;
}

/** Returns whether a quorum was missed because some member has refused the slot, and not only by an outage. */
export function isSlotConflict(error: unknown): boolean {
  if (!isRefusal(error, "too-few-validators")) return false;
  return refusalsIn(error.cause).some((one) => isAboutSlot(one) || one.code === "quota-exceeded");
}

function isAboutSlot(error: unknown): boolean {
  return isUsedError(error) || isUntimely(error);
}

/** Returns whether a member has refused the start time or the period of a certificate. */
export function isUntimely(error: unknown): boolean {
  return isRefusal(error, "clock-skew") || isRefusal(error, "wrong-period");
}

export function isRefusal(error: unknown, code: string): error is SwarmkeepError {
  return error instanceof SwarmkeepError && error.code === code;
}

/** Returns the errors of the members that did not sign, or this member's own error. */
export function refusalsIn(error: unknown): SwarmkeepError[] {
  const errors = error instanceof GatherError ? error.failures.map((failure) => failure.error) : [error];
  return errors.filter((one) => one instanceof SwarmkeepError);
}

/** Converts the failures of several members to the refusal on which more than f agree, or to `too-few-validators`. */
export function reliableError(error: unknown, f: number): unknown {
  if (!(error instanceof GatherError)) return error;
  const [agreed] = agreedByMoreThan(f, refusalsIn(error), ({ code }) => code);
  return agreed?.kind === "refused" ? agreed : tooFewToSign(error);
}

/** Converts `quota-exceeded` to status 429, with the seconds until the next period. Returns other errors unchanged. */
export function withQuotaRetry(error: unknown, seconds: number): unknown {
  if (!isRefusal(error, "quota-exceeded")) return error;
  const { message, code, advice, details } = error;
  return new HttpError(message, {
    status: 429,
    kind: "refused",
    code,
    advice,
    details,
    retryAfter: Math.max(1, seconds),
  });
}
