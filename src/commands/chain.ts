/** `swarmkeep chain ...`: commands for an organisation's node of a consortium's ledger. */
import { join } from "node:path";

import type { Command } from "commander";

import { parseEndpoint } from "../base/net/endpoint.js";
import { accepts } from "../base/net/port-probe.js";
import { parseAddress } from "../ledger/address.js";
import { createLogger } from "../base/runtime/log.js";
import { limitYoungGeneration } from "../base/runtime/memory.js";
import { parseCount } from "../base/runtime/option-values.js";
import { stopOnSignal } from "../base/runtime/signals.js";
import { formatEther } from "../base/statements/ether.js";
import { quotedText, visibleText } from "../base/statements/text.js";
import { when } from "../base/statements/time.js";
import { describeCredit } from "../chain/change-request.js";
import { FLOOD_REMEDY, describeFlood } from "../chain/flood/flood.js";
import { DAILY_MEGABYTES } from "../chain/flood/meter.js";
import type { Versions } from "../chain/node/link.js";
import { describeNodes, expectVotes, marginOf } from "../committee/core/margin.js";
import { type CommandContext, action, parseAmount } from "../terminal/command.js";
import { type NodeFolder, openNodeFolder } from "../chain/node-folder.js";
import { chainOf, runNode } from "../chain/node/supervisor.js";
import { chainStatus, readerStatus } from "../chain/operation.js";
import { registerChanges } from "./chain-changes.js";

/** Shutdown timeout, long enough for both geth and CometBFT to exit. */
const STOP_MILLISECONDS = 25_000;

export function register(group: Command): void {
  group
    .command("run")
    .description(
      "run the ledger node of a validator's folder until stopped; it starts and supervises geth and CometBFT",
    )
    .option("--chain-file <file>", "chain.json from the founder or from a running node; required in the first run")
    .option(
      "--vote-from <number>",
      "vote from this block on, although the record of earlier votes is lost; only if the chain has halted just before it",
    )
    .option("--listen <host:port>", "serve the free disk space at /metrics, for a machine that runs no other daemon")
    .option(
      "--daily-growth <megabytes>",
      `how much transactions may add to the ledger in a day, before this node takes them for a flood (default: ${DAILY_MEGABYTES})`,
    )
    .action(action(run));
  group
    .command("status")
    .description("show the nodes of the ledger, and which of them vote")
    .option("--check", "exit with a failure if the ledger has halted, or too few votes are seen")
    .action(action(status));
  registerChanges(group);
  group
    .command("pay")
    .description("send funds from this validator's account, for example to a new registrar or validator")
    .argument("<address>", "the account that receives it")
    .argument("<amount>", "such as 10ETH")
    .requiredOption("--mesh <file>", "the mesh file (mesh.json)")
    .action(action(pay));
}

function folderOf(context: CommandContext): Promise<NodeFolder> {
  return openNodeFolder(context.dataFolder("validator"));
}

async function run(
  context: CommandContext,
  options: {
    readonly chainFile?: string;
    readonly voteFrom?: string;
    readonly listen?: string;
    readonly dailyGrowth?: string;
  },
): Promise<void> {
  limitYoungGeneration();
  const voteFrom = options.voteFrom === undefined ? undefined : parseCount(options.voteFrom, "--vote-from");
  const dailyMegabytes = parseCount(
    options.dailyGrowth ?? `${DAILY_MEGABYTES}`,
    "--daily-growth",
    1_000_000,
    DAILY_MEGABYTES,
  );
  const folder = await folderOf(context);
  const stopping = new AbortController();
  stopOnSignal(() => stopping.abort(), STOP_MILLISECONDS);
  let isAnnounced = false;
  const server =
    options.listen === undefined
      ? undefined
      : await serveNodeState(options.listen, context.dataFolder("validator"), folder.settings.rpcPort);
  await runNode({
    folder,
    chainFile: options.chainFile,
    voteFrom,
    dailyMegabytes,
    log: createLogger({ name: "chain" }),
    signal: stopping.signal,
    onServing() {
      if (!isAnnounced) context.print({ ready: true, rpc: `http://127.0.0.1:${folder.settings.rpcPort}` });
      isAnnounced = true;
    },
  }).finally(() => server?.close());
}

