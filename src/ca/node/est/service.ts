/**
 * EST on a validator (docs/protocol.md, section 14): its stored state, its signatures for other members, and its port.
 */
import { type DataFolder, restoredAt } from "../../../base/runtime/data-folder.js";
import type { Logger } from "../../../base/runtime/log.js";
import type { Metrics } from "../../../base/runtime/metrics.js";
import { rememberingValid } from "../../../base/runtime/device-signatures.js";
import { EST_ERRORS } from "../../../base/net/est-body.js";
import {
  type Route,
  type RunningServer,
  type ServerCredentials,
  type ServerLimits,
  type ServerOptions,
  startServer,
} from "../../../base/net/server.js";
import type { TlsIdentity } from "../../../base/net/tls-identity.js";
import { OPEN_TLS_PROFILE } from "../../../base/net/tls-profile.js";
import { neededAuthority } from "../issuing/authority.js";
import { type FrostTopic, listedOn } from "../../../committee/node/published.js";
import { parseListen } from "../../../base/net/endpoint.js";
import type { X509Files } from "../revocation/x509-files.js";
import type { IssuerName } from "../../core/issuer/issuer-name.js";
import {
  type Enrol,
  type TwinOffer,
  type TwinSource,
  enrolWithTwin,
  twinAuthorities,
} from "../issuer/twins/twin-source.js";
import { RECORD_PATHS } from "../replication/carrying.js";
import { CodeBook } from "./code-book.js";
import { CodeUses } from "./code-uses.js";
import { type EnrollingOptions, EstEnrolment, estTopic } from "./enrolling.js";
import { Naming } from "./naming.js";
import { RecentTerms } from "./recent-terms.js";
import { type IssuerLabel, estRoutes } from "./routes.js";
import { RuleBook } from "./rule-book.js";
import { UseBook } from "./use-book.js";

/** Limit of a body in bytes: a request in base64 with line breaks, and a margin. */
const BODY_BYTES = 8_192;

export interface EstServiceOptions extends Omit<
  EnrollingOptions,
  "codes" | "codeUses" | "uses" | "proofs" | "terms" | "hostNames" | "serials" | "naming"
> {
  readonly folder: DataFolder;
  readonly files: X509Files;
  /** DER. */
  readonly rootCertificate: Uint8Array;
}

export interface EstListening {
  /** `host:port`; port 0 selects any free one. */
  readonly listen: string;
  readonly identity: TlsIdentity;
  readonly log: Logger;
  readonly metrics: Metrics;
  readonly limits?: Partial<ServerLimits> | undefined;
  readonly explain: NonNullable<ServerOptions["explain"]>;
  readonly proxies?: ServerOptions["proxies"];
  /** Other interfaces for third-party clients on the same port. */
  readonly routes?: readonly Route[];
  /** Makes this the P-256 port, whose clients get twins and their chain. */
  readonly twins?: TwinSource | undefined;
}

type Twins = Pick<TwinOffer, "source"> & Readonly<Record<Exclude<IssuerLabel, "ed25519">, Enrol>>;

export class EstService {
  readonly codes: CodeBook;
  readonly hostNames: EnrollingOptions["hostNames"];
  readonly serials: EnrollingOptions["serials"];
  readonly naming: Naming;
  /** Signs on another member's request. */
  readonly topic: FrostTopic;
  readonly #options: EnrollingOptions & EstServiceOptions;
  /** One for both ports, so that a request repeated at the other gets the same certificate. */
  readonly #enrolment: EstEnrolment;
  readonly #servers = new Map<IssuerName, RunningServer>();

  /** Returns the certificate of the Ed25519 issuer for a client. */
  readonly enrol: Enrol = (csr, proofs, signal) => this.#enrolment.enrol(csr, proofs, signal);
  #twins: Twins | undefined;

  private constructor(options: EnrollingOptions & EstServiceOptions) {
    this.codes = options.codes;
    this.hostNames = options.hostNames;
    this.serials = options.serials;
    this.naming = options.naming;
    this.topic = estTopic(options);
    this.#options = options;
    this.#enrolment = new EstEnrolment(options);
  }

