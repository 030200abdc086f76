/**
 * HTTP client for a validator's server, small enough for a device: no certificate authorities, redirects or cookies.
 * The body of a request may depend on its connection, so that the device can sign the connection's channel binding
 * (docs/protocol/certificates.md, section 3).
 */
import { setMaxListeners } from "node:events";

import { timedOut } from "./client-errors.js";
import {
  type ClientCredentials,
  type Connection,
  type RawAnswer,
  type Trust,
  Unanswered,
  openConnection,
} from "./connection.js";
import { type Endpoint, formatEndpoint } from "./endpoint.js";
import { decodeError } from "./error-body.js";
import { IdleConnections } from "./idle-connections.js";
import { uplink } from "./link-speed.js";

export type { ClientCredentials, Trust } from "./connection.js";

export interface ClientOptions {
  readonly endpoint: Endpoint;
  readonly trust: Trust;
  /**
   * The client's certificate and key; none if not given, and never used with a pre-shared key. Called for each request:
   * a connection that was opened with another object is not reused, so a renewed certificate takes effect immediately.
   */
  readonly credentials?: () => ClientCredentials | undefined;
  /** Limit for connecting, sending and the whole answer together; 10,000 if not given. A slow link gets more time. */
  readonly timeoutMilliseconds?: number;
  /** Default 65,536. */
  readonly maximumAnswerBytes?: number;
  /**
   * A connection pool shared with other clients, which its owner must close. By default each client has its own pool.
   * Another client's connection is reused only if it has the same credentials and its server satisfies `trust`.
   */
  readonly shared?: IdleConnections | undefined;
  /** A shorter timeout for connecting only, for requests that the server may take long to process. */
  readonly connectMilliseconds?: number;
  /**
   * Set for a server in the same committee or local network. No proxy is used, and timeouts are not extended for slow
   * links.
   */
  readonly isDirect?: boolean;
  /** Opens connections; by default `openConnection`. */
  readonly open?: typeof openConnection;
}

export interface ClientRequest {
  readonly method: "GET" | "POST";
  /** Path and query. */
  readonly path: string;
  /**
   * CBOR, or a function that returns it for the 32-byte channel binding (RFC 9266) of the request's connection. The
   * function is called again with another binding if an idle connection turns out to be closed. Requests must be
   * idempotent, as all requests of the protocol are.
   */
  readonly body?: Uint8Array | ((channelBinding: Uint8Array) => Uint8Array | Promise<Uint8Array>);
  readonly signal?: AbortSignal;
  /**
   * Set if waiting for this request delays no request to another server. Its timeout is then extended for a slow link
   * even if no second server has shown that the link, rather than this server, is slow.
   */
  readonly isPatient?: boolean;
  /**
   * Set if the server may hold the request until it has news. TCP then probes the silent connection, and the request's
   * duration says nothing about the link or the server. An answer with Retry-After closes the connection.
   */
  readonly isHeld?: boolean;
  /** Called when the head of the answer has arrived. */
  readonly onBegun?: (() => void) | undefined;
  readonly timeoutMilliseconds?: number;
  readonly maximumAnswerBytes?: number;
}

export interface ClientAnswer {
  readonly status: number;
  /** The response headers, by lower-case name. Some transports omit them. */
  readonly headers?: Readonly<Record<string, string | readonly string[] | undefined>>;
  readonly body: Uint8Array;
  /**
   * Binding of the connection on which the request was sent: later requests of a session may have to use the same
   * connection.
   */
  readonly channelBinding: Uint8Array;
  /**
   * SubjectPublicKeyInfo of the server's TLS key, DER, to verify messages that the server signs with it. Undefined with
   * a pre-shared key.
   */
  readonly serverKey: Uint8Array | undefined;
}

export interface Client {
  /**
   * @throws RemoteError if the status is not 2xx; `retryAfter` has its Retry-After, in seconds.
   * @throws SwarmkeepError `connection-refused`, `host-unknown`, `host-unreachable`, `timeout`, `connection-lost`,
   *   `tls-failed`, `not-http`, `answer-too-large` (kind `network`); `wrong-key`, `psk-refused` (kind `refused`); errors of `Trust.judge`.
   * @throws the signal's reason once it is aborted.
   */
  request(request: ClientRequest): Promise<ClientAnswer>;
  /**
   * Requires `trust` from now on. Open connections stay in use if their server satisfies it, so a client that fetched a
   * trust bundle need not reconnect to the members in it.
   */
  expect?(trust: Trust): void;
  /** Closes the client's own idle connections. Requests in progress continue. */
  close(): void;
}

