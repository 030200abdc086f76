/** `swarmkeep shards ...`: a group with the commands of two parts. */
import type { Command } from "commander";

import { registerOpeningCommands } from "../sealing/cli/opening.js";
import { registerGeneratorCommands } from "../shards/cli/shards.js";

export function register(group: Command): void {
  registerGeneratorCommands(group);
  registerOpeningCommands(group);
}
