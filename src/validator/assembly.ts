/**
 * Creates and connects the parts of a validator from its files, before the ledger is followed. Each part is documented
 * in its own file.
 */
import { getBytes } from "ethers";

import { ManifestNodes } from "../certificate/manifest-nodes.js";
import type { X509Trust } from "../certificate/x509-leaf.js";
import type { Bls } from "../crypto/bls.js";
import { MeshReader } from "../ledger/mesh-reader.js";
import type { TransactionSender } from "../ledger/sender.js";
import type { LedgerSource } from "../ledger/source.js";
import { MemberServers } from "../net/member-servers.js";
import type { Peer, Route, ServerCredentials } from "../net/server.js";
import { TokenBuckets } from "../net/token-buckets.js";
import { FROST_KIND } from "../protocol/member-messages.js";
import { type Clock, seconds } from "../runtime/clock.js";
import type { DataFolder } from "../runtime/data-folder.js";
import { nativeSignatures } from "../runtime/device-signatures.js";
import type { Logger } from "../runtime/log.js";
import type { MeshFile } from "../runtime/mesh-file.js";
import type { Metrics } from "../runtime/metrics.js";
import { AcmeService } from "./acme/service.js";
import { isAttestedValidator } from "./attestation/attested-validators.js";
import { routesWithCaller, validatorAt } from "./network/caller.js";
import type { LogKeeper } from "./attestation/log-keeper.js";
import { openAttestationLog } from "./attestation/open-log.js";
import { VerdictChecks } from "./attestation/verdict-checks.js";
import { CeremonyRunner, TURN_SECONDS } from "./committee/ceremony.js";
import type { KeyKeeper } from "./credentials/key-keeper.js";
import { openCredentials } from "./credentials/open-credentials.js";
import { EstService } from "./est/service.js";
import { formerKeys } from "./committee/generations.js";
import { Holding } from "./shards/holding.js";
import { Inheritance } from "./committee/inheritance.js";
import { MapProver } from "./shards/map-prover.js";
import { MeasuringRunner } from "./measuring/measuring.js";
import { MemberCertificates, memberTopic } from "./issuing/member-certificates.js";
import type { MeshContext } from "./mesh-context.js";
import { InstanceLease } from "./signing/instance-lease.js";
import { Probed } from "./measuring/probe-answers.js";
import { probeMetrics } from "./measuring/probing.js";
import { ReachWatch } from "./network/reach-watch.js";
import { RepairHelper } from "./committee/repair-helper.js";
import { OwnRepair } from "./committee/repair.js";
import { RotationRunner } from "./committee/rotation.js";
import type { Custodian } from "./custody/custodian.js";
import { custodyRoutes } from "./custody/custody-routes.js";
import { validatorRoutes } from "./network/routes.js";
import type { ValidatorKeys, ValidatorSettings } from "./settings.js";
import type { SigningStatus } from "./signing-status.js";
import { type Stores, openStores } from "./stores.js";
import { CommitteeTerm } from "./committee/term.js";
import { WordProver } from "./issuing/word-prover.js";

/** Rate limit of certificate requests for one device. */
const DEVICE_RATE = { perSecond: 1, burst: 16, maximumKeys: 200_000 } as const;

export interface AssemblyOptions {
  readonly folder: DataFolder;
  readonly keys: ValidatorKeys;
  readonly settings: ValidatorSettings;
  readonly mesh: MeshFile;
  readonly context: MeshContext;
  readonly source: LedgerSource;
  readonly sender: TransactionSender;
  readonly signingStatus: SigningStatus;
  /** Undefined unless it has shares of customers' keys, or may get some. */
  readonly custodian: Custodian | undefined;
  readonly bls: Bls;
  readonly clock: Clock;
  readonly metrics: Metrics;
  readonly log: Logger;
  /** Called with the TLS credentials that this validator presents, whenever they change. */
  readonly onShown: (credentials: ServerCredentials) => void;
  /** Registers a step for the validator's shutdown; steps run in reverse order. */
  readonly atEnd: (step: () => Promise<void> | void) => void;
}

