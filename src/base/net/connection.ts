/** A TLS connection to a server whose key was verified, and sequential HTTP requests on it. */
import { type KeyObject, type X509Certificate, createHash, timingSafeEqual } from "node:crypto";
import { Agent, type IncomingMessage, request } from "node:http";
import { isIP } from "node:net";
import type { Duplex } from "node:stream";
import { type ConnectionOptions, type SecureContext, type TLSSocket, connect, createSecureContext } from "node:tls";

import { pem } from "../encoding/pem.js";
import { failpoint } from "../runtime/failpoint.js";
import { readStream } from "../runtime/limited-stream.js";
import { channelBinding } from "./channel-binding.js";
import { answerTooLarge, connectionError, keyRefused, wrongKey } from "./client-errors.js";
import { PROBE_MILLISECONDS, dial } from "./dialling.js";
import type { Endpoint } from "./endpoint.js";
import { proxyFor } from "./proxy-settings.js";
import { TLS_PROFILE } from "./tls-profile.js";

/** How the client authenticates the server. With a pre-shared key, the server authenticates the client as well. */
export type Trust =
  /** `pin` = SHA-256 of the server's SubjectPublicKeyInfo, as in the registry and in the committee list. */
  | {
      readonly kind: "pin";
      readonly pin: Uint8Array;
      /**
       * Checks the certificate (DER) that the server shows for that key, and throws to refuse it; any certificate is
       * accepted if not given.
       */
      readonly judge?: (certificate: Uint8Array) => void;
    }
  | { readonly kind: "psk"; readonly identity: string; readonly key: Uint8Array }
  /** No authentication, for objects that are verified by themselves, such as a trust bundle under a pinned root. */
  | { readonly kind: "unverified" };

/** Certificate chain and key that a client shows on request; the key of `chain[0]` signs the handshake. */
export interface ClientCredentials {
  readonly key: KeyObject;
  /** DER, the client's own certificate first. */
  readonly chain: readonly Uint8Array[];
}

export interface RawAnswer {
  readonly status: number;
  readonly retryAfter: number | undefined;
  readonly headers: IncomingMessage["headers"];
  readonly body: Uint8Array;
}

/** A request failed without a complete response. `answerBegun` shows whether the server had started to respond. */
export class Unanswered extends Error {
  readonly answerBegun: boolean;

  constructor(cause: unknown, answerBegun: boolean) {
    super("no complete answer", { cause });
    this.answerBegun = answerBegun;
  }
}

/**
 * @param way a stream to the endpoint, which is closed with this connection; or `direct` for a server of the same network or
 * committee. By default the environment chooses a proxy
 * @throws SwarmkeepError; the reason of `signal` once it is aborted.
 */
export async function openConnection(
  endpoint: Endpoint,
  trust: Trust,
  signal: AbortSignal,
  credentials?: ClientCredentials,
  way?: Duplex | "direct",
): Promise<Connection> {
  if (typeof way === "object") return shakeHands(endpoint, trust, signal, credentials, way);
  const proxy = way === "direct" ? undefined : proxyFor(endpoint);
  if (proxy === undefined && isIP(endpoint.host) !== 0) return shakeHands(endpoint, trust, signal, credentials);
  const stream = await dial(endpoint, proxy, signal).catch((error: unknown) => {
    throw signal.aborted ? signal.reason : connectionError(endpoint, error, false);
  });
  return shakeHands(endpoint, trust, signal, credentials, stream);
}

function shakeHands(
  endpoint: Endpoint,
  trust: Trust,
  signal: AbortSignal,
  credentials?: ClientCredentials,
  tunnel?: Duplex,
): Promise<Connection> {
  return new Promise((resolve, reject) => {
    if (signal.aborted) tunnel?.destroy();
    signal.throwIfAborted();
    const socket = connect({
      ...endpoint,
      ...tlsOptions(endpoint, trust, credentials),
      ...(tunnel && { socket: tunnel }),
    });
    if (tunnel !== undefined) socket.once("close", () => tunnel.destroy());
    const abort = (): void => void socket.destroy(signal.reason as Error);
    const fail = (error: unknown): void => {
      signal.removeEventListener("abort", abort);
      socket.destroy();
      reject(signal.aborted ? signal.reason : connectionError(endpoint, error, trust.kind === "psk"));
    };
    const closed = (): void => fail(new Error("closed in the handshake"));
    signal.addEventListener("abort", abort, { once: true });
    socket.once("error", fail);
    socket.once("close", closed);
    socket.once("secureConnect", () => {
      try {
        // Some versions of Node return the peer's certificate for the first call only.
        const shown = socket.getPeerX509Certificate();
        expectTrusted(shown, socket.isSessionReused(), endpoint, trust);
        signal.removeEventListener("abort", abort);
        socket.off("error", fail).off("close", closed);
        socket.setNoDelay(true);
        resolve(new Connection(endpoint, socket, shown, credentials, trust));
      } catch (error) {
        fail(error);
      }
    });
  });
}

