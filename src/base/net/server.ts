/**
 * HTTP server of a validator: HTTP/1.1 over TLS 1.3, with CBOR bodies. One port serves clients that pin the server's
 * key, clients with a pre-shared key, and some routes without TLS; another one serves EST, with other bodies. Everything that a client can send
 * is limited: connections and requests of one address, the time for a handshake, a header and a body, the size of a
 * body, and concurrent requests.
 *
 * Session resumption is disabled. A resumed connection would have the identity of an earlier one, which this server can
 * no longer determine. Tickets also look like pre-shared keys: without them, a handshake without a certificate always
 * means a pre-shared key.
 */
import { randomBytes } from "node:crypto";
import type { Server, ServerOptions as TlsOptions } from "node:https";
import type { AddressInfo } from "node:net";
import { type SecureContext, type TLSSocket, createSecureContext } from "node:tls";

import { bytesToHex } from "@noble/hashes/utils.js";
import { type FastifyInstance, type FastifyReply, type FastifyRequest, fastify } from "fastify";

import { systemCode } from "../runtime/errors.js";
import { failpoint } from "../runtime/failpoint.js";
import type { Logger } from "../runtime/log.js";
import type { Metrics } from "../runtime/metrics.js";
import type { SwarmkeepError } from "../statements/errors.js";
import { type Cacheable, type Message, messageOf } from "./caching.js";
import { channelBinding } from "./channel-binding.js";
import { formatEndpoint } from "./endpoint.js";
import { HttpError, retryAfterOf, statusOf } from "./error-body.js";
import { recordHandshakes, signedHandshake } from "./handshake-recorder.js";
import { tlsServer } from "./http-listener.js";
import { type Known, type Shedding, shedLoad } from "./load-shedding.js";
import {
  acceptPlainConnections,
  isPlain,
  plainRoutesOff,
  shortenHeader,
  tlsNeeded,
  unknownBinding,
} from "./plain-connections.js";
import { readProxyHeaders } from "./proxy-protocol.js";
import { type ServerCredentials, contextOptions } from "./server-credentials.js";
import { CBOR_ERRORS, type ErrorFormat, answerBadRequest, bodyTooLarge, listenError, typed } from "./server-errors.js";
import { DEFAULT_SERVER_LIMITS, type ServerLimits } from "./server-limits.js";
import { measuresOf } from "./server-measures.js";
import { peerCertificate } from "./peer-certificate.js";
import type { TlsIdentity } from "./tls-identity.js";
import { TLS_PROFILE, type TlsProfile } from "./tls-profile.js";
import { PreSharedKeys } from "./server-psk.js";
import { WaitOverflow } from "./wait-overflow.js";
import { WITHOUT_SCHEMAS } from "./without-schemas.js";

export type { ErrorFormat, ServerCredentials, ServerLimits };

/**
 * The timeout for a PROXY protocol header. It is short, because a proxy sends the header at once, however slow its
 * client is.
 */
const PROXY_HEADER_MILLISECONDS = 5_000;
const CBOR = "application/cbor";

/**
 * The abort reason when a client disconnects. Device agents do so routinely once enough other members have responded.
 */
const DISCONNECTED = new Error("the client disconnected");

/** The time for which a request has waited for news, which is not part of the server's response time. */
const heldMilliseconds = new WeakMap<FastifyRequest, number>();

export interface Peer {
  /** Remote address as reported by the operating system. */
  readonly address: string;
  /** Whether the connection has no TLS. The client is then anonymous, and no request matches its channel binding. */
  readonly isPlain?: boolean;
  /** Identity of the pre-shared key of this connection, if it uses one that is still in force. */
  readonly pskIdentity: string | undefined;
  /** RFC 9266, 32 bytes. */
  readonly channelBinding: Uint8Array;
  /** The certificate (DER) that the client has shown and whose key it used in the handshake. Not verified yet. */
  readonly certificate: Uint8Array | undefined;
  /** Returns the handshake that the client has signed, if the server records them (`handshake-recorder.ts`). */
  readonly handshake?: () => Uint8Array | undefined;
}