  static async open(options: EstServiceOptions): Promise<EstService> {
    const { folder, context, replication, nowSeconds } = options;
    const ledger = { context, projection: options.signingStatus.projection, nowSeconds };
    const ofCodes = { ...ledger, folder: await folder.folder(RECORD_PATHS.codes) };
    const ofRules = { ...ledger, folder: await folder.folder(RECORD_PATHS.rules) };
    const codes = await CodeBook.open(ofCodes);
    const codeUses = await CodeUses.open({ ...ofCodes, codes, replication, restoredAt: await restoredAt(folder.path) });
    const [hostNames, serials] = [await RuleBook.ofHostNames(ofRules), await RuleBook.ofSerials(ofRules)];
    replication.add(codes.store, codeUses.store, hostNames.store, serials.store);
    const uses = await UseBook.open(options.issued.store, folder.file("uses"));
    const naming = new Naming({ ...options, hostNames, serials });
    const proofs = rememberingValid(options.checks.device);
    return new EstService({
      ...options,
      codes,
      codeUses,
      uses,
      proofs,
      hostNames,
      serials,
      naming,
      terms: new RecentTerms(),
    });
  }

  /** Serves the P-256 issuer on its port, and by label on both. */
  offerTwins({ source, isDefault }: TwinOffer): void {
    this.#twins = {
      source,
      p256: enrolWithTwin(this.enrol, source),
      fleet: enrolWithTwin(this.enrol, source, isDefault),
    };
  }

  #expectTwins(): Twins {
    if (this.#twins !== undefined) return this.#twins;
    throw new RangeError("the P-256 issuer is opened before the ports");
  }

  /** The server of the Ed25519 issuer, once it is running. */
  get server(): RunningServer | undefined {
    return this.#servers.get("ed25519");
  }

  /** @throws SwarmkeepError `port-in-use`, `port-forbidden`, `address-unknown` */
  async listen({ listen, limits, routes = [], twins, ...listening }: EstListening): Promise<RunningServer> {
    const own = twins === undefined ? "ed25519" : "p256";
    const server = await startServer({
      ...parseListen(listen),
      ...listening,
      limits: { ...limits, bodyBytes: BODY_BYTES },
      metricsPrefix: twins === undefined ? "swarmkeep_est" : "swarmkeep_p256_est",
      profile: OPEN_TLS_PROFILE,
      recordsHandshakes: true,
      errors: EST_ERRORS,
      routes: listedOn("est", [
        ...estRoutes({
          meshId: this.#options.context.meshId,
          authorities: (issuer = own) => [
            ...(issuer === "p256" ? [] : this.#authorities()),
            ...(issuer === "ed25519" ? [] : twinAuthorities(this.#expectTwins().source)),
          ],
          enrol: (csr, proofs, signal, issuer = own, way = "est") => {
            const enrol = issuer === "ed25519" ? this.enrol : this.#expectTwins()[issuer];
            return this.#enrolment.noted(way, csr, proofs, enrol(csr, proofs, signal));
          },
          nameOf: (proofs) => this.#enrolment.nameOf(proofs),
        }),
        ...routes,
      ]),
    });
    this.#servers.set(own, server);
    return server;
  }

  /** Presents this certificate from now on, and requests client certificates of its issuer. */
  renew({ key, chain }: ServerCredentials): void {
    this.server?.renew({ key, chain, ...(chain.length > 1 ? { clientAuthorities: chain.slice(1) } : {}) });
  }

  /**
   * Returns the authorities as last certified by the root, also while no committee is in office: a client needs them
   * first.
   */
  #authorities(): readonly Uint8Array[] {
    const { signingStatus, files, rootCertificate } = this.#options;
    const { projection } = signingStatus;
    const newest = [...projection.certificates.keys()].reduce((last, one) => (one > last ? one : last), 0n);
    // Whether they exist is unknown until the ledger was read.
    if (newest === 0n) signingStatus.expectLedger();
    const { crossCertificate } = neededAuthority(projection, Number(newest));
    const own = files.get("authority");
    // Until the swarm has signed the mesh certificate, which requires a head, clients can trust the root.
    return [...(own === undefined ? [] : [own.content]), crossCertificate, rootCertificate];
  }

  async close(): Promise<void> {
    for (const server of this.#servers.values()) await server.close();
  }
}
