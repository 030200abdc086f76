/**
 * Mutual TLS for Node programs: secure contexts with the device's certificate and the mesh's revocation list, updated
 * when either changes. Open connections stay, unless their peer is revoked. Peers are other devices of the mesh, or any
 * software with certificates of the mesh.
 */
import { constants } from "node:crypto";
import { isIP } from "node:net";
import {
  type ConnectionOptions,
  type SecureContext,
  type SecureContextOptions,
  type Server,
  TLSSocket,
  connect,
  createSecureContext,
} from "node:tls";

import { decodeX509Certificate } from "../../base/encoding/x509/x509.js";
import { type DeviceCertificate, surroundings } from "../../ca/core/x509/x509-leaf.js";
import { parsePem, pem } from "../../base/encoding/pem.js";
import { peerCertificate, rememberPeer } from "../../base/net/peer-certificate.js";
import { TLS_PROFILE } from "../../base/net/tls-profile.js";
import { type Clock, seconds, systemClock } from "../../base/runtime/clock.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import type { Agent } from "../agent.js";
import type { SealedKeystore } from "../../ca/client/provisioning/keystore.js";
import { type DeviceTlsEvent, type PeerLapse, type ShownCertificate, TlsConnections } from "./tls-connections.js";
import { derOfPem, isRetiredAuthority } from "../certificates/x509-files.js";
import { refuseRemovedMembers } from "./removed-members.js";
import { gateClients, serverGate } from "./tls-gate.js";
import { type PeerRefusal, TlsList, purposeRefusal } from "./tls-list.js";
import {
  type IssuerOptions,
  type TlsMaterial,
  chosenIssuer,
  completeTlsMaterial,
  partialTlsMaterial,
  storedTlsMaterial,
} from "./tls-material.js";
import { type ExpectedPeers, type PeerName, cachedDevice, nameRefusal, peerNames } from "./tls-peers.js";
import { type TlsRole, roleRefusal } from "./tls-roles.js";
import { judgedCertificate } from "../../ca/core/x509/twin-original.js";
import { hasOutageBudget } from "../../base/statements/mesh-times.js";
import { expectAgeLimit } from "../../ca/core/list-age.js";
import { splitList } from "../../ca/core/x509/list-changes.js";

export type { IssuerName } from "../../ca/core/issuer-name.js";
export type { DeviceTlsEvent, IssuerOptions, PeerLapse, TlsMaterial };

/**
 * Returns the device's certificate and key, and the newest revocation list.
 * @throws SwarmkeepError `no-x509`, `issuer-unknown`, and those of `Agent.crl`; with `p256` also `no-p256-issuer`,
 * `no-twin` and `no-crl-twin`
 * @example
 * ```ts
 * const { chain } = await tlsMaterial(agent, keystore);
 * chain.startsWith("-----BEGIN CERTIFICATE-----"); // => true
 * ```
 */
export async function tlsMaterial(
  agent: Agent,
  keystore: Pick<SealedKeystore, "privateKey">,
  signal?: AbortSignal,
  options: IssuerOptions = {},
): Promise<TlsMaterial> {
  return completeTlsMaterial(await partialTlsMaterial({ ...options, agent, keystore }, signal));
}

/** Seconds between checks for a newer revocation list and certificate. */
const REFRESH_SECONDS = 10;
/** Matches the issuer names of a mesh in any case and spacing, which OpenSSL ignores. */
const MESH_ISSUER = /swarmkeep.+mesh/i;

