/**
 * The ports of a validator: its API and, if configured, EST for each issuer, revocation lists over plain HTTP, and health and metrics.
 */
import { CryptoError } from "../base/crypto/errors.js";
import { parseListen } from "../base/net/endpoint.js";
import type { HttpListener } from "../base/net/http-listener.js";
import { type FileRoute, startPlainServer } from "../base/net/plain-server.js";
import {
  type Peer,
  type RunningServer,
  type ServerCredentials,
  type ServerLimits,
  startServer,
} from "../base/net/server.js";
import { type Health, SIDE_PATH, startSideServer } from "../base/net/side-server.js";
import type { TlsIdentity } from "../base/net/tls-identity.js";
import { WaitOverflow } from "../base/net/wait-overflow.js";
import type { Logger } from "../base/runtime/log.js";
import type { Metrics } from "../base/runtime/metrics.js";
import { SwarmkeepError } from "../base/statements/errors.js";
import type { AcmeService } from "../acme/node/service.js";
import { publicOrigin, readyRoute } from "../est/node/public-address.js";
import type { EstService } from "../est/node/service.js";
import type { IssuerModule } from "../issuer/node/index.js";
import type { TwinSource } from "../issuer/node/twins/twin-source.js";
import type { PskStore } from "../ca/node/issuing/psk-store.js";
import type { ValidatorSettings } from "./settings.js";
import { type GuardOptions, guardedRoutes, deviceAt } from "../committee/node/network/access.js";
import type { CalledRoute } from "../committee/node/network/caller.js";
import { listedOn, rowOf } from "../committee/node/network/route-table.js";
import type { RootModule } from "./root-module.js";

export interface ListeningOptions {
  readonly settings: ValidatorSettings;
  readonly identity: TlsIdentity;
  readonly psk: PskStore;
  readonly routes: readonly CalledRoute[];
  readonly guard: GuardOptions;
  readonly acme: AcmeService;
  readonly root: RootModule;
  readonly issuer: IssuerModule;
  /** Returns the account of a client that is a validator. */
  readonly memberOf: (peer: Peer) => string | undefined;
  /** The initial TLS credentials. `renew` replaces them. */
  readonly credentials: ServerCredentials;
  readonly files: readonly FileRoute[];
  readonly health: () => Health;
  /** Throws or rejects unless this validator would issue a certificate now. */
  readonly expectOffice: () => unknown;
  /** Returns a batch of attestation records, for explorers. Undefined if the mesh has no attestation log. */
  readonly attestations: ((batch: number) => Promise<Uint8Array | undefined>) | undefined;
  readonly metrics: Metrics;
  readonly log: Logger;
  readonly limits: Partial<ServerLimits> | undefined;
}

export class Listening {
  readonly #est: EstService;
  #server: RunningServer | undefined;
  #estP256: RunningServer | undefined;
  #side: HttpListener | undefined;
  #plain: HttpListener | undefined;

  constructor(est: EstService) {
    this.#est = est;
  }

  /** Server for members and devices. */
  get server(): RunningServer {
    if (this.#server === undefined) throw new RangeError("the validator was not started");
    return this.#server;
  }

  /** The server for health checks and metrics. */
  get side(): HttpListener | undefined {
    return this.#side;
  }

  /** The server that publishes CRLs over plain HTTP. */
  get plain(): HttpListener | undefined {
    return this.#plain;
  }

  get est(): RunningServer | undefined {
    return this.#est.server;
  }

  /** The EST server for the P-256 issuer. */
  get estP256(): RunningServer | undefined {
    return this.#estP256;
  }

  /**
   * Opens the ports. After an error, some may be open: `close` closes them. @throws SwarmkeepError `port-in-use`,
   * `port-forbidden`, `address-unknown`
   */
  async open(options: ListeningOptions): Promise<void> {
    const { settings, identity, psk, routes, acme, memberOf, credentials, files, metrics, log } = options;
    const { attestations, root, issuer } = options;
    const limits = { ...settings.limits, ...options.limits };
    const overflow = new WaitOverflow(log, metrics);
    const health = (): Health => ({ ...options.health(), capacityWarning: overflow.warning });
    const shared = { identity, log, metrics, overflow, explain: explained };
    this.#server = await startServer({
      ...parseListen(settings.listen),
      ...shared,
      preSharedKey: (name) => psk.find(name),
      routes: guardedRoutes(routes, options.guard),
      memberOf,
      deviceOf: (peer) => deviceAt(options.guard, peer),
      plainRoutes: settings.plainRoutes ?? true,
      limits,
    });
    this.#server.renew(credentials);
    const openEst = (
      listen: string,
      server: () => RunningServer | undefined,
      twins?: TwinSource,
    ): Promise<RunningServer> => {
      const base = (): string => publicOrigin(settings, twins === undefined ? "ed25519" : "p256", server()?.port ?? 0);
      const ready = readyRoute(async () => [await options.expectOffice(), await twins?.expectReady()]);
      const more = [...acme.routes(base, twins), ...root.openRoutes, ...issuer.openRoutes, ready];
      return this.#est.listen({ ...shared, listen, limits, routes: more, twins, proxies: settings.estProxies });
    };
    if (settings.estListen !== undefined) {
      await openEst(settings.estListen, () => this.est);
      this.#est.renew(credentials);
    }
    if (settings.p256Listen !== undefined) {
      this.#estP256 = await openEst(settings.p256Listen, () => this.#estP256, issuer.twins.source);
      issuer.twins.presentOn(this.#estP256);
    }
    if (settings.sidePort !== undefined) {
      for (const path of Object.values(SIDE_PATH)) rowOf("monitoring", { path });
      this.#side = await startSideServer({ port: settings.sidePort, metrics, health, attestations });
    }
    if (settings.crlListen !== undefined) {
      this.#plain = await startPlainServer({
        ...parseListen(settings.crlListen),
        routes: listedOn("plain", [...files, ...root.files, ...issuer.files]),
        limits,
        overflow,
        log,
      });
    }
  }

  /** Replaces the credentials for new handshakes. */
  renew(credentials: ServerCredentials): void {
    this.#server?.renew(credentials);
    this.#est.renew(credentials);
  }

  /** Closes all ports except the EST ports, which the EST service closes itself. */
  async close(): Promise<void> {
    await this.#server?.close();
    await this.#side?.close();
    await this.#plain?.close();
  }
}

/** Converts a `CryptoError` to an error that can be sent to the client. */
function explained(error: unknown): SwarmkeepError | undefined {
  if (!(error instanceof CryptoError)) return undefined;
  return new SwarmkeepError(error.message, {
    kind: "refused",
    code: `crypto-${error.code}`,
    advice: "Compare the request with docs/protocol/http.md.",
    details: { culprits: error.culprits.join(", ") },
    cause: error,
  });
}
