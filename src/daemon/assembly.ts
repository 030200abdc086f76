/** Opens the modules of a validator from its files, before the ledger is followed. */
import { fromHex0x } from "../base/encoding/hex.js";
import { countForAddress } from "../base/net/request-rate.js";
import { ManifestNodes } from "../ca/core/manifest-nodes.js";
import type { X509Trust } from "../ca/core/x509/x509-leaf.js";
import { blockTime } from "../ledger/block-time.js";
import { MeshReader } from "../ledger/mesh-reader.js";
import { MemberServers } from "../ca/client/member-servers.js";
import type { ServerCredentials } from "../base/net/server.js";
import { TokenBuckets } from "../base/net/token-buckets.js";
import { seconds } from "../base/runtime/clock.js";
import { nativeSignatures } from "../base/runtime/device-signatures.js";
import { openAnonymousCredentials, openAttestation } from "../attestation/node/index.js";
import { committeeTrust } from "../committee/node/office/generations.js";
import { type CommitteeModule, type CommitteeParts, openCommittee, openMeasuring } from "../committee/node/index.js";
import { type SnapshotModule, openSnapshots } from "../committee/node/chain/snapshot-signing.js";
import { Inheritance } from "../ca/node/issuing/inheritance.js";
import { openCustody, openDirectorySigning } from "../custody/node/index.js";
import { type CaModule, openCa } from "./ca-module.js";
import { type IssuerModule, openIssuer } from "../issuer/node/index.js";
import { type LostRevocationsModule, openLostRevocations } from "../ca/node/revocation/lost-revocations.js";
import { MemberCertificates } from "../ca/node/issuing/member-certificates.js";
import { IssuanceQueue } from "../ca/node/issuing/queue.js";
import { Replication } from "../ca/node/replication/replication.js";
import { WordProver } from "../ca/node/issuing/word-prover.js";
import type { DaemonHost, DaemonModule, MemberHost, ValidatorModule } from "../committee/node/module.js";
import { callerOf } from "../ca/node/callers.js";
import type { GuardOptions } from "../committee/node/network/access.js";
import { waysOf } from "../committee/node/network/caller.js";
import { memberConnections, registeredPeers } from "../committee/node/network/peers.js";
import { ReachWatch } from "../committee/node/network/reach-watch.js";
import type { ValidatorSettings } from "./settings.js";
import { openValidatorShards } from "../shards/node/index.js";
import { type Stores, openStores } from "../ca/node/stores.js";
import { type IssuingHost, registeredDevice } from "../ca/node/issuing/issuing.js";
import { expectRecorded } from "../ca/node/record/retired-keys.js";
import { openRootDocuments } from "../ca/node/roots/root-documents.js";
import { type RootModule, rootModule } from "./root-module.js";

/** The feature modules that build on the committee and the CA, in the order in which they are opened. */
const MODULES: readonly ((host: DaemonHost<Core>, settings: ValidatorSettings) => Promise<ValidatorModule>)[] = [
  async (host) => openAttestation(host, (await host.connect()).ca.agentProofs),
  openAnonymousCredentials,
  openValidatorShards,
  openDirectorySigning,
];

/**
 * Rate limit for the certificate requests of one device. Evicting a bucket is harmless, because it refills before
 * `maximumKeys` other devices can be served.
 */
const DEVICE_RATE = { perSecond: 1, burst: 16, maximumKeys: 32_768 } as const;
/** Rate limit of requests that cost a transaction or a signature that an operator has to approve, for each address. */
const COSTLY = { perSecond: 0.2, burst: 20 } as const;

/** The connection to the ledger. */
export type Reached = Pick<MemberHost, "context" | "source" | "sender">;

export interface AssemblyOptions extends Pick<MemberHost, "keys" | "signingStatus" | "bls" | "metrics"> {
  readonly host: Omit<DaemonHost, "connect">;
  readonly settings: ValidatorSettings;
  /** Waits for the ledger; called once. */
  readonly reachLedger: (onWait: () => void) => Promise<Reached>;
  /** Called with the TLS credentials that this validator presents, whenever they change. */
  readonly onShown: (credentials: ServerCredentials) => void;
  /** Aborted when the validator stops. */
  readonly signal: AbortSignal;
}

/** Calls from the committee and the CA to the modules that are opened after them. */
type OtherModules = CommitteeParts & Required<Pick<ValidatorModule, "onAttestation">>;

/** The committee and the CA, which every validator has. */
interface Core extends IssuingHost, Reached {
  readonly stores: Stores;
  readonly own: MemberCertificates;
  readonly reach: ReachWatch;
  readonly replication: Replication;
  readonly inheritance: Inheritance;
  readonly guard: GuardOptions;
  readonly ca: CaModule;
  readonly committee: CommitteeModule;
  readonly measuring: DaemonModule;
}

export interface Parts extends Core {
  readonly modules: readonly ValidatorModule[];
  readonly root: RootModule;
  readonly issuer: IssuerModule;
  readonly snapshots: SnapshotModule;
  readonly lost: LostRevocationsModule;
}

/**
 * Opens all modules of a validator.
 * @throws SwarmkeepError naming the damaged file
 */