/** The issuer is fixed when `DeviceTls` is opened. Warnings go to `onError` if there is no `onWarning`. */
export interface DeviceTlsOptions extends IssuerOptions {
  readonly agent: Agent;
  readonly keystore: Pick<SealedKeystore, "privateKey">;
  readonly clock?: Clock;
  /** `TLSv1.3` if not given. mbed TLS 2 and BearSSL need `TLSv1.2`. */
  readonly minVersion?: "TLSv1.2" | "TLSv1.3";
  /**
   * Refuses new connections while the revocation list is older, even if it has not expired. It needs `protect`,
   * `connect` or `reconnectOptions`, since OpenSSL has no such limit.
   */
  readonly maximumListAgeSeconds?: number;
  /** Called with errors of updates; the current data remains in use while it is valid, and its keys are accepted. */
  readonly onError?: (error: unknown) => void;
  /**
   * Reasons for which watched connections are closed; `["revoked"]` if not given. With `expired`, no connection outlasts the
   * certificate of its handshake, so that good peers have to connect again too.
   */
  readonly closeWhen?: readonly PeerLapse[];
  /** Called when the peer of a watched connection is revoked or its certificate expires, whether or not that closes it. */
  readonly onEvent?: (event: DeviceTlsEvent) => void;
}

/** The names in a device's X.509 certificate. */
export interface DeviceNames {
  /** The name by which servers know the device: the registrar's choice, or else the first DNS name. */
  readonly commonName: string;
  readonly dnsNames: readonly string[];
  readonly ipAddresses: readonly string[];
  /** The serial number of the inventory, if the registrar has put it into the certificate. */
  readonly serialNumber: string | undefined;
}

/** The result of `DeviceTls.reconnectOptions`: a part of `ConnectionOptions` that other libraries' types accept too. */
export type ReconnectOptions = Pick<
  ConnectionOptions,
  "secureContext" | "sessionIdContext" | "session" | "checkServerIdentity" | "pskCallback"
> & { readonly rejectUnauthorized: true };

/**
 * Provides mutual TLS for Node.js with the device's certificate, and checks peers for revocation. A client names the
 * server that it expects, and a server admits its own fleet unless it lists others. A client needs the
 * usage clientAuth, and a server serverAuth. Peers without it are refused. If the device itself lacks it, the methods for
 * that role throw `not-a-client` or `not-a-server`; if a renewal removes it, `onWarning` gets that error.
 * @example
 * ```ts
 * const tls = await DeviceTls.open({ agent, keystore });
 * tls.clientOptions("geo:u33").rejectUnauthorized; // => true
 * ```
 */
export class DeviceTls {
  static {
    refuseRemovedMembers(this.prototype);
  }

  readonly #options: DeviceTlsOptions;
  readonly #connections: TlsConnections;
  #material: TlsMaterial;
  /** The Ed25519 list, in which peers are looked up. */
  #list: TlsList;
  #lookupContext: SecureContext;
  /** The context of `clientOptions`. It is created lazily, because OpenSSL parses the whole CRL when creating a context. */
  #context: SecureContext | undefined;
  /** The protected servers, each with the clients that it admits. */
  readonly #protected = new Map<Server, readonly PeerName[]>();
  /** The roles that the program has taken, each with the chain that was last checked for it. */
  readonly #roles = new Map<TlsRole, string>();
  /** Number of contexts so far. */
  #contexts = 1;

  private constructor(options: DeviceTlsOptions, material: TlsMaterial, list: Uint8Array) {
    const { agent, clock = systemClock, closeWhen = ["revoked"], onEvent = ignore, onError = ignore } = options;
    expectLapses(closeWhen);
    expectAgeLimit(options.maximumListAgeSeconds);
    this.#options = options;
    this.#list = new TlsList(list, material.ca);
    this.#connections = new TlsConnections({ agent, clock, closeWhen, onEvent, onError }, this.#list);
    this.#material = material;
    this.#lookupContext = clientContext(lookupOptions(material, options));
  }

