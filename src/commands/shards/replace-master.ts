/** `swarmkeep shards replace-master`: a new master for shards, and each fleet's first version under it. */
import type { Command } from "commander";

import { during } from "../../base/runtime/activity.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { withLedger } from "../../committee/client/ledger.js";
import type { RegistrarFolder } from "../../fleet/registrar-folder.js";
import { isOfFormerMaster } from "../../shards/client/registrar/carried-key.js";
import { replaceMaster } from "../../shards/client/registrar/master-replacement.js";
import type { Run } from "../../shards/client/registrar/shard-folder.js";
import { freshLabel, openMaster } from "../../shards/client/registrar/shard-master.js";
import { versionInForce } from "../../shards/client/registrar/shard-recovery.js";
import { type Generator, generateShards } from "../../shards/client/registrar/shard-runs.js";
import { generatorTurns } from "../../shards/client/registrar/shard-service.js";
import { nextSettings } from "../../shards/client/registrar/shard-settings.js";
import { type CommandContext, action, asSwarmkeepError } from "../../terminal/command.js";
import { type TokenOptions, tokenKeyLocation, withTokenOptions } from "../shared/options.js";
import { withRegistrar } from "../shared/sessions.js";
import { YES, confirmPermanent } from "../shared/terminal.js";
import { warnOfEnding } from "./retention.js";
import { describeRun } from "./shards.js";

interface ReplaceOptions extends TokenOptions {
  readonly lost?: boolean;
  readonly yes?: boolean;
}

export function registerReplaceMaster(group: Command): void {
  withTokenOptions(group.command("replace-master"), "it contains the registrar's account and random digits")
    .description("replace the master secret, and generate the next version of each fleet's shards with the new one")
    .option("--lost", "the old master is lost: only devices and delegated keys will open earlier sealed data")
    .option("--yes", YES)
    .action(action(replace));
}

async function replace(context: CommandContext, options: ReplaceOptions): Promise<void> {
  // Report mistakes in the token options before the question.
  tokenKeyLocation(options, "");
  await confirmPermanent(options.yes === true, () => [
    "All fleets of this folder get a new master for shards. Earlier backups and delegated keys will not open later data,",
    "and a device whose Swarmkeep lacks this command gets no shards until it is updated.",
  ]);
  await withRegistrar(context, async (registrar) => {
    const order = { place: tokenKeyLocation(options, freshLabel(registrar)), isLost: options.lost };
    const fleets = await withLedger(registrar.mesh, (ledger) => replaceMaster(registrar, ledger, order));
    const versions = (await rotateAll(context, registrar, fleets)).map(describeRun);
    context.print(
      { folder: registrar.folder.file("shards"), versions: versions.map(({ fields }) => fields) },
      [
        ...versions.map(({ text }) => text),
        "the master was replaced: back up this folder, and give backends new keys from `swarmkeep shards delegate`",
      ].join("\n"),
    );
  });
}

/** Generates the fleets' first versions under the new master. One fleet's failure does not hold up the others. */
async function rotateAll(
  context: CommandContext,
  registrar: RegistrarFolder,
  fleets: readonly number[],
): Promise<Run[]> {
  const runs: Run[] = [];
  const failed = new Map<number, SwarmkeepError>();
  const source = await openMaster(registrar);
  for (const fleetId of fleets) {
    const rotate = async (generator: Generator): Promise<Run> => {
      const inForce = await versionInForce(generator, fleetId);
      // `shards run` may have been faster.
      if (inForce?.run !== undefined && !(await isOfFormerMaster(generator, inForce.run))) return inForce.run;
      const settings = nextSettings(inForce?.order, { fleetId });
      return generateShards(generator, settings, (ending) => warnOfEnding(context, ending));
    };
    try {
      runs.push(await during(`shards of fleet ${fleetId}`, () => generatorTurns(registrar, source, fleetId)(rotate)));
    } catch (error) {
      failed.set(fleetId, asSwarmkeepError(error));
    }
  }
  await source.close();
  const [cause] = failed.values();
  if (cause === undefined) return runs;
  const left = [...failed.keys()];
  throw new SwarmkeepError(
    `the master was replaced, but fleet ${left.join(", ")} still uses the old one: ${cause.message}`,
    {
      kind: "environment",
      code: "fleets-not-rotated",
      advice: "Run `swarmkeep shards generate` for each of these fleets, and then back up this folder.",
      details: { fleets: left },
      cause,
    },
  );
}