export async function assemble(options: AssemblyOptions): Promise<Parts> {
  const { settings, keys } = options;
  const modules: ValidatorModule[] = [];
  const others: OtherModules = {
    hooks: () => modules.flatMap(({ termHooks }) => termHooks ?? []),
    isEligible: (account) => modules.every((module) => module.isEligible?.(account) ?? true),
    onAttestation(record) {
      for (const module of modules) module.onAttestation?.(record);
    },
  };
  let opened: Promise<Core> | undefined;
  const host: DaemonHost<Core> = {
    ...options.host,
    connect: (onWait = () => undefined) =>
      (opened ??= options.reachLedger(onWait).then((reached) => openCore(host, reached, others, options))),
  };
  modules.push(await openCustody(host, { ...settings, region: settings.scope.slice(0, 32) }, keys.sealer));
  const core = await host.connect();
  const lost = await openLostRevocations({
    ...host,
    ...core,
    peersOf: ({ accounts }, own) => registeredPeers(host.projection, accounts, own, core.channel),
  });
  // This module runs first, so that the others sign nothing for a block in which revocations are missing.
  modules.unshift(lost);
  modules.push(core.committee, core.ca, core.measuring);
  for (const open of MODULES) modules.push(await open(host, settings));
  const documents = await openRootDocuments(host, core.issuing, core.stores.roots);
  const issuer = await openIssuer(host, documents);
  const root = rootModule(host, core, documents, issuer);
  const snapshots = openSnapshots(host, core);
  modules.push(root, issuer, snapshots);
  return { ...core, modules, root, issuer, snapshots, lost };
}

async function openCore(
  host: DaemonHost,
  reached: Reached,
  others: OtherModules,
  { keys, settings, signingStatus, bls, metrics, onShown, signal }: AssemblyOptions,
): Promise<Core> {
  const { folder, identity, mesh, projection, clock, log, atEnd } = host;
  const { context, source } = reached;
  const account = keys.wallet.address;
  const checks = { bls, device: nativeSignatures };
  const nowSeconds = (): number => seconds(clock);
  const stores = await openStores({ log, folder, mesh: host.mesh, sealer: keys.sealer, context, projection, atEnd });
  const { issued } = stores;

  const trust = (): X509Trust | undefined => {
    const { committee } = signingStatus;
    if (committee === undefined) return undefined;
    return committeeTrust(context, { committee, projection }, nowSeconds());
  };
  const own = await MemberCertificates.open({
    roots: stores.roots,
    signingStatus,
    trust,
    account: fromHex0x(account),
    meshId: mesh.meshId,
    identity,
    path: folder.file("validator.der"),
    nowSeconds,
    log,
    onShown,
  });
  const servers = new MemberServers({ trust, nowSeconds, signatures: checks.device, bareAfterEnd: true });
  const channel = { credentials: () => own.credentials, servers, connections: memberConnections() };
  atEnd(() => channel.connections.close());

  const putOff = metrics.counter("swarmkeep_certificates_put_off_total", "Requests that found the queue full");
  const queue = new IssuanceQueue({
    fleetOf: (index) => projection.batchOf(BigInt(index))?.fleetId,
    onRefusal: () => putOff.inc(),
  });
  const inheritance = new Inheritance({
    signingStatus,
    issued,
    connect: (accounts, seat) => registeredPeers(projection, accounts, seat, channel),
    timeOf: (block) => blockTime(projection, source, block),
    account,
    path: folder.file("inherited"),
    certificateMilliseconds: () => queue.recentDuration,
    clock,
    log,
  });
  atEnd(() => inheritance.close());
  const lifetimeOf = (index: number): number => registeredDevice(projection, index)?.policy.maximumLifetime ?? 0;
  const record = { certificates: issued.certificates, coverage: inheritance, lifetimeOf };
  signingStatus.expectIssued = (certificate) => expectRecorded(record, certificate);
  const replication = await Replication.open({
    folder: folder.path,
    account,
    projection,
    connect: (accounts) => registeredPeers(projection, accounts, undefined, channel),
    clock,
    log,
  });
  atEnd(() => replication.close());
  const prover = new WordProver(new MeshReader(source, context.places), signingStatus, nowSeconds);
  const [nodes, devices] = [new ManifestNodes(), new TokenBuckets(DEVICE_RATE)];
  const calling = { context, ledger: signingStatus, signatures: checks.device, nowSeconds };
  const reach = new ReachWatch({ projection, account, clock, log });
  const calls = metrics.counter("swarmkeep_calls_total", "Requests, by the caller's credentials", ["by"]);
  const guard: GuardOptions = {
    identify: (peer) => callerOf(calling, peer),
    status: signingStatus,
    onCall(caller) {
      calls.inc({ by: waysOf(caller) });
      reach.called(caller);
    },
  };
  const costly = new TokenBuckets(COSTLY);
  const member: IssuingHost = {
    ...reached,
    keys,
    account,
    signingStatus,
    channel,
    bls,
    checks,
    metrics,
    calling,
    nowSeconds,
    issuing: {
      context,
      signingStatus,
      issued,
      inheritance,
      replication,
      prover,
      checks,
      nodes,
      devices,
      queue,
      onAttestation: others.onAttestation,
      nowSeconds,
    },
    term: () => committee.term,
    limited: (exchange) => countForAddress(costly, exchange),
  };
  const ca = await openCa(host, member, { stores, settings, own, inheritance, replication, signal });
  const committee = await openCommittee(host, member, others);
  const measuring = openMeasuring(host, member, { ...others, calls: committee.calls });
  return { ...reached, ...member, stores, own, reach, replication, inheritance, guard, ca, committee, measuring };
}