export interface Exchange {
  /** Empty for a GET. */
  readonly body: Uint8Array;
  /** Whether a GET route is asked with HEAD. */
  readonly isHead?: boolean;
  /** Parameters of the route's path: `/v1/drl/proof/:index` has `index`. */
  readonly parameters: Readonly<Record<string, string>>;
  /** Query parameters; the last one if a name is repeated. */
  readonly query: ReadonlyMap<string, string>;
  /** The header `authorization`, unchanged. */
  readonly authorization: string | undefined;
  /** The header `client-cert` (RFC 9440), unchanged. Any client can send any certificate in it. */
  readonly clientCert: string | undefined;
  /** The header `via` (RFC 9110), in which a gateway names the protocol of its client. Any client can send it. */
  readonly via?: string | undefined;
  /** The header `accept`, unchanged. */
  readonly accept?: string | undefined;
  /**
   * Charges the request to a device's rate limit instead of the IP address's, once the body has authenticated the
   * device.
   */
  readonly countFor?: (device: string) => void;
  /** The operator's multiplier for the stricter per-address rate limits of expensive routes. */
  readonly costlyFactor?: number;
  readonly peer: Peer;
  /** Aborted when the client disconnects before the answer. */
  readonly signal: AbortSignal;
  /**
   * Runs `wait` outside the limits for requests in progress, or not at all if too many requests are waiting: the answer
   * then gets Retry-After. `wait` has to end when the client is gone.
   */
  readonly hold?: (wait: (gone: AbortSignal) => Promise<void>) => Promise<void>;
  /** Logs with the request's id. */
  readonly log: Logger;
}

export interface Answer extends Cacheable {
  /** 200 if not given. */
  readonly status?: number;
  /** CBOR, unless `type` is given. */
  readonly body: Uint8Array;
  /** Media type; `application/cbor` if not given. */
  readonly type?: string;
  readonly headers?: Readonly<Record<string, string>>;
  /** Whether the response gets the low rate-limit cost of stored data. Defaults to true with a `maximumAge`. */
  readonly isCheap?: boolean;
}

export interface Route {
  readonly method: "GET" | "POST";
  readonly path: string;
  /** Media type of request bodies; `application/cbor` if not given. */
  readonly consumes?: string;
  /** Overrides `ServerLimits.bodyBytes`. */
  readonly bodyBytes?: number;
  /** Served also while the event loop is delayed. The handler has to limit its clients itself. */
  readonly isUrgent?: boolean;
  /** Served also without TLS, if the server has `plainRoutes`. */
  readonly allowsPlain?: boolean;
  /**
   * Throws to reject a client before its body is read, so that unauthenticated clients cannot fill memory with large
   * bodies.
   */
  readonly admit?: (peer: Peer) => void;
  /**
   * Handles a request. Thrown errors go to the client: an `HttpError` sets its own status, and a `SwarmkeepError` gets
   * the status for its kind.
   */
  handle(exchange: Exchange): Promise<Answer> | Answer;
  /** Replaces `ServerOptions.errors` for all paths with the same first segment, also for those that do not exist. */
  readonly answerError?: (error: SwarmkeepError, peerAddress: string) => Answer;
}

export interface ServerOptions {
  /** Loopback if not given. */
  readonly host?: string;
  /** 0 for any free port. */
  readonly port: number;
  readonly identity: TlsIdentity;
  /**
   * Returns the key of an identity (UTF-8, at most 128 bytes), or `null`. Called during the handshake, so it must be
   * synchronous, and again with each request.
   */
  readonly preSharedKey?: (identity: string) => Uint8Array | null;
  readonly routes: readonly Route[];
  /** Returns the client's member name, if it is a member. Members have priority on a busy server. */
  readonly memberOf?: ((peer: Peer) => string | undefined) | undefined;
  /** Returns an identifier for the device that the client has authenticated as, if any. Must not throw. */
  readonly deviceOf?: ((peer: Peer, authorization: string | undefined) => string | undefined) | undefined;
  readonly log: Logger;
  readonly metrics?: Metrics;
  /** Prefix of its metrics' names: `swarmkeep_http` if not given. */
  readonly metricsPrefix?: string;
  /** Shared by the ports of one process. By default the server has its own. */
  readonly overflow?: WaitOverflow;
  readonly limits?: Partial<ServerLimits>;
  /** Converts other errors to typed ones; `undefined` for an internal error. */
  readonly explain?: (error: unknown) => SwarmkeepError | undefined;
  /**
   * IP addresses of proxies, whose connections begin with a PROXY protocol header. Requires `recordsHandshakes`,
   * because the recorder's stream is what passes the client's address on to the TLS socket.
   */
  readonly proxies?: readonly string[] | undefined;
  /**
   * Whether the routes with `allowsPlain` are served without TLS. If false, such requests get an error that says so. If
   * not given, the port speaks only TLS.
   */
  readonly plainRoutes?: boolean;
  /** TLS settings; TLS 1.3 only if not given. */
  readonly profile?: TlsProfile;
  /** Enables `Peer.handshake`, at the cost of passing all traffic through JavaScript. */
  readonly recordsHandshakes?: boolean;
  /** Encoding of errors; CBOR (docs/protocol/http.md, section 1) if not given. */
  readonly errors?: ErrorFormat;
}

