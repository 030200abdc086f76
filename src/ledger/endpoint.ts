/**
 * A JSON-RPC endpoint of an Ethereum node, over HTTP or WebSocket, with typed errors. Contracts use it through
 * `provider`, an ethers provider that sends each request immediately (no batching delay) and never queries the chain
 * id: the endpoint checks it once per connection.
 */
import { JsonRpcApiProvider, Network, toQuantity, type JsonRpcPayload, type JsonRpcResult } from "ethers";

import * as v from "../base/encoding/schema.js";
import { AnswerTooLarge, RequestTimeout } from "../base/net/http-request.js";
import { SwarmkeepError } from "../base/statements/errors.js";
import { JsonPoster } from "../base/net/json-poster.js";
import { BlockRanges } from "./block-ranges.js";
import { ACCEPTS_GZIP, unpackedBody } from "./content-coding.js";
import { LedgerError, accessDenied } from "./errors.js";
import { LAG_BLOCKS, blockAskedFor, historyMissing, reportsPruning } from "./pruning.js";
import { JsonRpcSocket } from "./socket.js";

export interface EndpointOptions {
  /** `http(s)://` or `ws(s)://`. May contain credentials: only `label` is ever shown. */
  readonly url: string;
  /** WebSocket address for subscriptions to new blocks, if requests use HTTP and the node has one. */
  readonly webSocketUrl?: string;
  /** EIP-155 chain id that the endpoint must serve. */
  readonly chainId: bigint;
  /** Milliseconds for one request, default 15 000. */
  readonly timeoutMs?: number;
}

export interface HeadSubscription {
  readonly closed: Promise<void>;
  end(): void;
}

const DEFAULT_TIMEOUT_MS = 15_000;
/** Timeout for a request sent over the subscription's WebSocket, after which the request is retried over HTTP. */
const SHARED_TIMEOUT_MS = 5_000;
/** Above this size, an answer is worth a request over HTTP, since nodes compress nothing on a WebSocket. */
const BULKY_BYTES = 8_192;
/**
 * The size limit of a response, packed or unpacked, fits all events of a block of 250 million gas, at 8 gas and two hex
 * digits per byte.
 */
const MAXIMUM_ANSWER_BYTES = 64 * 1024 * 1024;
/** Block and transaction numbers, and gas: up to 2^52. */
const COUNT = /^0x[0-9a-f]{1,13}$/i;
/** Wei. */
const AMOUNT = /^0x[0-9a-f]{1,64}$/i;
const BYTES = /^0x([0-9a-f]{2})*$/i;
/** Methods whose results are used without further checks, and their expected form (EIP-1474). */
const SHAPES: ReadonlyMap<string, RegExp> = new Map([
  ["eth_blockNumber", COUNT],
  ["eth_getTransactionCount", COUNT],
  ["eth_estimateGas", COUNT],
  ["eth_maxPriorityFeePerGas", AMOUNT],
  ["eth_gasPrice", AMOUNT],
  ["eth_getBalance", AMOUNT],
  ["eth_call", BYTES],
  ["eth_getCode", BYTES],
  ["eth_getStorageAt", /^0x[0-9a-f]{64}$/i],
]);
/**
 * JSON-RPC "limit exceeded" (EIP-1474). The limit may be on requests, but also on blocks, results or the size of a
 * batch, as the message says.
 */
const LIMIT_EXCEEDED = -32005;
const OTHER_LIMIT = /results|range|blocks|logs|response|batch|\bgas\b|\bsize\b/i;
/** Rate-limit messages from providers that use non-standard error codes. */
const TOO_MANY_REQUESTS =
  /too many requests|rate.?limit|request rate|(requests?|calls|units) per (second|minute|day)|\d\/second/i;

/**
 * geth's answer for the receipt of a pending or unknown transaction until it has indexed its old blocks, which takes
 * hours after it has synchronised. Receipts of new blocks are found meanwhile.
 */
