/**
 * `swarmkeep mesh grant | admit | ...`, one command for each kind of proposal, which the swarm signs only if the validators' operators
 * approve it. Each creates a proposal, or with --statement collects the signature and submits it.
 */
import type { Command } from "commander";

import { withSigners } from "../../ca/client/signers.js";
import { describeNodeChange, isPending, localNode } from "../../chain/member-change.js";
import { type MeshLedger, withLedger, withSender } from "../../committee/client/ledger.js";
import { REGISTRAR_ROLE } from "../../fleet/registrar-folder.js";
import type { TransactionSender } from "../../ledger/sender.js";
import { OPERATOR_ROLE } from "../../operator/mesh/operator-folder.js";
import type { RootAuthority } from "../../operator/mesh/root-ca.js";
import { PROPOSAL_KINDS } from "../../operator/proposals/kinds.js";
import { GRANT } from "../../operator/proposals/kinds/grant.js";
import type { ProposalDomain } from "../../operator/proposals/proposal-fields.js";
import { type AnyProposalKind, type Submitted, proposedDigest } from "../../operator/proposals/proposal-kind.js";
import { PUBLIC_FILE } from "../../base/runtime/atomic-file.js";
import { hasDataFolder, roleOfFolder } from "../../base/runtime/data-folder.js";
import { type MeshFile, readMeshFile } from "../../base/runtime/mesh-file.js";
import { readReplaced, writeOutput } from "../../base/runtime/output.js";
import { shellWord } from "../../base/statements/shell.js";
import { type CommandContext, action, readInput } from "../../terminal/command.js";
import { fleetNumbers } from "../shared/fleet-option.js";
import { text, withOperator, withSharedRegistrar } from "../shared/sessions.js";
import { type Consent, YES, confirmPermanent } from "../shared/terminal.js";
import { approvalHint } from "./approval-hint.js";
import { meshPathOf, withPayer } from "./proposer.js";

export function registerGovernance(group: Command): void {
  for (const kind of PROPOSAL_KINDS.filter(({ command }) => command.isCustom !== true)) {
    const { name, description, options } = kind.command;
    const command = group.command(name).description(description);
    for (const option of options) command.option(...option);
    if (kind.isPermanent) command.option(...YES);
    command
      .option("--mesh <file>", "mesh.json; by default that of the data folder")
      .option("--out <file>", "file for the proposal", kind.fileName)
      .option("--statement <file>", "a proposal that enough operators have approved")
      .action(action<GovernOptions>((context, given) => govern(context, given, kind)));
  }
}

const NODE_PENDING =
  "The ledger's nodes have not changed yet. If `swarmkeep chain status` does not show the change soon, see docs/options/join-and-leave.md.";

interface GovernOptions extends Consent {
  readonly fleet?: string | readonly string[];
  readonly mesh?: string;
  readonly out: string;
  readonly registrar?: string;
  readonly statement?: string;
}

async function govern(context: CommandContext, given: GovernOptions, kind: AnyProposalKind): Promise<void> {
  const read = async (path: string): Promise<string> => text(await readInput(path, 65_536));
  const statement = given.statement === undefined ? undefined : kind.parse(await read(given.statement));
  const meshFile = await readMeshFile(await meshPathOf(context, given.mesh));
  const options = await withFleetNumbers(context, given, meshFile);
  await withLedger(meshFile, async (ledger) => {
    if (statement !== undefined) return submit(context, ledger, kind, statement, options);
    const proposal = await kind.propose(
      ledger,
      kind === GRANT ? await withOwnAccount(context, options) : options,
      read,
    );
    const mesh = options.mesh === context.globals.named?.mesh ? undefined : options.mesh;
    const { nodeChange, chainId } = kind.proposed(proposal);
    const ofNode =
      nodeChange && describeNodeChange(nodeChange, await localNode(context.dataFolder("validator"), chainId));
    return propose(
      context,
      kind,
      proposal,
      [...(await kind.notes(ledger, proposal)), ...(ofNode ?? [])],
      options.out,
      mesh,
    );
  });
}

