/** Validators before 0.4.0 ignore the request for their condition, and send the status alone. */
import type { CborValue } from "../../../base/encoding/cbor.js";
import { type Status, readStatus } from "../api.js";

/** Returns undefined if the decoded answer is a report of two or three parts. @throws Refusal `malformed` */
export function bareStatusIn(value: CborValue): Status | undefined {
  return Array.isArray(value) && [2, 3].includes(value.length) ? undefined : readStatus(value, "status");
}
