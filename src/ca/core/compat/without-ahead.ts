/**
 * Validators of version 0.1.0 ignore the query parameter `ahead`, and answer without commitments and signature shares.
 * That costs the device one more round trip.
 */
import type { CborValue } from "../../../base/encoding/cbor.js";
import { type IssueAnswer, decodeIssueAnswer } from "../messages.js";

/** Returns an introduction if the answer is only a trust bundle, which is a CBOR map. */
export function bareBundleIn(
  value: CborValue,
  encoded: Uint8Array,
): { bundle: Uint8Array; authority: undefined; ahead: [] } | undefined {
  return value instanceof Map ? { bundle: encoded, authority: undefined, ahead: [] } : undefined;
}

/**
 * Returns the answer to a certificate request if it has no shares, and so is not a CBOR map.
 * @throws Refusal `malformed`
 */
export function bareIssueAnswerIn(
  value: CborValue,
  encoded: Uint8Array,
  hasX509: boolean,
): { answer: IssueAnswer; shares: []; next: [] } | undefined {
  return value instanceof Map ? undefined : { answer: decodeIssueAnswer(encoded, hasX509), shares: [], next: [] };
}
