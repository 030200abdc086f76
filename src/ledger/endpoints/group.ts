/**
 * Presents all endpoints in a mesh file as one endpoint. Each result must be confirmed by a "quorum", which here means
 * a number of endpoints (`quorumRule`), not of committee members. Transactions go to every node.
 */
import { type JsonRpcApiProvider, keccak256, toQuantity } from "ethers";

import * as v from "../../base/encoding/schema.js";
import { Endpoint, EndpointProvider } from "../endpoint.js";
import { LedgerError } from "../errors.js";
import { timedBlock } from "../finality.js";
import { ALREADY_KNOWN, NO_FUNDS, WRONG_NONCE } from "../refusal-words.js";
import { comparable } from "./comparable.js";
import { EndpointPool, type PoolOptions } from "./pool.js";
import type { EndpointLog } from "./health.js";

/** The mesh file fields that determine how many endpoints must agree. */
export interface Trust {
  readonly ownNode?: boolean | undefined;
  readonly rpcQuorum?: number | undefined;
}

export interface EndpointList extends Trust {
  readonly rpc: readonly string[];
  readonly chainId: bigint;
}

export interface GroupOptions extends Pick<PoolOptions, "log" | "clock"> {
  /** Returns the address at which an endpoint announces blocks. Without it, endpoints are polled. */
  readonly webSocketOf?: (url: string) => string;
}

/** Most nodes offer subscriptions at their HTTP address. */
export const sameAddress = (url: string): string => url.replace(/^http/, "ws");

/**
 * Returns how many of `count` endpoints must agree: `rpcQuorum`, or by default over a third and at least two. With that
 * default and `ownNode`, the first endpoint alone suffices while no other is usable.
 */
export function quorumRule(count: number, { ownNode, rpcQuorum }: Trust): Pick<PoolOptions, "quorum" | "isFirstOwn"> {
  if (rpcQuorum !== undefined) return { quorum: rpcQuorum };
  const quorum = Math.max(2, Math.floor((count - 1) / 3) + 1);
  if (ownNode !== true) return { quorum };
  return count === 1 ? { quorum: 1 } : { quorum, isFirstOwn: true };
}

/**
 * Returns the list with each URL once, so that no endpoint is a quorum by itself. A list that is valid only with its
 * repeats stays usable: all of its endpoints then have to agree, even if that is only one.
 */
