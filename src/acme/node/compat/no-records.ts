/** Members of version 0.2.0 serve ACME, but store no accounts and no certificates. */
import { lacks } from "../../../base/compat/peer.js";
import type { SwarmkeepError } from "../../../base/statements/errors.js";
import { refused } from "../../../base/statements/errors.js";
import type { HandoverPage } from "../../core/records.js";

/** Returns an empty page for the refusal of such a member, and throws any other error. */
export function pageOfOlderMember(error: unknown): HandoverPage {
  if (lacks("acme-records", error)) return { records: [], next: null, known: Infinity };
  throw error;
}

export function accountsUnsupported(): SwarmkeepError {
  return refused(
    "accounts-unsupported",
    "too many validators have an earlier version, which cannot store account changes",
    "Ask their operators to update them. The account continues to work unchanged.",
  );
}
