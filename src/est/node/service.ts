/**
 * EST on a validator (docs/protocol/est.md): its stored state, its signatures for other members, and its
 * port.
 */
import { type DataFolder, restoredAt } from "../../base/runtime/data-folder.js";
import { FirstBootBatches } from "./first-boot-batches.js";
import { type FirstBootOptions, firstBootCodes } from "./first-boot-codes.js";
import { isOfMesh } from "../core/est-proofs.js";
import type { Logger } from "../../base/runtime/log.js";
import type { Metrics } from "../../base/runtime/metrics.js";
import { rememberingValid } from "../../base/runtime/device-signatures.js";
import { EST_ERRORS } from "../../base/net/est-body.js";
import {
  type Route,
  type RunningServer,
  type ServerCredentials,
  type ServerLimits,
  type ServerOptions,
  startServer,
} from "../../base/net/server.js";
import type { TlsIdentity } from "../../base/net/tls-identity.js";
import { OPEN_TLS_PROFILE } from "../../base/net/tls-profile.js";
import type { ErasingOptions } from "../../base/runtime/witnessed-time.js";
import { crossCertificateOf } from "../../ca/client/roots/ledger-certificates.js";
import { notCertified } from "../../ca/node/issuing/authority.js";
import { type FrostTopic, listedOn } from "../../committee/node/published.js";
import { parseListen } from "../../base/net/endpoint.js";
import type { X509Files } from "../../ca/node/revocation/x509-files.js";
import type { IssuerName } from "../../ca/core/issuer-name.js";
import type { TwinOffer, TwinSource } from "../../issuer/node/twins/twin-source.js";
import { RECORD_PATHS } from "../../ca/node/replication/carrying.js";
import { type RecordDatabase, openRecordDatabase } from "../../ca/node/replication/record-database.js";
import { CodeStore } from "./code-store.js";
import { CodeUses } from "./code-uses.js";
import { SignedUses } from "./signed-uses.js";
import { type EnrollingOptions, EstEnrolment, estTopic } from "./enrolling.js";
import { FactoryKeyStore } from "./factory-key-store.js";
import { Naming } from "../../ca/node/names/naming.js";
import { type IssuerLabel, estRoutes, type EstClients, estDeviceOf } from "./routes.js";
import { RuleStore } from "../../ca/node/names/rule-store.js";
import { SettingsStore, type SettingsStoreOptions } from "../../ca/node/names/settings-store.js";
import { UseStore } from "./use-store.js";
import type { RootStore } from "../../ca/node/issuing/root-store.js";
import { trustedRoots } from "../../ca/core/roots/root-history.js";
import {
  BATCH_SCOPES,
  COMMON_NAMES,
  DNS_NAMES,
  IP_ADDRESSES,
  LATE_RENEWALS,
  PROFILE_CELLS,
  SERIALS,
} from "../../ca/core/names/device-page.js";
import { enrolWithTwin, type Enrol } from "./twin-enrolment.js";
import { authoritiesUnderCompany } from "../../ca/core/company/company-chain.js";
import { retiredCertificates } from "../../ca/node/record/retired-certificates.js";
import { noCompanyChain } from "../../ca/node/roots/root-document.js";
import { TightenedFleets } from "./tightened-fleets.js";
import { IssuerEnds } from "./issuer-ends.js";

/** Limit of a body in bytes: a request in base64 with line breaks, and a margin. */
const BODY_BYTES = 8_192;

export interface EstServiceOptions
  extends
    ErasingOptions,
    Pick<SettingsStoreOptions, "datesTransfers">,
    Omit<
      EnrollingOptions,
      | "codes"
      | "codeUses"
      | "uses"
      | "proofs"
      | "issuerEnds"
      | "hostNames"
      | "serials"
      | "naming"
      | "factory"
      | "firstBootBatches"
      | "retired"
      | "tightened"
    > {
  readonly folder: DataFolder;
  readonly files: X509Files;
  /** DER. */
  readonly rootCertificate: Uint8Array;
  readonly roots?: RootStore;
  readonly log?: Logger;
}

export interface EstListening {
  /** `host:port`; port 0 selects any free one. */
  readonly listen: string;
  readonly identity: TlsIdentity;
  readonly log: Logger;
  readonly metrics: Metrics;
  readonly limits?: Partial<ServerLimits> | undefined;
  readonly overflow?: NonNullable<ServerOptions["overflow"]>;
  readonly explain: NonNullable<ServerOptions["explain"]>;
  readonly proxies?: ServerOptions["proxies"];
  /** Other interfaces for third-party clients on the same port. */
  readonly routes?: readonly Route[];
  /** Makes this the P-256 port, whose clients get twins and their chain. */
  readonly twins?: TwinSource | undefined;
}

