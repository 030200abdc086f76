/**
 * A local chain in a child process: anvil if installed, which can keep its state across restarts, otherwise Hardhat's
 * node, which cannot, and which exists only in a checkout. Both listen on 127.0.0.1 only, mine a block a second, and have
 * Osaka's precompiles.
 */
import { type ChildProcess, type ChildProcessByStdio, spawn } from "node:child_process";
import { existsSync } from "node:fs";
import { createRequire } from "node:module";
import { delimiter, join } from "node:path";
import { createInterface } from "node:readline";
import type { Readable } from "node:stream";
import { fileURLToPath } from "node:url";

import { httpRequest } from "../net/http-request.js";
import { LedgerError } from "./errors.js";
import { PACKAGE_FOLDER } from "../runtime/package-folder.js";

export const LOCAL_CHAIN_ID = 31337n;
/** Mnemonic of the funded accounts of both nodes. It is public: never use these accounts for real funds. */
export const LOCAL_MNEMONIC = "test test test test test test test test test test test junk";

export type LocalNodeKind = "anvil" | "hardhat";

export interface LocalNodeOptions {
  /** Default: anvil if installed. */
  readonly kind?: LocalNodeKind;
  /** Default 0: any free port. */
  readonly port?: number;
  /** anvil only: file that keeps the chain across restarts. */
  readonly stateFile?: string;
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
  readonly kind: LocalNodeKind;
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
/** Number of output lines kept for error messages. */
const KEPT_LINES = 30;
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
  const kind = options.kind ?? availableKinds()[0] ?? "anvil";
  const program = programOf(kind);
  if (program === undefined) throw new LedgerError("node-ended", `${kind} is not installed here`);
  const child = spawn(program, argumentsOf(kind, options), {
    ...(kind === "hardhat" && CHECKOUT !== undefined ? inCheckout(CHECKOUT) : {}),
    stdio: ["ignore", "pipe", "pipe"],
    // In its own process group, so that ^C at a terminal does not reach it: this program stops it in order.
    detached: true,
  });
  const lines: string[] = [];
  let stopping = false;
  const ended = new Promise<LedgerError | undefined>((resolve) => {
    const end = (how: string, cause?: unknown): void =>
      resolve(stopping ? undefined : new LedgerError("node-ended", `the local ${kind} node ${how}`, { lines }, cause));
    child.once("error", (cause) => end("cannot be started", cause));
    const reportExit = (code: number | null, signal: NodeJS.Signals | null): void => {
      const taken = lines.some((line) => /address (is )?already in use|EADDRINUSE/i.test(line));
      const reason = lines.findLast((line) => /error/i.test(line)) ?? lines.at(-1) ?? "no output";
      const unread = lines.some((line) => /failed to parse json file/i.test(line));
      if (unread) end(`cannot read the chain's state in ${options.stateFile}: the file is damaged`);
      else if (taken) end(`cannot listen: port ${options.port} is used by another program`);
      else if (code === 0) end("was stopped by another program");
      else end(signal === null ? `exited with code ${code}: ${reason}` : `was stopped by ${signal}`);
    };
    // The last lines can arrive after the exit, and a child process of the node can keep its output open.
    child.once("close", reportExit);
    child.once("exit", (code, signal) => void setTimeout(reportExit, LAST_LINES_MILLISECONDS, code, signal).unref());
  });
  const killAtExit = (): void => void child.kill("SIGKILL");
  process.once("exit", killAtExit);
  const guard = stopAfterUs(child.pid);
  void ended.then(() => {
    process.off("exit", killAtExit);
    guard?.kill("SIGKILL");
  });

