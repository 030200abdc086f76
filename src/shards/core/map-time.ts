/** The period in which a version of a shard map counts. */
import { when } from "../../base/statements/time.js";
import { clockTime } from "../../base/statements/verifier-time.js";
import { ShardError } from "./errors.js";

/**
 * Checks whether a device may use a map now.
 * @param time seconds since 1970; by default the system's time
 * @throws ShardError `map-pending`, `map-ended`
 * @example
 * ```ts
 * checkMapTime(map, map.validFrom); // => undefined
 * checkMapTime(map, map.validFrom - 1); // throws "map-pending"
 * ```
 */
export function checkMapTime(
  {
    version,
    validFrom,
    validUntil,
    graceSeconds,
  }: Readonly<Record<"version" | "validFrom" | "validUntil" | "graceSeconds", number>>,
  time?: number,
): void {
  const now = clockTime(time);
  const details = { version, validFrom, validUntil, graceSeconds, now };
  if (now < validFrom)
    throw new ShardError("map-pending", `version ${version} of the shards begins at ${when(validFrom)}`, details);
  if (now < validUntil + graceSeconds) return;
  throw new ShardError(
    "map-ended",
    `version ${version} of the shards ended at ${when(validUntil + graceSeconds)}`,
    details,
  );
}