export interface RunningServer {
  readonly host: string;
  readonly port: number;
  /** Uses other credentials in new handshakes; open connections continue. */
  renew(credentials: ServerCredentials): void;
  /**
   * Accepts no further requests, waits `graceMilliseconds` (2,000 if not given) for those in progress, then closes
   * their connections. Requests that wait for news end at once.
   */
  close(graceMilliseconds?: number): Promise<void>;
}

/** @throws SwarmkeepError `port-in-use`, `port-forbidden`, `address-unknown` */
export async function startServer(options: ServerOptions): Promise<RunningServer> {
  const { host = "127.0.0.1", port, log, profile = TLS_PROFILE, overflow = new WaitOverflow(log) } = options;
  const limits = { ...DEFAULT_SERVER_LIMITS, ...options.limits };
  const measures = measuresOf(options.metrics, options.metricsPrefix);
  const preShared = new PreSharedKeys(options.preSharedKey);
  let named: SecureContext | undefined;

  // This inactivity timeout disconnects clients that never read their response.
  const silenceMilliseconds = limits.requestMilliseconds + limits.idleMilliseconds;
  const tls: TlsOptions = {
    ...preShared.tlsOptions,
    ...contextOptions(profile, { key: options.identity.key, chain: [options.identity.certificate] }),
    SNICallback: (_name, use) => use(null, named),
    // Verify client certificates per request, not in the handshake: the accepted issuers change, but these options are
    // fixed.
    requestCert: true,
    rejectUnauthorized: false,
    handshakeTimeout: limits.handshakeMilliseconds,
    keepAliveTimeout: limits.idleMilliseconds,
  };
  const shed = (): void => measures.shed("connections");
  const { server, connections } = tlsServer({ ...limits, headerBytes: 8_192, silenceMilliseconds }, tls, shed);
  if (options.recordsHandshakes === true) recordHandshakes(server);
  if (options.plainRoutes !== undefined) acceptPlainConnections(server, limits.handshakeMilliseconds);
  server.on("tlsClientError", (error, socket) => {
    log.debug({ address: socket.remoteAddress, code: systemCode(error) }, "handshake failed");
  });

  if (options.proxies?.length)
    readProxyHeaders(server, options.proxies, Math.min(limits.handshakeMilliseconds, PROXY_HEADER_MILLISECONDS));

  const app = fastify<Server>({
    serverFactory: (handler) => server.on("request", handler),
    bodyLimit: limits.bodyBytes,
    genReqId: () => bytesToHex(randomBytes(8)),
    routerOptions: { maxParamLength: 100, querystringParser: (text) => Object.fromEntries(new URLSearchParams(text)) },
    clientErrorHandler: (error, socket) => answerBadRequest(error, socket),
    // The router refuses a path that it cannot decode, or with too long a part, before any hook or handler.
    frameworkErrors: (error, request, reply) => void answerError(error, request, reply as unknown as FastifyReply),
    schemaController: WITHOUT_SCHEMAS,
    logger: false,
  });
  app.removeAllContentTypeParsers();
  // Accepts any type here: each route checks its own before it reads a body.
  app.addContentTypeParser("*", { parseAs: "buffer" }, (_request, body, done) => done(null, body));
  const peerOf = (socket: TLSSocket): Peer => ({
    address: socket.remoteAddress ?? "unknown",
    ...(isPlain(socket)
      ? { isPlain: true, pskIdentity: undefined, channelBinding: unknownBinding(), certificate: undefined }
      : {
          pskIdentity: preShared.identityOf(socket),
          channelBinding: channelBinding(socket),
          certificate: peerCertificate(socket),
          ...(options.recordsHandshakes === true && { handshake: () => signedHandshake(socket) }),
        }),
  });
  const urgent = new Set(options.routes.filter(({ isUrgent }) => isUrgent).map(({ path }) => path));
  const identify = (socket: TLSSocket, authorization: string | undefined): Known | undefined => {
    if (options.memberOf === undefined && options.deviceOf === undefined) return undefined;
    const peer = peerOf(socket);
    const member = options.memberOf?.(peer);
    if (member !== undefined) return { member };
    const device = options.deviceOf?.(peer, authorization);
    return device === undefined ? undefined : { device };
  };
  const charges = shedLoad(app, { limits, measures, urgent, connections, identify });

  app.setNotFoundHandler((request) => {
    throw new HttpError(`there is no ${request.method} ${request.url.slice(0, 100)}`, {
      status: 404,
      kind: "usage",
      code: "not-found",
      advice: "Check the path and the method in docs/protocol/http.md, section 1.",
    });
  });
  function answerError(raised: unknown, request: FastifyRequest, reply: FastifyReply): unknown {
    const isTooLarge = systemCode(raised) === "FST_ERR_CTP_BODY_TOO_LARGE";
    const error = isTooLarge ? bodyTooLarge(request.routeOptions.bodyLimit) : typed(raised, options.explain);
    const status = statusOf(error);
    const fields = { request: request.id, route: request.routeOptions.url, address: request.ip, error };
    if (status >= 500 && error.kind === "internal" && raised !== DISCONNECTED) log.error(fields, "request failed");
    else log.debug(fields, "request refused");
    const retryAfter = retryAfterOf(error);
    if (retryAfter !== undefined) reply.header("retry-after", retryAfter);
    const { type, encode } = options.errors ?? CBOR_ERRORS;
    if (error instanceof HttpError && error.challenge !== undefined) reply.header("www-authenticate", error.challenge);
    if (error instanceof HttpError && error.allow !== undefined) reply.header("allow", error.allow);
    const segment = (path: string): string | undefined => path.split("/", 2)[1];
    const own = options.routes.find(
      (one) => one.answerError !== undefined && segment(one.path) === segment(request.url),
    );
    const answer = own?.answerError?.(error, request.ip) ?? { body: encode(error), type };
    return send(reply, messageFor(request, { ...answer, status: answer.status ?? status }));
  }
  app.setErrorHandler(answerError);
  app.addHook("onResponse", (request, reply, done) => {
    const milliseconds = reply.elapsedTime - (heldMilliseconds.get(request) ?? 0);
    measures.answered(request.routeOptions.url ?? "none", reply.statusCode, milliseconds / 1000);
    done();
  });
  const serving = { peerOf, charges, overflow, limits, log, plainRoutes: options.plainRoutes === true };
  for (const route of options.routes) addRoute(app, route, serving);
  refuseOtherMethods(app, options.routes);

  try {
    await app.listen({ host, port });
  } catch (error) {
    await app.close();
    throw listenError(host, port, error);
  }
  const bound = server.address() as AddressInfo;
  measures.connections(() => connections.count());
  log.info({ endpoint: formatEndpoint({ host: bound.address, port: bound.port }) }, "server started");
  return {
    host: bound.address,
    port: bound.port,
    renew({ namedChain, ...credentials }) {
      server.setSecureContext(contextOptions(profile, credentials));
      named = namedChain && createSecureContext(contextOptions(profile, { ...credentials, chain: namedChain }));
    },
    async close(graceMilliseconds = 2_000) {
      const timer = setTimeout(() => connections.destroyAll(), graceMilliseconds);
      connections.destroyWaiting();
      await app.close();
      clearTimeout(timer);
    },
  };
}

