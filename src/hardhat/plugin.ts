/** The plugin object. Every Hardhat command loads this file, so hooks and actions are imported on first use. */
import { definePlugin } from "hardhat/plugins";
import type { HardhatPlugin } from "hardhat/types/plugins";

// oxlint-disable-next-line import/no-unassigned-import -- extends Hardhat's types for projects that import the plugin
import "./type-extensions.js";
import { TASKS } from "./tasks.js";

/**
 * The plugin, for `plugins` in `hardhat.config.ts`. It adds the section `swarmkeep`, the network `swarm`, and the task
 * `swarm` with its subtasks.
 */
export const swarmkeep: HardhatPlugin = definePlugin({
  id: "swarmkeep",
  npmPackage: "swarmkeep",
  hookHandlers: {
    config: () => import("./config.js"),
    network: () => import("./network.js"),
  },
  conditionalDependencies: [
    { condition: () => [import("@nomicfoundation/hardhat-ignition")], plugin: () => import("./ignition/plugin.js") },
  ],
  tasks: TASKS,
});
