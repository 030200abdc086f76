/**
 * The chain's port in front of geth. It passes HTTP and WebSocket on unchanged, so geth's limits and its checks of hosts
 * and origins apply. It replaces only geth's refusal of `hardhat_metadata` over HTTP.
 */
import { Agent, type IncomingMessage, type ServerResponse, request as httpRequest } from "node:http";
import { connect } from "node:net";
import { type Duplex, pipeline } from "node:stream";

import * as v from "../../base/encoding/schema.js";
import type { HttpListener } from "../../base/net/http-listener.js";
import { chainServer } from "../chain/rpc-server.js";
import { type HardhatMetadata, METADATA_METHOD } from "../hardhat-metadata.js";

export const LOOPBACK = "127.0.0.1";
/** A longer request is not searched for the method, which has no parameters. */
const INSPECTED_BYTES = 256;
/** Below the 120 s after which geth closes an idle connection. */
const IDLE_MILLISECONDS = 60_000;

export interface RelayOptions {
  readonly port: number;
  readonly gethPort: number;
  readonly metadata: () => HardhatMetadata;
}

export type Relay = Pick<HttpListener, "close">;

/** Opens the port on loopback. @throws SwarmkeepError `port-in-use` */
export async function startRelay(options: RelayOptions): Promise<Relay> {
  const agent = new Agent({ keepAlive: true, timeout: IDLE_MILLISECONDS });
  const http = chainServer((request, response) => relay(request, response, agent, options));
  http.server.on("upgrade", (request, client, head) => tunnel(request, client, head, options.gethPort));
  const listener = await http.listen(LOOPBACK, options.port);
  return { close: () => listener.close().finally(() => agent.destroy()) };
}

function relay(request: IncomingMessage, response: ServerResponse, agent: Agent, options: RelayOptions): void {
  const { method, url: path, headers } = request;
  const chunks: Buffer[] = [];
  if (Number(headers["content-length"]) <= INSPECTED_BYTES) request.on("data", (chunk: Buffer) => chunks.push(chunk));
  const forwarded = httpRequest({ host: LOOPBACK, port: options.gethPort, agent, method, path, headers }, (answer) => {
    const call = v.fieldsOf(v.tryJson(v.unknown(), Buffer.concat(chunks).toString()));
    if (answer.statusCode === 200 && call["method"] === METADATA_METHOD) {
      const text = JSON.stringify({ jsonrpc: "2.0", id: call["id"] ?? null, result: options.metadata() });
      answer.resume().once("end", () => response.writeHead(200, { "content-type": "application/json" }).end(text));
      answer.once("error", () => response.destroy());
    } else pipeline(answer, response.writeHead(answer.statusCode as number, answer.headers), () => undefined);
  });
  // geth answers an oversized request before it has read the body, so writing can fail after the answer has begun.
  forwarded.on("error", () => response.headersSent || response.destroy());
  response.once("close", () => response.writableFinished || forwarded.destroy());
  request.pipe(forwarded);
}

function tunnel({ method, url, rawHeaders }: IncomingMessage, client: Duplex, head: Buffer, port: number): void {
  const geth = connect({ host: LOOPBACK, port, noDelay: true });
  const fields = rawHeaders.map((text, at) => (at % 2 === 0 ? `${text}: ` : `${text}\r\n`)).join("");
  geth.write(Buffer.concat([Buffer.from(`${method} ${url} HTTP/1.1\r\n${fields}\r\n`, "latin1"), head]));
  pipeline(client, geth, client, () => undefined);
}
