/** `swarmkeep device ...`: the commands of a device, and `new`, which loads a registrar's code only when it is called. */
import type { Command } from "commander";

import { register as registerOwn } from "../commands/device/device.js";
import type { NewDeviceOptions } from "../local/new-device.js";
import { action, loaded } from "../terminal/command.js";

export function register(group: Command): void {
  registerOwn(group);
  group
    .command("new")
    .description(
      "provision, register and enrol a device on this machine, with the registrar of a context: by default that of `swarmkeep up`. Repeat the command after a failure",
    )
    .argument("<name>", "name of the device's new context")
    .option("--scope <scope>", "scope of its certificate; by default its fleet's")
    .option(
      "--fleet <fleet>",
      "fleet to add it to; by default the one that this command has founded, with the group `single` below the grant's",
    )
    .option("--allow-overlap", "found a fleet even if its --scope equals, contains or lies within another fleet's")
    .option("--new-fleet", "found a fleet even if the registrar's folder lacks one of its fleets")
    .action(
      action<NewDeviceOptions>(async (context, options, name = "") => {
        const { newDevice } = await loaded("device new", () => import("../local/new-device.js"));
        await newDevice(context, options, name);
      }),
    );
}
