/** `swarmkeep fleet serials`: registers the serial numbers that devices have in their subjects and names. */
import type { Command } from "commander";

import { parseFleet } from "../../base/runtime/option-values.js";
import { type CommandContext, action, readInput } from "../../terminal/command.js";
import { withRegistrar, withValidators } from "../shared/sessions.js";
import { withLedger } from "../../committee/client/ledger.js";
import { openInventory } from "../../fleet/inventory/inventory.js";
import { MAXIMUM_SERIAL_TABLE } from "../../fleet/serial-file.js";
import { giveSerials, readSerialTable, serialsOfInventory } from "../../fleet/serial-numbers.js";

export function registerSerials(group: Command): void {
  group
    .command("serials")
    .description("register serial numbers of devices, for the subjects of EST certificates and for {serial} in names")
    .argument("<fleet>", "number of the fleet")
    .argument(
      "[file]",
      "rows `index,serial`, where an empty serial number removes one and other devices keep theirs; by default those of the inventory",
    )
    .action(action(serials));
}

async function serials(context: CommandContext, _: unknown, fleet = "", file?: string): Promise<void> {
  const fleetId = parseFleet(fleet);
  const changed =
    file === undefined
      ? await serialsOfInventory(await openInventory(context.dataFolder("registrar")), fleetId)
      : await readSerialTable({ path: file, content: await readInput(file, MAXIMUM_SERIAL_TABLE) });
  const { devices, missed } = await withRegistrar(context, (registrar) =>
    withLedger(registrar.mesh, (ledger) =>
      withValidators(ledger, (validators) => giveSerials(ledger, validators, registrar, fleetId, changed)),
    ),
  );
  context.print(
    { fleet: fleetId, changed: changed.size, devices, missed },
    [
      `registered   ${changed.size}; ${devices} devices of fleet ${fleetId} have a serial number`,
      ...missed.map((account) => `not there    ${account} does not have them yet, and will fetch them when needed`),
    ].join("\n"),
  );
}
