/** `swarmkeep fleet serials`: registers the serial numbers that devices have in their subjects and names. */
import type { Command } from "commander";

import { type CommandContext, action, readInput } from "../../terminal/command.js";
import { FLEET, fleetNumber } from "../shared/fleet-option.js";
import { withRegistrar } from "../shared/sessions.js";
import { withLedger } from "../../committee/client/ledger.js";
import { updateDeviceSettings } from "../../fleet/device-settings.js";
import { MAXIMUM_SERIAL_TABLE, storedSerials } from "../../fleet/serial-file.js";
import { expectOfFleet, readSerialTable } from "../../fleet/serial-numbers.js";
import { settingsContext } from "../../registrar/settings.js";
import { reportSettings } from "./settings-report.js";

export function registerSerials(group: Command): void {
  group
    .command("serials")
    .description("register serial numbers of devices, for the subjects of EST certificates and for {serial} in names")
    .argument("<fleet>", FLEET)
    .argument(
      "[file]",
      "rows `index,serial`, where an empty serial number removes one and other devices keep theirs; by default those of the inventory",
    )
    .action(action(serials));
}

async function serials(context: CommandContext, _: unknown, fleet = "", file?: string): Promise<void> {
  const fleetId = await fleetNumber(context, fleet, { what: "<fleet>" });
  const table =
    file === undefined
      ? undefined
      : await readSerialTable({ path: file, content: await readInput(file, MAXIMUM_SERIAL_TABLE) });
  await withRegistrar(context, (registrar) =>
    withLedger(registrar.mesh, async (ledger) => {
      if (table !== undefined) await expectOfFleet(ledger, fleetId, table);
      const choices = { serialNumbers: table ?? "inventory" } as const;
      const settings = await updateDeviceSettings(settingsContext(ledger, registrar), { fleetId, choices });
      const devices = (await storedSerials(registrar.folder.path, fleetId)).serials.size;
      const changed = table?.size ?? devices;
      context.print(
        { fleet: fleetId, changed, devices, missed: settings.missed, settings },
        [
          `registered   ${changed}; ${devices} devices of fleet ${fleetId} have a serial number`,
          ...reportSettings(context, settings),
        ].join("\n"),
      );
    }),
  );
}
