/** `swarmkeep fleet common-name`: chooses the common names in the certificates of a fleet's devices. */
import { type Command, Option } from "commander";

import { visibleText } from "../../base/statements/text.js";
import { grantEndText } from "../../base/statements/grant-term.js";
import { type CommandContext, action } from "../../terminal/command.js";
import { FLEET, fleetNumber } from "../shared/fleet-option.js";
import { withRegistrar } from "../shared/sessions.js";
import { withLedger } from "../../committee/client/ledger.js";
import { updateDeviceSettings } from "../../fleet/device-settings.js";
import { policyOf } from "../../fleet/fleet-policy.js";
import { storedSerials } from "../../fleet/serial-file.js";
import { COMMON_NAMES } from "../../ca/core/names/device-page.js";
import { settingsContext } from "../../registrar/settings.js";
import { reportSettings } from "./settings-report.js";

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
    .argument("<fleet>", FLEET)
    .addOption(new Option("--from-column <heading>", "take it from this column of the inventory").conflicts("pattern"))
    .option("--pattern <name>", "text with {index}, {serial}, {mac}, {name} or other headings in braces: lamp-{serial}")
    .option("--no-pattern", "return to the default, the device's name below swarm.internal")
    .action(action(commonName));
}

async function commonName(context: CommandContext, options: CommonNameOptions, fleet = ""): Promise<void> {
  const fleetId = await fleetNumber(context, fleet, { what: "<fleet>" });
  const wanted = options.fromColumn === undefined ? options.pattern : `{${options.fromColumn}}`;
  await withRegistrar(context, (registrar) =>
    withLedger(registrar.mesh, async (ledger) => {
      await policyOf(ledger, fleetId);
      const settings =
        wanted === undefined
          ? undefined
          : await updateDeviceSettings(settingsContext(ledger, registrar), {
              fleetId,
              choices: { commonNames: wanted },
            });
      const { pattern = null, serials: names } = await storedSerials(registrar.folder.path, fleetId, COMMON_NAMES);
      const [first] = names;
      const until = settings?.until.commonNames;
      context.print(
        { fleet: fleetId, pattern, devices: names.size, until, missed: settings?.missed ?? [], settings },
        [
          `common name  ${visibleText(pattern ?? `${first ? "that of a former CA, or else " : ""}the default, below swarm.internal`)}`,
          ...(first === undefined
            ? []
            : [`devices      ${names.size}, each from its next certificate on; device ${first[0]} is ${first[1]}`]),
          ...(until === undefined
            ? []
            : [`granted      until ${grantEndText(until)}; certificates with these names end by then`]),
          ...(settings === undefined ? [] : reportSettings(context, settings)),
        ].join("\n"),
      );
    }),
  );
}
