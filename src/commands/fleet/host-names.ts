/** `swarmkeep fleet host-names`: the own names of a fleet's devices, and the rule for other requested names. */
import { type Command, Option } from "commander";

import { type SettingsReport, checkDeviceSettings, updateDeviceSettings } from "../../fleet/device-settings.js";
import type { SettingChoices } from "../../fleet/settings-plan.js";
import { storedSerials } from "../../fleet/serial-file.js";
import { DNS_NAMES, IP_ADDRESSES } from "../../ca/core/names/device-page.js";
import { visibleText } from "../../base/statements/text.js";
import { giveHostNames, hostNamesOf } from "../../fleet/host-names.js";
import { type HostNames, MAXIMUM_PATTERNS, isNamePattern } from "../../ca/core/names/host-names.js";
import { meshNames } from "../../operator/names/mesh-names.js";
import { isDevicePattern } from "../../ca/core/names/device-names.js";
import { grantedUntil } from "../../ca/core/names/name-grants.js";
import { MAXIMUM_OWN_NAMES } from "../../base/statements/x509.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { when } from "../../base/statements/time.js";
import { withLedger } from "../../committee/client/ledger.js";
import { type CommandContext, action } from "../../terminal/command.js";
import { FLEET, fleetNumber } from "../shared/fleet-option.js";
import { withRegistrar, withValidators } from "../shared/sessions.js";
import { settingsContext } from "../../registrar/settings.js";
import { reportSettings } from "./settings-report.js";

interface HostNameOptions {
  readonly allowName?: readonly string[];
  readonly pattern?: readonly string[] | false;
  readonly nameColumn?: string | false;
  readonly addressColumn?: string | false;
  readonly drop?: boolean;
  readonly refuse?: boolean;
}

export function registerHostNames(group: Command): void {
  group
    .command("host-names")
    .description(
      "set devices' names and addresses in your own domains and ranges, and the rule for names that firmware requests; without an option, show them",
    )
    .argument("<fleet>", FLEET)
    .option(
      "--allow-name <pattern...>",
      "certify matching names below the device's own name: lamp-*.local gives lamp-7.local.<own name>",
    )
    .option(
      "--pattern <name...>",
      "give each device a name in a granted domain: lamp-{index}.example.com, {serial}.example.com",
    )
    .option("--no-pattern", "remove the name patterns")
    .option("--name-column <heading>", "give each device the DNS name in this column of the inventory")
    .option("--no-name-column", "take no DNS names from the inventory")
    .option("--address-column <heading>", "give each device the IPv4 or IPv6 address in this column of the inventory")
    .option("--no-address-column", "take no addresses from the inventory")
    .addOption(new Option("--drop", "omit all other names").conflicts("refuse"))
    .option("--refuse", "refuse requests with other names; this is the default")
    .action(action(hostNames));
}

async function hostNames(context: CommandContext, options: HostNameOptions, fleet = ""): Promise<void> {
  const fleetId = await fleetNumber(context, fleet, { what: "<fleet>" });
  const { allowName: allow = [], drop = false, refuse = false } = options;
  const allowed = allow.map((pattern) => pattern.toLowerCase());
  expectPatterns(allowed);
  const patterns = options.pattern === undefined ? undefined : checkedPatterns(options.pattern || []);
  const keepsRule = allowed.length === 0 && !drop && !refuse;
  const columns: SettingChoices = {
    ...(options.nameColumn !== undefined && { dnsNames: templateOf(options.nameColumn) }),
    ...(options.addressColumn !== undefined && { addresses: templateOf(options.addressColumn) }),
  };
  await withRegistrar(context, (registrar) =>
    withLedger(registrar.mesh, (ledger) =>
      withValidators(ledger, async (validators) => {
        const { issued, ...known } = await hostNamesOf(ledger, validators, registrar.wallet, fleetId);
        const shown = { folder: registrar.folder.path, fleetId, rule: known, issued, missed: [] };
        const hasNewRule = !keepsRule || patterns !== undefined;
        if (!hasNewRule && Object.keys(columns).length === 0) return print(context, shown);
        if (patterns?.length) {
          const rights = { ...(await meshNames(ledger)), registrar: registrar.address };
          // Check each pattern as a wildcard, because it can produce any name directly below its domain.
          for (const pattern of patterns) grantedUntil(pattern.replace(/^[^.]*/, "*"), rights);
        }
        const own = patterns ?? known.patterns ?? [];
        const request = { fleetId, choices: { ...columns, hostPatterns: own } };
        const within = { ...settingsContext(ledger, registrar), validators: async () => validators };
        if (!hasNewRule) return print(context, { ...shown, settings: await updateDeviceSettings(within, request) });
        const wanted = {
          ...(keepsRule ? { allowed: known.allowed, dropsOthers: known.dropsOthers } : { allowed, dropsOthers: drop }),
          ...(own.length > 0 && { patterns: own }),
        };
        await checkDeviceSettings(within, request);
        const { rule, validators: given } = await giveHostNames(
          ledger,
          validators,
          registrar.wallet,
          fleetId,
          wanted,
          issued,
        );
        const missed = given.filter(({ error }) => error !== undefined).map(({ account }) => account);
        const settings = await updateDeviceSettings(within, request);
        await print(context, { ...shown, rule, issued: rule.issued, missed, settings });
      }),
    ),
  );
}