export function distinctEndpoints(list: EndpointList): EndpointList {
  const servers = list.rpc.map((url) => (URL.canParse(url) ? new URL(url).href.replace(/#.*/, "") : url));
  const rpc = list.rpc.filter((_, i) => servers.indexOf(servers[i] as string) === i);
  if (rpc.length === list.rpc.length) return list;
  const stated = rpc.length === 1 ? 1 : list.rpcQuorum;
  return { ...list, rpc, rpcQuorum: stated && Math.min(stated, rpc.length) };
}

/**
 * Opens the endpoints for a process that signs or uses keys, and so needs a quorum. @throws LedgerError
 * `too-few-endpoints`
 */
export function openEndpoints(given: EndpointList, options: GroupOptions = {}): EndpointGroup {
  const list = distinctEndpoints(given);
  return open(list, { ...options, ...quorumRule(list.rpc.length, list) });
}

const WARNINGS: EndpointLog = { warn: (_state, message) => process.emitWarning(message) };

/**
 * Opens the endpoints for a command or the explorer. With fewer than three endpoints and no configured quorum, one
 * reachable endpoint is enough, so that a registrar can still revoke during an outage.
 */
export function openCommandEndpoints(given: EndpointList, options: GroupOptions = {}): EndpointGroup {
  const list = distinctEndpoints(given);
  const count = list.rpc.length;
  // With one endpoint, log nothing: the command reports the failure as its own error.
  if (count === 1) return open(list, { ...options, quorum: 1, log: undefined });
  const isPair = count === 2 && list.rpcQuorum === undefined;
  const rule = quorumRule(count, list);
  return open(list, { ...options, log: options.log ?? WARNINGS, ...rule, isAnyEnough: isPair });
}

function open({ rpc, chainId }: EndpointList, { webSocketOf, ...options }: GroupOptions & PoolOptions): EndpointGroup {
  const endpoints = rpc.map(
    (url) => new Endpoint({ url, chainId, ...(webSocketOf && { webSocketUrl: webSocketOf(url) }) }),
  );
  return new EndpointGroup(new EndpointPool(endpoints, options));
}

/** Combines endpoints into a group. If the list is a single group already, returns that group and ignores `trust`. */
export function groupOf(endpoints: readonly Endpoint[], trust: Trust): EndpointGroup {
  if (endpoints.length === 1 && endpoints[0] instanceof EndpointGroup) return endpoints[0];
  return new EndpointGroup(new EndpointPool(endpoints, quorumRule(endpoints.length, trust)));
}

/** The position of the block among a method's parameters. */
const BLOCK_PARAMETER: Readonly<Record<string, number>> = {
  eth_getBlockByNumber: 0,
  eth_call: 1,
  eth_getCode: 1,
  eth_getBalance: 1,
  eth_getTransactionCount: 1,
  eth_getStorageAt: 2,
};
const ESTIMATES = /^eth_(estimateGas|gasPrice|maxPriorityFeePerGas)$/;
/**
 * For this long after a transaction's receipt was read, reads use at least its block, so that they see its effects. The
 * rule expires, because a reorganisation may remove that block.
 */
const RECEIPT_MS = 10_000;

export class EndpointGroup implements Endpoint {
  readonly pool: EndpointPool;
  readonly label: string;
  readonly chainId: bigint;
  #provider: JsonRpcApiProvider | undefined;
  #newest: Promise<number> | undefined;
  #receipt = { block: 0, until: 0 };

  constructor(pool: EndpointPool) {
    this.pool = pool;
    this.label = pool.endpoints.map(({ label }) => label).join(", ");
    this.chainId = (pool.endpoints[0] as Endpoint).chainId;
  }

  get members(): readonly Endpoint[] {
    return this.pool.endpoints;
  }

  get provider(): JsonRpcApiProvider {
    return (this.#provider ??= new EndpointProvider(this));
  }

  async send(method: string, params: readonly unknown[] = []): Promise<unknown> {
    if (this.members.length === 1) return this.pool.any((endpoint) => endpoint.send(method, params));
    if (method === "eth_blockNumber") return toQuantity(await this.newestBlock());
    if (method === "eth_sendRawTransaction") return this.#broadcast(method, params);
    const isNextNonce = method === "eth_getTransactionCount" && params[1] === "pending";
    if (isNextNonce || ESTIMATES.test(method)) return this.#estimate(method, params);

    const { pinned, block } = await this.#pin(method, params);
    const result = await this.pool.agreed({
      what: `the result of ${method}`,
      block,
      ask: (endpoint) => endpoint.send(method, pinned).then((found) => comparable(method, found), keepVerdict),
      key: (found) => (found instanceof LedgerError ? verdictOf(found) : keyOf(found)),
    });
    if (result instanceof LedgerError) throw result;
    if (method === "eth_getTransactionReceipt" && result !== null) {
      const mined = Number(v.fieldsOf(result)["blockNumber"]);
      if (mined >= this.#floor) this.#receipt = { block: mined, until: performance.now() + RECEIPT_MS };
    }
    return result;
  }

  /**
   * Returns results only if a quorum agrees on the whole batch. Otherwise the caller must send the requests
   * individually.
   */
  async sendBatch(method: string, lists: readonly (readonly unknown[])[]): Promise<unknown[]> {
    if (this.members.length === 1) return this.pool.any((endpoint) => endpoint.sendBatch(method, lists));
    const ask = async (endpoint: Endpoint): Promise<unknown[] | null> => {
      const results = await endpoint.sendBatch(method, lists);
      return results.some((one) => (one ?? null) === null) ? null : results.map((one) => comparable(method, one));
    };
    return (
      (await this.pool.agreed({ what: `the results of ${method}`, ask, key: keyOf })) ?? lists.map(() => undefined)
    );
  }

  /** Returns the newest block that a quorum has reached. Concurrent callers share one request. */
  async newestBlock(): Promise<number> {
    if (this.members.length === 1) return this.pool.any((endpoint) => endpoint.newestBlock());
    this.#newest ??= this.pool
      .height("newest", async (endpoint) => ({ number: Number(await endpoint.send("eth_blockNumber")) }))
      .then(({ number }) => number)
      .finally(() => (this.#newest = undefined));
    return Math.max(await this.#newest, this.#floor);
  }

  /** A group has no subscription of its own. Subscribe to its `members` instead. */
  async subscribeHeads(): Promise<undefined> {
    return undefined;
  }

  close(): void {
    this.#provider?.destroy();
    this.pool.close();
  }

  get #floor(): number {
    return performance.now() < this.#receipt.until ? this.#receipt.block : 0;
  }

  /** Replaces a tag such as `latest` by a number, so that all endpoints answer for the same block. */
  async #pin(method: string, params: readonly unknown[]): Promise<{ pinned: readonly unknown[]; block?: number }> {
    if (method === "eth_getLogs") {
      const filter = params[0] as { readonly toBlock?: unknown; readonly blockHash?: unknown };
      if (filter.blockHash !== undefined) return { pinned: params };
      const block = await this.#numberOf(filter.toBlock);
      return { pinned: [{ ...filter, toBlock: toQuantity(block) }], block };
    }
    const position = BLOCK_PARAMETER[method];
    // A request for a block by number does not wait for that block, because "no such block" is a valid response.
    if (position === undefined || (position === 0 && String(params[0]).startsWith("0x"))) return { pinned: params };
    const block = await this.#numberOf(params[position]);
    return { pinned: params.toSpliced(position, 1, toQuantity(block)), block };
  }

  async #numberOf(tag: unknown = "latest"): Promise<number> {
    if (tag === "latest" || tag === "pending") return this.newestBlock();
    if (tag !== "finalized" && tag !== "safe") return tag === "earliest" ? 0 : Number(tag);
    return (await this.pool.height("final", (endpoint) => timedBlock(endpoint, "finalized"))).number;
  }

  /** Returns the median response, for values such as gas estimates on which honest nodes differ. */
  async #estimate(method: string, params: readonly unknown[]): Promise<string> {
    const { quorum } = this.pool;
    const isNumber = (one: bigint | LedgerError): one is bigint => typeof one === "bigint";
    const answers = await this.pool.several(
      (endpoint) => endpoint.send(method, params).then((found) => BigInt(String(found)), keepVerdict),
      (found) => found.filter(isNumber).length >= 2 * quorum - 1,
      await this.newestBlock(),
    );
    const numbers = answers.filter(isNumber).sort((a, b) => Number(a - b));
    const needed = Math.min(quorum, answers.length);
    const verdict = commonRefusal(answers, needed, verdictOf);
    if (verdict !== undefined) throw verdict;
    if (numbers.length < needed) {
      throw new LedgerError("endpoints-disagree", `the endpoints ${this.label} disagree on the result of ${method}`);
    }
    // With two middle values, take the higher gas estimate, because too little gas wastes the fee. For a price or a
    // nonce, the lower value is the cheaper mistake.
    const middle = (method === "eth_estimateGas" ? numbers.length : numbers.length - 1) >> 1;
    return toQuantity(numbers[middle] as bigint);
  }

  /** Forwards a signed transaction to all endpoints in use, since one that accepts it may still drop it. */
  async #broadcast(method: string, params: readonly unknown[]): Promise<unknown> {
    const { quorum } = this.pool;
    const says = (one: unknown, words: RegExp): boolean => isRefusal(one) && words.test(saidIn(one));
    const isAccepted = (one: unknown): boolean => !isRefusal(one) || says(one, ALREADY_KNOWN);
    const answers = await this.pool.several(
      (endpoint) =>
        endpoint.send(method, params).catch((error: unknown) => {
          if (isRefusal(error)) return error;
          throw error;
        }),
      (found) => found.filter(isAccepted).length >= quorum,
    );
    const accepted = answers.filter(isAccepted).length;
    // If any node accepted the transaction, ignore nonce errors: those nodes may already have it in a block.
    const refusals = answers.filter((one) => !isAccepted(one) && !(accepted > 0 && says(one, WRONG_NONCE)));
    if (accepted >= quorum || (accepted > 0 && refusals.length < quorum)) return keccak256(String(params[0]));
    // Report a nonce error that lacks a quorum only if there is no other error. A nonce error makes the sender sign
    // again with a new nonce, which a single endpoint must not be able to cause.
    const kindOf = (one: LedgerError): string => (says(one, WRONG_NONCE) ? "nonce" : (verdictOf(one) ?? saidIn(one)));
    throw commonRefusal(refusals, quorum, kindOf) ?? refusals.find((one) => !says(one, WRONG_NONCE)) ?? refusals[0];
  }
}

function keyOf(result: unknown): string | undefined {
  return result === null ? undefined : JSON.stringify(result);
}

function isRefusal(error: unknown): error is LedgerError {
  return error instanceof LedgerError && error.code === "rpc";
}

function saidIn({ details }: LedgerError): string {
  return String(details["message"]);
}

/** Returns the outcome of a call that was executed and failed; undefined if the node did not execute it. */
function verdictOf(refusal: LedgerError): string | undefined {
  const { data } = refusal.details;
  if (NO_FUNDS.test(saidIn(refusal))) return "no funds";
  return data !== undefined || /revert/i.test(saidIn(refusal)) ? `revert ${String(data ?? "0x")}` : undefined;
}

/** Returns a revert as a result on which endpoints must agree, and rethrows real endpoint failures. */
function keepVerdict(error: unknown): LedgerError {
  if (isRefusal(error) && verdictOf(error) !== undefined) return error;
  throw error;
}

function commonRefusal(
  answers: readonly unknown[],
  needed: number,
  kindOf: (refusal: LedgerError) => string | undefined,
): LedgerError | undefined {
  const refusals = answers.filter(isRefusal);
  return refusals.find((one) => refusals.filter((other) => kindOf(other) === kindOf(one)).length >= needed);
}
