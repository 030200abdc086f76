/** Waits for blocks during a deployment, also on development chains, which produce none without transactions. */
import { isChainOfUp } from "../../ledger/development-chain.js";
import type { Endpoint } from "../../ledger/endpoint.js";
import { LedgerError } from "../../ledger/errors.js";
import { timedBlock } from "../../ledger/finality.js";
import { HeadSignal } from "../../ledger/heads.js";
import { type Clock, seconds, systemClock } from "../../base/runtime/clock.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { retry } from "../../base/runtime/retry.js";

type JsonRpc = Pick<Endpoint, "send" | "label">;

/** Maximum number of blocks to mine while waiting for a final block. No development chain needs as many. */
const MOST_MINED = 1_000;
/** Time without a block after which a development node is taken to have no timer for mining. */
const IDLE_SECONDS = 30;

/**
 * Returns whether the node is a development node that produces a block for each transaction. Other nodes do not support
 * the method.
 */
export async function minesOnDemand(endpoint: JsonRpc): Promise<boolean> {
  const ask = async (): Promise<boolean> =>
    (await endpoint.send("hardhat_getAutomine")) === true && !(await isChainOfUp(endpoint));
  // Retry connection errors. Treating one as "no" would make the deployment wait for blocks that never come.
  return retry(ask, {
    attempts: 3,
    delayAfter: (error) => (error instanceof LedgerError && error.code !== "rpc" ? 200 : undefined),
  }).catch(() => false);
}

/**
 * Returns a check to call repeatedly while waiting for validators. It throws SwarmkeepError `chain-idle` if the chain
 * mines only on demand, since validators make no progress there.
 */
export function idleChainCheck(endpoint: JsonRpc, clock: Clock = systemClock): () => Promise<void> {
  let newest = { number: -1, since: 0 };
  return async () => {
    const number = Number(await endpoint.send("eth_blockNumber"));
    if (number !== newest.number) newest = { number, since: seconds(clock) };
    if (seconds(clock) - newest.since < IDLE_SECONDS || !(await minesOnDemand(endpoint))) return;
    throw new SwarmkeepError(`${endpoint.label} mines only for transactions, so the key ceremony cannot advance`, {
      kind: "environment",
      code: "chain-idle",
      advice:
        "Switch on the node's interval mining (evm_setIntervalMining) and run the command again. For a mesh on one machine, `swarmkeep up --rpc` sets up the node itself.",
      details: { block: number },
    });
  };
}

/**
 * Waits until a block after the chain's block 0 is final, since nodes return no state proofs for block 0. Returns
 * immediately if the node does not report final blocks: `expectFitNodes` reports that.
 * @param finalityBlocks genesis parameter: 0 for the `finalized` tag, otherwise the number of blocks below the head
 */
export async function awaitFinalBlock(
  endpoint: Endpoint,
  finalityBlocks: number,
  onWait?: (what: string) => void,
): Promise<void> {
  const isOnDemand = await minesOnDemand(endpoint);
  const heads = new HeadSignal([endpoint]);
  try {
    for (let mined = 0; mined < MOST_MINED;) {
      const missing = await missingBlocks(endpoint, finalityBlocks);
      if (missing === 0) return;
      if (isOnDemand) {
        await endpoint.send("evm_mine");
        mined++;
        continue;
      }
      const blocks = missing === undefined ? "" : `: ${missing} more`;
      onWait?.(`until its first block is final${blocks}`);
      await heads.wait();
    }
  } finally {
    heads.close();
  }
}

/** Returns the number of blocks until block 1 is final; undefined if the `finalized` tag decides. */
async function missingBlocks(endpoint: JsonRpc, finalityBlocks: number): Promise<number | undefined> {
  if (finalityBlocks > 0) {
    const { number } = await timedBlock(endpoint, "latest");
    return Math.max(0, finalityBlocks + 1 - number);
  }
  const final = await timedBlock(endpoint, "finalized").catch(() => undefined);
  return final === undefined || final.number > 0 ? 0 : undefined;
}

/** Reports how many confirmations a transaction still needs, by observing the deployment engine's JSON-RPC calls. */
export class ConfirmationWatch {
  readonly #required: number;
  readonly #onWait: (what: string, mined: number) => void;
  readonly #mined = new Set<unknown>();
  #newest = 0;
  /** The newest block at the last report, since several transactions may be waiting. */
  #reported = 0;

  /** @param onWait also gets the number of transactions that are in blocks */
  constructor(required: number, onWait: (what: string, mined: number) => void) {
    this.#required = required;
    this.#onWait = onWait;
  }

  /** Processes the node's response to a request. */
  see(method: string, params: readonly unknown[], answer: unknown): void {
    const { number, blockNumber } = (answer ?? {}) as Readonly<Record<string, unknown>>;
    if (method === "eth_getBlockByNumber" && params[0] === "latest") this.#newest = Number(number);
    if (method !== "eth_getTransactionReceipt" || blockNumber === undefined) return;
    this.#mined.add(params[0]);
    if (this.#newest === this.#reported) return;
    const missing = this.#required - (this.#newest - Number(blockNumber) + 1);
    // The newest block was requested at the same time, and may be older than the receipt's.
    if (missing <= 0 || missing >= this.#required) return;
    this.#reported = this.#newest;
    this.#onWait(`${missing} of ${this.#required} confirmations are missing`, this.#mined.size);
  }
}