const STILL_INDEXING = "transaction indexing is in progress";

/** Removes user, password, path and query of an address, which may contain an access key. */
function labelOf(url: string): string {
  const { protocol, host } = new URL(url);
  return `${protocol}//${host}`;
}

/**
 * Moves credentials from the address into a header (RFC 7617): `fetch` refuses addresses with them, and would repeat
 * them in its error.
 */
export function withoutCredentials(address: string): { url: string; authorization: { authorization?: string } } {
  const url = new URL(address);
  const { username, password } = url;
  if (username === "" && password === "") return { url: address, authorization: {} };
  url.username = "";
  url.password = "";
  const credentials = Buffer.from(`${decodeURIComponent(username)}:${decodeURIComponent(password)}`).toString("base64");
  return { url: url.href, authorization: { authorization: `Basic ${credentials}` } };
}

/** Whether a WebSocket has the same host, port and encryption as an HTTP endpoint. */
export function isSameServer(url: string, webSocketUrl = ""): boolean {
  const origin = webSocketUrl.replace(/^ws/i, "http");
  return URL.canParse(origin) && new URL(origin).origin === new URL(url).origin;
}

/** One node, or a group of nodes that answers like one (endpoints/group.ts). */
export interface Endpoint extends Pick<NodeEndpoint, keyof NodeEndpoint> {
  /** The nodes of a group. */
  readonly members?: readonly Endpoint[];
}

class NodeEndpoint {
  /** Name of the endpoint in messages: scheme, host and port. */
  readonly label: string;
  readonly chainId: bigint;
  /** The ethers provider for typed contract handles and signers. `close` destroys it. */
  readonly provider: JsonRpcApiProvider;
  /** Undefined if requests use the WebSocket. */
  readonly #poster: JsonPoster | undefined;
  readonly #webSocketUrl: string | undefined;
  readonly #timeoutMs: number;
  #socket: Promise<JsonRpcSocket> | undefined;
  /**
   * The subscription's WebSocket, if it goes to the same server as HTTP. Requests reuse it, because HTTP takes five
   * times as much processor time.
   */
  #shared: JsonRpcSocket | undefined;
  /**
   * Whether requests may use the subscription's WebSocket. Cleared at the first timeout, because each timeout ends the
   * subscription.
   */
  #isShared: boolean;
  /** Methods whose last answer was bulky. They avoid the subscription's WebSocket. */
  readonly #bulky = new Set<string>();
  #chainChecked: Promise<void> | undefined;
  #closed = false;

  constructor(options: EndpointOptions) {
    const scheme = URL.canParse(options.url) ? new URL(options.url).protocol : "";
    if (!["http:", "https:", "ws:", "wss:"].includes(scheme)) {
      throw new LedgerError(
        "refused",
        `the address of a ledger endpoint must start with http, https, ws or wss, not "${scheme}"`,
      );
    }
    const { url, authorization } = withoutCredentials(options.url);
    const headers = { ...authorization, ...ACCEPTS_GZIP };
    if (!scheme.startsWith("ws")) this.#poster = new JsonPoster(url, headers, MAXIMUM_ANSWER_BYTES);
    this.#webSocketUrl = scheme.startsWith("ws") ? options.url : options.webSocketUrl;
    this.#isShared = this.#poster !== undefined && isSameServer(url, this.#webSocketUrl);
    this.#timeoutMs = options.timeoutMs ?? DEFAULT_TIMEOUT_MS;
    this.label = labelOf(options.url);
    this.chainId = options.chainId;
    this.provider = new EndpointProvider(this);
  }

  /** Returns the chain id of an endpoint. @throws LedgerError as `send` does */
  static async chainIdAt(url: string): Promise<bigint> {
    const endpoint = new NodeEndpoint({ url, chainId: 0n });
    try {
      return await endpoint.#askChainId();
    } finally {
      endpoint.close();
    }
  }

