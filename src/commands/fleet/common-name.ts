/** `swarmkeep fleet common-name`: chooses the common names in the certificates of a fleet's devices. */
import { type Command, Option } from "commander";

import { parseFleet } from "../../base/runtime/option-values.js";
import { visibleText } from "../../base/statements/text.js";
import { when } from "../../base/statements/time.js";
import { type CommandContext, action } from "../../terminal/command.js";
import { withRegistrar, withValidators } from "../shared/sessions.js";
import { type MeshLedger, withLedger } from "../../committee/client/ledger.js";
import { rightsOf } from "../../operator/names/mesh-names.js";
import { commonNamesOf } from "../../fleet/common-names.js";
import { type PageChange, givePages } from "../../fleet/device-pages.js";
import { policyOf } from "../../fleet/fleet-policy.js";
import { type BatchSelection, openInventory } from "../../fleet/inventory/inventory.js";
import type { RegistrarFolder } from "../../fleet/registrar-folder.js";
import { readRevoked } from "../../fleet/revocation.js";
import { storedSerials } from "../../fleet/serial-file.js";
import { COMMON_NAMES } from "../../ca/core/names/device-page.js";

interface CommonNameOptions {
  readonly fromColumn?: string;
  readonly pattern?: string | false;
}

export function registerCommonName(group: Command): void {
  group
    .command("common-name")
    .description(
      "choose the common name of each device, which brokers and clouds take as its identity; without an option, show the choice",
    )
    .argument("<fleet>", "number of the fleet")
    .addOption(new Option("--from-column <heading>", "take it from this column of the inventory").conflicts("pattern"))
    .option("--pattern <name>", "text with {index}, {serial}, {mac}, {name} or other headings in braces: lamp-{serial}")
    .option("--no-pattern", "return to the default, the device's name below swarm.internal")
    .action(action(commonName));
}

async function commonName(context: CommandContext, options: CommonNameOptions, fleet = ""): Promise<void> {
  const fleetId = parseFleet(fleet);
  const wanted = options.fromColumn === undefined ? options.pattern : `{${options.fromColumn}}`;
  await withRegistrar(context, (registrar) =>
    withLedger(registrar.mesh, async (ledger) => {
      await policyOf(ledger, fleetId);
      const change = wanted === undefined ? undefined : await changeOf(ledger, registrar, fleetId, wanted);
      const missed = change === undefined ? [] : await send(ledger, registrar, change);
      const { pattern = null, serials: names } = await storedSerials(registrar.folder.path, fleetId, COMMON_NAMES);
      const [first] = names;
      const until = change?.until;
      context.print(
        { fleet: fleetId, pattern, devices: names.size, until, missed },
        [
          `common name  ${visibleText(pattern ?? "the default, below swarm.internal")}`,
          ...(first === undefined
            ? []
            : [`devices      ${names.size}, each from its next certificate on; device ${first[0]} is ${first[1]}`]),
          ...(until === undefined
            ? []
            : [`granted      until ${when(until)}; certificates with these names end by then`]),
          ...missed.map((account) => `not there    ${account} does not have them yet, and will fetch them`),
        ].join("\n"),
      );
    }),
  );
}

async function changeOf(
  ledger: MeshLedger,
  { folder, address }: RegistrarFolder,
  fleetId: number,
  pattern: string | false,
  selection: BatchSelection = { fleetId },
): Promise<PageChange & { readonly until?: number }> {
  if (pattern !== false) {
    const [rights, isRevoked] = await Promise.all([rightsOf(ledger, address), readRevoked(ledger)]);
    const { names, until } = await commonNamesOf(folder.path, selection, pattern, rights, isRevoked);
    return { kind: COMMON_NAMES, fleetId, changed: names, pattern, ...(names.size > 0 && { until }) };
  }
  // Mark every device as changed. The stored names are no guide, since an interrupted run may already have removed
  // them.
  const changed = new Map<number, string>();
  for await (const { index } of (await openInventory(folder.path)).devices(selection)) changed.set(index, "");
  return { kind: COMMON_NAMES, fleetId, changed };
}

const send = (ledger: MeshLedger, registrar: RegistrarFolder, change: PageChange): Promise<string[]> =>
  withValidators(ledger, (validators) => givePages(ledger, validators, registrar, change));
