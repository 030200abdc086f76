/**
 * The transit API of HashiCorp Vault on loopback, for the keys of a client's folder: programs written for Vault use them with
 * another address and token. Paths, fields, errors and status codes are Vault's.
 */
import { randomUUID } from "node:crypto";
import type { IncomingMessage, ServerResponse } from "node:http";
import type { Duplex } from "node:stream";

import { type HttpListener, plainServer } from "../../base/net/http-listener.js";
import { readStream } from "../../base/runtime/limited-stream.js";
import type { Logger } from "../../base/runtime/log.js";
import type { WorkQueue } from "../../base/runtime/work-queue.js";
import { isJsonObject } from "../../base/statements/json.js";
import { type Answer, describeFailure, operationQueue, performAll } from "./batch.js";
import { DEFAULT_TYPE, type TransitKey, type TransitKeys } from "./keys.js";
import { OPERATIONS, SIGNING } from "./operations.js";
import { type Grant, grantOf, prepareTokens } from "./tokens.js";
import { type Fields, TransitError, isSet, textOf } from "./values.js";

export interface TransitServerOptions {
  readonly port: number;
  readonly keys: TransitKeys;
  /** File with the tokens of applications. */
  readonly tokens: string;
  readonly log: Logger;
}

interface Service extends TransitServerOptions {
  readonly queue: WorkQueue;
}

export const MAXIMUM_BODY_BYTES = 4 << 20;
const LIMITS = {
  connections: 256,
  connectionsPerAddress: 256,
  headerBytes: 16_384,
  headerMilliseconds: 30_000,
  requestMilliseconds: 30_000,
} as const;
const PREFIX = "/v1/";
/** With `@`, `.` or more characters, versions could not have a name of their own. */
const NAME = /^[A-Za-z0-9](?:[\w.-]{0,50}\w)?$/;
/** Options of Vault's keys that would weaken a key in custody, or that custodians cannot check. */
const UNSUPPORTED = ["derived", "convergent_encryption", "exportable", "allow_plaintext_backup"];

interface Request {
  readonly method: string;
  readonly path: string;
  readonly token: string;
  body(): Promise<Fields>;
  readonly signal: AbortSignal;
}

/** @throws SwarmkeepError `port-in-use`, and those of `prepareTokens` */
export async function startTransitServer(options: TransitServerOptions): Promise<HttpListener> {
  const { port, tokens, log } = options;
  await prepareTokens(tokens);
  const service = { ...options, queue: operationQueue() };

  const http = plainServer(LIMITS, (message, response) => {
    const gone = new AbortController();
    response.once("close", () => gone.abort(new Error("the client went away")));
    void respond(requestOf(message, gone.signal), service).then((answer) => send(response, answer));
  });
  http.server.on("clientError", (error: Error & { code?: string; rawPacket?: Buffer }, socket: Duplex) => {
    if (!socket.writable) return;
    const list = error.code === "HPE_INVALID_METHOD" ? listRequest(error.rawPacket) : undefined;
    if (list === undefined) socket.end("HTTP/1.1 400 Bad Request\r\nconnection: close\r\n\r\n");
    else void answerOn(socket, list, service);
  });
  const listener = await http.listen("127.0.0.1", port);
  log.info({ port: listener.port }, "the transit API is available");
  return listener;
}

/** Answers a request that Node's parser does not know, and ends the connection. */
async function answerOn(socket: Duplex, request: Request, service: Service): Promise<void> {
  const { status, body } = await respond(request, service);
  const text = JSON.stringify(body);
  const headers = ["content-type: application/json", "connection: close", `content-length: ${Buffer.byteLength(text)}`];
  socket.end([`HTTP/1.1 ${status} `, ...headers, "", text].join("\r\n"));
}