/**
 * How long a handshake's certificate may be checked against a new `Trust`. Later, the server may have changed its
 * certificate or address.
 */
const RECENT_MILLISECONDS = 300_000;
const CBOR = "application/cbor";

export class Connection {
  readonly channelBinding: Uint8Array;
  /** SubjectPublicKeyInfo of the server's TLS key, DER; undefined with a pre-shared key. */
  readonly serverKey: Uint8Array | undefined;
  /** The credentials that the client has shown. */
  readonly credentials: ClientCredentials | undefined;
  readonly #endpoint: Endpoint;
  readonly #socket: TLSSocket;
  readonly #shown: X509Certificate | undefined;
  readonly #withKey: boolean;
  /** Requirements that the server has met. */
  readonly #met = new WeakSet<Trust>();
  readonly #opened = Date.now();
  readonly #agent: Agent;

  constructor(
    endpoint: Endpoint,
    socket: TLSSocket,
    shown: X509Certificate | undefined,
    credentials: ClientCredentials | undefined,
    trust: Trust,
  ) {
    this.channelBinding = channelBinding(socket);
    this.#met.add(trust);
    this.#withKey = trust.kind === "psk";
    this.serverKey = this.#withKey ? undefined : publicKeyOf(shown);
    this.#shown = shown;
    this.credentials = credentials;
    this.#endpoint = endpoint;
    this.#socket = socket;
    this.#agent = new OneSocketAgent(socket);
    // An idle connection may close at any time; its state is checked before it is used again.
    socket.on("error", () => undefined);
  }

  get isOpen(): boolean {
    return !this.#socket.destroyed && this.#socket.writable && this.#socket.readable;
  }

