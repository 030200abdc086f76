/** `swarmkeep fleet inventory`: attaches an inventory to an existing batch. */
import { existsSync } from "node:fs";

import type { Command } from "commander";

import { during } from "../../base/runtime/activity.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { type CommandContext, action } from "../../terminal/command.js";
import { withRegistrar } from "../shared/sessions.js";
import { openBatchFolder } from "../../fleet/batch-folder.js";
import { withLedger } from "../../committee/client/ledger.js";
import { type SettingsReport, updateDeviceSettings } from "../../fleet/device-settings.js";
import type { RegistrarFolder } from "../../fleet/registrar-folder.js";
import { hasDeviceSettings } from "../../fleet/settings-plan.js";
import { ROLES } from "../../fleet/inventory/headings.js";
import { matchInventory } from "../../fleet/inventory/batch-import.js";
import { INVENTORY_FILE } from "../../fleet/inventory/inventory-file.js";
import { saveInventory } from "../../fleet/inventory/stored-rows.js";
import { batchPath, expectName } from "../../registrar/batches.js";
import {
  type ListFlags,
  describeChanges,
  describeList,
  listOptionsOf,
  listSourceOf,
  similarSerialsOption,
  withListOptions,
} from "./list-options.js";
import { warn } from "../shared/warning.js";
import { settingsContext } from "../../registrar/settings.js";
import { reportSettings } from "./settings-report.js";
import { expectNeededColumns } from "../../fleet/needed-columns.js";

const MATCHES = {
  key: "by their keys",
  index: "by their indexes",
  serial: "by their serial numbers",
  mac: "by their MAC addresses",
  name: "by their names",
  order: "in the order of the rows",
} as const;

const REPLACE = "--replace discards the inventory; devices that the new list lacks lose their labels.";

export function registerInventory(group: Command): void {
  withListOptions(
    group
      .command("inventory")
      .description("give an existing batch the serial numbers, MAC addresses, names and other columns of a list")
      .argument("<name>", "name of the batch")
      .argument(
        "<file>",
        "CSV, xlsx, PEM, DER or PKCS#7; rows belong to devices by key, by a column `index` or by known labels, and else by their order",
      )
      .option("--replace", "replace the batch's whole inventory, if it has one")
      .addOption(similarSerialsOption()),
    ROLES,
  ).action(action(inventory));
}

async function inventory(
  context: CommandContext,
  options: ListFlags & { readonly replace?: boolean; readonly allowSimilarSerials?: boolean },
  name = "",
  file = "",
): Promise<void> {
  expectName(name);
  const listOptions = listOptionsOf(options, ROLES);
  const source = await listSourceOf(file);
  await withRegistrar(context, async (registrar) => {
    const batch = await openBatchFolder(batchPath(registrar, name));
    const { base, count, registered } = batch.facts;
    const isStored = options.dryRun !== true;
    if (isStored && options.replace !== true && existsSync(batch.file(INVENTORY_FILE))) {
      throw new SwarmkeepError(`the batch ${name} has an inventory already`, {
        kind: "usage",
        code: "inventory-exists",
        advice:
          batch.facts.fleetName === undefined
            ? REPLACE
            : `Correct cells with \`swarmkeep fleet add ${batch.facts.fleetName} --update ...\`. ${REPLACE}`,
        details: { batch: name },
      });
    }
    const reading = { ...listOptions, allowsSimilar: options.allowSimilarSerials };
    const list = await during("reading the list", (report) =>
      matchInventory(registrar.folder.path, batch, source, { ...reading, onProgress: (share) => report("", share) }),
    );
    if (registered) await expectNeededColumns(registrar.folder.path, registered.fleetId, list.reading);
    const { matchedBy, changes, changedCells, warnings } = list;
    for (const warning of warnings) warn(context, warning);
    if (isStored) await saveInventory(batch, list.inventory);
    const settings = isStored && registered ? await followInventory(context, registrar, registered.fleetId) : undefined;
    const { value, lines } = describeList(list);
    context.print(
      { batch: name, base, count, matchedBy, changes, changedCells, isStored, inventory: value, settings },
      [
        ...lines,
        `matched      ${list.reading.devices} of the devices ${base} to ${base + count - 1}, ${MATCHES[matchedBy]}`,
        ...describeChanges(list, isStored),
        isStored ? `stored       ${batch.file(INVENTORY_FILE)}` : "stored       nothing (--dry-run)",
        ...(settings === undefined ? [] : reportSettings(context, settings)),
      ].join("\n"),
    );
  });
}

/**
 * Updates the whole fleet, since a device of another batch may be waiting for a name that this list has freed. The
 * command also has to work without a network, and then only warns.
 */
async function followInventory(
  context: CommandContext,
  registrar: RegistrarFolder,
  fleetId: number,
): Promise<SettingsReport | undefined> {
  if (!(await hasDeviceSettings(registrar.folder.path, fleetId))) return undefined;
  return withLedger(registrar.mesh, (ledger) =>
    updateDeviceSettings(settingsContext(ledger, registrar), { fleetId }),
  ).catch((error: unknown) => {
    const isOffline = error instanceof SwarmkeepError && error.kind === "network";
    warn(
      context,
      `the inventory is stored, but certificates do not follow it yet${isOffline ? `: ${error.message}` : ""}. ${isOffline ? "Run" : "Correct the cause, and run"} this command again with --replace`,
    );
    if (isOffline) return undefined;
    throw error;
  });
}
