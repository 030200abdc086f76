/**
 * The explorer's server: pages, a JSON API below `/api`, and notifications at `/api/live`. It reads the index and its
 * node, connects to no address from the chain, and changes nothing. On loopback it only answers requests addressed to a
 * loopback name, so that pages of other sites cannot read it. With private data it listens only on loopback. The
 * index is the explorer's SQLite database of the mesh's blocks, transactions and events.
 */
import type { AddressInfo } from "node:net";
import { Readable } from "node:stream";

import { type FastifyReply, type FastifyRequest, fastify } from "fastify";

import { addressKey } from "../base/net/addresses.js";
import { HttpError, retryAfterOf, statusOf } from "../base/net/error-body.js";
import { formatEndpoint, isLoopback, namesLoopback } from "../base/net/endpoint.js";
import { requestRate } from "../base/net/request-rate.js";
import { listenError } from "../base/net/server-errors.js";
import { WITHOUT_SCHEMAS } from "../base/net/without-schemas.js";
import { SwarmkeepError } from "../base/statements/errors.js";
import { hasAccessKey, newAccessKey } from "./access-key.js";
import type { Database } from "./database.js";
import type { Follower } from "./follower.js";
import { type Labels, labelled } from "./labels.js";
import { BODY_BYTES, REQUESTS } from "./limits.js";
import { labelsFor, withNames } from "./private-names.js";
import type { Live } from "./live.js";
import { type DownloadFormat, type ReadPage, fileOf } from "./download.js";
import type { Page } from "./lines.js";
import { MAXIMUM_LIMIT, TRANSACTION, anyText, fromEvent } from "./parameters.js";
import { Query, type QueryOptions } from "./query.js";
import type { RegistrarAccess } from "./registrar-access.js";
import type { StaticFile } from "./static-files.js";
import type { Access } from "./status.js";
import type { Found } from "./found.js";
import { short } from "./wording.js";
import type { RouteDefinition, RouteGroup, ViewContext, ViewRoute, ViewServer } from "./view.js";
import { serviceRole } from "../base/runtime/service-role.js";

export interface ExplorerServerOptions {
  readonly host: string;
  /** 0 for any free port. */
  readonly port: number;
  readonly database: Database;
  readonly follower: Follower;
  readonly live: Live;
  readonly files: ReadonlyMap<string, StaticFile>;
  readonly endpoint: ViewContext["endpoint"];
  readonly labels?: Labels;
  readonly artifacts?: ViewContext["artifacts"];
  readonly requests?: ViewContext["requests"];
  readonly health?: ViewContext["health"];
  readonly funds?: ViewContext["funds"];
  readonly registrar?: RegistrarAccess | undefined;
  /** Data folder of a custody client. */
  readonly customerFolder?: string | undefined;
  readonly now?: () => number;
  /** Monotonic clock of the rate limit, in milliseconds. */
  readonly monotonic?: () => number;
}

export interface RunningExplorerServer {
  readonly url: string;
  /** The access key for private data, generated at each start. */
  readonly key: string;
  close(): Promise<void>;
}

/** Only resources from this server; no inline scripts, frames or forms. */
const CONTENT_SECURITY_POLICY = [
  "default-src 'none'",
  "script-src 'self'",
  "style-src 'self'",
  "img-src 'self' data:",
  "font-src 'self'",
  "connect-src 'self'",
  "worker-src 'self'",
  "base-uri 'none'",
  "form-action 'none'",
  "frame-ancestors 'none'",
].join("; ");

const HEADERS = {
  "content-security-policy": CONTENT_SECURITY_POLICY,
  "x-content-type-options": "nosniff",
  "referrer-policy": "no-referrer",
  "cross-origin-opener-policy": "same-origin",
  "cross-origin-resource-policy": "same-origin",
  "permissions-policy": "camera=(), microphone=(), geolocation=()",
};

