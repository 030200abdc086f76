/**
 * The part of the plugin that sets the parameter of `swarmkeep/ignition`. Hardhat loads it only in a project that uses
 * Ignition, and after all other plugins, so it can wrap what they add.
 */
import { overrideTask } from "hardhat/config";
import type { HardhatPlugin } from "hardhat/types/plugins";

const plugin: HardhatPlugin = {
  id: "swarmkeep:ignition",
  npmPackage: "swarmkeep",
  hookHandlers: {
    network: () => import("./network.js"),
  },
  tasks: [
    overrideTask(["ignition", "deploy"])
      .setAction(() => import("./deploy-task.js"))
      .build(),
  ],
};

export default plugin;
