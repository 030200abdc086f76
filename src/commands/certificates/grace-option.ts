/** The option `--grace` of commands that verify or fetch revocation heads. */
import { Option } from "commander";

import { parseDuration } from "../../base/runtime/option-values.js";
import { type GraceUsed, MAXIMUM_GRACE_SECONDS } from "../../ca/core/grace.js";

export interface GraceOption {
  readonly grace?: string;
}

export function graceOption(verb: "accept" | "use" = "accept"): Option {
  const text = `${verb} a revocation head for this long after its expiry, at most 24h; later revocations are not seen`;
  return new Option("--grace <time>", text);
}

/** Returns seconds; 0 without the option. @throws SwarmkeepError `bad-duration` */
export function graceOf({ grace }: GraceOption): number {
  return grace === undefined ? 0 : parseDuration(grace, "--grace", { minimum: 1, maximum: MAXIMUM_GRACE_SECONDS });
}

/** Returns the output field `grace` if an expired head was accepted. */
export function describeGrace(used: GraceUsed | undefined) {
  return used && { grace: { ...used } };
}