  /**
   * Returns the `result` of a JSON-RPC call.
   * @throws LedgerError `refused`, `timeout`, `not-json-rpc`, `access-denied`, `too-large`, `rate-limited`, `wrong-chain`,
   * `history-missing`, `rpc`
   */
  async send(method: string, params: readonly unknown[] = []): Promise<unknown> {
    await this.#checkChain();
    return this.#call(method, params);
  }

  /**
   * Returns the results of one method for several lists of parameters, in one request: a JSON-RPC 2.0 batch (section
   * 6), or consecutive messages on a WebSocket. A result is undefined if the node did not answer that call: some nodes
   * support no batches, or only short ones.
   * @throws LedgerError `refused`, `timeout`, `not-json-rpc`, `access-denied`, `too-large`, `rate-limited`, `wrong-chain`
   */
  async sendBatch(method: string, lists: readonly (readonly unknown[])[]): Promise<unknown[]> {
    await this.#checkChain();
    const poster = this.#poster;
    if (poster === undefined) return Promise.all(lists.map((params) => this.#call(method, params)));
    const batch = lists.map((params, id) => ({ jsonrpc: "2.0", id, method, params }));
    const answers = await this.#reach(() => this.#post(poster, batch, method));
    const results: unknown[] = lists.map(() => undefined);
    for (const answer of Array.isArray(answers) ? (answers as unknown[]) : []) {
      const { id, result } = v.fieldsOf(answer);
      if (typeof id === "number" && id in results) results[id] = result;
    }
    return results;
  }

  /**
   * Returns the newest block number. Avoids the subscription's connection, which may have stalled.
   * @throws LedgerError as `send` does
   */
  async newestBlock(): Promise<number> {
    await this.#checkChain();
    return Number(await this.#call("eth_blockNumber", [], true));
  }

  /**
   * Calls `onHead` with the number of each new block until the connection ends, which `closed` reports. `end`
   * terminates a subscription that stopped delivering; the next one uses another connection.
   * Resolves with `undefined` if the endpoint has no WebSocket: poll it.
   */
  async subscribeHeads(onHead: (number: number) => void): Promise<HeadSubscription | undefined> {
    if (this.#webSocketUrl === undefined) return undefined;
    await this.#checkChain();
    const socket = await this.#openSocket(this.#webSocketUrl);
    const answer = await this.#onSocket(socket, "eth_subscribe", ["newHeads"]);
    const subscription = this.#result(answer, "eth_subscribe");
    if (typeof subscription !== "string") {
      throw new LedgerError("bad-answer", `the ledger endpoint ${this.label} answered eth_subscribe without an id`);
    }
    socket.listen(subscription, (head) => onHead(Number(v.fieldsOf(head)["number"])));
    if (this.#isShared) await this.#share(socket);
    return { closed: socket.closed, end: () => socket.abandon() };
  }

  /** Closes open connections and refuses further requests. */
  close(): void {
    if (this.#closed) return;
    this.#closed = true;
    this.provider.destroy();
    this.#poster?.close();
    this.#socket?.then(
      (socket) => socket.close(),
      () => undefined,
    );
  }

  /** Checks the chain id once, and again after an outage, because the node may have been replaced. */
  #checkChain(): Promise<void> {
    this.#chainChecked ??= this.#askChainId().then(
      (found) => {
        if (found === this.chainId) return;
        this.#chainChecked = undefined;
        const message = `the ledger endpoint ${this.label} serves chain ${found}, not ${this.chainId}`;
        throw new LedgerError("wrong-chain", message, { expected: this.chainId, found });
      },
      (error: unknown) => {
        this.#chainChecked = undefined;
        throw error;
      },
    );
    return this.#chainChecked;
  }

  async #askChainId(): Promise<bigint> {
    const answer = await this.#call("eth_chainId", []);
    if (typeof answer === "string" && /^0x[0-9a-f]{1,16}$/i.test(answer)) return BigInt(answer);
    const found = (JSON.stringify(answer) ?? "nothing").slice(0, 80);
    throw new LedgerError("bad-answer", `the ledger endpoint ${this.label} answered eth_chainId with ${found}`);
  }

  /** @param isApart whether to avoid the connection of a subscription */
  async #call(method: string, params: readonly unknown[], isApart = false): Promise<unknown> {
    const answer = await this.#reach(() => this.#exchange(method, params, isApart));
    try {
      return this.#expectShape(this.#result(answer, method), method);
    } catch (error) {
      if (error instanceof LedgerError && error.code === "rpc") await this.#expectUnpruned(error, method, params);
      throw error;
    }
  }

  /**
   * Checks whether the node refused a request because it has pruned the requested block.
   * @throws LedgerError `history-missing` in that case
   */
  async #expectUnpruned(refusal: LedgerError, method: string, params: readonly unknown[]): Promise<void> {
    const said = String(refusal.details["message"]);
    const reported = reportsPruning(method, refusal.details["code"], said);
    const block = blockAskedFor(params);
    const isOld = async (): Promise<boolean> =>
      block !== undefined && block < Number(await this.#call("eth_blockNumber", [])) - LAG_BLOCKS;
    if (reported === "perhaps" ? await isOld() : reported) {
      throw historyMissing(this, block, `it refused ${method} with "${said}"`, { cause: refusal });
    }
  }

  async #exchange(method: string, params: readonly unknown[], isApart: boolean): Promise<unknown> {
    const [poster, shared] = [this.#poster, this.#shared];
    if (poster === undefined) {
      return this.#onSocket(await this.#openSocket(this.#webSocketUrl as string), method, params);
    }
    // Send transactions only over HTTP. A retry after a WebSocket failure would be rejected as already known.
    if (shared !== undefined && !isApart && !this.#bulky.has(method) && method !== "eth_sendRawTransaction") {
      try {
        return await this.#onSocket(shared, method, params, Math.min(SHARED_TIMEOUT_MS, this.#timeoutMs));
      } catch (error) {
        if (this.#closed) throw error;
        // The WebSocket is now closed. Fall back to HTTP, which shows whether the node itself is down.
        if (error instanceof LedgerError && error.code === "timeout") this.#isShared = false;
      }
    }
    return this.#post(poster, { jsonrpc: "2.0", id: 1, method, params }, method);
  }

  /** Uses a subscription's connection for requests until it closes, if the same chain answers there. */
  async #share(socket: JsonRpcSocket): Promise<void> {
    const answer = await this.#onSocket(socket, "eth_chainId", []);
    // Do not share a connection that fails to return the chain id: it may support only subscriptions.
    const { result: found } = v.fieldsOf(answer);
    if (typeof found !== "string" || !COUNT.test(found) || BigInt(found) !== this.chainId) return;
    this.#shared = socket;
    void socket.closed.then(() => {
      if (this.#shared !== socket) return;
      this.#shared = undefined;
      this.#chainChecked = undefined;
    });
  }

  /**
   * Runs a request. After a connection failure the chain id is checked again, because the node may have been replaced.
   */
  async #reach(ask: () => Promise<unknown>): Promise<unknown> {
    if (this.#closed) throw new LedgerError("refused", `the ledger endpoint ${this.label} was closed by this program`);
    try {
      return await ask();
    } catch (error) {
      if (error instanceof LedgerError && (error.code === "refused" || error.code === "timeout")) {
        this.#chainChecked = undefined;
      }
      throw error;
    }
  }

  #openSocket(url: string): Promise<JsonRpcSocket> {
    if (this.#socket === undefined) {
      const opening = JsonRpcSocket.open(url, labelOf(url), this.#timeoutMs);
      this.#socket = opening;
      const forget = (): void => {
        if (this.#socket === opening) this.#socket = undefined;
      };
      opening.then((socket) => socket.closed.then(forget), forget);
    }
    return this.#socket;
  }

  /** Abandons a connection that does not answer, since it may be dead: the next request opens another one. */
  async #onSocket(
    socket: JsonRpcSocket,
    method: string,
    params: readonly unknown[],
    timeoutMs = this.#timeoutMs,
  ): Promise<unknown> {
    try {
      return await socket.request(method, params, timeoutMs, (size) => this.#noteSize(method, size));
    } catch (error) {
      if (error instanceof LedgerError && error.code === "timeout") socket.abandon();
      throw error;
    }
  }

  #noteSize(method: string, size: number): void {
    if (size > BULKY_BYTES) this.#bulky.add(method);
    else this.#bulky.delete(method);
  }

  async #post(poster: JsonPoster, request: unknown, method: string): Promise<unknown> {
    const answer = await poster.post(request, this.#timeoutMs).catch((cause: unknown) => {
      if (cause instanceof AnswerTooLarge) {
        throw new LedgerError(
          "too-large",
          `the ledger endpoint ${this.label} sent more than ${MAXIMUM_ANSWER_BYTES} bytes`,
        );
      }
      if (cause instanceof RequestTimeout) {
        const message = `the ledger endpoint ${this.label} did not answer ${method} in ${this.#timeoutMs} ms`;
        throw new LedgerError("timeout", message, { method }, cause);
      }
      const ofProxy = cause instanceof SwarmkeepError ? `: ${cause.message}` : "";
      throw new LedgerError("refused", `no ledger endpoint answers at ${this.label}${ofProxy}`, { method }, cause);
    });
    const { status, headers } = answer;
    if (status === 429) throw this.#rateLimited(headers["retry-after"]);
    const isDenied = status === 401 || status === 403;
    let body: Buffer;
    try {
      body = unpackedBody(answer, MAXIMUM_ANSWER_BYTES, this.label);
    } catch (error) {
      throw isDenied ? accessDenied(this.label, status) : error;
    }
    // Some providers refuse one method with this status and a JSON-RPC error, which says more.
    if (isDenied && v.tryJson(RPC_REFUSAL, body) === undefined) throw accessDenied(this.label, status);
    if (!Array.isArray(request)) this.#noteSize(method, body.length);
    return v.readJson(v.unknown(), body, () => this.#notJsonRpc(`HTTP ${status}`));
  }

  /** @throws LedgerError unless `answer` is a JSON-RPC object with a result. */
  #result(answer: unknown, method: string): unknown {
    if (typeof answer !== "object" || answer === null) throw this.#notJsonRpc("not an object");
    const { error, result } = v.fieldsOf(answer);
    if (error !== undefined && error !== null) {
      const { code, message, data } = v.fieldsOf(error);
      const words = typeof message === "string" ? message : error;
      const said = typeof words === "string" ? words.slice(0, 300) : "no reason given";
      if (isRateLimit(code, said)) throw this.#rateLimited();
      if (method === "eth_getTransactionReceipt" && said === STILL_INDEXING) return null;
      throw new LedgerError("rpc", `the ledger endpoint ${this.label} refused ${method}: ${said}`, {
        method,
        code,
        message: said,
        data: revertData(data),
      });
    }
    if (result === undefined) throw this.#notJsonRpc("neither result nor error");
    return result;
  }

