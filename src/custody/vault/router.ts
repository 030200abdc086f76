/** Finds the route of a request, checks its token, and turns errors into Vault's answers. */
import type { IncomingHttpHeaders } from "node:http";

import type { Clock } from "../../base/runtime/clock.js";
import type { Logger } from "../../base/runtime/log.js";
import type { WorkQueue } from "../../base/runtime/work-queue.js";
import { parseTransitBody, fieldsOfForm } from "./body.js";
import { ENCRYPTION_ROUTES } from "./encryption.js";
import { HASHING_ROUTES } from "./hashing.js";
import type { Health } from "./health.js";
import { KEY_ROUTES } from "./key-routes.js";
import type { TransitKeys } from "./keys.js";
import type { Mount, Mounts } from "./mounts.js";
import { type Address, type Answer, type PathParts, type Route, describeFailure } from "./route.js";
import { SIGNING_ROUTES } from "./signing.js";
import { SYSTEM_ROUTES } from "./system-routes.js";
import { type Grant, NO_GRANT, grantOf } from "./tokens.js";
import { type Fields, ListedError, TransitError, permissionDenied, quoted } from "./values.js";
import { type WrappedAnswers, wrappingTtl } from "./wrapping.js";

const PREFIX = "/v1/";
export const ENGINE_ROUTES = [...KEY_ROUTES, ...ENCRYPTION_ROUTES, ...SIGNING_ROUTES, ...HASHING_ROUTES];
/** Limits stored key names to 52 characters, which leaves room for the suffixes of versions and MAC keys. */
const STORED_NAME = /^[A-Za-z0-9].{0,51}$/;

export interface Service {
  readonly keys: TransitKeys;
  readonly mounts: Mounts;
  readonly health: Health;
  readonly wrapped: WrappedAnswers;
  readonly queue: WorkQueue;
  /** File with the tokens of applications. */
  readonly tokens: string;
  readonly clock: Clock;
  readonly log: Logger;
}

export interface Request {
  readonly method: string;
  /** Path and query. */
  readonly target: string;
  readonly headers: IncomingHttpHeaders;
  /**
   * Reads the request body as text.
   * @throws TransitError if it has more than `maximumBytes`
   */
  body(maximumBytes?: number): Promise<string>;
  readonly signal: AbortSignal;
}