/** Node's parser does not know Vault's method LIST. Such a request has no body, and its header arrives in one piece. */
function listRequest(packet: Buffer | undefined): Request | undefined {
  const [head = "", rest] = (packet?.toString("latin1") ?? "").split("\r\n\r\n");
  const [, target] = /^LIST (\/[^ ]*) HTTP\/1\.1\r\n/.exec(head) ?? [];
  if (target === undefined || rest === undefined) return undefined;
  const [, token = ""] = /\r\nx-vault-token: *([^\r\n]*)/i.exec(head) ?? [];
  return {
    method: "LIST",
    path: partsOf(target).path,
    token,
    body: async () => ({}),
    signal: new AbortController().signal,
  };
}

function partsOf(target: string): { readonly path: string; readonly query: URLSearchParams } {
  const [path = "", query = ""] = target.split("?", 2);
  return { path, query: new URLSearchParams(query) };
}

function requestOf(message: IncomingMessage, signal: AbortSignal): Request {
  const { path, query } = partsOf(message.url ?? "");
  const { "x-vault-token": token, authorization = "" } = message.headers;
  const bearer = /^Bearer +(.*)$/i.exec(authorization)?.[1] ?? "";
  const isList = message.method === "GET" && ["1", "true"].includes(query.get("list") ?? "");
  return {
    method: isList ? "LIST" : message.method === "PUT" ? "POST" : (message.method ?? ""),
    path,
    token: typeof token === "string" ? token : bearer,
    body: () => bodyOf(message),
    signal,
  };
}

/** @throws TransitError */
async function bodyOf(message: IncomingMessage): Promise<Fields> {
  const tooLarge = (): Error => new TransitError(`request body is larger than ${MAXIMUM_BODY_BYTES} bytes`, 413);
  const content = await readStream(message, MAXIMUM_BODY_BYTES, tooLarge);
  if (content.length === 0) return {};
  let body: unknown;
  try {
    body = JSON.parse(content.toString("utf8"));
  } catch {
    // The parser's message has a part of the text, which may be secret.
    throw new TransitError("failed to parse JSON input: it is malformed");
  }
  if (isJsonObject(body)) return body;
  throw new TransitError("failed to parse JSON input: it must be an object");
}

interface Response {
  readonly status: number;
  readonly body: Fields;
}

function send(response: ServerResponse, { status, body }: Response): void {
  const text = JSON.stringify(body);
  const headers = {
    "content-type": "application/json",
    "content-length": Buffer.byteLength(text),
    "cache-control": "no-store",
    // The rest of a request that was refused early is not read.
    ...([403, 413].includes(status) ? { connection: "close" } : {}),
    ...(status === 503 ? { "retry-after": "1" } : {}),
  };
  if (!response.destroyed) response.writeHead(status, headers).end(text);
}

async function respond(request: Request, service: Service): Promise<Response> {
  const { method, path } = request;
  try {
    if (path === `${PREFIX}sys/health`) return { status: 200, body: health() };
    const grant = await grantOf(service.tokens, request.token);
    if (grant === undefined || request.token === "") throw new TransitError("permission denied", 403);
    const { status, data } = await route(request, grant, service);
    service.log.info({ method, path, status }, "answered");
    return { status, body: envelope(data) };
  } catch (error) {
    const { status, message } = describeFailure(error);
    if (request.signal.aborted) service.log.info({ method, path }, "the client went away");
    else if (status === 500) service.log.error({ error, method, path }, "request failed");
    else service.log.warn({ method, path, status, reason: message }, "refused");
    return { status, body: { errors: status === 404 && message === "" ? [] : [message] } };
  }
}

function health(): Fields {
  const now = Math.floor(Date.now() / 1_000);
  return { initialized: true, sealed: false, standby: false, server_time_utc: now, version: "1.0.0" };
}

function envelope(data: Fields): Fields {
  const empty = { lease_id: "", renewable: false, lease_duration: 0, wrap_info: null, warnings: null, auth: null };
  return { request_id: randomUUID(), ...empty, data };
}

