/** `swarmkeep fleet host-names`: the own names of a fleet's devices, and the rule for other requested names. */
import { type Command, Option } from "commander";

import { giveHostNames, hostNamesOf } from "../../fleet/host-names.js";
import { type HostNames, MAXIMUM_PATTERNS, isNamePattern } from "../../ca/core/names/host-names.js";
import { meshNames } from "../../operator/names/mesh-names.js";
import { isDevicePattern } from "../../ca/core/names/device-names.js";
import { grantedUntil } from "../../ca/core/names/name-grants.js";
import { MAXIMUM_OWN_NAMES } from "../../base/statements/x509.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { when } from "../../base/statements/time.js";
import { parseFleet } from "../../base/runtime/option-values.js";
import { withLedger } from "../../committee/client/ledger.js";
import { type CommandContext, action } from "../../terminal/command.js";
import { withRegistrar, withValidators } from "../shared/sessions.js";

interface HostNameOptions {
  readonly allowName?: readonly string[];
  readonly pattern?: readonly string[] | false;
  readonly drop?: boolean;
  readonly refuse?: boolean;
}

export function registerHostNames(group: Command): void {
  group
    .command("host-names")
    .description(
      "set devices' names in your own domains, and the rule for names that firmware requests; without an option, show them",
    )
    .argument("<fleet>", "number of the fleet")
    .option(
      "--allow-name <pattern...>",
      "certify matching names below the device's own name: lamp-*.local gives lamp-7.local.<own name>",
    )
    .option(
      "--pattern <name...>",
      "give each device a name in a granted domain: lamp-{index}.example.com, {serial}.example.com",
    )
    .option("--no-pattern", "remove the name patterns")
    .addOption(new Option("--drop", "omit all other names").conflicts("refuse"))
    .option("--refuse", "refuse requests with other names; this is the default")
    .action(action(hostNames));
}

async function hostNames(context: CommandContext, options: HostNameOptions, fleet = ""): Promise<void> {
  const fleetId = parseFleet(fleet);
  const { allowName: allow = [], drop = false, refuse = false } = options;
  const allowed = allow.map((pattern) => pattern.toLowerCase());
  expectPatterns(allowed);
  const patterns = options.pattern === undefined ? undefined : checkedPatterns(options.pattern || []);
  const keepsRule = allowed.length === 0 && !drop && !refuse;
  await withRegistrar(context, (registrar) =>
    withLedger(registrar.mesh, (ledger) =>
      withValidators(ledger, async (validators) => {
        const { issued, ...known } = await hostNamesOf(ledger, validators, registrar.wallet, fleetId);
        if (keepsRule && patterns === undefined) return print(context, fleetId, known, issued, []);
        if (patterns?.length) {
          const rights = { ...(await meshNames(ledger)), registrar: registrar.address };
          // Check each pattern as a wildcard, because it can produce any name directly below its domain.
          for (const pattern of patterns) grantedUntil(pattern.replace(/^[^.]*/, "*"), rights);
        }
        const own = patterns ?? known.patterns ?? [];
        const wanted = {
          ...(keepsRule ? { allowed: known.allowed, dropsOthers: known.dropsOthers } : { allowed, dropsOthers: drop }),
          ...(own.length > 0 && { patterns: own }),
        };
        const given = await giveHostNames(ledger, validators, registrar.wallet, fleetId, wanted, issued);
        const missed = given.validators.filter(({ error }) => error !== undefined).map(({ account }) => account);
        print(context, fleetId, given.rule, given.rule.issued, missed);
      }),
    ),
  );
}

function print(
  context: CommandContext,
  fleet: number,
  { allowed, dropsOthers, patterns = [] }: HostNames,
  issued: number | undefined,
  missed: readonly string[],
): void {
  const others = dropsOthers ? "drop" : "refuse";
  context.print(
    { fleet, patterns, allowed, others, issued: issued ?? null, missed },
    [
      `own names    ${patterns.join(", ") || "none"}`,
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
