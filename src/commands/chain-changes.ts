/** The commands of `swarmkeep chain` with which an operator approves a change of the ledger's nodes and rules. */
import { type Command, Option } from "commander";

import * as v from "../base/encoding/schema.js";
import { SwarmkeepError } from "../base/runtime/errors.js";
import { quotedText } from "../base/statements/text.js";
import { parseTime, when } from "../base/statements/time.js";
import type { ChangeRequest } from "../chain/change-request.js";
import { openNodeFolder } from "../chain/node-folder.js";
import { type Progress, approveChange, approveReplacement } from "../chain/operation.js";
import { type ChainNode, NODE, readChainData } from "../chain/roster.js";
import { FORK_NAMES } from "../chain/rules.js";
import { parseAddress } from "../ledger/address.js";
import { type CommandContext, action, parseAmount, readInput } from "../terminal/command.js";
import { type Consent, YES, confirmPermanent } from "./shared/terminal.js";

interface AddOptions extends Consent {
  readonly member: string;
  readonly reader?: boolean;
  readonly asRegistrar?: boolean;
}

const REGISTRAR = v.object({ account: v.string(), node: NODE });
const MEMBER_BYTES = 65_536;

export function registerChanges(group: Command): void {
  group
    .command("add")
    .description(
      "approve a further node, or that a reader begins to vote; it takes effect when a quorum has approved it",
    )
    .requiredOption("--member <file>", "member.json with the node")
    .option("--reader", "the node gets blocks and serves JSON-RPC, but does not vote")
    .addOption(
      new Option(
        "--as-registrar",
        "the file is from `mesh invite --registrar`: its node only reads, and its account gets a registrar's coin",
      ).conflicts("reader"),
    )
    .option(...YES)
    .action(action<AddOptions>(async (context, options) => approve(context, options, await addition(options))));
  group
    .command("remove")
    .description("approve that another operator's node or reader leaves without a successor")
    .argument("<operator>", "name of the operator whose node leaves")
    .option(...YES)
    .action(action<Consent>((context, options, name) => approve(context, options, { remove: [name] })));
  group
    .command("replace")
    .description("approve the replacement of another operator's node; it takes effect when a quorum has approved it")
    .argument("<operator>", "name of the operator whose node leaves")
    .requiredOption("--member <file>", "member.json with the node that takes its place")
    .option(...YES)
    .action(action(replace));
  group
    .command("mint")
    .description("approve the creation of coin for an account")
    .argument("<address>", "the account that receives it")
    .argument("<amount>", "such as 500ETH; at most 1000000ETH")
    .option("--again", "create it although the last change has created the same")
    .option(...YES)
    .action(
      action<Consent & { readonly again?: boolean }>((context, options, address, amount) => {
        const credit = { account: parseAddress(address, "the account"), wei: parseAmount(amount, "the amount") };
        return approve(context, options, { coin: [credit], again: options.again });
      }),
    );
  group
    .command("fork")
    .description("approve the time from which the ledger follows the rules of a later fork of Ethereum")
    .argument("<name>", FORK_NAMES.join(" or "))
    .argument("<time>", "in UTC, such as 2031-05-31T12:00:00Z, or `never` to cancel it")
    .option(...YES)
    .action(
      action<Consent>((context, options, name, time) =>
        approve(context, options, { forks: { [name]: parseForkTime(time) } }),
      ),
    );
}

async function addition({ member, reader, asRegistrar }: AddOptions): Promise<ChangeRequest> {
  if (asRegistrar !== true)
    return reader === true ? { readers: [await nodeIn(member)] } : { add: [await nodeIn(member)] };
  const { account, node } = readChainData(REGISTRAR, await readInput(member, MEMBER_BYTES), member);
  return { registrar: { account: parseAddress(account, "the account"), node } };
}

async function approve(context: CommandContext, consent: Consent, request: ChangeRequest): Promise<void> {
  const folder = await openNodeFolder(context.dataFolder("validator"));
  const progress = await approveChange(folder, request, (change) => confirmPermanent(context, consent, () => change));
  if (progress === undefined) {
    const hint = request.coin === undefined ? "" : "; --again creates the same coin once more";
    return context.print({ inForce: true }, `in force     the ledger has this change already${hint}`);
  }
  const lines = [
    ...progress.change,
    `roster       ${progress.roster}, number ${progress.serial}`,
    ...linesOf(progress),
  ];
  context.print({ inForce: false, ...progress }, lines.join("\n"));
}

async function replace(
  context: CommandContext,
  { member, yes }: Consent & { readonly member: string },
  name: string,
): Promise<void> {
  const node = await nodeIn(member);
  const progress = await approveReplacement(
    await openNodeFolder(context.dataFolder("validator")),
    name,
    node,
    (change) => confirmPermanent(context, { yes }, () => change),
  );
  const first = `approved     ${node.endpoint} of ${quotedText(node.name)} replaces the node of ${quotedText(name)}`;
  context.print(progress, [first, ...linesOf(progress)].join("\n"));
}

function linesOf({ approvals, needed, until, obstacle }: Progress): string[] {
  return [
    `approvals    ${approvals} of the ${needed} that are needed; yours counts until ${when(until)}`,
    ...(obstacle === undefined ? [] : [`waits        ${obstacle}`]),
  ];
}

async function nodeIn(member: string): Promise<ChainNode> {
  return readChainData(v.object({ node: NODE }), await readInput(member, MEMBER_BYTES), member).node;
}

/** Accepts no relative time, since each operator would approve another one. */
function parseForkTime(text: string): number | null {
  if (text === "never") return null;
  const time = parseTime(text);
  if (time !== undefined && when(time) === text) return time;
  throw new SwarmkeepError(`${quotedText(text)} is not a time in UTC`, {
    kind: "usage",
    code: "bad-time",
    advice: "Give a time such as 2031-05-31T12:00:00Z, or `never`.",
  });
}