const MAXIMUM_FOUND = 12;
/** Number of results that are found by a part of their name. */
const MAXIMUM_NAMED = 8;
const NOT_BUILT =
  "<!doctype html><html lang=en><title>Swarmkeep explorer</title><p>The pages have not been built. Run <code>npm run build</code> in a checkout with its development dependencies. The API is at <a href=/api/status>/api/status</a>.";

/** Routes that do not belong to a view. */
const STATUS = {
  path: "/status",
  about: "Progress of the index, the available views, and whether the request's access key is accepted",
};
const LIVE = { path: "/live", about: "Server-sent events that announce new blocks and the names of their events" };
const LABELS = { path: "/labels", about: "The names of `--labels` by address, or by `fleet` and number" };
const SEARCH = {
  path: "/search",
  about: "Anything that has a page, as the search field finds it",
  parameters: { q: { ...anyText("text to search for"), example: fromEvent("ValidatorAdmitted", "account") } },
};
const OWN_ROUTES: readonly RouteDefinition[] = [STATUS, LIVE, LABELS, SEARCH];

/** Definitions of all routes by subject, in the order of the menu. */
export function routeGroups(views: readonly ViewServer[]): readonly RouteGroup[] {
  const place = ({ manifest }: ViewServer): number => manifest.order ?? Infinity;
  const groups = views
    .filter(({ routes }) => routes.length > 0)
    .toSorted((a, b) => place(a) - place(b))
    .map(({ manifest: { title }, routes }) => ({ title, routes }));
  return [...groups, { title: "Explorer", routes: OWN_ROUTES }];
}

/**
 * Starts the HTTP server for the pages and the API.
 * @throws SwarmkeepError `port-in-use`, `port-forbidden`, `address-unknown`, `private-on-network`
 */
export async function startExplorerServer(options: ExplorerServerOptions): Promise<RunningExplorerServer> {
  const { host, port, live, follower } = options;
  if (options.registrar !== undefined || options.customerFolder !== undefined) expectLoopback(host);
  const key = newAccessKey();
  const app = fastify({
    logger: false,
    bodyLimit: BODY_BYTES,
    routerOptions: { maxParamLength: 100 },
    requestTimeout: 15_000,
    forceCloseConnections: true,
    schemaController: WITHOUT_SCHEMAS,
    // The router refuses paths that cannot be decoded before any handler is called.
    frameworkErrors: (error, _request, reply) => void sendError(reply as unknown as FastifyReply, error),
  });
  const count = requestRate(REQUESTS.most, 1_000 * REQUESTS.seconds, options.monotonic);
  app.addHook("onRequest", (request, reply, done) => {
    reply.headers(HEADERS);
    if (isLoopback(host) && !namesLoopback(request.headers.host)) done(wrongHost());
    else done(count(addressKey(request.ip), reply));
  });
  app.setErrorHandler((raised, _request, reply) => sendError(reply, raised));

  app.get(`/api${STATUS.path}`, (request, reply) =>
    reply.header("cache-control", "no-store").send({
      access: accessOf(options, key, request),
      status: follower.status,
      views: viewNames(options),
      hasArtifacts: options.artifacts !== undefined,
      isService: serviceRole() !== undefined,
    }),
  );
  app.get(`/api${LABELS.path}`, () => ({ labels: Object.fromEntries(options.labels ?? []) }));
  app.get(`/api${LIVE.path}`, (request, reply) => {
    // A HEAD response to the endless stream has to end at once.
    if (request.method === "HEAD") return reply.type("text/event-stream").send("");
    if (live.isFull) throw busy();
    reply.hijack();
    reply.raw.writeHead(200, { ...HEADERS, "content-type": "text/event-stream", "cache-control": "no-store" });
    live.add(reply.raw, follower.status);
  });
  app.get(`/api${SEARCH.path}`, async (request, reply) =>
    reply.header("cache-control", "no-store").send({ items: await search(options, key, request) }),
  );
  app.all("/api/*", (request, reply) => answer(options, key, request, reply));
  app.get("/*", (request, reply) => sendFile(options, request, reply));

  try {
    await app.listen({ host, port });
  } catch (error) {
    await app.close();
    throw listenError(host, port, error);
  }
  const bound = app.server.address() as AddressInfo;
  return {
    url: `http://${formatEndpoint({ host: bound.address, port: bound.port })}`,
    key,
    async close() {
      live.close();
      await app.close();
    },
  };
}

