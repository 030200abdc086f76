/** The option `--survive-outage` of the commands that choose a mesh's parameters. */
import { Option } from "commander";

import { parseDuration } from "../../base/runtime/option-values.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";

export interface OutageOption {
  readonly surviveOutage?: string;
}

/** @param usual describes the default */
export function outageOption(usual = "24h"): Option {
  return new Option(
    "--survive-outage <time>",
    `how long all devices authenticate each other without validators and chain; a verifier that is cut off accepts a revoked device for up to a quarter longer (default: ${usual})`,
  );
}

/** Returns seconds. @throws SwarmkeepError `bad-duration` */
export function budgetOf({ surviveOutage }: OutageOption): number | undefined {
  // The minimum catches a forgotten unit. The maximum depends on the mesh, whose check names it.
  const seconds = surviveOutage === undefined ? undefined : parseDuration(surviveOutage, "--survive-outage");
  if (seconds === undefined || seconds >= 60) return seconds;
  throw new SwarmkeepError(`--survive-outage must be at least 1m, not ${seconds} s`, {
    kind: "usage",
    code: "bad-duration",
    advice: "Give a number and a unit.",
    details: { seconds },
  });
}