async function route(request: Request, grant: Grant, { keys, queue }: Service): Promise<Answer> {
  const { method, path, signal } = request;
  const [engine, first = "", ...rest] = path.slice(PREFIX.length).split("/");
  if (path === `${PREFIX}auth/token/lookup-self`)
    return ok({ display_name: "token", policies: [], ttl: 0, renewable: false });
  const noRoute = new TransitError(`no handler for route ${JSON.stringify(path.slice(PREFIX.length))}`, 404);
  if (!path.startsWith(PREFIX) || engine !== "transit") throw noRoute;

  if (first === "keys") {
    const [name = "", action, ...more] = rest;
    if (name === "" && more.length === 0) {
      expectMethod(method, "LIST");
      const names = (await keys.names()).filter((one) => grant.keys?.has(one) ?? true);
      if (names.length === 0) throw new TransitError("", 404);
      return ok({ keys: names });
    }
    if (more.length > 0 || !["rotate", undefined].includes(action)) throw noRoute;
    if (method === "GET" && action === undefined) {
      expectGranted(grant, name);
      const key = await keys.findPresent(checkedName(name));
      if (key === undefined) throw new TransitError("", 404);
      return ok(await describeKey(keys, key));
    }
    expectMethod(method, "POST");
    // Tokens for some keys use them, and do not change them.
    if (grant.keys !== undefined) throw new TransitError("permission denied", 403);
    if (action === "rotate") return ok(await describeKey(keys, await keys.rotate(checkedName(name))));
    const fields = await request.body();
    const unsupported = UNSUPPORTED.find((option) => isSet(fields, option));
    if (unsupported !== undefined) throw new TransitError(`keys in custody do not support ${unsupported}`);
    const { key } = await keys.create(checkedName(name), textOf(fields, "type") ?? DEFAULT_TYPE);
    return ok(await describeKey(keys, key));
  }

  const verb = first === "datakey" ? `datakey/${rest.shift() ?? ""}` : first;
  const perform = OPERATIONS.get(verb);
  const [name = "", algorithm, ...more] = rest;
  const takesAlgorithm = ["sign", "verify", "hmac"].includes(verb);
  if (perform === undefined || name === "" || more.length > 0 || (algorithm !== undefined && !takesAlgorithm))
    throw noRoute;
  expectMethod(method, "POST");
  expectGranted(grant, name);
  const key = await keys.read(checkedName(name));
  return performAll(perform, { keys, key, algorithm, signal }, await request.body(), queue);
}

function ok(data: Fields): Answer {
  return { status: 200, data };
}

function expectMethod(method: string, expected: string): void {
  if (method !== expected) throw new TransitError("unsupported operation", 405);
}

function expectGranted({ keys }: Grant, name: string): void {
  if (keys !== undefined && !keys.has(name)) throw new TransitError("permission denied", 403);
}

function checkedName(name: string): string {
  if (NAME.test(name)) return name;
  throw new TransitError("invalid key name: use 1 to 52 letters, digits, dots, hyphens and underscores");
}

async function describeKey(keys: TransitKeys, key: TransitKey): Promise<Fields> {
  const { name, type, latest } = key;
  const isSigning = SIGNING.includes(type);
  const versions = await Promise.all(
    (await keys.versions(key)).map(async (version): Promise<[string, unknown]> => {
      const time = await keys.time(name, version);
      if (!isSigning) return [`${version}`, time];
      const { keys: made } = await keys.version(key, version, "version");
      const publicKey = Buffer.from(type === "ed25519" ? made.ed25519 : made.bls).toString("base64");
      return [`${version}`, { name: type, public_key: publicKey, creation_time: new Date(time * 1_000).toISOString() }];
    }),
  );
  return {
    name,
    type,
    keys: Object.fromEntries(versions),
    latest_version: latest,
    min_available_version: 0,
    min_decryption_version: 1,
    min_encryption_version: 0,
    supports_encryption: type === "aes256-gcm96",
    supports_decryption: type === "aes256-gcm96",
    supports_signing: isSigning,
    supports_derivation: false,
    derived: false,
    exportable: false,
    allow_plaintext_backup: false,
    deletion_allowed: false,
    imported_key: false,
  };
}
