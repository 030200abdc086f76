/**
 * A local chain in a child process: anvil if it runs here, which can keep its state across restarts, otherwise Hardhat's
 * node, which cannot, and which exists only in a checkout. Both listen on 127.0.0.1 only, mine a block a second, and have
 * Osaka's precompiles.
 */
import { existsSync } from "node:fs";
import { delimiter, join } from "node:path";
import { fileURLToPath } from "node:url";

import { httpRequest } from "../base/net/http-request.js";
import { anvilProblem, anvilProgram, expectAnvil } from "./anvil-program.js";
import { LedgerError } from "./errors.js";
import { startNodeProcess } from "./node-process.js";
import { PACKAGE_FOLDER } from "../base/runtime/package-folder.js";

export const LOCAL_CHAIN_ID = 31337n;
/** Mnemonic of the funded accounts of local chains. It is public: never use these accounts for real funds. */
export const LOCAL_MNEMONIC = "test test test test test test test test test test test junk";

export type LocalNodeKind = "anvil" | "hardhat";

export interface LocalNodeOptions {
  /** Default: anvil if it runs on this machine. */
  readonly kind?: LocalNodeKind;
  /** Default 0: any free port. */
  readonly port?: number;
  /**
   * anvil only: file that keeps the chain across orderly restarts. It is rewritten in place, so a crash can damage it.
   */
  readonly stateFile?: string;
  /** anvil only: a file like `stateFile` that is only read. */
  readonly loadFile?: string;
  /** anvil only: timestamp of the genesis block, in seconds since 1970; default now. */
  readonly genesisTime?: number;
  /** anvil only: mine only on request and order transactions by arrival, so that the blocks can be replayed. */
  readonly driven?: boolean;
  /** anvil only: seconds between two saves of the whole chain to `stateFile`, default 2. It is also saved at `stop`. */
  readonly saveSeconds?: number;
  /** Number of funded accounts, default 20. Hardhat always has 20. */
  readonly accounts?: number;
  /** anvil only: seconds between blocks, default 1; 0 for a block with each transaction, and no others. */
  readonly blockSeconds?: number;
  /** anvil only: a block for each transaction as well. Hardhat's node always produces one. */
  readonly eager?: boolean;
  /** anvil only: number of blocks between the `finalized` one and the newest, an even number; default 2. */
  readonly finalityLag?: number;
}

export interface LocalNode {
  readonly kind: LocalNodeKind | "geth";
  readonly url: string;
  readonly webSocketUrl: string;
  readonly pid: number;
  /** Resolves when the process has exited: with undefined after `stop`, otherwise with the reason. Never rejects. */
  readonly ended: Promise<LedgerError | undefined>;
  /** Stops the process and resolves when it has exited; its state is saved first. */
  stop(): Promise<void>;
}

/** Number of past block states that anvil keeps: its default for a block a second. */
const KEPT_STATES = 1_500;
const KEPT_STATES_IF_DRIVEN = 256;
const READY = /(?:Listening on|JSON-RPC server at (?:http:\/\/)?)\s*(?:127\.0\.0\.1):(\d+)/;

/** Folder of `hardhat.config.ts`, which an installed package does not have. */
const CHECKOUT = existsSync(new URL("hardhat.config.ts", PACKAGE_FOLDER)) ? fileURLToPath(PACKAGE_FOLDER) : undefined;

/** The nodes that are installed. */
export function availableKinds(): readonly LocalNodeKind[] {
  return (["anvil", "hardhat"] as const).filter((kind) => programOf(kind) !== undefined);
}

/**
 * Starts a node and resolves once it answers.
 * @throws LedgerError `node-ended` if it does not start, with the last lines of its output
 */
export async function startLocalNode(options: LocalNodeOptions = {}): Promise<LocalNode> {
  const kind = options.kind ?? (await defaultKind());
  const program = programOf(kind);
  if (program === undefined) throw new LedgerError("node-ended", `${kind} is not installed here`);
  const { pid, ready, ended, stop } = await startNodeProcess({
    kind,
    program,
    words: argumentsOf(kind, options),
    ...(kind === "hardhat" && CHECKOUT !== undefined ? inCheckout(CHECKOUT) : {}),
    ready: READY,
    explain: (line) => explain(line, options),
  });
  const port = Number(ready[1]);
  // Turn off anvil's request log. The chain would halt whenever this process is too busy to read that output.
  if (kind === "anvil") await configure(port, "anvil_setLoggingEnabled", false);
  return {
    kind,
    url: `http://127.0.0.1:${port}`,
    webSocketUrl: `ws://127.0.0.1:${port}`,
    pid,
    ended,
    // Stop mining first. A block mined during a long save would be lost, and after the restart clients would see a
    // different finalised block and stop.
    stop: () => stop(options.stateFile !== undefined ? () => configure(port, "evm_setIntervalMining", 0) : undefined),
  };
}