type Twins = Pick<TwinOffer, "source"> & Readonly<Record<Exclude<IssuerLabel, "ed25519">, Enrol>>;

export class EstService {
  /** The database of codes and their uses. */
  readonly database: RecordDatabase;
  readonly codes: CodeStore;
  readonly firstBoot: ReturnType<typeof firstBootCodes>;
  readonly hostNames: EnrollingOptions["hostNames"];
  readonly serials: EnrollingOptions["serials"];
  readonly naming: Naming;
  readonly factory: FactoryKeyStore;
  readonly firstBootBatches: FirstBootBatches;
  readonly retired: EnrollingOptions["retired"];
  readonly tightened: TightenedFleets;
  readonly settings: SettingsStore;
  /** Signs on another member's request. */
  readonly topic: FrostTopic;
  readonly #options: EnrollingOptions & EstServiceOptions;
  /** Shared by both ports, so that a request retried on the other port gets the same certificate. */
  readonly #enrolment: EstEnrolment;
  readonly #servers = new Map<IssuerName, RunningServer>();

  /** Returns the certificate of the Ed25519 issuer for a client. */
  readonly enrol: Enrol = (...request) => this.#enrolment.enrol(...request);
  #twins: Twins | undefined;

  private constructor(
    options: EnrollingOptions & EstServiceOptions & FirstBootOptions & Pick<EstService, "settings" | "database">,
  ) {
    this.database = options.database;
    this.settings = options.settings;
    this.codes = options.codes;
    this.firstBoot = firstBootCodes(options);
    this.hostNames = options.hostNames;
    this.serials = options.serials;
    this.naming = options.naming;
    this.factory = options.factory;
    this.firstBootBatches = options.firstBootBatches;
    this.retired = options.retired;
    this.tightened = options.tightened;
    this.topic = estTopic(options);
    this.#options = options;
    this.#enrolment = new EstEnrolment(options);
  }

  static async open(options: EstServiceOptions): Promise<EstService> {
    const database = await openRecordDatabase(options.folder.path, RECORD_PATHS.codes, options.log);
    try {
      return await EstService.#open(options, database);
    } catch (error) {
      await database.store.close();
      throw error;
    }
  }

