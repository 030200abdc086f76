/** The definitions of the task `swarm` and its subtasks. Their actions are in the folder `tasks`. */
import { task } from "hardhat/config";
import { ArgumentType } from "hardhat/types/arguments";
import type { HardhatPlugin } from "hardhat/types/plugins";

export const TASKS: NonNullable<HardhatPlugin["tasks"]> = [
  task("swarm", "Run a node, a mesh of validators, sample devices and the explorer until Ctrl-C")
    .addOption({
      name: "devices",
      description: "The number of sample devices, in place of swarmkeep.devices in the config",
      type: ArgumentType.STRING_WITHOUT_DEFAULT,
      defaultValue: undefined,
    })
    .setAction(() => import("./tasks/swarm.js"))
    .build(),

  task(["swarm", "add"], "Register a device in the running swarm, and get its certificate")
    .addPositionalArgument({ name: "name", description: "The name of the device, such as lamp-1" })
    .addOption({
      name: "fleet",
      description: "The name of its fleet, which gives the scope grp:local/NAME (default: devices)",
      type: ArgumentType.STRING_WITHOUT_DEFAULT,
      defaultValue: undefined,
    })
    .setAction(() => import("./tasks/add.js"))
    .build(),

  task(["swarm", "revoke"], "Revoke a device of the running swarm for good")
    .addPositionalArgument({ name: "device", description: "The name or the index of the device" })
    .addOption({
      name: "reason",
      description: "A reason of RFC 5280, such as keyCompromise",
      defaultValue: "unspecified",
    })
    .setAction(() => import("./tasks/revoke.js"))
    .build(),

  task(["swarm", "rotate"], "Draw a new committee for the running swarm, and wait until it is in office")
    .setAction(() => import("./tasks/rotate.js"))
    .build(),

  task(["swarm", "status"], "Show the committee, the fleets and the explorer's link of the running swarm")
    .setAction(() => import("./tasks/status.js"))
    .build(),
];
