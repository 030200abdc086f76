/** Converts every error of a server to a typed one: those of handlers, of the web framework and of the HTTP parser. */
import type { Socket } from "node:net";
import { basename } from "node:path";
import type { Writable } from "node:stream";

import { systemCode } from "../runtime/errors.js";
import { SwarmkeepError } from "../statements/errors.js";
import { HttpError, encodeError, statusOf } from "./error-body.js";

/** An encoding of errors. */
export interface ErrorFormat {
  readonly type: string;
  encode(error: SwarmkeepError): Uint8Array;
}

export const CBOR_ERRORS: ErrorFormat = { type: "application/cbor", encode: encodeError };

export function overloaded(retryAfter: number): HttpError {
  return new HttpError("the server is overloaded", {
    status: 503,
    kind: "network",
    code: "overloaded",
    advice: "Try again after the time in Retry-After, or ask another validator.",
    retryAfter,
  });
}

/**
 * @param whose describes which requests are limited
 * @param limit the server's setting that changes this limit
 */
export function tooManyRequests(retryAfter: number, whose = "from this address", limit?: string): HttpError {
  const cause = limit === undefined ? whose : `${whose} (the server's limit ${limit})`;
  return new HttpError(`too many requests ${cause}`, {
    details: { limit },
    status: 429,
    kind: "network",
    code: "too-many-requests",
    advice: "Try again after the time in Retry-After.",
    retryAfter,
  });
}

/** Throws if the result of `TokenBuckets` requires the client to wait. @throws HttpError 429 */
export function expectToken(wait: number, whose?: string): void {
  if (wait > 0) throw tooManyRequests(wait, whose);
}

/** Errors for the statuses with which the framework and the HTTP parser refuse a request. */
const REFUSALS: ReadonlyMap<number, { code: string; message: string; advice: string }> = new Map([
  [400, { code: "bad-request", message: "the request is not valid HTTP/1.1", advice: "Check the client." }],
  [
    408,
    { code: "timeout", message: "the request took too long to arrive", advice: "Check the connection, and try again." },
  ],
  [431, { code: "header-too-large", message: "the header is too large", advice: "Send fewer and shorter fields." }],
]);

export function bodyTooLarge(limit: number): HttpError {
  return new HttpError(`the body exceeds this path's limit of ${limit} bytes`, {
    details: { limit },
    status: 413,
    kind: "usage",
    code: "body-too-large",
    advice: "Send a smaller body.",
  });
}

function refusal(status: number, cause: unknown): HttpError {
  const known = REFUSALS.get(status) ?? REFUSALS.get(400);
  return new HttpError(known?.message ?? "", {
    status,
    kind: "usage",
    code: known?.code ?? "",
    advice: known?.advice ?? "",
    cause,
  });
}

/** Removes the folder from the error of a file operation, since clients must not learn the layout of the server's disk. */
function withoutFolder(error: SwarmkeepError): SwarmkeepError {
  const { kind, code } = error;
  const { path, ...details } = error.details;
  if ((kind !== "environment" && kind !== "internal") || typeof path !== "string") return error;
  const shorten = (text: string): string => text.replaceAll(path, () => basename(path));
  return new SwarmkeepError(shorten(error.message), {
    kind,
    code,
    advice: shorten(error.advice),
    details,
    cause: error,
  });
}

/** Returns the error to send to a client. */
export function typed(error: unknown, explain?: (error: unknown) => SwarmkeepError | undefined): SwarmkeepError {
  if (error instanceof SwarmkeepError) return withoutFolder(error);
  const explained = explain?.(error);
  if (explained !== undefined) return explained;
  const status = (error as { statusCode?: unknown } | null)?.statusCode;
  if (typeof status === "number" && status >= 400 && status < 500) return refusal(status, error);
  // Details of internal errors are logged, not sent to clients.
  return new SwarmkeepError("the server failed to answer", {
    kind: "internal",
    code: "internal",
    advice: "Try another validator, and report the request's id to the operator.",
    cause: error,
  });
}

const PARSER_STATUS: ReadonlyMap<string, number> = new Map([
  ["HPE_HEADER_OVERFLOW", 431],
  ["ERR_HTTP_REQUEST_TIMEOUT", 408],
]);

/** Answers input that is not a valid request, if the connection is still writable, and closes it. */
export function answerBadRequest(error: Error & { code?: string }, socket: Socket, format = CBOR_ERRORS): void {
  // Failed handshakes are reported here as well; only errors of the HTTP parser can be answered.
  if (!socket.writable || !/^(HPE_|ERR_HTTP_)/.test(error.code ?? "")) {
    socket.destroy();
    return;
  }
  endWithError(socket, refusal(PARSER_STATUS.get(error.code ?? "") ?? 400, error), format);
}

/** Answers on a connection that no HTTP server handles any longer, and ends it. */
export function endWithError(socket: Writable, answer: SwarmkeepError, { type, encode } = CBOR_ERRORS): void {
  const body = encode(answer);
  const head = [
    `HTTP/1.1 ${statusOf(answer)} ${answer.code}`,
    `date: ${new Date().toUTCString()}`,
    "cache-control: no-store",
    `content-type: ${type}`,
    `content-length: ${body.length}`,
    "connection: close\r\n\r\n",
  ].join("\r\n");
  socket.end(Buffer.concat([Buffer.from(head), body]));
}

/** Reports why a server cannot listen on an address. */
export function listenError(host: string, port: number, cause: unknown): SwarmkeepError {
  const known: Record<string, { code: string; problem: string; advice: string }> = {
    EADDRINUSE: {
      code: "port-in-use",
      problem: "is in use",
      advice: "Stop the program that uses it, or choose another port.",
    },
    EACCES: { code: "port-forbidden", problem: "requires higher privileges", advice: "Choose a port above 1023." },
    EADDRNOTAVAIL: {
      code: "address-unknown",
      problem: "is not available: the address does not belong to this machine",
      advice: "Choose another address.",
    },
  };
  const found = known[systemCode(cause) ?? ""];
  return new SwarmkeepError(`port ${port} of ${host} ${found?.problem ?? "cannot be listened on"}`, {
    kind: "environment",
    code: found?.code ?? "listen-failed",
    advice: found?.advice ?? "Check the address and the port.",
    details: { host, port },
    cause,
  });
}