  /**
   * Obtains the device's TLS material and creates an instance. Within the mesh's outage budget, stored material is enough.
   * @throws as `tlsMaterial`; SwarmkeepError `close-reason-unknown`, `bad-list-age`
   */
  static async open(given: DeviceTlsOptions): Promise<DeviceTls> {
    const options = { ...given, issuer: await chosenIssuer(given), onWarning: given.onWarning ?? given.onError };
    try {
      const material = completeTlsMaterial(await partialTlsMaterial(options));
      return new DeviceTls(options, material, await listOf(options, material));
    } catch (error) {
      const list = await listForOutage(options.agent, error);
      const tls = new DeviceTls(options, completeTlsMaterial(await storedTlsMaterial(options)), list);
      tls.#withdrawRetiredAnchor();
      options.onError?.(error);
      return tls;
    }
  }

  /** The names in the current certificate. */
  get names(): DeviceNames {
    const { names, commonName = names[0] as string, ownNames = [], serialNumber } = this.#own;
    return { commonName, dnsNames: [...names], ipAddresses: ownNames.filter((name) => isIP(name) !== 0), serialNumber };
  }

  /**
   * Makes a server of `node:tls`, `node:https` or `node:http2` accept only expected clients with a valid certificate that is
   * not revoked, by the list of the last `refresh`. Replaces its certificate, trust anchors and other options of its secure
   * context. Validators are refused too. Refused clients cause `tlsClientError` only. Call it before `listen`.
   * @param clients all clients to admit; by default the scope with which this device was delivered: its fleet's, unless
   *   its batch has a narrower one. A further call replaces them for new connections
   * @returns the server
   * @throws SwarmkeepError `peer-not-named`, `not-a-server`
   */
  protect<T extends Server>(server: T, clients: ExpectedPeers = this.#options.agent.provisioning.scope): T {
    const names = peerNames(clients);
    if (!this.#protected.has(server)) {
      this.#take("server");
      gateClients(
        server,
        (shown) =>
          this.#refusalOf(shown) ?? purposeRefusal(shown) ?? nameRefusal(shown, this.#protected.get(server) ?? []),
      );
      server.setSecureContext(lookupOptions(this.#material, this.#options));
    }
    this.#protected.set(server, names);
    return server;
  }

  /**
   * Connects like `tls.connect` to an expected server that is not revoked, and watches the connection. The server's
   * certificate also has to have a given `servername`; `host` is only an address, since devices move. A given
   * `checkServerIdentity` is called after these checks. For `https.request`, give it as `createConnection`.
   * @param server may be left out only if `options` has a `servername`
   * @throws SwarmkeepError `peer-not-named`, `not-a-client`
   */
  connect(options: ConnectionOptions & { readonly servername: string }): TLSSocket;
  connect(options: ConnectionOptions, server: ExpectedPeers): TLSSocket;
  connect(options: ConnectionOptions, server?: ExpectedPeers): TLSSocket {
    const { servername } = options;
    const names = peerNames(server === undefined && servername ? { host: servername } : server);
    this.#take("client");
    const checkServerIdentity: ConnectionOptions["checkServerIdentity"] = (host, shown) => {
      const raw = rememberPeer(socket, shown.raw);
      const refusal = this.#refusalOf(raw) ?? nameRefusal(raw, names) ?? servernameRefusal(raw, servername);
      return refusal ?? options.checkServerIdentity?.(host, shown);
    };
    const verified = { secureContext: this.#lookupContext, session: undefined, rejectUnauthorized: true };
    const socket = connect({ ...options, ...verified, checkServerIdentity });
    return this.watch(socket);
  }

  /**
   * Options for `tls.connect` and `https.request`: shows the device's certificate, and accepts an expected server that
   * is not revoked. Give the connection to `watch`, so that it ends when the server is revoked. `connect` is faster.
   * @throws SwarmkeepError `peer-not-named`, `not-a-client`, `bad-list-age`
   */
  clientOptions(server: ExpectedPeers): ConnectionOptions {
    const names = peerNames(server);
    this.#take("client");
    expectNoAgeLimit(this.#options);
    return {
      secureContext: (this.#context ??= clientContext(contextOptions(this.#material, this.#options))),
      ...checkingOptions(`${this.#contexts} ${JSON.stringify(names)}`, (shown) => nameRefusal(shown, names)),
    };
  }

  /**
   * Options for a library that keeps them and reconnects by itself, such as `mqtt.connect`. Unlike with `clientOptions`,
   * each connection uses the certificate and the list of the last `refresh`. Give each connection to `watch`.
   * @throws SwarmkeepError `peer-not-named`, `not-a-client`
   */
  reconnectOptions(server: ExpectedPeers): ReconnectOptions {
    const names = peerNames(server);
    this.#take("client");
    const current = (): SecureContext => this.#lookupContext;
    return {
      // Libraries copy their options, so the getter has to be inside the context, where Node reads it for each socket.
      secureContext: {
        get context(): unknown {
          return current().context;
        },
      },
      ...checkingOptions(
        `current ${JSON.stringify(names)}`,
        (shown) => this.#refusalOf(shown) ?? nameRefusal(shown, names),
      ),
    };
  }

  /**
   * Rechecks a connection's peer on every `refresh` after the handshake: see `closeWhen` and `onEvent`. Given a server,
   * watches all its future connections. `keepFresh` already watches its servers.
   * @returns its argument
   */
  watch<T extends TLSSocket | Server>(watched: T): T {
    if (!(watched instanceof TLSSocket)) watched.off("secureConnection", this.#add).on("secureConnection", this.#add);
    else if (watched.authorized) this.#add(watched);
    else watched.once("secureConnect", () => this.#add(watched));
    return watched;
  }

  /** Checks for a newer list and certificate, and checks the peers of watched connections. @returns whether there was one */
  async refresh(signal?: AbortSignal): Promise<boolean> {
    const known = this.#material;
    await this.#refresh(signal);
    return this.#material !== known;
  }

  /**
   * Keeps the contexts of servers and clients up to date, and checks the peers of connections, until `signal` is aborted.
   * @param servers are watched. One that is not protected yet admits only this device's fleet from then on
   */
  async keepFresh(signal: AbortSignal, ...servers: readonly Server[]): Promise<void> {
    const { clock = systemClock, onError = ignore } = this.#options;
    for (const server of servers) this.watch(this.protect(server, this.#protected.get(server)));
    while (!signal.aborted) {
      try {
        await clock.sleep(1000 * REFRESH_SECONDS, signal);
        await this.#refresh(signal);
      } catch (error) {
        if (!signal.aborted) onError(error);
      }
    }
  }

  /** Updates the certificate and the CRL, and rechecks the watched connections. */
  async #refresh(signal: AbortSignal | undefined): Promise<void> {
    // Certificates also expire while no validator responds.
    this.#connections.check();
    const known = this.#material;
    let material: TlsMaterial;
    try {
      material = completeTlsMaterial(await partialTlsMaterial(this.#options, signal), this.#material);
      this.#use(material);
    } finally {
      this.#withdrawRetiredAnchor();
    }
    const list = await listOf(this.#options, material, signal);
    if (Buffer.compare(list, this.#list.encoded) !== 0 || material.ca !== known.ca) {
      this.#list = new TlsList(list, material.ca);
      this.#connections.setList(this.#list);
    }
    this.#connections.check();
    await this.#connections.checkExpired(signal);
  }

  #use(material: TlsMaterial): void {
    const known = this.#material;
    if (material.crl === known.crl && material.chain === known.chain && material.ca === known.ca) return;
    const options = lookupOptions(material, this.#options);
    this.#lookupContext = clientContext(options);
    for (const server of this.#protected.keys()) server.setSecureContext(options);
    this.#context = undefined;
    this.#material = material;
    this.#contexts++;
    if (material.chain === known.chain) return;
    for (const role of this.#roles.keys()) {
      const refusal = roleRefusal(this.#own, role);
      if (refusal !== undefined) this.#options.onWarning?.(refusal);
    }
  }

  get #own(): DeviceCertificate {
    return cachedDevice(derOfPem(Buffer.from(this.#material.chain)) as Uint8Array);
  }

  /** @throws SwarmkeepError `not-a-client`, `not-a-server` */
  #take(role: TlsRole): void {
    const { chain } = this.#material;
    if (this.#roles.get(role) === chain) return;
    const refusal = roleRefusal(this.#own, role);
    if (refusal !== undefined) throw refusal;
    this.#roles.set(role, chain);
  }

  /**
   * Replaces an authority of retired group keys with the device's own certificate, which can certify no peer. The thief
   * of those keys could otherwise stay trusted by keeping the device from the validators.
   */
  #withdrawRetiredAnchor(): void {
    const [{ agent }, { ca, chain }] = [this.#options, this.#material];
    const { trust } = agent;
    if (trust === undefined) return;
    if (!isRetiredAuthority(Buffer.from(ca), trust, Math.max(agent.now(), trust.committee?.issued ?? 0))) return;
    this.#use({ ...this.#material, ca: pem("CERTIFICATE", derOfPem(Buffer.from(chain)) as Uint8Array) });
  }

  /** Looks up a peer in the CRL. With `p256`, OpenSSL has checked the CRLs' twins, but those may be older. */
  readonly #refusalOf = (certificate: Uint8Array): PeerRefusal | undefined => {
    const { issuer, clock = systemClock, maximumListAgeSeconds } = this.#options;
    const tooOld = this.#list.ageRefusal(seconds(clock), maximumListAgeSeconds);
    if (tooOld !== undefined) return tooOld;
    return issuer === "p256" ? this.#list.listingOf(certificate) : this.#list.refusalOf(certificate, seconds(clock));
  };

  readonly #add = (socket: TLSSocket): void => {
    // Track only authorised peers. An application that accepts peers without a valid certificate must check them
    // itself.
    const shown = socket.authorized ? peerCertificate(socket) : undefined;
    if (shown === undefined) return;
    try {
      this.#connections.add(socket, fieldsOf(shown));
    } catch (error) {
      // Only a thief of the mesh's keys issues such a certificate in its name, and no later check would cover it.
      if (MESH_ISSUER.test(String(socket.getPeerCertificate()?.issuer?.CN))) socket.destroy();
      this.#options.onError?.(error);
    }
  };
}

function ignore(): void {}

function servernameRefusal(certificate: Uint8Array, servername: string | undefined): PeerRefusal | undefined {
  return servername ? nameRefusal(certificate, [{ host: servername }]) : undefined;
}

/**
 * Returns the client options that check a server.
 * @param pool differs between checks. `https` agents compare `sessionIdContext`, which has no other effect here, before
 *   they reuse a connection
 */
function checkingOptions(
  pool: string,
  refusalOf: (certificate: Uint8Array) => PeerRefusal | undefined,
): Omit<ReconnectOptions, "secureContext"> {
  return {
    sessionIdContext: pool,
    // Keep `https` agents from resuming their cached sessions, since a resumed connection's certificate is not verified.
    session: undefined,
    rejectUnauthorized: true,
    // Node calls this on the connection's options. Libraries copy `host` to `servername`, so only another one is a demand.
    checkServerIdentity(this: ConnectionOptions | undefined, _host, { raw }) {
      return refusalOf(raw) ?? servernameRefusal(raw, this?.servername === this?.host ? undefined : this?.servername);
    },
    pskCallback: serverGate(refusalOf),
  };
}

/** Returns the stored CRL in place of one that could not be fetched. @throws `error`, except within an outage budget */
async function listForOutage(agent: Agent, error: unknown): Promise<Uint8Array> {
  const list = error instanceof SwarmkeepError && error.kind === "network" ? await agent.storedCrl() : undefined;
  if (list === undefined) throw error;
  const dates = splitList(list);
  if (hasOutageBudget(dates) && agent.now() < dates.expires) return list;
  throw error;
}

function expectNoAgeLimit({ maximumListAgeSeconds }: DeviceTlsOptions): void {
  if (maximumListAgeSeconds === undefined) return;
  throw new SwarmkeepError("clientOptions cannot enforce maximumListAgeSeconds", {
    kind: "usage",
    code: "bad-list-age",
    advice: "Use `connect` or `reconnectOptions`.",
  });
}

/** Refuses a misspelt reason, which would leave connections open without notice. */
function expectLapses(lapses: readonly string[]): void {
  const unknown = [...lapses].find((lapse) => lapse !== "revoked" && lapse !== "expired");
  if (unknown === undefined) return;
  throw new SwarmkeepError(`${JSON.stringify(unknown)} in closeWhen is not a reason to close a connection`, {
    kind: "usage",
    code: "close-reason-unknown",
    advice: "Give a list with `revoked`, `expired`, both or neither.",
  });
}

/**
 * Returns the Ed25519 CRL, even for P-256: twins share their originals' serials, and this CRL stays current even when
 * the committee cannot sign twins.
 */
async function listOf(
  { agent, issuer }: DeviceTlsOptions,
  { crl }: TlsMaterial,
  signal?: AbortSignal,
): Promise<Uint8Array> {
  return issuer === "p256" ? agent.crl(signal) : (parsePem(crl)[0]?.der ?? new Uint8Array());
}

/**
 * Decodes a peer's certificate. Only devices' certificates are cached, since validators are rare peers.
 * @throws Refusal
 */
function fieldsOf(certificate: Uint8Array): ShownCertificate {
  try {
    return cachedDevice(certificate);
  } catch {
    // A watched server may admit any leaf of the group key, so a thief of that key must not escape the checks by an unusual one.
    const x509 = decodeX509Certificate(judgedCertificate(certificate), "peer");
    return { serial: x509.serial, expires: x509.notAfter + 1, authority: surroundings(x509, "peer").authority };
  }
}

/**
 * Without session tickets: OpenSSL does not verify the certificate of a resumed connection again, and each resumption
 * extends the session, so that a client could continue after its certificate has expired.
 */
function contextOptions(
  { key, chain, ca, crl, root }: TlsMaterial,
  { minVersion = "TLSv1.3" }: DeviceTlsOptions,
): SecureContextOptions {
  return {
    minVersion,
    secureOptions: constants.SSL_OP_NO_TICKET,
    key: key.export({ format: "pem", type: "pkcs8" }),
    cert: chain,
    ca,
    // Split the CRLs into an array, since Node reads only the first CRL in a PEM string.
    crl: root === undefined ? crl : parsePem(crl).map(({ label, der }) => pem(label, der)),
  };
}

/**
 * Returns context options for connections whose revocation check is done by `TlsList`. Disables renegotiation (TLS
 * 1.2), in which a client could present an unchecked certificate. With P-256, OpenSSL still gets the CRLs, because the
 * root's CRL applies to the issuers in a peer's chain.
 */
function lookupOptions(material: TlsMaterial, options: DeviceTlsOptions): SecureContextOptions {
  const secureOptions = constants.SSL_OP_NO_TICKET | constants.SSL_OP_NO_RENEGOTIATION;
  return { ...contextOptions(material, options), secureOptions, ...(options.issuer !== "p256" && { crl: undefined }) };
}

/**
 * Members accept a handshake with other cipher suites as the authorisation of a new key (docs/protocol/est.md, section
 * 2). A corrupt one that answers in place of any server would get such a handshake. TLS 1.2 needs other suites.
 */
function clientContext(options: SecureContextOptions): SecureContext {
  return createSecureContext({ ...options, ...(options.minVersion === "TLSv1.3" && { ciphers: TLS_PROFILE.ciphers }) });
}