  /** Whether the server's handshake certificate satisfies `trust`. A success is cached for each `Trust` object. */
  satisfies(trust: Trust): boolean {
    if (this.#met.has(trust)) return true;
    if (this.#withKey || trust.kind === "psk" || Date.now() - this.#opened > RECENT_MILLISECONDS) return false;
    try {
      expectTrusted(this.#shown, false, this.#endpoint, trust);
      this.#met.add(trust);
      return true;
    } catch {
      return false;
    }
  }

  /** Lets TCP probe the connection whenever it is silent. */
  probe(): void {
    this.#socket.setKeepAlive(true, PROBE_MILLISECONDS);
  }

  /** Allows the process to exit while the connection is open but idle. */
  rest(): void {
    this.#socket.unref();
  }

  close(): void {
    this.#agent.destroy();
    this.#socket.destroy();
  }

  /** @throws Unanswered, whose cause is a SwarmkeepError or the reason of `signal`. */
  send(
    method: string,
    path: string,
    body: Uint8Array | undefined,
    maximumBytes: number,
    signal: AbortSignal,
    onBegun?: () => void,
  ): Promise<RawAnswer> {
    this.#socket.ref();
    return new Promise((resolve, reject) => {
      let answerBegun = false;
      const finish = (settle: () => void): void => {
        signal.removeEventListener("abort", abort);
        settle();
      };
      const fail = (error: unknown): void => {
        this.close();
        const cause = signal.aborted ? signal.reason : connectionError(this.#endpoint, error, this.#withKey);
        finish(() => reject(new Unanswered(cause, answerBegun)));
      };
      const abort = (): void => fail(signal.reason);
      if (signal.aborted) {
        fail(signal.reason);
        return;
      }
      signal.addEventListener("abort", abort, { once: true });
      const outgoing = request({
        agent: this.#agent,
        host: this.#endpoint.host,
        port: this.#endpoint.port,
        method,
        path,
        headers: body === undefined ? {} : { accept: CBOR, "content-type": CBOR, "content-length": body.length },
      });
      // HTTP/1.1 keeps a connection by default (RFC 9112, section 9.3), and a verifier sends 900 requests a day.
      outgoing.removeHeader("connection");
      outgoing.on("error", fail);
      // Without this listener, Node closes the socket and emits neither a response nor an error.
      outgoing.once("upgrade", () => {
        answerBegun = true;
        fail(new Error("the server switched protocols"));
      });
      outgoing.once("response", (incoming: IncomingMessage) => {
        answerBegun = true;
        onBegun?.();
        collect(incoming, maximumBytes, () => answerTooLarge(this.#endpoint, maximumBytes)).then((bytes) => {
          failpoint("client.after-answer");
          const retryAfter = /^\d{1,6}$/.exec(incoming.headers["retry-after"] ?? "")?.[0];
          finish(() =>
            resolve({
              status: incoming.statusCode ?? 0,
              retryAfter: retryAfter === undefined ? undefined : Number(retryAfter),
              headers: incoming.headers,
              body: bytes,
            }),
          );
        }, fail);
      });
      failpoint("client.before-send");
      outgoing.end(body);
    });
  }
}

/** Always uses the given socket and never opens another one: the channel binding belongs to this socket. */
class OneSocketAgent extends Agent {
  readonly #socket: TLSSocket;

  constructor(socket: TLSSocket) {
    // By default, the kernel would probe an unused connection each second.
    super({ keepAlive: true, keepAliveMsecs: 5_000, maxSockets: 1 });
    this.#socket = socket;
  }

  override createConnection(): Duplex {
    return this.#socket;
  }
}

function tlsOptions({ host }: Endpoint, trust: Trust, credentials: ClientCredentials | undefined): ConnectionOptions {
  const options: ConnectionOptions = {
    secureContext: contextOf(trust.kind === "psk" ? undefined : credentials),
    // Validators' certificates have no public authority: `expectTrusted` checks them before anything is sent.
    rejectUnauthorized: false,
    checkServerIdentity: () => undefined,
    ...(isIP(host) === 0 ? { servername: host } : {}),
  };
  if (trust.kind !== "psk") return options;
  return { ...options, pskCallback: () => ({ psk: trust.key, identity: trust.identity }) };
}

/**
 * Cached TLS contexts: creating a context costs as much as a handshake. They store no sessions, so every handshake is a
 * full handshake.
 */
const contexts = new WeakMap<ClientCredentials | typeof TLS_PROFILE, SecureContext>();

function contextOf(credentials: ClientCredentials | undefined): SecureContext {
  const owner = credentials ?? TLS_PROFILE;
  // No public root decides on these connections. Without `ca`, Node would take 40 ms to parse them all.
  const context =
    contexts.get(owner) ?? createSecureContext({ ...TLS_PROFILE, ca: [], ...(credentials && shownAs(credentials)) });
  contexts.set(owner, context);
  return context;
}

function shownAs({ key, chain }: ClientCredentials): Pick<ConnectionOptions, "key" | "cert"> {
  return {
    key: key.export({ format: "pem", type: "pkcs8" }),
    cert: chain.map((certificate) => pem("CERTIFICATE", certificate)).join(""),
  };
}

/**
 * Cached public keys. Exporting a key costs a tenth of a handshake, and both the pin check and `Connection.serverKey`
 * need it.
 */
const publicKeys = new WeakMap<X509Certificate, Uint8Array>();

/** SubjectPublicKeyInfo of a certificate, DER; empty without one. */
function publicKeyOf(certificate: X509Certificate | undefined): Uint8Array {
  if (certificate === undefined) return new Uint8Array();
  const key =
    publicKeys.get(certificate) ?? Uint8Array.from(certificate.publicKey.export({ format: "der", type: "spki" }));
  publicKeys.set(certificate, key);
  return key;
}

/**
 * @param isResumed whether the handshake was made with a pre-shared key.
 * @throws SwarmkeepError; what `Trust.judge` throws
 */
function expectTrusted(
  certificate: X509Certificate | undefined,
  isResumed: boolean,
  endpoint: Endpoint,
  trust: Trust,
): void {
  if (trust.kind === "unverified") return;
  if (trust.kind === "psk") {
    // A server that does not know the identity continues with its certificate, which is not accepted here.
    if (certificate !== undefined || !isResumed) throw keyRefused(endpoint);
    return;
  }
  const found = createHash("sha256").update(publicKeyOf(certificate)).digest();
  if (trust.pin.length !== found.length || !timingSafeEqual(found, trust.pin)) {
    throw wrongKey(endpoint, trust.pin, found);
  }
  trust.judge?.(Uint8Array.from(certificate?.raw ?? []));
}

async function collect(incoming: IncomingMessage, maximumBytes: number, tooLarge: () => Error): Promise<Uint8Array> {
  if (Number(incoming.headers["content-length"] ?? 0) > maximumBytes) throw tooLarge();
  return new Uint8Array(await readStream(incoming, maximumBytes, tooLarge));
}
