/**
 * The chain of `up --rpc`: a Hardhat node or an anvil that the user runs. Validators need a block every second, with the
 * real time. At their default settings these nodes mine only for transactions, and forget the chain when they stop.
 */
import { toQuantity } from "ethers";

import * as v from "../base/encoding/schema.js";
import { readAnswer } from "../ledger/answers.js";
import { expectDevelopmentChain } from "../ledger/development-chain.js";
import { Endpoint } from "../ledger/endpoint.js";
import { LedgerError, isTransientLedgerError } from "../ledger/errors.js";
import type { LocalNode } from "../ledger/local-node.js";
import { pause, seconds, systemClock } from "../base/runtime/clock.js";
import { SwarmkeepError } from "../base/runtime/errors.js";
import { retry } from "../base/runtime/retry.js";
import { CLOCK_SKEW_SECONDS } from "../base/statements/cose.js";
import { minesOnDemand } from "../operator/mesh/deployment-blocks.js";

const BLOCK_MILLISECONDS = 1_000;
const MAXIMUM_URL_LENGTH = 256;
/** Failed requests in a row, a second apart, after which the node counts as stopped. */
const ATTEMPTS = 4;
/**
 * After this long without a block, assume that interval mining was disabled, for example by another mesh's shutdown.
 */
const TIMER_PATIENCE_SECONDS = 3;
const START_AGAIN = "Restart the node and repeat this command, which then founds a new mesh.";

/** Identifies one run of a node: after a restart without its state, the node lacks this block. */
export interface NodeMark {
  readonly url: string;
  readonly number: number;
  readonly hash: string;
}

/** The chain of a local mesh, whichever program runs it. */
export interface RunningChain extends Partial<Pick<LocalNode, "pid" | "webSocketUrl">> {
  readonly kind: string;
  readonly url: string;
  /** Resolves with undefined after `stop`, otherwise with the reason why the mesh cannot go on. Never rejects. */
  readonly ended: Promise<SwarmkeepError | undefined>;
  stop(): Promise<void>;
}

interface Block extends Omit<NodeMark, "url"> {
  readonly timestamp: number;
}

/** Returns the address in its usual spelling. @throws SwarmkeepError `bad-rpc` */
export function checkedNodeUrl(text: string): string {
  const url = text.length <= MAXIMUM_URL_LENGTH && URL.canParse(text) ? new URL(text) : undefined;
  if (url !== undefined && /^https?:$/.test(url.protocol) && url.username + url.password === "") {
    // Use 127.0.0.1 for localhost. Hardhat and anvil listen only on IPv4, and Hardhat's configuration uses both
    // spellings for the same node.
    if (url.hostname === "localhost") url.hostname = "127.0.0.1";
    return url.href.replace(/\/$/, "");
  }
  const shown = JSON.stringify(text.replace(/[^/]*@/, "...@").slice(0, 80));
  throw new SwarmkeepError(`--rpc must be an HTTP address without credentials, not ${shown}`, {
    kind: "usage",
    code: "bad-rpc",
    advice: `Give the address that the node prints, such as http://127.0.0.1:8545, in at most ${MAXIMUM_URL_LENGTH} characters.`,
  });
}

/**
 * Mines a block by which this run of the node can be recognised later. Block 0 would not do, since a restarted node can
 * have the same one.
 * @throws as `connect` does
 */
export async function markNode(url: string): Promise<NodeMark> {
  const endpoint = await connect(url);
  try {
    const { number, hash } = await mineAtRealTime(endpoint);
    return { url, number, hash };
  } finally {
    endpoint.close();
  }
}

/** Returns whether the node has another chain than when it was marked. @throws as `connect` does */
export async function wasReset({ url, number, hash }: NodeMark): Promise<boolean> {
  const endpoint = await connect(url);
  try {
    return (await blockAt(endpoint, toQuantity(number)))?.hash !== hash;
  } finally {
    endpoint.close();
  }
}

/**
 * Has the node produce a block every second until `stop`, which leaves the node running.
 * @param say reports a change of the node's settings
 * @throws SwarmkeepError `chain-clock-ahead`, and as `connect` does
 */
export async function attachNode(url: string, say: (text: string) => void): Promise<RunningChain> {
  const endpoint = await connect(url);
  try {
    const keepsClock = await repeatsTimestamps(endpoint);
    const first = await mineAtRealTime(endpoint);
    const restore = keepsClock ? undefined : await mineByInterval(endpoint, say);
    const stopped = new AbortController();
    const ended = watch(endpoint, first, keepsClock ? 1 : TIMER_PATIENCE_SECONDS, stopped.signal);
    return {
      kind: "your development node",
      url,
      ended,
      async stop() {
        stopped.abort();
        await ended;
        // A node that has exited has no settings to restore.
        await restore?.().catch(() => undefined);
        endpoint.close();
      },
    };
  } catch (error) {
    endpoint.close();
    throw error;
  }
}

/**
 * Connects to the node, and checks that it is a development chain.
 * @throws LedgerError `refused` and others of the connection; SwarmkeepError `not-development-chain`
 */
async function connect(url: string): Promise<Endpoint> {
  const chainId = await Endpoint.chainIdAt(url).catch((cause: unknown) => {
    if (!(cause instanceof LedgerError) || cause.code !== "refused") throw cause;
    const advice =
      "Start a development node in another terminal, for example with `npx hardhat node`. `swarmkeep up --fresh` creates a new mesh with its own chain instead.";
    throw new LedgerError("refused", cause.message, cause.details, cause, advice);
  });
  const endpoint = new Endpoint({ url, chainId });
  await expectDevelopmentChain(endpoint).catch((error: unknown) => {
    endpoint.close();
    throw error;
  });
  return endpoint;
}

