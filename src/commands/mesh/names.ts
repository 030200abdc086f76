/** `swarmkeep mesh names ...` and `mesh update-profile`: the names that the issuers may certify, and their encoding. */
import type { Command } from "commander";

import { checkedNameSpace } from "../../base/encoding/x509/name-spaces.js";
import { grantEndText } from "../../base/statements/grant-term.js";
import { type CommandContext, action } from "../../terminal/command.js";
import { meshFileOf, withOperator } from "../shared/sessions.js";
import { withLedger, withSender } from "../../committee/client/ledger.js";
import { meshNames } from "../../operator/names/mesh-names.js";
import { type ChangedNames, type NameChange, changeOwnNames } from "../../operator/names/permitting.js";
import { obstacleOf, shownSpace } from "../../ca/core/names/name-grants.js";
import { END_OVERLAP } from "./overlap-option.js";
import { type Consent, YES, confirmPermanent } from "../shared/terminal.js";

const NAMES = "DNS domains such as example.com, IP addresses, or ranges such as 10.20.0.0/16";

type NameOptions = NameChange & Consent;

export function registerNames(mesh: Command): void {
  mesh
    .command("update-profile")
    .description("certify both issuers again in the current X.509 profile, for a mesh founded before Swarmkeep 0.4.0")
    .option(...END_OVERLAP)
    .option(...YES)
    .action(
      action((context, { endOverlap, yes }: NameOptions) => change(context, { updatesProfile: true, endOverlap, yes })),
    );
  const group = mesh.command("names").description("DNS domains and IP ranges that the mesh may certify for registrars");
  group
    .command("permit")
    .description("add names to the certificates of both issuers; `mesh grant --domain` then gives them to registrars")
    .argument("<name...>", NAMES)
    .option(...END_OVERLAP)
    .option(...YES)
    .action(
      action((context, { endOverlap, yes }: NameOptions, ...names) =>
        change(context, { permit: names.flat().map(checkedNameSpace), endOverlap, yes }),
      ),
    );
  group
    .command("withdraw")
    .description("remove names from the certificates of both issuers; issued certificates stay valid")
    .argument("<name...>", NAMES)
    .option(...END_OVERLAP)
    .option(...YES)
    .action(
      action((context, { endOverlap, yes }: NameOptions, ...names) =>
        change(context, { withdraw: names.flat().map(checkedNameSpace), endOverlap, yes }),
      ),
    );
  group
    .command("share")
    .description("set DNS names that all validators' certificates share, for example for a load balancer")
    .argument("[name...]", "such as ca.example.com; they replace earlier ones")
    .option(...END_OVERLAP)
    .option(...YES)
    .action(
      action((context, { endOverlap, yes }: NameOptions, ...names) =>
        change(context, { shared: names.flat().map(checkedNameSpace), endOverlap, yes }),
      ),
    );
  group
    .command("show")
    .description("show the permitted names, and the registrars that have them")
    .option("--mesh <file>", "mesh.json; by default that of the data folder")
    .action(action(show));
}

function namesLines({ permitted, shared }: Pick<ChangedNames, "permitted" | "shared">): string[] {
  const ofValidators = shared.length === 0 ? [] : [`validators   ${shared.join(", ")}`];
  return [`permitted    ${permitted.join(", ") || "none"}`, ...ofValidators];
}

async function change(context: CommandContext, { yes, ...wanted }: NameOptions): Promise<void> {
  const permanent = [
    ...(wanted.updatesProfile
      ? ["about to adopt the current X.509 profile: the mesh cannot return to the old one"]
      : []),
    ...(wanted.endOverlap ? ["TLS software that has only the previous root may refuse the mesh."] : []),
  ];
  if (permanent.length > 0) await confirmPermanent(context, { yes }, () => permanent);
  const { permitted, shared, receipt, p256 } = await withOperator(context, async (operator) =>
    withLedger(await operator.meshFile(), (ledger) =>
      withSender(ledger.endpoint, operator.wallet, (sender) => changeOwnNames(ledger, operator, sender, wanted)),
    ),
  );
  const transaction = receipt?.transactionHash;
  const failures = p256?.failures ?? [];
  const [first] = wanted.permit ?? [];
  context.print(
    { permitted, shared, transaction, p256Changed: p256?.isChanged, failures },
    [
      ...namesLines({ permitted, shared }),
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
    return `${`grant ${grantId}`.padEnd(12)} ${shownSpace(space)} for ${registrar} until ${grantEndText(expiry)}${note}`;
  });
  context.print(
    { permitted: names.permitted, shared: names.shared, grants },
    [...namesLines(names), ...lines].join("\n"),
  );
}
