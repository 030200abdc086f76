/** Reasons of a revocation by name, for the library and for commands. */
import { REVOCATION_REASON, type RevocationReason } from "./cose.js";
import { SwarmkeepError } from "./errors.js";

/** Excludes `certificateHold`, because a hold is a separate registrar transaction and not a revocation. */
export type RevocationReasonName = Exclude<keyof typeof REVOCATION_REASON, "certificateHold">;

export const REVOCATION_REASON_NAMES = Object.keys(REVOCATION_REASON).filter(
  (name) => name !== "certificateHold",
) as readonly RevocationReasonName[];

const plain = (name: string): string => name.toLowerCase().replaceAll(/[-_ ]/g, "");

/** Finds a reason by its number, or by its name in any case and with any separators, as other CAs' tools write it. */
export function findReason(given: string | number): RevocationReasonName | undefined {
  const text = String(given);
  return REVOCATION_REASON_NAMES.find(
    (name) => plain(text) === plain(name) || text === String(REVOCATION_REASON[name]),
  );
}

/**
 * Returns the number of a reason (CRLReason of RFC 5280).
 * @throws SwarmkeepError `bad-reason`
 * @example
 * ```ts
 * revocationReason("keyCompromise"); // => 1
 * revocationReason("cessation-of-operation"); // => REVOCATION_REASON.cessationOfOperation
 * revocationReason("certificateHold"); // throws "bad-reason"
 * ```
 */
export function revocationReason(given: string | number): RevocationReason {
  const name = findReason(given);
  if (name !== undefined) return REVOCATION_REASON[name];
  const shown = JSON.stringify(String(given).slice(0, 80));
  throw new SwarmkeepError(`the reason must be one of ${REVOCATION_REASON_NAMES.join(", ")}, not ${shown}`, {
    kind: "usage",
    code: "bad-reason",
    advice: "Give one of them. For a suspension, the registrar runs `swarmkeep revoke --hold`.",
  });
}