export interface Parts {
  readonly stores: Stores;
  readonly own: MemberCertificates;
  readonly instanceLease: InstanceLease;
  readonly committeeTerm: CommitteeTerm;
  readonly ceremony: CeremonyRunner;
  readonly rotation: RotationRunner;
  readonly measuring: MeasuringRunner;
  readonly holding: Holding;
  /** Undefined if the mesh has no log of attestation records. */
  readonly attestationLog: LogKeeper | undefined;
  /** Undefined if the mesh has no anonymous credentials. */
  readonly credentialKeys: KeyKeeper | undefined;
  readonly reach: ReachWatch;
  readonly est: EstService;
  readonly acme: AcmeService;
  /** HTTP routes. */
  readonly routes: readonly Route[];
  /** Returns the account of a client that is a validator. */
  readonly memberOf: (peer: Peer) => string | undefined;
}

/** @throws SwarmkeepError naming the damaged file */
export async function assemble(options: AssemblyOptions): Promise<Parts> {
  const { folder, keys, settings, mesh, context, source, sender, signingStatus } = options;
  const { custodian, bls, clock, metrics, log, atEnd } = options;
  const { projection } = signingStatus;
  const account = keys.wallet.address;
  const identity = keys.tls;
  const checks = { bls, device: nativeSignatures };
  const nowSeconds = (): number => seconds(clock);
  const stores = await openStores({ folder, keys, settings, context, projection, log, atEnd });
  const { issued, record, files, heads, listPath } = stores;

  const trust = (): X509Trust | undefined => {
    const { committee } = signingStatus;
    if (committee === undefined) return undefined;
    return { meshId: mesh.meshId, ...committee, former: formerKeys(projection, committee.generation, nowSeconds()) };
  };
  const own = await MemberCertificates.open({
    signingStatus,
    trust,
    account: getBytes(account),
    meshId: mesh.meshId,
    identity,
    path: folder.file("validator.der"),
    nowSeconds,
    log,
    onShown: options.onShown,
  });
  const servers = new MemberServers({ trust, nowSeconds, signatures: checks.device, bareAfterEnd: true });
  const channel = { credentials: () => own.credentials, servers };

  const inheritance = new Inheritance({
    signingStatus,
    issued,
    channel,
    account,
    path: folder.file("inherited"),
    clock,
    log,
  });
  const instanceLease = new InstanceLease({
    signingStatus,
    book: stores.lease,
    identity,
    account,
    separator: context.separators.anchor,
    channel,
    signatures: checks.device,
    clock,
    log,
  });
  const repairs = new RepairHelper(signingStatus, clock);
  const ownRepair = new OwnRepair({
    channel,
    projection,
    clock,
    log,
    onRepaired: (office, shares) => ceremony.adopt(office.ceremony, shares),
  });

  const ceremonies = await folder.folder("ceremonies");
  const approvals = await folder.folder("approvals");
  const reader = new MeshReader(source, context.places);
  const prover = new WordProver(reader, signingStatus, nowSeconds);
  const devices = new TokenBuckets(DEVICE_RATE);
  const nodes = new ManifestNodes();
  const issuing = {
    context,
    signingStatus,
    issued,
    inheritance,
    prover,
    checks,
    nodes,
    devices,
    nowSeconds,
  };
  const { rootCertificate } = mesh;
  const est = await EstService.open({
    ...issuing,
    folder,
    files,
    rootCertificate,
    office: () => committeeTerm.expectOffice(),
  });
  const revoking = { context, signingStatus, checks, bls, sender, submitted: new Map(), nowSeconds };
  const acme = new AcmeService({
    ...issuing,
    revoking,
    channel,
    settings,
    office: () => committeeTerm.expectOffice(),
    clock,
  });
  const committeeTerm = new CommitteeTerm({
    context,
    signingStatus,
    source,
    sender,
    stores,
    account,
    channel,
    inheritance,
    instanceLease,
    repairs,
    ownRepair,
    topics: {
      [FROST_KIND.member]: memberTopic({ signingStatus, meshId: mesh.meshId, issued, inheritance, nowSeconds }),
      [FROST_KIND.est]: est.topic,
      [FROST_KIND.acme]: acme.proofs.topic,
    },
    checks,
    bls,
    clock,
    log,
    postEvery: settings.postEvery ?? 1,
  });

  const officeVoting = () => committeeTerm.speaking?.voting;
  const isAttested = (candidate: string): boolean =>
    attestations === undefined ||
    isAttestedValidator(projection, attestations.deadlines.table, candidate, signingStatus.finalised?.timestamp ?? 0);
  const ceremony = new CeremonyRunner({
    context,
    signingStatus,
    source,
    sender,
    sealer: keys.sealer,
    folder: ceremonies,
    identity,
    channel,
    record,
    officeVoting,
    isAttested,
    bls,
    clock,
    log,
    onOffice: (committee, signer, office) => committeeTerm.change(committee, signer, office),
  });
  const { calls } = ceremony;
  const turnSeconds = TURN_SECONDS;
  const rotation = new RotationRunner({
    context,
    signingStatus,
    source,
    calls,
    voting: officeVoting,
    turnSeconds,
    log,
  });
  const measuring = new MeasuringRunner({
    context,
    signingStatus,
    source,
    calls,
    sealer: keys.sealer,
    path: folder.file("report.sealed"),
    channel,
    office: () => committeeTerm.office,
    isAttested,
    turnSeconds,
    metrics: probeMetrics(metrics),
    clock,
    log,
  });
  // In reverse order: first parts that are called, then those that run in office, then those that they use.
  atEnd(() => {
    measuring.close();
    rotation.close();
    inheritance.close();
    instanceLease.close();
    ceremony.close();
  });
  atEnd(() => {
    committeeTerm.leave();
    signingStatus.signer?.wipe();
  });
  atEnd(() => est.close());
  atEnd(() => acme.close());

  const { attestationLog } = mesh;
  const attestations =
    attestationLog === undefined
      ? undefined
      : await openAttestationLog({
          context,
          address: attestationLog,
          signingStatus,
          account,
          channel,
          source,
          sender,
          office: () => committeeTerm.speaking,
          turnSeconds,
          bls,
          clock,
          log,
          folder,
          atEnd,
        });

  const credentials = await openCredentials({
    ...issuing,
    address: mesh.anonymousCredentials,
    secret: keys.blsSecret,
    peers: () => committeeTerm.speaking?.peers,
    source,
    sender,
    bls,
    log,
    folder,
    atEnd,
  });

  const reach = new ReachWatch({ projection, account, clock, log });
  const holding = new Holding({
    context,
    ledger: signingStatus,
    store: stores.shards,
    quota: stores.shardQuota,
    nowSeconds,
  });
  const routes = validatorRoutes({
    issuing,
    revoking,
    psk: stores.psk,
    inheritance,
    codes: est.codes,
    acme,
    hostNames: est.hostNames,
    heads,
    holding,
    maps: new MapProver(reader),
    instanceLease,
    attestations,
    verdictChecks: new VerdictChecks({
      office: () => committeeTerm.speaking,
      everySeconds: () => Number(projection.genesis?.parameters.headSeconds ?? 0n),
      nowSeconds,
      log,
    }),
    repairs,
    probed: new Probed({ context, signingStatus, identity, account }),
    files,
    topics: () => committeeTerm.office?.signing.topics ?? {},
    identity,
    rootCertificate,
    listPath,
    approvals,
    nowSeconds,
    office: () => committeeTerm.expectOffice(),
    activating: () => ceremony.voting,
    metrics,
    onCall: (caller) => reach.called(caller),
  });
  const calling = { context, ledger: signingStatus, signatures: checks.device, nowSeconds };
  const memberOf = (peer: Peer): string | undefined => validatorAt(calling, peer);
  return {
    stores,
    own,
    instanceLease,
    committeeTerm,
    ceremony,
    rotation,
    measuring,
    holding,
    attestationLog: attestations?.keeper,
    credentialKeys: credentials.keeper,
    reach,
    est,
    acme,
    routes: [
      ...routes,
      ...routesWithCaller(credentials.routes, calling),
      ...(custodian === undefined ? [] : custodyRoutes(custodian, calling)),
    ],
    memberOf,
  };
}