interface Serving {
  readonly peerOf: (socket: TLSSocket) => Peer;
  readonly charges: Shedding;
  readonly overflow: WaitOverflow;
  readonly limits: ServerLimits;
  readonly log: Logger;
  readonly plainRoutes: boolean;
}

function addRoute(
  app: FastifyInstance<Server>,
  route: Route,
  { peerOf, charges, overflow, limits, log, plainRoutes }: Serving,
): void {
  app.route({
    // RFC 9110, section 9.1, requires HEAD wherever there is GET. Fastify's own HEAD would give a 304 the length 0.
    method: route.method === "GET" ? ["GET", "HEAD"] : route.method,
    url: route.path,
    exposeHeadRoute: false,
    ...(route.bodyBytes === undefined ? {} : { bodyLimit: route.bodyBytes }),
    preParsing: async (request) => {
      if (isPlain(request.raw.socket)) {
        if (route.allowsPlain !== true) throw tlsNeeded(`${route.method} ${route.path}`);
        if (!plainRoutes) throw plainRoutesOff();
      }
      expectMediaType(route, request.headers["content-type"]);
      route.admit?.(peerOf(request.raw.socket as TLSSocket));
    },
    handler: async (request: FastifyRequest, reply: FastifyReply) => {
      const gone = new AbortController();
      reply.raw.once("close", () => {
        if (!reply.raw.writableFinished) gone.abort(DISCONNECTED);
      });
      failpoint("server.before-handle");
      const answer = await route.handle({
        authorization: request.headers.authorization,
        clientCert: request.headers["client-cert"]?.toString(),
        via: request.headers.via,
        accept: request.headers.accept,
        countFor: (device) => charges.moveTo(request, device),
        costlyFactor: limits.costlyFactor,
        body: request.body instanceof Uint8Array ? request.body : new Uint8Array(),
        isHead: request.method === "HEAD",
        parameters: request.params as Record<string, string>,
        query: new Map(Object.entries(request.query as Record<string, string>)),
        peer: peerOf(request.raw.socket as TLSSocket),
        signal: gone.signal,
        async hold(wait) {
          const limit = await charges.hold(request, async () => {
            const begun = performance.now();
            await wait(gone.signal);
            heldMilliseconds.set(request, performance.now() - begun);
          });
          if (limit !== undefined) reply.headers(overflow.putOff(limit));
        },
        log: log.child({ request: request.id }),
      });
      const message = messageFor(request, answer);
      if (answer.isCheap ?? answer.maximumAge !== undefined) charges.discount(request, message.body?.length ?? 0);
      return send(reply, message);
    },
  });
}

