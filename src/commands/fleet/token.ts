/** `swarmkeep fleet token create | list | revoke`: the tokens of the registrar's API. They need no passphrase. */
import { type Command, Option } from "commander";

import { when } from "../../base/statements/time.js";
import { type CommandContext, action, alignColumns } from "../../terminal/command.js";
import { openPublicFolder } from "../../fleet/registrar-folder.js";
import { OPERATIONS, type Token, createToken, listTokens, revokeToken } from "../../registrar/http/tokens.js";
import { fleetNumbers } from "../shared/fleet-option.js";
import { type Consent, YES, confirmPermanent } from "../shared/terminal.js";

interface CreateOptions {
  readonly fleet?: readonly string[];
  readonly allFleets?: boolean;
  readonly allow: readonly string[];
}

export function registerToken(group: Command): void {
  const token = group.command("token").description("the tokens with which backends call the API of `fleet run`");
  token
    .command("create")
    .description("create a token and print it; only its hash is stored")
    .argument("<name>", "name of the token, which the audit record shows")
    .option("--fleet <fleet...>", "the fleets on which it may act")
    .addOption(
      new Option("--all-fleets", "instead, all fleets, also later ones; needed for provision and register").conflicts(
        "fleet",
      ),
    )
    .requiredOption("--allow <operation...>", `what it may do: ${OPERATIONS.join(", ")}`)
    .action(action(create));
  token.command("list").description("list the tokens with their rights and states").action(action(list));
  token
    .command("revoke")
    .description("revoke a token; a running daemon refuses its next request")
    .argument("<name>", "name of the token")
    .option(...YES)
    .action(action(revoke));
}

const folderOf = (context: CommandContext) => openPublicFolder(context.dataFolder("registrar"));

async function create(context: CommandContext, options: CreateOptions, name = ""): Promise<void> {
  const fleets = options.allFleets === true ? "all" : await fleetNumbers(context, options.fleet ?? []);
  const token = await createToken(await folderOf(context), name, { fleets, operations: options.allow });
  context.print({ name, token }, token);
}

async function list(context: CommandContext): Promise<void> {
  const tokens = await listTokens(await folderOf(context));
  const table = alignColumns([["token", "state", "created", "fleets", "operations"], ...tokens.map(rowOf)]);
  context.print({ tokens }, tokens.length === 0 ? "there are no tokens" : table.join("\n"));
}

function rowOf({ name, state, created, fleets, operations }: Token): string[] {
  const shown = state === "restored" ? "ended by a restore" : state;
  return [name, shown, when(created), fleets === "all" ? fleets : fleets.join(", "), operations.join(", ")];
}

async function revoke(context: CommandContext, consent: Consent, name = ""): Promise<void> {
  const folder = await folderOf(context);
  await confirmPermanent(context, consent, () => [
    "about to revoke a token: the API then refuses every backend that has it",
  ]);
  const isChanged = await revokeToken(folder, name);
  context.print({ name, isChanged }, isChanged ? `revoked      ${name}` : `unchanged    ${name} was already revoked`);
}