  static async #open(options: EstServiceOptions, database: RecordDatabase): Promise<EstService> {
    const { folder, context, replication, nowSeconds } = options;
    const ledger = { context, projection: options.signingStatus.projection, nowSeconds };
    const ofCodes = { ...ledger, database };
    const ofRules = { ...ledger, folder: await folder.folder(RECORD_PATHS.rules) };
    const tightened = await TightenedFleets.open({ ...options, ...ofRules });
    const firstBootBatches = await FirstBootBatches.open({ ...ofRules, tightened });
    const settings = await SettingsStore.open({ ...options, ...ofRules });
    // The restrictions come first, so that a member that stops waiting for a handover is most likely to have them.
    replication.add(tightened.store, settings.store, firstBootBatches.store);
    const codes = await CodeStore.open({ ...ofCodes, witnessed: options.witnessed });
    const codeUses = await CodeUses.open({
      ...ofCodes,
      codes,
      replication,
      issued: options.issued,
      restoredAt: await restoredAt(folder.path),
    });
    const [hostNames, serials] = [await RuleStore.ofHostNames(ofRules), await RuleStore.ofPages(SERIALS, ofRules)];
    const signedUses = await SignedUses.open({ ...ofCodes, codes, checks: options.checks });
    replication.add(codes.store, codeUses.store, signedUses.store, hostNames.store, serials.store);
    const factory = new FactoryKeyStore(await RuleStore.ofFactoryKeys(ofRules), replication);
    replication.add(factory.pages.store);
    const uses = await UseStore.open(options.issued.store, folder.file("uses"), options);
    const commonNames = await RuleStore.ofPages(COMMON_NAMES, ofRules);
    const lateRenewals = await RuleStore.ofPages(LATE_RENEWALS, ofRules);
    const dnsNames = await RuleStore.ofPages(DNS_NAMES, ofRules);
    const addresses = await RuleStore.ofPages(IP_ADDRESSES, ofRules);
    replication.add(commonNames.store, lateRenewals.store, dnsNames.store, addresses.store);
    const profileCells = await RuleStore.ofPages(PROFILE_CELLS, ofRules);
    const batchScopes = await RuleStore.ofPages(BATCH_SCOPES, ofRules);
    replication.add(profileCells.store, batchScopes.store);
    const pages = { serials, commonNames, lateRenewals, dnsNames, addresses, profileCells, batchScopes };
    const naming = new Naming({ ...options, ...pages, hostNames, settings });
    const retired = retiredCertificates({
      projection: ledger.projection,
      certificates: options.issued.certificates,
      coverage: options.coverage,
      replication,
      provenClassOf: (index) => firstBootBatches.classOf(index),
    });
    const proofs = rememberingValid(options.checks.device);
    return new EstService({
      ...options,
      database,
      codes,
      codeUses,
      signedUses,
      uses,
      proofs,
      hostNames,
      serials,
      naming,
      factory,
      firstBootBatches,
      retired,
      tightened,
      settings,
      issuerEnds: new IssuerEnds(options),
    });
  }

  /** Serves the P-256 issuer on its port, and by label on both. */
  offerTwins({ source, isDefault }: TwinOffer): void {
    this.#options.issuerEnds.twins = source;
    this.#twins = {
      source,
      p256: enrolWithTwin(this.enrol, source),
      fleet: enrolWithTwin(this.enrol, source, isDefault),
    };
  }

  #expectTwins(): Twins {
    if (this.#twins !== undefined) return this.#twins;
    throw new RangeError("the P-256 issuer must be opened before the ports");
  }

  /** The server of the Ed25519 issuer, once it is running. */
  get server(): RunningServer | undefined {
    return this.#servers.get("ed25519");
  }

  /**
   * Starts the EST server of one issuer.
   * @throws SwarmkeepError `port-in-use`, `port-forbidden`, `address-unknown`
   */
  async listen({ listen, limits, routes = [], twins, ...listening }: EstListening): Promise<RunningServer> {
    const own = twins === undefined ? "ed25519" : "p256";
    const clients: EstClients = {
      nameOf: (proofs) => this.#enrolment.nameOf(proofs),
      signerOf: (csr, proofs) => this.#enrolment.signerOf(csr, proofs),
      factoryOf: (certificate, fleetId) =>
        isOfMesh(certificate, this.#options.context.meshId) ? undefined : this.factory.proofOf(certificate, fleetId),
    };
    const server = await startServer({
      ...parseListen(listen),
      ...listening,
      limits: { ...limits, bodyBytes: BODY_BYTES },
      metricsPrefix: twins === undefined ? "swarmkeep_est" : "swarmkeep_p256_est",
      profile: OPEN_TLS_PROFILE,
      recordsHandshakes: true,
      errors: EST_ERRORS,
      deviceOf: (peer, authorization) => estDeviceOf(clients, peer, authorization),
      routes: listedOn("est", [
        ...estRoutes({
          meshId: this.#options.context.meshId,
          authorities: (issuer = own, isToCompany) => {
            const all = [
              ...(issuer === "p256" ? [] : this.#authorities()),
              ...(issuer === "ed25519" ? [] : this.#expectTwins().source.authorities()),
            ];
            return isToCompany ? this.#underCompany(all) : all;
          },
          enrol: (csr, proofs, signal, issuer = own, way = "est") => {
            const enrol = issuer === "ed25519" ? this.enrol : this.#expectTwins()[issuer];
            return this.#enrolment.recordOutcome(way, csr, proofs, enrol(csr, proofs, signal));
          },
          ...clients,
        }),
        ...routes,
      ]),
    });
    this.#servers.set(own, server);
    return server;
  }

  /**
   * Replaces the server certificate. No client CAs are advertised, since Java and Go clients would then withhold their
   * factory certificates.
   */
  renew({ key, chain }: ServerCredentials): void {
    this.server?.renew({ key, chain, clientAuthorities: [] });
  }

  /**
   * Returns the CA certificates most recently certified by the root. This works even while no committee is in office,
   * because clients need them before any other request.
   */
  #authorities(): readonly Uint8Array[] {
    const { signingStatus, files, rootCertificate, roots, nowSeconds } = this.#options;
    const { projection } = signingStatus;
    const crossCertificate = crossCertificateOf(projection)?.encoded;
    // Until the ledger has been read, it is unknown whether any CA certificates exist.
    if (crossCertificate === undefined) {
      signingStatus.expectLedger();
      throw notCertified();
    }
    const [root = rootCertificate, formerRoot] = roots === undefined ? [] : trustedRoots(roots.onLedger, nowSeconds());
    const formerCross = roots?.signed?.formerCross;
    const overlap = formerRoot === undefined ? [] : [...(formerCross ? [formerCross] : []), formerRoot];
    const own = files.get("authority");
    // Until the committee has signed the mesh certificate, which requires a head, clients can trust the root.
    return [...(own === undefined ? [] : [own.content]), crossCertificate, root, ...overlap];
  }

  #underCompany(authorities: readonly Uint8Array[]): readonly Uint8Array[] {
    const { roots, nowSeconds, checks } = this.#options;
    const found = authoritiesUnderCompany(roots?.company?.current(), authorities, nowSeconds(), checks.device);
    return found.length > 0 ? found : noCompanyChain();
  }

  async close(): Promise<void> {
    for (const server of this.#servers.values()) await server.close();
    await this.database.store.close();
  }
}
