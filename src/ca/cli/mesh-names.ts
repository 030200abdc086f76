/** `swarmkeep mesh names ...`: the DNS domains and IP ranges that the mesh may certify besides its own domain. */
import type { Command } from "commander";

import { checkedNameSpace } from "../../base/encoding/x509/name-spaces.js";
import { when } from "../../base/statements/time.js";
import { type CommandContext, action } from "../../cli/shared/command.js";
import { meshFileOf, withOperator } from "../../cli/shared/sessions.js";
import { withLedger, withSender } from "../../committee/client/ledger.js";
import { meshNames } from "../client/names/mesh-names.js";
import { type NameChange, changeOwnNames } from "../client/names/permitting.js";
import { obstacleOf } from "../core/names/name-grants.js";

const NAMES = "DNS domains such as example.com, IP addresses, or ranges such as 10.20.0.0/16";

export function registerNames(mesh: Command): void {
  const group = mesh.command("names").description("DNS domains and IP ranges that the mesh may certify for registrars");
  group
    .command("permit")
    .description("add names to the certificates of both issuers; `mesh grant --domain` then gives them to registrars")
    .argument("<name...>", NAMES)
    .option("--force", "permit a range although validators do not answer whether their program reads it")
    .action(
      action((context, { force }: Pick<NameChange, "force">, ...names) =>
        change(context, { permit: names.flat().map(checkedNameSpace), force }),
      ),
    );
  group
    .command("withdraw")
    .description("remove names from the certificates of both issuers; issued certificates stay valid")
    .argument("<name...>", NAMES)
    .action(action((context, _, ...names) => change(context, { withdraw: names.flat().map(checkedNameSpace) })));
  group
    .command("show")
    .description("show the permitted names, and the registrars that have them")
    .option("--mesh <file>", "mesh.json; by default that of the data folder")
    .action(action(show));
}

const permittedLine = (permitted: readonly string[]): string => `permitted    ${permitted.join(", ") || "none"}`;

async function change(context: CommandContext, wanted: NameChange): Promise<void> {
  const { permitted, receipt, p256 } = await withOperator(context, async (operator) =>
    withLedger(await operator.meshFile(), (ledger) =>
      withSender(ledger.endpoint, operator.wallet, (sender) => changeOwnNames(ledger, operator, sender, wanted)),
    ),
  );
  const transaction = receipt?.transactionHash;
  const failures = p256?.failures ?? [];
  const [first] = wanted.permit ?? [];
  context.print(
    { permitted, transaction, p256Changed: p256?.isChanged, failures },
    [
      permittedLine(permitted),
      `Ed25519      ${transaction === undefined ? "as before" : `certified again, transaction ${transaction}`}`,
      ...(p256 === undefined ? [] : [`P-256        ${p256.isChanged ? "certified again" : "as before"}`]),
      ...failures.map((failure) => `not stored   ${failure}`),
      ...(first === undefined
        ? []
        : [`next         ${context.next(`mesh grant --domain ${first}`)} --registrar ACCOUNT`]),
    ].join("\n"),
  );
}

async function show(context: CommandContext, options: { readonly mesh?: string }): Promise<void> {
  const names = await withLedger(await meshFileOf(context, options.mesh), meshNames);
  const grants = names.grants.map((grant) => ({ ...grant, obstacle: obstacleOf(grant, names) }));
  const lines = grants.map(({ grantId, space, registrar, expiry, obstacle }) => {
    const note = obstacle === undefined ? "" : `; ${obstacle}`;
    return `${`grant ${grantId}`.padEnd(12)} ${space} for ${registrar} until ${when(expiry)}${note}`;
  });
  context.print({ permitted: names.permitted, grants }, [permittedLine(names.permitted), ...lines].join("\n"));
}