/**
 * Checks that an explorer with private data listens on loopback. The server has no TLS, so neither the access key
 * nor the data may cross a network.
 * @throws SwarmkeepError `private-on-network`
 */
export function expectLoopback(host: string): void {
  if (isLoopback(host)) return;
  throw new SwarmkeepError(`an explorer with private data listens only on loopback, not on ${host}`, {
    kind: "usage",
    code: "private-on-network",
    advice:
      "Give --listen 127.0.0.1:PORT and reach it through an SSH tunnel, or run a second explorer without the folder.",
    details: { host },
  });
}

function queryOf(
  route: RouteDefinition,
  request: FastifyRequest,
  { inPath = {}, ...options }: QueryOptions & { readonly inPath?: Readonly<Record<string, string>> } = {},
): Query {
  const given = new URL(request.url, "http://explorer").searchParams;
  return new Query(route, { ...Object.fromEntries(given), ...inPath }, { body: request.body, ...options });
}

type ViewOptions = Pick<ExplorerServerOptions, "follower" | "registrar">;

function viewsOf({ follower, registrar }: ViewOptions): readonly ViewServer[] {
  return (follower.mesh?.views ?? []).filter(({ manifest }) => manifest.isPrivate !== true || registrar !== undefined);
}

function viewNames(options: ViewOptions): string[] {
  return viewsOf(options).map(({ manifest }) => manifest.name);
}

function accessOf(options: ExplorerServerOptions, key: string, { headers }: FastifyRequest): Access {
  if (options.registrar === undefined && options.customerFolder === undefined) return "unneeded";
  if (headers.authorization === undefined) return "missing";
  return hasAccessKey(key, headers.authorization) ? "accepted" : "refused";
}

/** Adds the private data to the context if the request has the access key. */
function contextFor(options: ExplorerServerOptions, key: string, request: FastifyRequest): ViewContext {
  const { registrar, customerFolder: folder } = options;
  const isAdmitted = accessOf(options, key, request) === "accepted";
  const context = contextOf(options);
  return {
    ...context,
    ...(isAdmitted && registrar && { registrar, labels: withNames(context.labels, registrar.fleetLabels) }),
    ...(folder !== undefined && { customer: isAdmitted ? { folder } : {} }),
  };
}

/**
 * Collects the data and connections that the views' routes use.
 * @throws HttpError `mesh-unknown` if the mesh has not been found yet
 */
export function contextOf(
  options: ViewOptions &
    Pick<
      ExplorerServerOptions,
      "database" | "endpoint" | "labels" | "artifacts" | "requests" | "health" | "funds" | "now"
    >,
): ViewContext {
  const { database, follower, endpoint, requests, now = () => Date.now() / 1000 } = options;
  const { mesh } = follower;
  if (mesh === undefined) {
    const { problem } = follower.status;
    throw new HttpError(problem?.message ?? "the mesh has not been found yet", {
      status: 503,
      kind: "network",
      code: "mesh-unknown",
      advice: problem?.advice ?? "Wait until the node answers.",
    });
  }
  return {
    database,
    endpoint,
    addresses: mesh.addresses,
    first: mesh.first,
    decoder: mesh.decoder,
    labels: options.labels ?? new Map(),
    artifacts: options.artifacts,
    views: new Set(viewNames(options)),
    routes: routeGroups(viewsOf(options)),
    status: () => follower.status,
    now,
    health: options.health,
    funds: options.funds,
    ...(requests === undefined ? {} : { requests }),
  };
}