const templateOf = (column: string | false): string | false => column !== false && `{${column}}`;

interface Shown {
  readonly folder: string;
  readonly fleetId: number;
  readonly rule: HostNames;
  readonly issued: number | undefined;
  /** Members that lack the rule. */
  readonly missed: readonly string[];
  readonly settings?: SettingsReport;
}

async function print(
  context: CommandContext,
  { folder, fleetId, rule, issued, missed, settings }: Shown,
): Promise<void> {
  const { allowed, dropsOthers, patterns = [] } = rule;
  const others = dropsOthers ? "drop" : "refuse";
  const [nameColumn = null, addressColumn = null] = await Promise.all(
    [DNS_NAMES, IP_ADDRESSES].map(async (kind) => (await storedSerials(folder, fleetId, kind)).pattern?.slice(1, -1)),
  );
  context.print(
    { fleet: fleetId, patterns, nameColumn, addressColumn, allowed, others, issued: issued ?? null, missed, settings },
    [
      `own names    ${patterns.join(", ") || (nameColumn === null ? "none" : "no pattern")}`,
      ...(nameColumn === null ? [] : [`DNS name     from the column ${visibleText(nameColumn)}`]),
      ...(addressColumn === null ? [] : [`IP address   from the column ${visibleText(addressColumn)}`]),
      ...(settings === undefined ? [] : reportSettings(context, settings)),
      "",
      "The rule for further names that clients ask for:",
      `allowed      ${allowed.length === 0 ? "none" : `${allowed.join(", ")}, below each device's own name`}`,
      `others       ${dropsOthers ? "are omitted" : "are refused, with the whole request"}`,
      `since        ${issued === undefined ? "the fleet was registered; no rule is set" : when(issued)}`,
      ...missed.map((account) => `not there    ${account} does not have it yet, and will fetch it when needed`),
    ].join("\n"),
  );
}

function expectPatterns(patterns: readonly string[]): void {
  const bad = patterns.find((pattern) => !isNamePattern(pattern));
  if (bad === undefined && patterns.length <= MAXIMUM_PATTERNS) return;
  const problem = bad === undefined ? `${patterns.length} patterns` : `${JSON.stringify(bad)} is not a valid pattern`;
  throw new SwarmkeepError(`--allow-name accepts up to ${MAXIMUM_PATTERNS} patterns of host names: ${problem}`, {
    kind: "usage",
    code: "bad-pattern",
    advice:
      "Write a DNS name with at most one * in each label, such as lamp-*.local. Names below swarm.internal need no pattern.",
  });
}

function checkedPatterns(given: readonly string[]): string[] {
  const patterns = [...new Set(given.map((pattern) => pattern.toLowerCase()))];
  const bad = patterns.find((pattern) => !isDevicePattern(pattern));
  if (bad === undefined && patterns.length <= MAXIMUM_OWN_NAMES) return patterns;
  const problem = bad === undefined ? `${patterns.length} patterns` : `${JSON.stringify(bad)} is not a valid pattern`;
  throw new SwarmkeepError(`--pattern accepts up to ${MAXIMUM_OWN_NAMES} patterns of names: ${problem}`, {
    kind: "usage",
    code: "bad-pattern",
    advice: "Write a DNS name with {index} or {serial} once in its first label, such as lamp-{index}.example.com.",
  });
}
