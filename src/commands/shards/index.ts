/** `swarmkeep shards ...`: combines the commands that generate shards with those that open sealed data. */
import type { Command } from "commander";

import { registerOpeningCommands } from "../sealing/opening.js";
import { registerReplaceMaster } from "./replace-master.js";
import { registerGeneratorCommands } from "./shards.js";

export function register(group: Command): void {
  registerGeneratorCommands(group);
  registerReplaceMaster(group);
  registerOpeningCommands(group);
}