/** Routes of views are matched here, since the available views depend on the mesh. */
async function answer(
  options: ExplorerServerOptions,
  key: string,
  request: FastifyRequest,
  reply: FastifyReply,
): Promise<FastifyReply> {
  const path = new URL(request.url, "http://explorer").pathname.slice("/api".length);
  const context = contextFor(options, key, request);
  const method = request.method === "HEAD" ? "GET" : request.method;
  for (const view of viewsOf(options)) {
    for (const route of view.routes) {
      const inPath = matched(route, method, path);
      if (inPath === undefined) continue;
      const text = route.list === undefined ? undefined : queryOf(route, request, { inPath }).text("q");
      const labels = await labelsFor(context, text);
      const query = queryOf(route, request, { inPath, labels });
      const format = query.text("format");
      if (format !== undefined)
        return sendList(reply, format as DownloadFormat, path, (given) => route.answer(context, given), query);
      const body = await route.answer(context, query);
      return reply.header("cache-control", "no-store").type("application/json").send(JSON.stringify(body));
    }
  }
  throw new HttpError(`there is no ${request.method} ${path.slice(0, 100)}`, {
    status: 404,
    kind: "usage",
    code: "not-found",
    advice: "The page /api lists all paths.",
  });
}

/** Sends all pages of a list as a file. */
async function sendList(
  reply: FastifyReply,
  format: DownloadFormat,
  path: string,
  ask: (query: Query) => unknown,
  query: Query,
): Promise<FastifyReply> {
  const read: ReadPage = async (cursor) => {
    const position: Record<string, string> = cursor === undefined ? {} : { cursor: String(cursor) };
    return (await ask(query.with({ limit: String(MAXIMUM_LIMIT), ...position }))) as Page<unknown>;
  };
  // Read the first page before sending anything, so that invalid parameters still get an error response.
  const first = await read(undefined);
  let isFirst = true;
  const file = fileOf(format, async (cursor) => {
    const page = isFirst ? first : await read(cursor);
    isFirst = false;
    return page;
  });
  const name = `${path
    .slice(1)
    .replace(/[^a-z0-9]+/gi, "-")
    .slice(0, 60)}.${format}`;
  return reply
    .header("cache-control", "no-store")
    .header("content-disposition", `attachment; filename="${name}"`)
    .type(format === "csv" ? "text/csv; charset=utf-8" : "application/json")
    .send(Readable.from(file));
}

/** Values of the `:name` segments of a path; undefined if route and request do not match. */
export function matched(
  route: Pick<ViewRoute, "path" | "method">,
  method: string,
  path: string,
): Record<string, string> | undefined {
  if ((route.method ?? "GET") !== method) return undefined;
  const [wanted, given] = [route.path.split("/"), path.split("/")];
  if (wanted.length !== given.length) return undefined;
  const parameters: Record<string, string> = {};
  for (const [i, part] of wanted.entries()) {
    const found = given[i] ?? "";
    if (part.startsWith(":")) {
      try {
        parameters[part.slice(1)] = decodeURIComponent(found);
      } catch {
        return undefined;
      }
    } else if (part !== found) return undefined;
  }
  return parameters;
}

async function search(options: ExplorerServerOptions, key: string, request: FastifyRequest): Promise<Found[]> {
  const text = queryOf(SEARCH, request).text("q") ?? "";
  // Pages shorten addresses and hashes: search for the part before the ellipsis.
  const wanted = text.trim().replace(/….*$/u, "");
  if (wanted === "") return [];
  const [context, views] = [contextFor(options, key, request), viewsOf(options)];
  const find = (subject: string): readonly Found[] => views.flatMap((view) => view.search?.(context, subject) ?? []);
  const labels = await labelsFor(context, wanted, []);
  const named = labelled(labels, wanted, MAXIMUM_NAMED).flatMap(([subject, label]) => {
    const [first] = find(subject);
    const shown = subject.startsWith("0x") ? short(subject) : subject;
    return first === undefined ? [] : { ...first, title: `${label} (${shown})` };
  });
  // A number means a block or an index before it means a part of a name.
  const others = /^\d+$/.test(wanted) ? [...find(wanted), ...named] : [...named, ...find(wanted)];
  const asked = context.registrar === undefined ? [] : views;
  const own = (
    await Promise.all(
      asked.map(
        async (view) =>
          (await view.searchPrivately?.(context, wanted, others.length > 0 && named.length < MAXIMUM_NAMED)) ?? [],
      ),
    )
  ).flat();
  if (own.length + others.length === 0 && TRANSACTION.accepts(wanted)) {
    // Ignore errors, so that the search also answers while the node is unavailable. The status bar reports that outage.
    const answers = await Promise.allSettled(
      views.map(async (view) => view.searchNode?.(context, wanted.toLowerCase())),
    );
    return answers.flatMap((one) => (one.status === "fulfilled" ? (one.value ?? []) : []));
  }
  const all = [...own, ...others];
  return all.filter(({ path }, i) => all.findIndex((one) => one.path === path) === i).slice(0, MAXIMUM_FOUND);
}

