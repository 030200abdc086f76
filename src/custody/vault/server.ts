/**
 * The transit API of HashiCorp Vault (https://developer.hashicorp.com/vault/api-docs/secret/transit) for the keys of a
 * client's folder: programs written for Vault use them with another address and token. Paths, fields, errors and status
 * codes are Vault's.
 */
import { type IncomingMessage, STATUS_CODES, type ServerResponse } from "node:http";
import type { Duplex } from "node:stream";

import { type HttpListener, plainServer, tlsServer } from "../../base/net/http-listener.js";
import { type TlsFiles, readTlsFiles } from "../../base/net/tls-files.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { pause } from "../../base/runtime/clock.js";
import { readStream } from "../../base/runtime/limited-stream.js";
import type { Logger } from "../../base/runtime/log.js";
import { operationQueue } from "./batch.js";
import { MAXIMUM_BODY_BYTES } from "./body.js";
import { Health } from "./health.js";
import type { TransitKeys } from "./keys.js";
import { DEFAULT_MOUNT, Mounts } from "./mounts.js";
import type { Answer } from "./route.js";
import { type Request, type Service, respond } from "./router.js";
import { keysWithSettings } from "./settings.js";
import { prepareTokens } from "./tokens.js";
import { TransitError } from "./values.js";
import { WrappedAnswers } from "./wrapping.js";

export interface TransitServerOptions {
  /** Default: 127.0.0.1. */
  readonly host?: string;
  readonly port: number;
  readonly tls?: TlsFiles | undefined;
  /** Paths at which the keys of the folder are served; `transit` by default. */
  readonly mounts?: readonly string[] | undefined;
  readonly keys: TransitKeys;
  /** File with the tokens of applications. */
  readonly tokens: string;
  readonly log: Logger;
}

const LIMITS = {
  connections: 256,
  connectionsPerAddress: 256,
  headerBytes: 16_384,
  headerMilliseconds: 30_000,
  requestMilliseconds: 30_000,
} as const;
/**
 * With TLS, remote machines can connect. The total exceeds the per-address limit so that no machine can use up all
 * connections.
 */
const TLS_LIMITS = { ...LIMITS, connections: 1_024 } as const;
/** Interval for rotating due keys, reloading the TLS certificate and dropping expired wrapped responses. */
export const UPKEEP_MILLISECONDS = 60_000;

/**
 * Starts the HTTP server of the transit API.
 * @throws SwarmkeepError `port-in-use`, `transit-settings`, `transit-tls`, and errors from `prepareTokens` and `readTlsFiles`
 */
export async function startTransitServer(options: TransitServerOptions): Promise<HttpListener> {
  const { host = "127.0.0.1", port, tls, keys, tokens, log } = options;
  const { clock } = keys;
  await prepareTokens(tokens);
  const mounts = new Mounts(keys.access.folder, options.mounts ?? [DEFAULT_MOUNT]);
  await mounts.all();
  const [health, wrapped] = [new Health(keys.access, clock), new WrappedAnswers(clock)];
  const service = { keys, mounts, health, wrapped, queue: operationQueue(), tokens, clock, log };

  const handle = (message: IncomingMessage, response: ServerResponse): void => {
    const gone = new AbortController();
    response.once("close", () => gone.abort(new Error("the client went away")));
    void respond(requestOf(message, gone.signal), service).then((answer) => {
      // Drain the body of a request that was rejected early, because clients read the response only after sending
      // everything.
      message.resume();
      const { headers, text } = encoded(answer);
      if (!response.destroyed) response.writeHead(answer.status, headers).end(text);
    });
  };
  const secure = tls && tlsServer(TLS_LIMITS, await readTlsFiles(tls, unusableTls));
  secure?.server.on("request", handle);
  const http = secure ?? plainServer(LIMITS, handle);
  http.server.on("clientError", (error: ParserError, socket: Duplex) => void answerUnparsed(error, socket, service));
  const listener = await http.listen(host, port);
  log.info({ host, port: listener.port }, "the transit API is available");

  const stopped = new AbortController();
  const upkeep = (async (): Promise<void> => {
    for (; !stopped.signal.aborted; await pause(UPKEEP_MILLISECONDS, stopped.signal, clock)) {
      wrapped.sweep();
      try {
        if (tls !== undefined) secure?.server.setSecureContext(await readTlsFiles(tls, unusableTls));
      } catch (error) {
        log.warn({ error }, "the previous certificate stays in use");
      }
      await rotateDue(service).catch((error: unknown) => log.warn({ error }, "the keys could not be read"));
    }
  })();
  return {
    ...listener,
    async close() {
      stopped.abort();
      await Promise.all([listener.close(), upkeep]);
    },
  };
}