/** The kinds of proposals take fleets by number, as the ledger does. */
async function withFleetNumbers(
  context: CommandContext,
  options: GovernOptions,
  mesh: MeshFile,
): Promise<GovernOptions> {
  const { fleet } = options;
  if (fleet === undefined) return options;
  const numbers = (await fleetNumbers(context, [fleet].flat(), { mesh: async () => mesh })).map(String);
  return { ...options, fleet: typeof fleet === "string" ? (numbers[0] as string) : numbers };
}

/** A registrar that proposes a grant need not name itself. */
async function withOwnAccount(context: CommandContext, options: GovernOptions): Promise<GovernOptions> {
  const folder = context.dataFolder(REGISTRAR_ROLE);
  if (options.registrar !== undefined || !(await hasDataFolder(folder))) return options;
  if ((await roleOfFolder(folder)) !== REGISTRAR_ROLE) return options;
  return { ...options, registrar: await withSharedRegistrar(context, async ({ address }) => address) };
}

async function submit(
  context: CommandContext,
  ledger: MeshLedger,
  kind: AnyProposalKind,
  statement: ProposalDomain,
  consent: Consent,
): Promise<void> {
  const { description, nodeChange, chainId } = kind.proposed(statement);
  const local = nodeChange && (await localNode(context.dataFolder("validator"), chainId));
  const isNodePending = nodeChange && local && isPending(nodeChange, local);
  const send = async (sender: TransactionSender, root?: RootAuthority): Promise<Submitted> => {
    if (kind.isPermanent) {
      await confirmPermanent(context, consent, async () => {
        await kind.expectPossible(ledger, statement);
        return [description, ...(await kind.notes(ledger, statement))];
      });
    }
    const signed = root === undefined ? statement : await kind.signedByRoot(ledger, root, statement);
    return withSigners(ledger, (validators) => kind.submit(ledger, validators, sender, signed));
  };
  const { receipt, outcome } = await (kind.needsRoot
    ? withOperator(context, ({ wallet, root }) => withSender(ledger.endpoint, wallet, (sender) => send(sender, root)))
    : withPayer(context, ledger, send));
  const transaction = receipt.transactionHash;
  const { grantId } = outcome;
  const done = grantId === undefined ? `transaction ${transaction}` : `grant ${grantId}`;
  const notes = [...(await kind.notes(ledger, statement)), ...(isNodePending ? [NODE_PENDING] : [])];
  const next = kind.command.next === undefined ? [] : [`next: ${kind.command.next}`];
  context.print({ ...outcome, transaction, ...listed(notes) }, [description, ...notes, done, ...next].join("\n"));
}

const listed = (notes: readonly string[]) => (notes.length === 0 ? {} : { notes });

/** Writes a proposal, and prints the next steps. @param mesh the value of `--mesh`, which the submission needs too */
export async function propose(
  context: CommandContext,
  kind: AnyProposalKind,
  proposal: ProposalDomain,
  notes: readonly string[],
  out: string,
  mesh?: string,
): Promise<void> {
  const isReplaced = (await readReplaced(out)) !== undefined;
  await writeOutput(out, kind.format(proposal), PUBLIC_FILE);
  const proposed = kind.proposed(proposal);
  const withMesh = mesh === undefined ? "" : ` --mesh ${shellWord(mesh)}`;
  context.print(
    { statement: out, digest: proposedDigest(proposed), ...listed(notes) },
    [
      proposed.description,
      ...notes,
      "This is a proposal: nothing has changed yet.",
      ...approvalHint(context.dataFolder(OPERATOR_ROLE), out, kind.needsLedger(proposal)),
      `then: ${context.next(`mesh ${kind.command.name} --statement ${shellWord(out)}${withMesh}`)}`,
      ...(isReplaced
        ? ["it replaces an earlier proposal: operators who approved that one have to approve this one too"]
        : []),
    ].join("\n"),
  );
}