/** Milliseconds that each connection took to open. */
const openingTimes = new WeakMap<Connection, number>();

export function createClient(options: ClientOptions): Client {
  const { endpoint, timeoutMilliseconds = 10_000, maximumAnswerBytes = 65_536, open = openConnection } = options;
  let { trust } = options;
  const idle = options.shared ?? new IdleConnections();
  const { isDirect = false, connectMilliseconds } = options;
  const server = formatEndpoint(endpoint);

  /** @returns a function that cancels the limit */
  function abortAfter(limit: number, { isPatient, isHeld }: ClientRequest, controller: AbortController): () => void {
    const expire = (waited: number): void => controller.abort(timedOut(endpoint, waited));
    if (!isDirect && isHeld !== true) return uplink.after(limit, { server, isPatient }, expire);
    const timer = setTimeout(expire, limit, limit);
    return () => clearTimeout(timer);
  }

  function recordSpeed(connection: Connection): void {
    if (!isDirect) uplink.record(server, openingTimes.get(connection) ?? 0);
  }

  async function connect(
    request: ClientRequest,
    controller: AbortController,
    credentials: ClientCredentials | undefined,
  ): Promise<Connection> {
    const begun = performance.now();
    const limit = connectMilliseconds ?? (request.isHeld === true ? timeoutMilliseconds : undefined);
    const cancel = limit === undefined ? undefined : abortAfter(limit, { ...request, isHeld: false }, controller);
    const way = isDirect ? "direct" : undefined;
    const connection = await open(endpoint, trust, controller.signal, credentials, way).finally(cancel);
    openingTimes.set(connection, performance.now() - begun);
    recordSpeed(connection);
    return connection;
  }

  async function attempt(connection: Connection, request: ClientRequest, signal: AbortSignal): Promise<RawAnswer> {
    const { method, path, body } = request;
    const bytes = typeof body === "function" ? await body(connection.channelBinding) : body;
    if (request.isHeld === true) connection.probe();
    return connection.send(
      method,
      path,
      bytes,
      request.maximumAnswerBytes ?? maximumAnswerBytes,
      signal,
      request.onBegun,
    );
  }

  async function exchange(request: ClientRequest, controller: AbortController): Promise<ClientAnswer> {
    const { signal } = controller;
    for (;;) {
      const credentials = options.credentials?.();
      const kept = idle.take(endpoint, (one) => one.credentials === credentials && one.satisfies(trust));
      const connection = kept ?? (await connect(request, controller, credentials));
      let answer: RawAnswer;
      try {
        answer = await attempt(connection, request, signal);
      } catch (error) {
        connection.close();
        if (!(error instanceof Unanswered)) throw error;
        // Most likely the server closed the idle connection, and never read the request.
        if (kept !== undefined && !error.answerBegun && !signal.aborted) continue;
        throw error.cause;
      }
      recordSpeed(connection);
      const isPutOff = request.isHeld === true && answer.retryAfter !== undefined;
      if (connection.satisfies(trust) && !isPutOff) idle.keep(endpoint, connection);
      else connection.close();
      if (answer.status < 200 || answer.status > 299) {
        throw decodeError(answer.status, answer.retryAfter, answer.body);
      }
      const { channelBinding, serverKey } = connection;
      return { status: answer.status, headers: answer.headers, body: answer.body, channelBinding, serverKey };
    }
  }

  return {
    async request(request) {
      request.signal?.throwIfAborted();
      const limit = request.timeoutMilliseconds ?? timeoutMilliseconds;
      const controller = new AbortController();
      const cancel = abortAfter(limit, request, controller);
      const abort = (): void => controller.abort(request.signal?.reason);
      if (request.signal !== undefined) {
        // Node warns of a leak above 10 listeners, but one operation can send more requests than that.
        setMaxListeners(0, request.signal);
        request.signal.addEventListener("abort", abort, { once: true });
      }
      try {
        return await exchange(request, controller);
      } finally {
        cancel();
        request.signal?.removeEventListener("abort", abort);
      }
    },
    expect(next) {
      trust = next;
      idle.dropUnless(endpoint, (connection) => connection.satisfies(next));
    },
    close() {
      if (idle !== options.shared) idle.close();
    },
  };
}