const METHODS = ["GET", "HEAD", "POST", "PUT", "PATCH", "DELETE"] as const;

/** Answers other methods of an existing path with 405 and the allowed ones (RFC 9110, section 15.5.6). */
function refuseOtherMethods(app: FastifyInstance<Server>, routes: readonly Route[]): void {
  for (const url of new Set(routes.map(({ path }) => path))) {
    const own = routes.filter(({ path }) => path === url).map(({ method }) => method);
    const taken = METHODS.filter((method) => own.some((one) => one === method || (one === "GET" && method === "HEAD")));
    app.route({
      method: METHODS.filter((method) => !taken.includes(method)),
      url,
      exposeHeadRoute: false,
      handler: (request) => {
        const allow = taken.join(", ");
        throw new HttpError(`${request.url.slice(0, 100)} does not support ${request.method}`, {
          status: 405,
          kind: "usage",
          code: "method-not-allowed",
          advice: `Use ${allow}.`,
          allow,
        });
      },
    });
  }
}

/** Checks the media type of the body, which differs between routes. @throws HttpError 415 */
function expectMediaType({ method, consumes = CBOR }: Route, header: string | undefined): void {
  if (method === "GET" || header?.split(";", 1)[0]?.trim().toLowerCase() === consumes) return;
  throw new HttpError(`the body does not have the media type ${consumes}`, {
    status: 415,
    kind: "usage",
    code: consumes === CBOR ? "not-cbor" : "wrong-media-type",
    advice: `Send it with the header content-type: ${consumes}.`,
  });
}

function messageFor({ raw }: FastifyRequest, answer: Answer): Message {
  return messageOf({ ...answer, type: answer.type ?? CBOR }, raw, isPlain(raw.socket) ? "main-plain" : "tls");
}

function send(reply: FastifyReply, { status, headers, body }: Message): FastifyReply {
  failpoint("server.before-send");
  reply.code(status).headers(headers).header("x-request-id", reply.request.id);
  if (isPlain(reply.request.raw.socket)) shortenHeader(reply);
  return reply.send(body);
}