  const port = await Promise.race([portOf(child, lines), ended]);
  if (typeof port !== "number") throw port ?? new LedgerError("node-ended", `the local ${kind} node was stopped`);
  // It would print a line for each request, and the chain would halt whenever this process is too busy to read them.
  if (kind === "anvil") await configure(port, "anvil_setLoggingEnabled", false);
  return {
    kind,
    url: `http://127.0.0.1:${port}`,
    webSocketUrl: `ws://127.0.0.1:${port}`,
    pid: child.pid ?? 0,
    ended,
    stop: async () => {
      stopping = true;
      // A block mined while a long state is being written would be missing in it; clients of the finalised chain would
      // find another block in its place after the restart, and stop.
      if (kind === "anvil") await configure(port, "evm_setIntervalMining", 0);
      child.kill("SIGTERM");
      await ended;
    },
  };
}

/**
 * Starts a shell that stops the node when this process dies: a node that outlives a killed process would keep its port
 * and write to its state file.
 */
function stopAfterUs(pid: number | undefined): ChildProcess | undefined {
  if (pid === undefined) return undefined;
  const script = 'read -r _; kill "$0"';
  const guard = spawn("/bin/sh", ["-c", script, String(pid)], { stdio: ["pipe", "ignore", "ignore"], detached: true });
  // Without such a shell, the node is started without this protection.
  return guard.on("error", () => undefined);
}

const CONFIGURE_MILLISECONDS = 2_000;
/** Time for the last lines of a node that has exited. */
const LAST_LINES_MILLISECONDS = 1_000;

/** Changes a setting of anvil. A node that does not answer is used, or stopped, nevertheless. */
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
  if (blockSeconds > 0) fixed.push("--block-time", String(blockSeconds));
  if (eager) fixed.push("--mixed-mining");
  // anvil treats the block two epochs back as finalised.
  fixed.push("--slots-in-an-epoch", String(finalityLag / 2));
  // In memory only: on disk, whole states of thousands of blocks would leave gigabytes in the user's home folder if the
  // node is killed.
  fixed.push("--prune-history", String(KEPT_STATES));
  const list = [...fixed, "--port", port, "--chain-id", String(LOCAL_CHAIN_ID), "--mnemonic", LOCAL_MNEMONIC];
  list.push("--accounts", String(options.accounts ?? 20));
  if (options.stateFile !== undefined) {
    // Without the states of past blocks, which would multiply the size of each save by a hundred. Requests for the
    // finalised block right after a restart have to wait for two new blocks.
    list.push("--state", options.stateFile, "--state-interval", String(options.saveSeconds ?? 2));
  }
  return list;
}

/**
 * Reads the output continuously, so that the node never blocks on it, and resolves with the port once it is printed.
 */
function portOf(child: ChildProcessByStdio<null, Readable, Readable>, lines: string[]): Promise<number> {
  return new Promise((resolve) => {
    for (const stream of [child.stdout, child.stderr]) {
      createInterface({ input: stream }).on("line", (line) => {
        const port = READY.exec(line)?.[1];
        if (port !== undefined) resolve(Number(port));
        if (line.trim() !== "") lines.push(line.trim().slice(0, 300));
        if (lines.length > KEPT_LINES) lines.shift();
      });
    }
  });
}

/** Path of the node's executable; undefined if it is not installed. */
function programOf(kind: LocalNodeKind): string | undefined {
  if (kind === "hardhat") {
    const path = CHECKOUT === undefined ? undefined : join(binFolder(CHECKOUT), "hardhat");
    return path !== undefined && existsSync(path) ? path : undefined;
  }
  const machine = `${process.platform}-${process.arch === "x64" ? "amd64" : process.arch}`;
  try {
    return createRequire(import.meta.url).resolve(`@foundry-rs/anvil-${machine}/bin/anvil`);
  } catch {
    return undefined;
  }
}

/** Hardhat reads its configuration from the current folder, and needs the Node that is installed in a checkout. */
function inCheckout(cwd: string): { readonly cwd: string; readonly env: NodeJS.ProcessEnv } {
  return { cwd, env: { ...process.env, PATH: `${binFolder(cwd)}${delimiter}${process.env["PATH"] ?? ""}` } };
}

function binFolder(checkout: string): string {
  return join(checkout, "node_modules", ".bin");
}
