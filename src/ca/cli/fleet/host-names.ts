/** `swarmkeep fleet host-names`: the rule for requested names that the mesh cannot certify as they are. */
import { type Command, Option } from "commander";

import { giveHostNames, hostNamesOf } from "../../client/registrar/host-names.js";
import { type HostNames, MAXIMUM_PATTERNS, isNamePattern } from "../../core/est/host-names.js";
import { SwarmkeepError } from "../../../base/runtime/errors.js";
import { when } from "../../../base/statements/time.js";
import { parseCount } from "../../../base/runtime/option-values.js";
import { withLedger } from "../../../committee/client/ledger.js";
import { type CommandContext, action } from "../../../cli/shared/command.js";
import { withRegistrar, withValidators } from "../../../cli/shared/sessions.js";

interface HostNameOptions {
  readonly allow?: readonly string[];
  readonly drop?: boolean;
  readonly refuse?: boolean;
}

export function registerHostNames(group: Command): void {
  group
    .command("host-names")
    .description("set the rule for host names that firmware adds to certificate requests; without an option, show it")
    .argument("<fleet>", "number of the fleet")
    .option(
      "--allow <pattern...>",
      "certify matching names below the device's own name: lamp-*.local gives lamp-7.local.<own name>",
    )
    .addOption(new Option("--drop", "omit all other names").conflicts("refuse"))
    .option("--refuse", "refuse requests with other names; this is the default")
    .action(action(hostNames));
}

async function hostNames(context: CommandContext, options: HostNameOptions, fleet = ""): Promise<void> {
  const fleetId = parseCount(fleet, "<fleet>");
  const { allow = [], drop = false, refuse = false } = options;
  const allowed = allow.map((pattern) => pattern.toLowerCase());
  expectPatterns(allowed);
  const isShown = allowed.length === 0 && !drop && !refuse;
  await withRegistrar(context, (registrar) =>
    withLedger(registrar.mesh, (ledger) =>
      withValidators(ledger, async (validators) => {
        if (isShown) {
          const { issued, ...rule } = await hostNamesOf(ledger, validators, registrar.wallet, fleetId);
          return print(context, fleetId, rule, issued, []);
        }
        const wanted = { allowed, dropsOthers: drop };
        const given = await giveHostNames(ledger, validators, registrar.wallet, fleetId, wanted);
        const missed = given.validators.filter(({ error }) => error !== undefined).map(({ account }) => account);
        print(context, fleetId, given.rule, given.rule.issued, missed);
      }),
    ),
  );
}

function print(
  context: CommandContext,
  fleet: number,
  { allowed, dropsOthers }: HostNames,
  issued: number | undefined,
  missed: readonly string[],
): void {
  const others = dropsOthers ? "drop" : "refuse";
  context.print(
    { fleet, allowed, others, issued: issued ?? null, missed },
    [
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
  throw new SwarmkeepError(`--allow accepts up to ${MAXIMUM_PATTERNS} patterns of host names: ${problem}`, {
    kind: "usage",
    code: "bad-pattern",
    advice:
      "Write a DNS name with at most one * in each label, such as lamp-*.local. Names below swarm.internal need no pattern.",
  });
}