async function defaultKind(): Promise<LocalNodeKind> {
  if (programOf("hardhat") !== undefined) return (await anvilProblem()) === undefined ? "anvil" : "hardhat";
  await expectAnvil();
  return "anvil";
}

function explain(line: string, { stateFile, loadFile, port }: LocalNodeOptions): string | undefined {
  if (/failed to parse json file/i.test(line))
    return `cannot read the chain's state in ${stateFile ?? loadFile}: the file is damaged`;
  const isTaken = /address (is )?already in use|EADDRINUSE/i.test(line);
  return isTaken ? `cannot listen: port ${port} is used by another program` : undefined;
}

const CONFIGURE_MILLISECONDS = 2_000;

/** Changes an anvil setting. Errors are ignored, so that starting or stopping continues. */
async function configure(port: number, method: string, value: unknown): Promise<void> {
  const body = JSON.stringify({ jsonrpc: "2.0", id: 1, method, params: [value] });
  const headers = { "content-type": "application/json" };
  const limits = { maximumBytes: 1_024, milliseconds: CONFIGURE_MILLISECONDS };
  await httpRequest(`http://127.0.0.1:${port}`, { method: "POST", headers, body, ...limits }).catch(() => undefined);
}

function argumentsOf(kind: LocalNodeKind, options: LocalNodeOptions): string[] {
  const port = String(options.port ?? 0);
  if (kind === "hardhat") return ["node", "--network", "node", "--hostname", "127.0.0.1", "--port", port];
  const { blockSeconds = 1, eager = false, finalityLag = 2 } = options;
  const fixed = ["--host", "127.0.0.1", "--hardfork", "osaka"];
  if (options.driven) fixed.push("--no-mining", "--order", "fifo");
  else if (blockSeconds > 0) fixed.push("--block-time", String(blockSeconds));
  if (eager) fixed.push("--mixed-mining");
  // anvil treats the block two epochs back as finalised.
  fixed.push("--slots-in-an-epoch", String(finalityLag / 2));
  // Keep past states only in memory. On disk, they would leave gigabytes in the user's home folder if the node is
  // killed.
  fixed.push("--prune-history", String(options.driven ? KEPT_STATES_IF_DRIVEN : KEPT_STATES));
  const list = [...fixed, "--port", port, "--chain-id", String(LOCAL_CHAIN_ID), "--mnemonic", LOCAL_MNEMONIC];
  list.push("--accounts", String(options.accounts ?? 20));
  if (options.genesisTime !== undefined) list.push("--timestamp", String(options.genesisTime));
  if (options.loadFile !== undefined) list.push("--load-state", options.loadFile);
  if (options.stateFile !== undefined) {
    // Past states are not saved, because each save would be a hundred times larger. After a restart, requests for the
    // finalised block must therefore wait for two new blocks.
    list.push("--state", options.stateFile, "--state-interval", String(options.saveSeconds ?? 2));
  }
  return list;
}

/** Path of the node's executable; undefined if it is not installed. */
function programOf(kind: LocalNodeKind): string | undefined {
  if (kind === "hardhat") {
    const path = CHECKOUT === undefined ? undefined : join(binFolder(CHECKOUT), "hardhat");
    return path !== undefined && existsSync(path) ? path : undefined;
  }
  return anvilProgram();
}

/** Hardhat reads its configuration from the current folder, and needs the Node that is installed in a checkout. */
function inCheckout(cwd: string): { readonly cwd: string; readonly env: NodeJS.ProcessEnv } {
  return { cwd, env: { ...process.env, PATH: `${binFolder(cwd)}${delimiter}${process.env["PATH"] ?? ""}` } };
}

function binFolder(checkout: string): string {
  return join(checkout, "node_modules", ".bin");
}
