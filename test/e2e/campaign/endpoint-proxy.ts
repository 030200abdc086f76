/**
 * A site's ledger endpoint, which can lag or lie. It passes JSON-RPC over HTTP and WebSocket to the node on loopback, and
 * stands for the tunnel by which other machines reach that node. The path `/honest` is never falsified.
 *
 * Arguments: its address, its port, and the node's port. Each line of the standard input sets the behaviour.
 */
import { type IncomingMessage, createServer, request } from "node:http";
import { createInterface } from "node:readline";
import { text } from "node:stream/consumers";

import { id, toQuantity } from "ethers";
import { WebSocket, WebSocketServer } from "ws";

import type { Variant } from "./plan.js";

export type Behaviour = "honest" | Variant<"lagging endpoint" | "lying endpoint">;

interface Call {
  readonly id: unknown;
  readonly method: string;
  readonly params?: readonly unknown[];
}

const [address, port, nodePort] = process.argv.slice(2);
const NODE = `127.0.0.1:${nodePort}`;
const REVOKED = id("Revoked(bytes32,uint8,bytes)");
const BLOCKS_BEHIND = 20;
const TAGS: readonly unknown[] = ["latest", "safe", "finalized"];

let behaviour: Behaviour = "honest";
let frozenAt: number | undefined;
const isLagging = (): boolean => behaviour === "frozen" || behaviour === "behind";

function forward(body: string): Promise<string> {
  return new Promise<IncomingMessage>((resolve, reject) => {
    const options = { method: "POST", headers: { "content-type": "application/json" } };
    request(`http://${NODE}`, options, resolve).on("error", reject).end(body);
  }).then(text);
}

async function ask(call: Call): Promise<{ result?: unknown }> {
  return JSON.parse(await forward(JSON.stringify({ jsonrpc: "2.0", ...call }))) as { result?: unknown };
}

async function lag(call: Call): Promise<object> {
  const newest = Number((await ask({ id: 1, method: "eth_blockNumber" })).result);
  const shown = behaviour === "frozen" ? (frozenAt ??= newest) : Math.max(0, newest - BLOCKS_BEHIND);
  const params = (call.params ?? []).map((value) => (TAGS.includes(value) ? toQuantity(shown) : value));
  const answer = await ask({ ...call, params });
  if (call.method === "eth_blockNumber") return { ...answer, result: toQuantity(shown) };
  const isLater = (item: unknown): boolean => {
    const { number, blockNumber = number } = (item ?? {}) as Record<string, unknown>;
    return Number(blockNumber) > shown;
  };
  if (Array.isArray(answer.result)) return { ...answer, result: answer.result.filter((item) => !isLater(item)) };
  return isLater(answer.result) ? { ...answer, result: null } : answer;
}

/** Removes logs wherever they occur, also in receipts, or replaces the values of the state with zeros. */
async function lie(call: Call): Promise<object> {
  const isState = behaviour === "false state" && /^eth_(call|getStorageAt|getProof)$/.test(call.method);
  const isHidden = (item: { topics?: string[] } | null): boolean =>
    behaviour === "no logs" ? item?.topics !== undefined : item?.topics?.[0] === REVOKED;
  return JSON.parse(JSON.stringify(await ask(call)), (name, value: unknown) => {
    if (Array.isArray(value)) return value.filter((item) => !isHidden(item));
    const isValue = isState && typeof value === "string" && (name === "result" || name === "value");
    return isValue ? "0x".padEnd(value.length, "0") : value;
  }) as object;
}

async function answerTo(body: string): Promise<string> {
  if (behaviour === "honest") return forward(body);
  const [calls, falsify] = [JSON.parse(body) as Call | Call[], isLagging() ? lag : lie];
  return JSON.stringify(await (Array.isArray(calls) ? Promise.all(calls.map(falsify)) : falsify(calls)));
}

const server = createServer((incoming, response) => {
  text(incoming)
    .then(incoming.url === "/honest" ? forward : answerTo)
    .then((answer) => response.setHeader("content-type", "application/json").end(answer))
    .catch(() => response.destroy());
});
// As in geth.
server.keepAliveTimeout = 120_000;

const sockets = new WebSocketServer({ noServer: true });
server.on("upgrade", (incoming, connection, head) => {
  const node = new WebSocket(`ws://${NODE}`);
  for (const event of ["close", "error"] as const) {
    node.addEventListener(event, () => connection.destroy());
    connection.on(event, () => node.terminate());
  }
  const relay = (client: WebSocket): void => {
    client.addEventListener("error", () => node.terminate());
    client.addEventListener("message", ({ data }) => {
      if (behaviour === "honest" || String(data).includes("subscribe")) return node.send(String(data));
      answerTo(String(data)).then(
        (answer) => client.send(answer),
        () => node.terminate(),
      );
    });
    node.addEventListener("message", ({ data }) => {
      if (!isLagging() || !String(data).includes("eth_subscription")) client.send(String(data));
    });
  };
  node.addEventListener("open", () => sockets.handleUpgrade(incoming, connection, head, relay));
});
server.listen(Number(port), address);

for await (const line of createInterface({ input: process.stdin }))
  [behaviour, frozenAt] = [line as Behaviour, undefined];
process.exit();