/** Answers a request. Never throws: errors become error responses. */
export async function respond(request: Request, service: Service): Promise<Answer> {
  const { log } = service;
  const [method, path] = [request.method, request.target.split("?", 1)[0]];
  try {
    const answer = await dispatch(request, service);
    log[path === `${PREFIX}sys/health` ? "debug" : "info"]({ method, path, status: answer.status }, "answered");
    return answer;
  } catch (error) {
    const { status, message } = describeFailure(error);
    if (request.signal.aborted) log.info({ method, path }, "the client went away");
    // Log the message only up to its first quotation mark, because it may quote a secret from the request.
    else if (error instanceof TransitError)
      log.warn({ method, path, status, reason: message.split(/["']/, 1)[0] }, "refused");
    else if (status === 500) log.error({ error, method, path }, "request failed");
    else log.warn({ method, path, status, reason: message }, "refused");
    const shown = error instanceof ListedError ? `1 error occurred:\n\t* ${message}\n\n` : message;
    return { status, body: { errors: shown === "" ? [] : [shown] } };
  }
}

/** Body limit for unauthenticated routes, whose bodies contain at most a token. */
const OPEN_BODY_BYTES = 4_096;

async function dispatch(request: Request, service: Service): Promise<Answer> {
  const { headers, signal } = request;
  const { method, path, query } = addressOf(request);
  const token = String(headers["x-vault-token"] || (/^Bearer +(.*)$/i.exec(headers.authorization ?? "")?.[1] ?? ""));
  const ttl = wrappingTtl(headers);
  const namespace = String(headers["x-vault-namespace"] ?? "");
  if (!/^\/?(root\/?)?$/.test(namespace)) {
    throw new TransitError(`unsupported header X-Vault-Namespace: there is no namespace ${quoted(namespace)}`);
  }

  const isOpen = SYSTEM_ROUTES.some(({ needs, pattern }) => needs === "none" && pattern.test(path));
  if (isOpen && ttl > 0) throw new TransitError("unsupported header X-Vault-Wrap-TTL: this path wraps no response");
  const grant = isOpen ? NO_GRANT : await authenticate(token, service);
  if (method === "POST" && path.endsWith("/") && !path.startsWith("sys/mounts/")) {
    throw new TransitError("cannot write to a path ending in '/'");
  }
  const fieldsFor = async (found: Found<unknown>, mount?: Mount): Promise<Fields> => {
    if (!isPermitted(grant, found, mount)) throw permissionDenied();
    const body = parseTransitBody(await request.body(isOpen ? OPEN_BODY_BYTES : undefined), headers["content-type"]);
    const twice = Object.keys(query).find((name) => Object.hasOwn(body, name));
    if (twice !== undefined) throw new TransitError(`parameter ${quoted(twice)} is given twice`);
    // Drop fields that merely repeat a part of the path, as some clients send them.
    return Object.fromEntries(
      Object.entries({ ...query, ...body }).filter(([name, value]) => found.parts[name] !== value),
    );
  };

  let answer: Answer;
  if (/^(sys|auth)\//.test(path)) {
    const found = expectRoute(SYSTEM_ROUTES, method, path, isOpen);
    const capabilities = (other: string): Promise<readonly string[]> => capabilitiesOf(grant, other, service);
    const { pin } = service.keys.access.folder.identity;
    answer = await found.route.answer(
      { ...service, parts: found.parts, token, grant, pin, capabilities },
      await fieldsFor(found),
    );
  } else {
    const mount = await service.mounts.of(path);
    if (mount === undefined)
      throw new TransitError(`no handler for route ${quoted(path)}. route entry not found.`, 404);
    const found = expectRoute(ENGINE_ROUTES, method, path.slice(mount.path.length + 1));
    const fields = await fieldsFor(found, mount);
    const { parts } = found;
    const { name = "" } = parts;
    const stored = mount.prefix + name;
    if (name !== "" && !STORED_NAME.test(stored)) {
      throw new TransitError(
        `invalid key name: begin with a letter or digit, and use at most ${52 - mount.prefix.length} characters`,
      );
    }
    answer = await found.route.answer({ ...service, mount, grant, parts, name, stored, signal }, fields);
  }
  return ttl > 0 && answer.body !== undefined ? service.wrapped.wrap(answer, path, ttl, token) : answer;
}

function addressOf({ method, target }: Request): {
  readonly method: string;
  readonly path: string;
  readonly query: Fields;
} {
  const [path = "", ...rest] = target.split("?");
  if (!path.startsWith(PREFIX)) throw new TransitError("", 404);
  const address = { path: path.slice(PREFIX.length), query: fieldsOfForm(rest.join("?")) };
  if (!["GET", "HEAD", "LIST"].includes(method)) return { ...address, method: method === "PUT" ? "POST" : method };
  const { list = "false", ...query } = address.query;
  if (!/^(true|t|1|false|f|0)$/i.test(String(list))) throw new TransitError("");
  return { ...address, query, method: method === "LIST" || /^[t1]/i.test(String(list)) ? "LIST" : "GET" };
}

async function authenticate(token: string, { tokens, wrapped, log }: Service): Promise<Grant> {
  if (token === "") throw new TransitError("permission denied", 403);
  const grant = await grantOf(tokens, token).catch((error: unknown) => {
    // Log the details instead of returning them: the caller is unauthenticated, and the error describes the token file.
    log.error({ error }, "the file of tokens cannot be used");
    throw new TransitError("tokens cannot be checked: see the log of the agent", 503);
  });
  if (grant !== undefined) return grant;
  if (wrapped.has(token)) throw permissionDenied();
  throw new TransitError("2 errors occurred:\n\t* permission denied\n\t* invalid token\n\n", 403);
}

interface Found<R> {
  readonly route: R & Pick<Address, "method" | "needs">;
  readonly parts: PathParts;
}

function routesAt<C>(routes: readonly Route<C>[], path: string): Found<Route<C>>[] {
  return routes.flatMap((route) => {
    const match = route.pattern.exec(path);
    return match === null ? [] : [{ route, parts: match.groups ?? {} }];
  });
}

/**
 * Returns the route for a method and path, or throws Vault's error for an unsupported request.
 * @param isOpen whether the path needs no token; Vault rejects a wrong method on such paths with an empty message
 */
function expectRoute<C>(routes: readonly Route<C>[], method: string, path: string, isOpen = false): Found<Route<C>> {
  // Vault lists only paths that end with a slash, and adds a missing one.
  const all = routesAt(routes, method === "LIST" && !path.endsWith("/") ? `${path}/` : path);
  const found = all.find(({ route }) => route.method === method);
  if (found !== undefined) return found;
  if (all.length === 0) throw new ListedError("unsupported path", 404);
  throw isOpen ? new TransitError("", 405) : new ListedError("unsupported operation", 405);
}

function isPermitted(grant: Grant, { route: { needs }, parts: { name } }: Found<unknown>, mount?: Mount): boolean {
  return needs === "none" || needs === "token" || grant.permits(needs, name && `${mount?.scope}${name}`);
}

const CAPABILITY = { GET: "read", LIST: "list", POST: "update", DELETE: "delete" } as const;

async function capabilitiesOf(grant: Grant, path: string, { mounts }: Service): Promise<readonly string[]> {
  if (grant.isRoot) return ["root"];
  const mount = await mounts.of(path);
  const all: Found<unknown>[] = mount
    ? routesAt(ENGINE_ROUTES, path.slice(mount.path.length + 1))
    : routesAt(SYSTEM_ROUTES, path);
  const permitted = all
    .filter((found) => isPermitted(grant, found, mount))
    .map(({ route }) => CAPABILITY[route.method]);
  return permitted.length === 0 ? ["deny"] : permitted.toSorted();
}
