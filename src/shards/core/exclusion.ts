/** Reasons for which members give a device no shard map (docs/protocol/shards.md, section 5). */
import { SwarmkeepError } from "../../base/statements/errors.js";
import { deviceOnHold } from "../../ca/core/issuance-rules.js";

/**
 * The device is permanently revoked, suspended by its registrar, suspended for its attestation, or excluded from this
 * version.
 */
export const EXCLUSIONS = ["revoked", "held", "unattested", "limited"] as const;
export type Exclusion = (typeof EXCLUSIONS)[number];

/**
 * Returns the error for an excluded device. Its code is the one that holders use, and `details.exclusion` gives the
 * exact reason.
 */
export function excluded(index: number, exclusion: Exclusion): SwarmkeepError {
  const details = { index, exclusion };
  if (exclusion === "unattested") {
    const { message, kind, code, advice } = deviceOnHold(index, undefined);
    return new SwarmkeepError(message, { kind, code, advice, details });
  }
  if (exclusion === "limited") {
    return new SwarmkeepError(`device ${index} is excluded from the current version of its shards`, {
      kind: "refused",
      code: "map-limited",
      advice: "Its registrar ended this version early for this device; use the next version.",
      details,
    });
  }
  return new SwarmkeepError(`device ${index} is ${exclusion}, and may not use its shards`, {
    kind: "refused",
    code: "revoked",
    advice: "Ask the fleet's registrar: a hold can be released, a revocation is permanent.",
    details,
  });
}