async function blockAt(endpoint: Endpoint, tag: string): Promise<Block | undefined> {
  const block = readAnswer(
    v.nullable(v.anyObject),
    await endpoint.send("eth_getBlockByNumber", [tag, false]),
    endpoint.label,
  );
  if (block === null) return undefined;
  return { number: Number(block["number"]), hash: String(block["hash"]), timestamp: Number(block["timestamp"]) };
}

/**
 * Returns the newest block, after checking that its timestamp is not too far ahead of this machine's clock.
 * @throws SwarmkeepError `chain-clock-ahead` if validators would refuse to sign at the block's time
 */
async function newestBlock(endpoint: Endpoint): Promise<Block> {
  const block = await blockAt(endpoint, "latest");
  if (block === undefined) throw new LedgerError("bad-answer", `${endpoint.label} did not return its newest block`);
  const lead = block.timestamp - seconds(systemClock);
  if (lead <= CLOCK_SKEW_SECONDS) return block;
  throw new SwarmkeepError(`the chain at ${endpoint.label} is ${lead} s ahead of this machine's clock`, {
    kind: "environment",
    code: "chain-clock-ahead",
    advice: `Certificates need the real time; for tests that move the time, use swarmkeep/testing. ${START_AGAIN}`,
    details: { lead },
  });
}

/** Mines a block with this machine's time, which also sets the node's clock for later blocks. */
async function mineAtRealTime(endpoint: Endpoint): Promise<Block> {
  await pause(Math.max(0, 1000 * ((await newestBlock(endpoint)).timestamp + 1) - systemClock.now()));
  await besideOtherMiners(async () => {
    const { timestamp } = await newestBlock(endpoint);
    await endpoint.send("evm_mine", [Math.max(timestamp + 1, seconds(systemClock))]);
  });
  return newestBlock(endpoint);
}

/** Returns whether two blocks can have the same timestamp: on anvil, and on Hardhat only if it is configured so. */
function repeatsTimestamps(endpoint: Endpoint): Promise<boolean> {
  return besideOtherMiners(async () => {
    const { number, timestamp } = await newestBlock(endpoint);
    // Ask for the same timestamp again, and look at the result: if Hardhat does not allow that, it silently adds a
    // second.
    await endpoint.send("evm_mine", [timestamp]);
    return (await blockAt(endpoint, toQuantity(number + 1)))?.timestamp === timestamp;
  });
}

/** Repeats `mine`, whose timestamp the node refuses if another block was mined after it was chosen. */
function besideOtherMiners<T>(mine: () => Promise<T>): Promise<T> {
  return retry(mine, { attempts: ATTEMPTS, delayAfter: (error) => (isTransientLedgerError(error) ? 0 : undefined) });
}

/**
 * Switches the node from mining a block for each transaction to mining one every second. On a node that cannot repeat
 * timestamps, each extra block within a second puts its clock a second ahead for good; founding a mesh would use up
 * most of the tolerated clock skew. The node's own timer mines, so that it stays usable if this process is killed.
 * @returns a function that restores mining for each transaction
 */
async function mineByInterval(endpoint: Endpoint, say: (text: string) => void): Promise<() => Promise<void>> {
  const hadAutomine = await minesOnDemand(endpoint);
  await endpoint.send("evm_setIntervalMining", [BLOCK_MILLISECONDS]);
  await endpoint.send("evm_setAutomine", [false]);
  say("While the mesh runs, the node mines every second instead of for each transaction, to keep its clock right.");
  say("To have both, set allowBlocksWithSameTimestamp: true under networks.node in its Hardhat configuration.\n");
  return async () => {
    if (!hadAutomine) return;
    await endpoint.send("evm_setAutomine", [true]);
    await endpoint.send("evm_setIntervalMining", [0]);
    // Includes the transactions that still wait for the timer.
    await endpoint.send("evm_mine");
  };
}

/**
 * Follows the chain until `signal` is aborted, or the mesh cannot go on.
 * @param patience seconds without a block after which one is mined
 */
async function watch(
  endpoint: Endpoint,
  first: Block,
  patience: number,
  signal: AbortSignal,
): Promise<SwarmkeepError | undefined> {
  let last = first;
  let idle = 0;
  const look = async (): Promise<void> => {
    if ((await blockAt(endpoint, toQuantity(last.number)))?.hash !== last.hash) {
      const message = `the node at ${endpoint.label} was restarted or rewound: it no longer has block ${last.number}`;
      throw new LedgerError("reorganised", message, { block: last.number }, undefined, START_AGAIN);
    }
    idle = (await endpoint.newestBlock()) === last.number ? idle + 1 : 0;
    if (idle >= patience) await endpoint.send("evm_mine");
    last = await newestBlock(endpoint);
  };
  const delayAfter = (error: unknown): number | undefined =>
    isTransientLedgerError(error) ? BLOCK_MILLISECONDS : undefined;
  try {
    await pause(BLOCK_MILLISECONDS, signal);
    while (!signal.aborted) {
      await retry(look, { attempts: ATTEMPTS, delayAfter, signal });
      await pause(BLOCK_MILLISECONDS, signal);
    }
    return undefined;
  } catch (cause) {
    if (signal.aborted) return undefined;
    if (cause instanceof SwarmkeepError && !isTransientLedgerError(cause)) return cause;
    return new LedgerError("node-ended", `the node at ${endpoint.label} no longer answers`, {}, cause, START_AGAIN);
  }
}