  /** Checks results that are used directly as numbers or bytes, so that an invalid one is reported here. */
  #expectShape(result: unknown, method: string): unknown {
    const shape = SHAPES.get(method);
    if (shape === undefined || (typeof result === "string" && shape.test(result))) return result;
    const found = (JSON.stringify(result) ?? "nothing").slice(0, 80);
    throw new LedgerError("bad-answer", `the ledger endpoint ${this.label} answered ${method} with ${found}`, {
      method,
    });
  }

  #rateLimited(retryAfter?: string): LedgerError {
    const seconds = retryAfter !== undefined && /^\d{1,5}$/.test(retryAfter) ? Number(retryAfter) : undefined;
    const message = `the ledger endpoint ${this.label} limits the rate of requests`;
    return new LedgerError("rate-limited", message, { retryAfterSeconds: seconds });
  }

  #notJsonRpc(found: string, cause?: unknown): LedgerError {
    const message = `the server at ${this.label} does not speak JSON-RPC (${found})`;
    return new LedgerError("not-json-rpc", message, { found }, cause);
  }
}

/** Opens the endpoint of one node. */
export const Endpoint = NodeEndpoint;

const RPC_REFUSAL = v.object({ error: v.object({ message: v.string() }) });

function isRateLimit(code: unknown, said: string): boolean {
  if (code === 429) return true;
  if (/revert/i.test(said)) return false;
  return TOO_MANY_REQUESTS.test(said) || (code === LIMIT_EXCEEDED && !OTHER_LIMIT.test(said));
}

