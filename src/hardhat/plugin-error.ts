/** Errors as Hardhat prints them. It would show any other with a stack trace, and ask for a bug report. */
import { HardhatPluginError } from "hardhat/plugins";

import { SwarmkeepError } from "../base/runtime/errors.js";

/** Throws a `SwarmkeepError` as the cause of a plugin's error, with its code and advice; any other error as it is. */
export function throwForHardhat(error: unknown): never {
  if (!(error instanceof SwarmkeepError)) throw error;
  throw new HardhatPluginError("swarmkeep", `${error.message} (${error.code})\n${error.advice}`, error);
}
