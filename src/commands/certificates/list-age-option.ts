/** The option `--max-list-age` of commands that verify revocation heads. */
import { Option } from "commander";

import { parseDuration } from "../../base/runtime/option-values.js";

export interface ListAgeOption {
  readonly maxListAge?: string;
}

export function listAgeOption(): Option {
  return new Option("--max-list-age <time>", "refuse a revocation head that is older, even if it has not expired");
}

/** Returns seconds. @throws SwarmkeepError `bad-duration` */
export function listAgeOf({ maxListAge }: ListAgeOption): number | undefined {
  return maxListAge === undefined ? undefined : parseDuration(maxListAge, "--max-list-age");
}