/** Revert data of an error: nodes put it into `data`, or one or two levels deeper. */
function revertData(data: unknown, depth = 0): string | undefined {
  if (typeof data === "string") return /^0x([0-9a-f]{2})*$/i.test(data) ? data : undefined;
  if (typeof data !== "object" || data === null || depth === 2) return undefined;
  return revertData(v.fieldsOf(data)["data"], depth + 1);
}

/**
 * The ethers provider for an `Endpoint`. Connection errors are passed on unchanged. An event query (`queryFilter`)
 * first asks for all its blocks in one request, which the caller's own node usually allows. It is split into shorter
 * block ranges if the endpoint refuses.
 */
export class EndpointProvider extends JsonRpcApiProvider {
  readonly endpoint: Endpoint;
  readonly #ranges = new BlockRanges(Number.MAX_SAFE_INTEGER);

  constructor(endpoint: Endpoint) {
    const network = Network.from(endpoint.chainId);
    super(network, { batchMaxCount: 1, staticNetwork: network, cacheTimeout: -1 });
    this.endpoint = endpoint;
    this._start();
  }

  override async _send(payload: JsonRpcPayload | JsonRpcPayload[]): Promise<JsonRpcResult[]> {
    const payloads = Array.isArray(payload) ? payload : [payload];
    return Promise.all(
      payloads.map(async ({ id, method, params }) => {
        try {
          const list = Array.isArray(params) ? params : [params];
          const result = method === "eth_getLogs" ? this.#logs(list[0]) : this.endpoint.send(method, list);
          return { id, result: await result };
        } catch (error) {
          if (!(error instanceof LedgerError) || error.code !== "rpc") throw error;
          const { code, message, data } = error.details;
          return { id, error: { code, message, data } } as unknown as JsonRpcResult;
        }
      }),
    );
  }

