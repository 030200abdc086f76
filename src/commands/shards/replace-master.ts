/** `swarmkeep shards replace-master` and `master-code`: a new master for shards, and the code for its approval. */
import type { Command } from "commander";

import { withLedger } from "../../committee/client/ledger.js";
import type { RegistrarFolder } from "../../fleet/registrar-folder.js";
import { replaceMaster } from "../../shards/client/registrar/master-replacement.js";
import { freshLabel, openMaster } from "../../shards/client/registrar/shard-master.js";
import { masterCode } from "../../shards/core/master-approval.js";
import { signingMaster } from "../../shards/keys/root-signature.js";
import { type CommandContext, action } from "../../terminal/command.js";
import { type TokenOptions, tokenKeyLocation, withTokenOptions } from "../shared/options.js";
import { withRegistrar, withSharedRegistrar } from "../shared/sessions.js";
import { type Consent, YES, confirmPermanent } from "../shared/terminal.js";
import { approvalSteps } from "./joint.js";

interface ReplaceOptions extends TokenOptions, Consent {
  readonly lost?: boolean;
}

export function registerReplaceMaster(group: Command): void {
  withTokenOptions(group.command("replace-master"), "it contains the registrar's account and random digits")
    .description("replace the master secret, and print the steps by which devices change to the new one")
    .option("--lost", "the old master is lost: only devices and delegated keys will open earlier sealed data")
    .option(...YES)
    .action(action(replace));
  group
    .command("master-code")
    .description("print the code by which the validators' operators approve this master for devices that had another")
    .action(action(printCode));
}

async function replace(context: CommandContext, options: ReplaceOptions): Promise<void> {
  // Report mistakes in the token options before the question.
  tokenKeyLocation(options, "");
  await confirmPermanent(context, options, () => [
    "All fleets of this folder get a new master for shards. Earlier backups and delegated keys will not open later data,",
    "and a device whose Swarmkeep lacks this command gets no shards until it is updated.",
    "The validators' operators have to approve the new master before the next rotation, or devices refuse its shards.",
  ]);
  await withRegistrar(context, async (registrar) => {
    const order = { place: tokenKeyLocation(options, freshLabel(registrar)), isLost: options.lost };
    const fleets = await withLedger(registrar.mesh, (ledger) => replaceMaster(registrar, ledger, order));
    const code = await codeOf(registrar);
    context.print(
      { folder: registrar.folder.file("shards"), code, fleets },
      [
        "the master was replaced: back up this folder, and give backends new keys from `swarmkeep shards delegate`",
        "devices keep using the old master until these steps are done",
        ...(await steps(registrar, code, fleets)),
      ].join("\n"),
    );
  });
}

async function printCode(context: CommandContext): Promise<void> {
  await withSharedRegistrar(context, async (registrar) => {
    const code = await codeOf(registrar);
    context.print({ code }, (await steps(registrar, code, [])).join("\n"));
  });
}

async function codeOf(registrar: RegistrarFolder): Promise<string> {
  const source = await openMaster(registrar);
  return masterCode((await signingMaster(source).finally(() => source.close())).publicKey);
}

async function steps({ folder }: RegistrarFolder, code: string, fleets: readonly number[]): Promise<string[]> {
  const named = fleets.length > 0 ? fleets : ["NUMBER"];
  return [
    ...(await approvalSteps(folder.file("shards"), code, named)),
    "then run:",
    ...named.map((fleet) => `  swarmkeep shards generate --fleet ${fleet}`),
  ];
}