/**
 * Serves the free space of the folder `chain` in `data`, since a node's unit shows it no other, and the node's health.
 * @param rpcPort is open only while the engines run, and after they have caught up
 */
export async function serveNodeState(
  listen: string,
  data: string,
  rpcPort: number,
): Promise<{ close(): Promise<void> }> {
  const [{ startSideServer }, { withFreeSpace }] = await Promise.all([
    import("../base/net/side-server.js"),
    import("../base/runtime/free-space.js"),
  ]);
  const none = { type: "text/plain; version=0.0.4", text: async () => "" };
  const metrics = withFreeSpace(none, "ledger node", { chain: join(data, "chain") });
  const health = async (): Promise<{ ok: boolean }> => ({ ok: await accepts(`127.0.0.1:${rpcPort}`) });
  return startSideServer({ ...parseEndpoint(listen), metrics, health });
}

async function statusOf(folder: NodeFolder) {
  const { roster } = await chainOf(folder);
  const [voting, readers] = await Promise.all([chainStatus(folder), readerStatus(folder, roster)]);
  return { ...voting, readers };
}

async function status(context: CommandContext, { check }: { readonly check?: boolean }): Promise<void> {
  const found = await statusOf(await folderOf(context));
  const { block, ledgerNodes, flood } = found;
  const mayFail = marginOf(Infinity, ledgerNodes);
  const lines = [
    `chain        ${found.chainId}`,
    `roster       ${found.roster}`,
    `block        ${block === undefined ? "unknown" : `${block.height}, ${block.ageSeconds} s old`}`,
    `quorum       ${describeNodes(ledgerNodes)}`,
    `margin       ${mayFail < 0 ? "NONE" : `${mayFail} more of the nodes may fail`}`,
    ...(flood === undefined ? [] : [`flood        ${describeFlood(flood)}`, `next         ${FLOOD_REMEDY}`]),
    ...found.nodes.map(
      ({ name, endpoint, state, votes, height }) =>
        `${state.padEnd(12)} ${endpoint}  block ${height ?? "unknown"}  operator ${quotedText(name)}${votes && state !== "voting" ? "  votes" : ""}`,
    ),
    ...linesOfRoster(found),
  ];
  context.print({ ...found, mayFail }, lines.join("\n"));
  if (check === true) expectVotes(ledgerNodes);
}

/** Describes the readers, the rules, and the programs of each node that answers. */
function linesOfRoster({ nodes, readers, forks, created }: Awaited<ReturnType<typeof statusOf>>): string[] {
  const programs = (versions: Versions | undefined): string =>
    Object.entries(versions ?? {})
      .map(([program, version]) => `${program} ${visibleText(version)}`)
      .join(", ") || "unknown: an older Swarmkeep";
  return [
    ...readers.map(
      ({ name, endpoint, state, height }) =>
        `${state.padEnd(12)} ${endpoint}  block ${height ?? "unknown"}  operator ${quotedText(name)}  reader${state === "unreachable" ? ", which the ledger does not need" : ""}`,
    ),
    ...Object.entries(forks).map(([name, time]) => `fork         ${name} from ${when(time)}`),
    ...created.map((credit) => `created      ${describeCredit(credit)}, by the last change`),
    ...[...nodes, ...readers]
      .filter(({ height }) => height !== undefined)
      .map(({ name, versions }) => `versions     ${quotedText(name)}  ${programs(versions)}`),
  ];
}

async function pay(
  context: CommandContext,
  options: { readonly mesh: string },
  address: string,
  amount: string,
): Promise<void> {
  const [to, value] = [parseAddress(address, "the account"), parseAmount(amount, "the amount")];
  // Loaded on demand: a running node does not need the contracts.
  const { asValidator } = await import("./shared/sessions.js");
  await asValidator(context, options, async (_, sender) => {
    const { transactionHash: transaction } = await sender.send({ to, data: "0x", value, action: `pay ${to}` });
    context.print({ account: to, amount: value, transaction }, `paid         ${formatEther(value)} to ${to}`);
  });
}
