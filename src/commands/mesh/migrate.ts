/** `swarmkeep mesh migrate`: moves a running mesh to the contracts of this program's version. */
import type { Command } from "commander";

import { type Migrated, abandonMove, migrateMesh } from "../../operator/mesh/migration.js";
import { parseParameters } from "../../committee/client/parameters.js";
import { parseCount, parseDuration } from "../../base/runtime/option-values.js";
import { pasteable } from "../../base/runtime/service-role.js";
import { ShardMapState } from "../../shards/ledger/shard-map-state.js";
import { type CommandContext, action, readInput } from "../../terminal/command.js";
import { text, withOperator } from "../shared/sessions.js";
import { approvalHint } from "./approval-hint.js";
import { type OutageOption, budgetOf, outageOption } from "./outage-option.js";
import { type Consent, YES, confirmPermanent } from "../shared/terminal.js";

interface MigrateOptions extends OutageOption, Consent {
  readonly parameters?: string;
  readonly abandon?: boolean;
  readonly out: string;
  readonly wait: string;
  readonly confirmations: string;
}

const WAIT = { minimum: 1, maximum: 30 * 86_400 } as const;

export function registerMigrate(group: Command): void {
  group
    .command("migrate")
    .description(
      "move the mesh with all its records to the contracts of this version; repeat the command after an interruption",
    )
    .option(
      "--parameters <file>",
      "new parameters of the mesh, instead of --survive-outage; by default only the outage budget changes",
    )
    .addOption(outageOption("the longest that fits, up to 24h"))
    .option("--abandon", "give up the move: have the committee withdraw the naming of its successor")
    .option("--out <file>", "file for the proposal that validators' operators approve", "successor.json")
    .option("--wait <time>", "how long to wait for other parties before the command exits; it can be repeated", "1h")
    .option("--confirmations <number>", "confirmations to wait for after a deployment", "5")
    .option(...YES)
    .action(action<MigrateOptions>(migrate));
}

async function migrate(context: CommandContext, options: MigrateOptions): Promise<void> {
  const { parameters: path, out, wait } = options;
  const budgetSeconds = budgetOf(options);
  const parameters =
    path === undefined ? undefined : { values: parseParameters(text(await readInput(path, 65_536)), path), path };
  const waitSeconds = parseDuration(wait, "--wait", WAIT);
  const confirmations = parseCount(options.confirmations, "--confirmations", 1_000);
  await withOperator(context, async (operator) => {
    const say = (line: string): void => void process.stderr.write(`${pasteable(line)}\n`);
    const onProposal = (): void => say(describeProposal(operator.folder.path, out));
    const common = { proposalPath: out, onProposal, waitSeconds, say, Shards: ShardMapState };
    if (options.abandon === true) {
      const abandoned = await abandonMove(operator, common);
      const stake = `validators get it back by \`validator exit\` and \`withdraw\` with --abandoned ${abandoned}`;
      return context.print(
        { abandoned },
        `abandoned    the move to the trust anchor ${abandoned}\nstake        ${stake}`,
      );
    }
    await confirmPermanent(context, options, () => [
      "about to move the mesh to new contracts, once the validators' operators have approved that: it cannot return to the current ones",
    ]);
    const moved = await migrateMesh(operator, { ...common, parameters, budgetSeconds, confirmations });
    context.print({ ...moved }, describe(moved));
  });
}

function describeProposal(founder: string, statement: string): string {
  const lines = [
    ...approvalHint(founder, statement, true),
    "This command waits for the approvals: use another terminal, or interrupt it and run it again afterwards.",
  ];
  return `proposal     ${lines.join("\n             ")}`;
}

function describe(moved: Migrated): string {
  const { from, to, changed, devices, fleets, grants, epoch, unregistered, late, missing } = moved;
  const changes = Object.entries(changed).map(
    ([name, [before, after]]) => `parameter    ${name} ${before} -> ${after}`,
  );
  return [
    `moved        from release ${from.release}, anchor ${from.addresses.anchor}`,
    `to           release ${to.release}, anchor ${to.addresses.anchor}, in office from epoch ${epoch} on`,
    `records      ${grants} grants, ${fleets} fleets, device indexes up to ${devices}`,
    ...(late === 0 ? [] : [`late         revocations and holds in ${late} words were copied after the move`]),
    ...(missing.length === 0
      ? []
      : [
          `missing      ${missing.length} late changes: run this command again to check that validators have copied them`,
        ]),
    ...(changes.length === 0 ? ["parameters   unchanged"] : changes),
    ...unregistered.map(
      (account) =>
        `unregistered ${account} is in office without a stake, and cannot deal in a handover: check that it runs and has funds`,
    ),
    "mesh file    unchanged: devices, validators and registrars switch automatically",
  ].join("\n");
}
