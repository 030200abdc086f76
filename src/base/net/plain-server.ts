/**
 * Plain HTTP server for signed public files, such as certificate revocation lists: clients need the list before they
 * can verify a TLS certificate (RFC 5280, section 8). Serves GET and HEAD of the given routes only, with the limits of
 * the other servers.
 */
import type { IncomingMessage, ServerResponse } from "node:http";

import { type HttpListener, plainServer } from "./http-listener.js";
import type { Logger } from "../runtime/log.js";
import { SwarmkeepError } from "../statements/errors.js";
import { addressKey } from "./addresses.js";
import { formatEndpoint } from "./endpoint.js";
import { retryAfterOf, statusOf } from "./error-body.js";
import type { Answer, Exchange } from "./server.js";
import { TokenBuckets } from "./token-buckets.js";

/** The part of a request that handlers of files need. */
export type FileRequest = Pick<Exchange, "conditions" | "parameters">;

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
}

const LIMITS = {
  connections: 1_024,
  connectionsPerAddress: 16,
  headerBytes: 8_192,
  headerMilliseconds: 5_000,
  requestMilliseconds: 5_000,
} as const;
/** Rate limit of one address. */
const RATE = { perSecond: 5, burst: 60 } as const;

/** @throws SwarmkeepError `port-in-use`, `port-forbidden`, `address-unknown` */
export async function startPlainServer({ host, port, routes, log }: PlainServerOptions): Promise<HttpListener> {
  const buckets = new TokenBuckets(RATE);

  async function answer(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const { method = "" } = request;
    if (method !== "GET" && method !== "HEAD")
      return plain(response, 405, "Only GET and HEAD.\n", { allow: "GET, HEAD" });
    const wait = buckets.take(addressKey(request.socket.remoteAddress));
    if (wait > 0) return plain(response, 429, "Too many requests.\n", { "retry-after": String(wait) });
    const { route, parameters = {} } = findRoute(routes, (request.url ?? "").split("?", 1)[0] ?? "");
    if (route === undefined)
      return plain(response, 404, `There are ${routes.map(({ path }) => path).join(", ")}.\n`, {});
    try {
      const { "if-none-match": ifNoneMatch, "if-modified-since": ifModifiedSince } = request.headers;
      const {
        status = 200,
        body,
        type,
        headers,
      } = await route.handle({ conditions: { ifNoneMatch, ifModifiedSince }, parameters });
      const length = status === 304 ? {} : { "content-type": type, "content-length": body.length };
      response.writeHead(status, { ...length, ...headers });
      response.end(method === "HEAD" || status === 304 ? undefined : body);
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

  const listener = await plainServer(LIMITS, (request, response) => void answer(request, response)).listen(host, port);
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
  response.writeHead(status, { "content-type": "text/plain", ...headers }).end(text);
}