/** Serves a static file. Any other path gets `index.html`, whose script selects the page. */
function sendFile({ files }: ExplorerServerOptions, request: FastifyRequest, reply: FastifyReply): FastifyReply {
  const path = new URL(request.url, "http://explorer").pathname;
  const named = files.get(path);
  if (named === undefined && path.startsWith("/assets/")) {
    throw new HttpError("the file does not exist", {
      status: 404,
      kind: "usage",
      code: "not-found",
      advice: "Reload the page.",
    });
  }
  const file = named ?? files.get("/index.html");
  if (file === undefined)
    return reply.code(503).header("retry-after", 5).type("text/html; charset=utf-8").send(NOT_BUILT);
  const accepted = String(request.headers["accept-encoding"] ?? "");
  const encoding = accepted.includes("br") ? "br" : accepted.includes("gzip") ? "gzip" : undefined;
  if (encoding !== undefined) void reply.header("content-encoding", encoding);
  return reply
    .header("vary", "accept-encoding")
    .header("cache-control", file.hashed ? "public, max-age=31536000, immutable" : "no-cache")
    .type(file.type)
    .send(encoding === "br" ? file.brotli : encoding === "gzip" ? file.gzip : file.plain);
}

function sendError(reply: FastifyReply, raised: unknown): FastifyReply {
  const error = typed(raised);
  const { code, message, advice, details } = error;
  const body = { error: { code, message, advice, details } };
  const text = JSON.stringify(body, (_, value: unknown) => (typeof value === "bigint" ? value.toString() : value));
  const retryAfter = retryAfterOf(error);
  if (retryAfter !== undefined) void reply.header("retry-after", retryAfter);
  return reply.code(statusOf(error)).header("cache-control", "no-store").type("application/json").send(text);
}

function typed(raised: unknown): SwarmkeepError {
  if (raised instanceof SwarmkeepError) return raised;
  const status = (raised as { statusCode?: unknown } | null)?.statusCode;
  if (status === 413) {
    return new HttpError(`the body has more than ${BODY_BYTES} bytes`, {
      status,
      kind: "usage",
      code: "body-too-large",
      advice: "Send a smaller body.",
      cause: raised,
    });
  }
  if (typeof status === "number" && status >= 400 && status < 500) {
    return new HttpError("the request is invalid", {
      status,
      kind: "usage",
      code: "bad-request",
      advice: "The page /api has the parameters of each path.",
      cause: raised,
    });
  }
  return new SwarmkeepError("the explorer failed to answer", {
    kind: "internal",
    code: "internal",
    advice: "See the explorer's log.",
    cause: raised,
  });
}

function wrongHost(): HttpError {
  return new HttpError("this server only answers requests addressed to a loopback name", {
    status: 421,
    kind: "usage",
    code: "wrong-host",
    advice: "Open it as http://127.0.0.1, or start it with --listen for another address.",
  });
}

function busy(): HttpError {
  return new HttpError("too many browser tabs are connected", {
    status: 503,
    kind: "network",
    code: "overloaded",
    advice: "Try again in a few seconds.",
    retryAfter: 5,
  });
}