  async #logs(filter: { readonly fromBlock?: string; readonly toBlock?: string }): Promise<unknown> {
    const from = filter.fromBlock ?? "latest";
    const to = filter.toBlock ?? "latest";
    const head = to === "latest" ? await this.endpoint.send("eth_blockNumber") : to;
    if (!COUNT.test(from) || !COUNT.test(String(head))) return this.endpoint.send("eth_getLogs", [filter]);
    const logs: unknown[] = [];
    const ask = async (fromBlock: number, toBlock: number): Promise<readonly unknown[]> => {
      const range = { fromBlock: toQuantity(fromBlock), toBlock: toQuantity(toBlock) };
      const answer = await this.endpoint.send("eth_getLogs", [{ ...filter, ...range }]);
      if (Array.isArray(answer)) return answer;
      throw new LedgerError("bad-answer", `${this.endpoint.label} answered eth_getLogs without a list`);
    };
    for await (const part of this.#ranges.read(Number(from), Number(head), ask)) {
      for (const log of part) logs.push(log);
    }
    return logs;
  }
}

/** Returns the endpoint whose `provider` this is; undefined for a provider of another library. */
export function endpointBehind(provider: unknown): Endpoint | undefined {
  return provider instanceof EndpointProvider ? provider.endpoint : undefined;
}