function unusableTls(problem: string, files: TlsFiles): SwarmkeepError {
  return new SwarmkeepError(`${files.certificate} and ${files.key} cannot serve TLS: ${problem}`, {
    kind: "usage",
    code: "transit-tls",
    advice: "Name a certificate chain with --vault-cert, and its unencrypted key with --vault-key.",
    details: { ...files },
  });
}

async function rotateDue({ keys, log }: Service): Promise<void> {
  for (const key of await keysWithSettings(keys.access.folder)) {
    try {
      if (await keys.rotateIfDue(key)) log.info({ key }, "the key was rotated after its period");
    } catch (error) {
      log.warn({ error, key }, "the key could not be rotated yet");
    }
  }
}

function requestOf(message: IncomingMessage, signal: AbortSignal): Request {
  const { method = "", url: target = "", headers } = message;
  const tooLarge = (): Error => new TransitError("http: request body too large", 413);
  const body = async (maximumBytes = MAXIMUM_BODY_BYTES): Promise<string> =>
    (await readStream(message.iterator({ destroyOnReturn: false }), maximumBytes, tooLarge)).toString("utf8");
  return { method, target, headers, body, signal };
}

function encoded({ status, body }: Answer): {
  readonly headers: Record<string, string | number>;
  readonly text: string;
} {
  const text = body === undefined ? "" : JSON.stringify(body);
  const headers = {
    "content-type": "application/json",
    "cache-control": "no-store",
    ...(status !== 204 && { "content-length": Buffer.byteLength(text) }),
    ...(status === 503 && { "retry-after": "1" }),
  };
  return { headers, text };
}

type ParserError = Error & { readonly code?: string; readonly rawPacket?: Buffer };
const PARSER_STATUS: Readonly<Record<string, number>> = { HPE_HEADER_OVERFLOW: 431, ERR_HTTP_REQUEST_TIMEOUT: 408 };

/** Answers a request that Node's parser has refused, and ends the connection. */
async function answerUnparsed({ code = "", rawPacket }: ParserError, socket: Duplex, service: Service): Promise<void> {
  const isHttp = code.startsWith("HPE_") || code in PARSER_STATUS;
  if (!isHttp || !socket.writable) return void socket.destroy();
  socket.pause();
  const list = code === "HPE_INVALID_METHOD" ? listRequest(rawPacket) : undefined;
  const status = PARSER_STATUS[code] ?? 400;
  const answer = list ? await respond(list, service) : { status, body: { errors: [STATUS_CODES[status]] } };
  const { headers, text } = encoded(answer);
  const lines = Object.entries({ ...headers, connection: "close" }).map(([name, value]) => `${name}: ${value}`);
  if (!socket.writable) return;
  socket.end([`HTTP/1.1 ${answer.status} ${STATUS_CODES[answer.status]}`, ...lines, "", text].join("\r\n"), () =>
    socket.destroy(),
  );
}

/**
 * Parses a request with Vault's LIST method, which Node's parser rejects. Such a request has no body, and its header
 * must arrive in one packet.
 */
function listRequest(packet: Buffer | undefined): Request | undefined {
  const [head = "", rest] = (packet?.toString("latin1") ?? "").split("\r\n\r\n");
  const [, target] = /^LIST (\/[^ ]*) HTTP\/1\.1\r\n/.exec(head) ?? [];
  if (target === undefined || rest === undefined) return undefined;
  const lines = [...head.matchAll(/\r\n([\w-]+):([^\r\n]*)/g)];
  const headers = Object.fromEntries(lines.map(([, name = "", value = ""]) => [name.toLowerCase(), value.trim()]));
  return { method: "LIST", target, headers, body: async () => "", signal: new AbortController().signal };
}
