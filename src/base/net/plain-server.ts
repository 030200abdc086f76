/**
 * Plain HTTP server for signed public files, such as certificate revocation lists: clients need the list before they
 * can verify a TLS certificate (RFC 5280, section 8). Serves GET and HEAD of the given routes only, with the limits of
 * the other servers.
 */
import type { IncomingMessage, ServerResponse } from "node:http";
import type { Socket } from "node:net";

import { type HttpListener, plainServer } from "./http-listener.js";
import type { Logger } from "../runtime/log.js";
import { SwarmkeepError } from "../statements/errors.js";
import { addressKey } from "./addresses.js";
import { type Message, messageOf } from "./caching.js";
import { formatEndpoint } from "./endpoint.js";
import { retryAfterOf, statusOf } from "./error-body.js";
import type { Answer, Exchange } from "./server.js";
import { costOfStored, requestRate } from "./request-rate.js";
import { type ErrorFormat, answerBadRequest, tooManyRequests } from "./server-errors.js";
import { DEFAULT_SERVER_LIMITS, type ServerLimits } from "./server-limits.js";
import { WaitOverflow } from "./wait-overflow.js";

/** The part of a request that handlers of files need. */
export type FileRequest = Pick<Exchange, "parameters" | "query" | "hold">;

export interface FileRoute {
  /** May end with one parameter, such as `/crl/list-:name`. A path without one takes precedence. */
  readonly path: string;
  handle(request: FileRequest): Answer | Promise<Answer>;
}

export interface PlainServerOptions {
  readonly host: string;
  /** 0 for any free port. */
  readonly port: number;
  readonly routes: readonly FileRoute[];
  readonly log: Logger;
  /** Shared by the ports of one process. By default the server has its own. */
  readonly overflow?: WaitOverflow;
  readonly limits?: Partial<ServerLimits> | undefined;
}

/** The highest rate-limit cost of one file, in requests. By default an address may fetch five such files per second. */
const HIGHEST_COST = 12;
/** The start of a target in absolute form, which a server has to accept (RFC 9112, section 3.2.2). */
const ORIGIN = /^https?:\/\/[^/?]*/i;
const TEXT_ERRORS: ErrorFormat = { type: "text/plain", encode: ({ message }) => Buffer.from(`${message}\n`) };

/** @throws SwarmkeepError `port-in-use`, `port-forbidden`, `address-unknown` */
export async function startPlainServer(options: PlainServerOptions): Promise<HttpListener> {
  const { host, port, routes, log, overflow = new WaitOverflow(log) } = options;
  const limits = { ...DEFAULT_SERVER_LIMITS, ...options.limits, headerBytes: 8_192 };
  const { buckets } = requestRate(limits.requestsPerAddress, limits.windowMilliseconds);

  async function answer(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const { method = "" } = request;
    if (method !== "GET" && method !== "HEAD")
      return plain(response, 405, "Only GET and HEAD.\n", { allow: "GET, HEAD" });
    const address = addressKey(request.socket.remoteAddress);
    const wait = buckets.take(address);
    if (wait > 0) {
      const { message } = tooManyRequests(wait, undefined, "requestsPerAddress");
      return plain(response, 429, `${message}\n`, { "retry-after": String(wait) });
    }
    const [asked = "", search] = (request.url ?? "").replace(ORIGIN, "").split("?", 2);
    const query = new Map(new URLSearchParams(search));
    const { route, parameters = {} } = findRoute(routes, asked);
    if (route === undefined)
      return plain(response, 404, `There are ${routes.map(({ path }) => path).join(", ")}.\n`, {});
    try {
      const hold: FileRequest["hold"] = async (wait) => {
        const limit = await server.connections.hold(request.socket, () => {
          const gone = new AbortController();
          response.once("close", () => gone.abort());
          return wait(gone.signal);
        });
        if (limit !== undefined) response.setHeaders(new Headers(overflow.putOff(limit)));
      };
      const file = await route.handle({ parameters, query, hold });
      const message = messageOf({ ...file, type: file.type ?? "application/cbor" }, request, "plain");
      buckets.giveBack(address, 1 - Math.min(HIGHEST_COST, costOfStored(message.body?.length ?? 0)));
      send(response, message);
    } catch (error) {
      const known = error instanceof SwarmkeepError;
      if (!known) log.error({ error, path: route.path }, "request failed");
      const retryAfter = known ? retryAfterOf(error) : undefined;
      const headers = retryAfter === undefined ? {} : { "retry-after": String(retryAfter) };
      plain(
        response,
        known ? statusOf(error) : 500,
        known ? `${error.message}\n` : "The file is not available.\n",
        headers,
      );
    }
  }

  const server = plainServer(limits, (request, response) => void answer(request, response));
  server.server.on("clientError", (error, socket) => answerBadRequest(error, socket as Socket, TEXT_ERRORS));
  const listener = await server.listen(host, port);
  log.info({ endpoint: formatEndpoint(listener) }, "plain HTTP started");
  return listener;
}

function findRoute(
  routes: readonly FileRoute[],
  asked: string,
): { route?: FileRoute; parameters?: Record<string, string> } {
  const exact = routes.find(({ path }) => path === asked);
  if (exact !== undefined) return { route: exact };
  for (const route of routes) {
    const [prefix = "", name] = route.path.split(":");
    if (name !== undefined && asked.startsWith(prefix))
      return { route, parameters: { [name]: asked.slice(prefix.length) } };
  }
  return {};
}

function plain(response: ServerResponse, status: number, text: string, headers: Record<string, string>): void {
  const answer = { status, headers, body: Buffer.from(text), type: TEXT_ERRORS.type };
  send(response, messageOf(answer, response.req, "plain"));
}

/** Node leaves out the body of an answer to HEAD. */
function send(response: ServerResponse, { status, headers, body }: Message): void {
  response.writeHead(status, { ...headers, ...(body && { "content-length": body.length }) }).end(body);
}
