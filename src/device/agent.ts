/**
 * The device's agent: requests a certificate from the swarm, renews it, proves possession of it, and revokes it. It
 * needs no account, no gas and no ledger; it finds validators in the committee list of its trust bundle.
 */
import { randomBytes } from "@noble/hashes/utils.js";

import type { MeshTrust } from "../ca/core/bundle.js";
import { enrolmentProof } from "../ca/client/provisioning/code-proof.js";
import { MeshClock } from "./mesh/mesh-clock.js";
import { MemberNews } from "./mesh/member-news.js";
import type { Fetching } from "./mesh/public-data.js";
import { uplink } from "../base/net/link-speed.js";
import { hardwareKey, keyToEnrol, newKeyFor } from "./certified-key.js";
import { dueTime, renewalSchedule } from "./schedule.js";
import {
  type Certificate,
  checkCertificateSignature,
  checkValidity,
  decodeCertificate,
} from "../ca/core/certificate.js";
import { type DrlHead, type SignedDrlHead, checkNotRevoked, decodeDrlProof } from "../ca/core/drl.js";
import { makePresentation } from "../ca/core/presentation.js";
import { MESSAGE_ID_LENGTH, signMessage } from "../ca/core/signed-message.js";
import { keysOf } from "../committee/core/succession.js";
import { equalBytes } from "../base/crypto/bytes.js";
import { Refusal } from "../base/encoding/refusal.js";
import { ownIdentity } from "../base/runtime/process-identity.js";
import { WorkQueue } from "../base/runtime/work-queue.js";
import { CA_PATH } from "../ca/core/paths.js";
import { meshDissolved } from "../committee/core/disabled-keys.js";
import { GatherError } from "../committee/core/gather.js";
import { readIfPresent } from "../base/runtime/atomic-file.js";
import { seconds, systemClock, untilAborted } from "../base/runtime/clock.js";
import { SwarmkeepError, fileError } from "../base/runtime/errors.js";
import { CLOCK_SKEW_SECONDS, COSE_ALG, type GroupAlgorithm } from "../base/statements/cose.js";
import { revocationReason } from "../base/statements/revocation-reason.js";
import { AnnouncedPolicy } from "./attestation/announced-policy.js";
import type { Judging } from "./attestation/attested-issuance.js";
import type { AnonymousCredentials } from "./attestation/anonymous.js";
import { obtainAdmission } from "./certificates/candidacy.js";
import { RollbackMarks } from "./revocation/rollback-marks.js";
import { type IssuanceOptions, obtainCertificate } from "./certificates/issuance.js";
import { Mesh } from "./mesh/mesh.js";
import { finalEnrolment } from "../ca/client/provisioning/early-delivery.js";
import { tooFewAnswers } from "./mesh/refusals.js";
import { CRL_LIMITS, newerProof, proofPath, proofWithin, revocationReaders } from "./revocation/revocation-data.js";
import { LISTING_FILE, clearListing, readListing, recordListing } from "./revocation/own-listing.js";
import { revokeSelf } from "./revocation/revocation.js";
import { lazyShards } from "./lazy-shards.js";
import type { SealingShards } from "./sealing.js";
import { damagedFile } from "./store.js";
import { followReturn, hasDataAhead } from "./time-return.js";
import { companyRenewalTime } from "./certificates/company-chain.js";
import {
  completeX509,
  deviceCredentials,
  followCompany,
  keepAuthority,
  namesIn,
  storedNames,
} from "./certificates/x509-files.js";
import { OfferedNames, obtainWithOwnNames } from "./certificates/offered-names.js";
import { DefaultIssuer } from "./certificates/default-issuer.js";
import type { DeviceTwins } from "./certificates/device-twins.js";
import type { Agent, AgentOptions, CertificateOptions } from "./agent-interface.js";
import { certifiedGeneration, isX509Due, postponedX509 } from "./certificates/postponed-x509.js";
import {
  authorityFollower,
  certificationFollower,
  dropRetiredAuthority,
  readTlsFiles,
} from "./certificates/trust-anchors.js";
import { ListSource } from "./revocation/list-source.js";
import { splitList } from "../ca/core/x509/list-changes.js";
import { ProofKeeper, renewalMargin } from "./revocation/proof-keeper.js";
import { hasOutageBudget } from "../base/statements/mesh-times.js";

export type * from "./agent-interface.js";

const DEFAULT_ATTEMPTS = 5;
/** Time limit for the regular requests for news, which must not delay a renewal. It is longer on a slow link. */
const NEWS_MILLISECONDS = 10_000;
/** Error codes after which the device attests under its fleet's appraisal policy. */
const TO_BE_JUDGED: ReadonlySet<string> = new Set(["attestation-needed", "on-hold"]);
/**
 * Minimum remaining validity of a stapled proof, so that it does not expire before it is verified: a quarter of its
 * lifetime, but at most this many seconds. If heads are valid for 40 s, a device requests a newer one when 10 s are
 * left.
 */
const PROOF_MARGIN_SECONDS = 30;
const quarterOfLifetime = ({ issued, expires }: DrlHead): number => (expires - issued) / 4;
const proofMargin = (head: DrlHead): number => Math.min(PROOF_MARGIN_SECONDS, quarterOfLifetime(head));

/**
 * Creates an agent from a store, a keystore and a transport.
 * @throws errors of reading the store
 * @example
 * ```ts
 * const own = await createAgent({ store, keystore, transport: tlsTransport, checks: await loadChecks() });
 * own.provisioning.index; // => 257
 * ```
 */
export async function createAgent(options: AgentOptions): Promise<Agent> {
  const { store, keystore, transport, nearby, checks, onWarning, random = Math.random } = options;
  const mirrors = await Promise.all(
    (options.mirrors ?? []).map(async (address) => new (await import("./mesh/mirrors.js")).Mirror(address, onWarning)),
  );
  const machine = options.clock ?? systemClock;
  const announcedPolicy = new AnnouncedPolicy();
  const onNews: AnnouncedPolicy["hear"] = (seat, answer) => {
    announcedPolicy.hear(seat, answer);
    shards.hear(seat);
  };
  const clock: MeshClock = new MeshClock({
    machine,
    transport,
    checks,
    random,
    onWarning,
    device: store.provisioning.index,
    onAnswer(seat, answer) {
      mesh.rootNews.note(seat, answer);
      onNews(seat, answer);
    },
  });
  const { provisioning } = store;
  const { preSharedKey } = keystore;
  const credentials = deviceCredentials(store, keystore, clock, () => (mesh.hasTrust ? mesh.trust : undefined));
  const defaultIssuer = new DefaultIssuer(store.folder.file("default-issuer.txt"));
  const offeredNames = new OfferedNames(store.folder.file("own-names.txt"));
  const onAnswer: DefaultIssuer["hear"] = (seat, answer) => {
    defaultIssuer.hear(seat, answer);
    offeredNames.hear(seat, answer);
  };
  const onUnstored = (error: unknown): void => onWarning?.(fileError(store.folder.path, error));
  if (store.isShared !== true) await completeX509(store).catch(onUnstored);
  const mesh: Mesh = await Mesh.open({
    store,
    preSharedKey,
    credentials,
    transport,
    nearby,
    mirrors,
    checks,
    clock,
    random,
    onAnswer,
    onUnstored,
    checkClock: (trust, signal) => clock.check(trust, signal, true),
    isDatedAhead: () => Math.max(marks.newest, seconds(clock)) > seconds(machine) + CLOCK_SKEW_SECONDS,
    async onRecovery() {
      await marks.forget();
      await dropRetiredAuthority(context);
      await clock.forget();
      await (await import("./shards/shard-recovery.js")).forgetShardMap(store.folder);
      await shards.forget();
    },
  });
  const news = new MemberNews({ mesh, clock, checks, onAnswer: onNews });
  const shards = lazyShards({ store, mesh, transport, checks, clock, keystore, credentials, onWarning }, machine);
  const byQuorum = async (signal?: AbortSignal): Promise<boolean> => {
    news.forget();
    const isAnswered =
      (mesh.hasTrust && (await clock.check(mesh.trust, signal))) ||
      ((await mesh.refresh([], signal)) && (await clock.check(mesh.trust, signal)));
    // The members' time responses can report a new root. Follow it now, since a device that fetches no CRLs may make no
    // other request for hours.
    await mesh.followRoots(signal);
    if (clock.isMeshDissolved) throw meshDissolved();
    return followReturn({ ...context, marks, twins: agent.twins }, isAnswered, signal);
  };
  const fetched = <T>(work: () => Promise<T>): Promise<T> =>
    clock.repeating(work).catch((error: unknown) => {
      throw error instanceof GatherError ? tooFewAnswers(error) : error;
    });
  const jitter = random();
  const listingPath = store.folder.file(LISTING_FILE);
  const newestCrl = await store.newestCrl();
  const marks: RollbackMarks = new RollbackMarks(store, newestCrl, onUnstored);
  const announced = { issuer: defaultIssuer, names: offeredNames };
  const context = { store, mesh, checks, clock, random, announced, onIssued: options.onIssued };
  const readers = revocationReaders(context, marks);
  const lists = new ListSource(context, CA_PATH.crl, CRL_LIMITS);
  const keepingCrl = new WorkQueue();

  const certificate = async (): Promise<Certificate | undefined> => {
    const stored = await store.certificate();
    return stored === undefined ? undefined : decodeCertificate(stored);
  };
  const awaitCertification = certificationFollower(context);
  const followRoots = authorityFollower(context, awaitCertification);
  const needCertificate = async (): Promise<Uint8Array> => {
    const stored = await store.certificate();
    if (stored !== undefined) return stored;
    throw new SwarmkeepError("this device has no certificate yet", {
      kind: "usage",
      code: "no-certificate",
      advice: "Run `swarmkeep device enroll` first.",
    });
  };
  /** Caches the last verified certificate, so that signing a message needs no pairing computation. */
  let intact: { readonly encoded: Uint8Array; readonly trust: MeshTrust } | undefined;
  const validCertificate = async (): Promise<Certificate & { readonly encoded: Uint8Array }> => {
    const encoded = await needCertificate();
    const decoded = decodeCertificate(encoded);
    checkValidity(decoded, seconds(clock));
    const { trust } = mesh;
    const keys = keysOf(decoded.generation, trust, seconds(clock));
    if (intact?.trust !== trust || !equalBytes(intact.encoded, encoded)) {
      // A certificate damaged on disk would be refused by every verifier.
      try {
        checkCertificateSignature(decoded, { ...trust, keys }, checks);
      } catch (error) {
        throw error instanceof Refusal ? damagedFile(store.certificatePath, error) : error;
      }
      intact = { encoded, trust };
    }
    return { ...decoded, encoded };
  };
  /** Returns the stored revocation proof if it is valid for more than `margin` seconds. */
  const storedProof = async (
    algorithm: GroupAlgorithm,
    margin: (head: DrlHead) => number,
  ): Promise<Uint8Array | undefined> => {
    const stored = await store.proof();
    if (stored === undefined) return undefined;
    const proof = decodeDrlProof(stored);
    return proof.algorithm === algorithm && proof.head.expires > seconds(clock) + margin(proof.head)
      ? stored
      : undefined;
  };
  /** Same as `storedProof`, but a device that has learnt of its revocation or hold has to ask for a new proof. */
  const reusableProof: typeof storedProof = async (algorithm, margin) =>
    (await readListing(listingPath)) === undefined ? storedProof(algorithm, margin) : undefined;
  const ownProof = (algorithm: GroupAlgorithm, grace: number | undefined, signal: AbortSignal | undefined) =>
    proofWithin(
      grace,
      (graceSeconds) => agent.drlProof({ algorithm, graceSeconds, ...(signal && { signal }) }),
      (graceSeconds) => storedProof(algorithm, () => -graceSeconds),
      signal,
    ).catch(async (error: unknown) => {
      const isOutage = error instanceof SwarmkeepError && error.kind === "network" && signal?.aborted !== true;
      const margin = (head: DrlHead): number => (hasOutageBudget(head) ? 0 : Infinity);
      return (isOutage ? await reusableProof(algorithm, margin) : undefined) ?? Promise.reject(error);
    });
  const proofs = new ProofKeeper(store);
  const common = ({ algorithm, lifetimeSeconds, scope, attempts, signal }: CertificateOptions, was?: Certificate) => ({
    algorithm: algorithm ?? was?.algorithm ?? COSE_ALG.bls,
    lifetimeSeconds: lifetimeSeconds ?? (was && was.expires - was.notBefore) ?? provisioning.lifetimeSeconds,
    scope: scope ?? was?.scope ?? provisioning.scope,
    attempts: attempts ?? DEFAULT_ATTEMPTS,
    signal,
  });
  const x509Options = ({ x509, names }: CertificateOptions, others: readonly string[]): IssuanceOptions["x509"] => {
    if (x509 === false) return { want: "none" };
    const all = [...new Set((names ?? others).map((name) => name.toLowerCase()))].sort();
    return { want: x509 === true || (names?.length ?? 0) > 0 ? "needed" : "wanted", names: all };
  };
  /** Returns the shards if the device has ever used them: others do not load their code. */
  const usedShards = async (): Promise<SealingShards | undefined> =>
    (await readIfPresent(store.folder.file("shard-map.cbor"))) === undefined ? undefined : agent.shards();
  /**
   * Records a `revoked` error, which can also mean a hold. Requesting the shard map distinguishes the two, and erases
   * the shards after a revocation.
   */
  const noteListing = async (signal: AbortSignal | undefined): Promise<void> => {
    if (store.isShared === true) return;
    await recordListing(listingPath, seconds(clock)).catch(onUnstored);
    await (await usedShards())?.map(signal && { signal }).catch(() => undefined);
  };
  const fetchProof = async (given: Parameters<Agent["drlProof"]>[0], fetching?: Fetching): Promise<Uint8Array> => {
    const { index = provisioning.index, algorithm = COSE_ALG.bls, graceSeconds, signal } = given ?? {};
    await mesh.ensureCurrent([], signal);
    const read = (body: Uint8Array): Uint8Array => readers.proof(body, index, algorithm, graceSeconds);
    const proof = await fetched(() => mesh.fetch(proofPath(index, algorithm), read, signal, fetching));
    try {
      checkNotRevoked(decodeDrlProof(proof), index);
    } catch (error) {
      // Replace the error's advice, which is written for verifiers, when this device itself is revoked.
      if (index !== provisioning.index || !(error instanceof Refusal) || error.code !== "revoked") throw error;
      await noteListing(signal);
      const advice =
        "A revocation is permanent: the device has to be registered again. A hold ends when the fleet's registrar releases it or, after a failed or missed attestation, with a repair and `swarmkeep device renew`.";
      throw new Refusal("revoked", error.message, { advice, cause: error });
    }
    if (index !== provisioning.index) return proof;
    if (store.isShared !== true) await clearListing(listingPath, decodeDrlProof(proof).head.issued);
    const newest = newerProof(proof, await store.proof().catch(() => undefined), read);
    if (newest === proof) await store.saveProof(proof).catch(onUnstored);
    return newest;
  };
  /** Fetches the device's own proof with a member's news, and returns whether the device is listed. */
  const askStanding = async (signal: AbortSignal | undefined): Promise<boolean> => {
    const algorithm = (await certificate())?.algorithm ?? COSE_ALG.bls;
    const isListed = (fetching: Fetching): Promise<boolean> =>
      fetchProof({ algorithm, ...(signal && { signal }) }, fetching).then(
        () => false,
        (error: unknown) => (error instanceof Refusal && error.code === "revoked") || Promise.reject(error),
      );
    return news.alongWith(isListed, signal);
  };
  const byNews = async (oldest: number, signal?: AbortSignal): Promise<boolean> => {
    if (mesh.trust.committee === undefined) return false;
    // One request more than f + 1 may go to a former member, which sends the new committee's list.
    for (let left = mesh.quorum.f + 2; !news.isDoubted && news.since <= oldest; left--) {
      if (left === 0) return false;
      try {
        await askStanding(AbortSignal.any([uplink.timeout(NEWS_MILLISECONDS), ...(signal ? [signal] : [])]));
      } catch {
        signal?.throwIfAborted();
        return false;
      }
    }
    if (news.isDoubted) return false;
    await mesh.followRoots(signal);
    // The only honest member of these may have announced a policy, and it takes f + 1 to act on one.
    if (await needsAttestation(decodeCertificate(await needCertificate()), 0)) return false;
    return !(await hasDataAhead({ ...context, marks, twins: agent.twins }));
  };
  const obtain = async (terms: IssuanceOptions): Promise<Uint8Array> => {
    try {
      return await clock.repeating(() => obtainCertificate(context, terms));
    } catch (error) {
      if (error instanceof SwarmkeepError && error.code === "revoked") await noteListing(terms.signal);
      if (!(error instanceof SwarmkeepError) || !TO_BE_JUDGED.has(error.code)) throw error;
      const { obtainAttestedCertificate } = await import("./attestation/attested-issuance.js");
      return obtainAttestedCertificate(context, terms, error, await judging(terms.signal));
    }
  };
  const judging = async (signal: AbortSignal | undefined): Promise<Judging> => {
    const { Boots } = await import("./attestation/boots.js");
    const boots = new Boots(store, await (options.bootId?.() ?? ownIdentity().then(({ boot }) => boot)));
    return { signer: keystore.identity, evidence: agent.evidence, head: () => agent.head(signal), boots };
  };
  /** Returns when to call it again. Members announce a policy with their time, so a device without one sends nothing. */
  const attestBoot = async (signal: AbortSignal | undefined): Promise<number> => {
    if (agent.trust?.committee === undefined || !announcedPolicy.isAnnounced(mesh.quorum.f)) return Infinity;
    const machine = await judging(signal);
    return machine.boots.attestIfDue(seconds(clock), {
      async fails(digest) {
        const { failsFleetPolicy } = await import("./attestation/own-appraisal.js");
        const { key } = decodeCertificate(await needCertificate());
        return failsFleetPolicy(context, { digest, evidence: agent.evidence, key, signal });
      },
      async attest(policy) {
        const { attestAgain } = await import("./attestation/attested-issuance.js");
        const current = await needCertificate();
        const signer = await keystore.find(decodeCertificate(current).key);
        const subject = { signer, certified: signer, current, attempts: DEFAULT_ATTEMPTS, signal };
        await clock.repeating(() => attestAgain(context, subject, machine, policy));
      },
    });
  };
  const finish = async (terms: IssuanceOptions, signal: AbortSignal | undefined): Promise<Certificate> => {
    const issued = decodeCertificate(await obtainWithOwnNames(offeredNames, () => mesh.quorum.f, terms, obtain));
    announcedPolicy.forget();
    await keystore.keepOnly([issued.key]);
    if (provisioning.firstBoot === true) await keystore.keepCode?.(undefined);
    await clearListing(listingPath, Infinity);
    await defaultIssuer.storeAgreed(mesh.quorum.f);
    if (terms.x509.want === "none") return issued;
    await keepAuthority(store, mesh, checks.device, seconds(clock), signal);
    await followCompany(context, signal);
    return issued;
  };

  let lastIssuance: Promise<unknown> = Promise.resolve();
  /** Runs one issuance at a time, since each erases all keys but its own. A call that waits can be aborted. */
  const inTurn =
    <Options extends CertificateOptions>(issue: (given?: Options) => Promise<Certificate>) =>
    (given?: Options): Promise<Certificate> => {
      const previous = lastIssuance;
      const issued = untilAborted(previous, given?.signal).then(() => issue(given));
      lastIssuance = issued.catch(() => previous);
      return issued;
    };

  let hasReadTlsFiles = false;
  /** Scheduled renewals omit the X.509 form if the device neither has nor awaits one, and no part of this program has looked for one. */
  const usesX509 = async (): Promise<boolean> =>
    hasReadTlsFiles ||
    ((await store.pemFile("certificate")) ?? (await store.pemFile("chain")) ?? (await postponedX509(store))) !==
      undefined;
  const awaitX509 = async (signal: AbortSignal | undefined): Promise<void> => {
    if ((await postponedX509(store)) !== undefined) await awaitCertification(signal);
  };

  /**
   * A re-key ends the P-256 issuer without a transition period, and the next one signs only twins of the new keys'
   * certificates. A renewal gives such a certificate once the root has certified those keys.
   */
  const hasLostTwin = async ({ generation }: Certificate): Promise<boolean> =>
    mesh.hasTrust &&
    generation < mesh.trust.generation &&
    (await readIfPresent(store.folder.file("twin.pem"))) !== undefined &&
    (await certifiedGeneration(store)) === mesh.trust.generation;

  /** @param f the number of members whose announcements alone do not count */
  async function needsAttestation(current: Certificate, f = mesh.quorum.f): Promise<boolean> {
    if (!announcedPolicy.isAnnounced(f)) return false;
    if (announcedPolicy.outdates(current, f)) return true;
    const { hasFailedLast } = await import("./attestation/attested-issuance.js");
    return hasFailedLast(context);
  }

  let twins: DeviceTwins | undefined;
  let anonymous: AnonymousCredentials | undefined;
  const agent: Agent = {
    provisioning,
    get trust() {
      return mesh.hasTrust ? mesh.trust : undefined;
    },
    certificate,
    adoptBundle: (bundle, recovered) => mesh.adopt(bundle, recovered),
    refreshBundle: (validators, signal, recovered) => mesh.refresh(validators, signal, recovered),

    async followToken(pins, signal) {
      const { followToken } = await import("./joining/token-trust.js");
      return followToken(context, pins, signal);
    },

    enrol: inTurn(async (given = {}) => {
      finalEnrolment(store.provisioning);
      const proof = await enrolmentProof(provisioning, keystore);
      const messages = Number(given.algorithm === COSE_ALG.eddsa) + Number(given.x509 !== false);
      await mesh.ensureCurrent(given.validators, given.signal, messages);
      const { csr } = given;
      const keys = await keyToEnrol(options, given);
      const isNamed = given.x509 === false || given.names !== undefined;
      const asked = isNamed
        ? []
        : csr === undefined
          ? await storedNames(store, given.scope ?? provisioning.scope)
          : namesIn(csr, { ...provisioning, scope: given.scope ?? provisioning.scope });
      const terms = { kind: "enrol", ...proof, ...keys, current: undefined } as const;
      return finish({ ...terms, x509: x509Options(given, asked), ...common(given) }, given.signal);
    }),

    renew: inTurn(async (given = {}) => {
      const current = await needCertificate();
      await mesh.ensureCurrent([], given.signal);
      const was = decodeCertificate(current);
      const signer = await keystore.find(was.key);
      const certified =
        given.newKey === undefined
          ? ((await hardwareKey(keystore)) ?? signer)
          : await newKeyFor(options, "renew", given.newKey);
      const { joinMethod } = provisioning;
      const terms = { kind: "renew", signer, certified, joinMethod, csr: undefined, current } as const;
      const x509 = x509Options(given, await storedNames(store, given.scope ?? was.scope));
      return finish({ ...terms, x509, ...common(given, was) }, given.signal);
    }),

    async renewalTime() {
      const current = await certificate();
      if (current === undefined) return seconds(clock);
      const isOutdated = agent.trust?.committee !== undefined && (await needsAttestation(current));
      if (isOutdated || (await hasLostTwin(current)) || (await isX509Due(store, current.generation)))
        return current.notBefore;
      return Math.min(
        dueTime(current, agent.trust, jitter),
        await companyRenewalTime(store, current.notBefore, jitter),
      );
    },

    now: () => seconds(clock),
    ...renewalSchedule(
      () => agent,
      clock,
      { byQuorum, byNews, news },
      { usesX509, awaitX509 },
      (signal) => proofs.keep(agent, signal),
      shards.keepKey,
      attestBoot,
    ),

    async revoke(nameOrNumber, given = {}) {
      const reason = revocationReason(nameOrNumber);
      await mesh.ensureCurrent([], given.signal);
      const current = await store.certificate();
      const certified = current && { certificate: current, key: await keystore.find(decodeCertificate(current).key) };
      const { attempts = DEFAULT_ATTEMPTS, signal } = given;
      const request = { certified, manifestKey: keystore.identity, reason, attempts, signal };
      await clock.repeating(() => revokeSelf(context, request));
      await recordListing(listingPath, "revoked");
      await (await usedShards())?.erase();
    },

    async stand(account, given = {}) {
      const certificate = await needCertificate();
      await mesh.ensureCurrent([], given.signal);
      const signer = await keystore.find(decodeCertificate(certificate).key);
      const { attempts = DEFAULT_ATTEMPTS, signal } = given;
      return obtainAdmission(context, { account, signer, certificate, attempts, signal });
    },

    async head(signal) {
      await mesh.ensureCurrent([], signal);
      return fetched(() => mesh.fetch(CA_PATH.drlHead, readers.head, signal));
    },

    async crl(signal, { followsStanding = false } = {}) {
      await mesh.ensureCurrent([], signal);
      const [{ heads }, mark] = [marks, newestCrl.value];
      const readStored = (): Promise<Uint8Array | undefined> => marks.crl().catch(() => undefined);
      const stored = await readStored();
      // Ignore a stored CRL that is dated after the newest one seen. It may be damaged, and members would reject the
      // request.
      const known = stored && splitList(stored).issued <= newestCrl.value ? stored : undefined;
      const rare = followsStanding ? { seat: news.lastSeat } : undefined;
      const served = await fetched(() => lists.newest(known, readers.crl, signal, rare));
      const { issued } = splitList(served);
      const newest = await keepingCrl.run(async () => {
        if (issued < newestCrl.value || heads !== marks.heads) return undefined;
        const first = readers.firstOfHead(newestCrl.value === mark ? known : await readStored(), served);
        return heads === marks.heads && (await marks.keepCrl(first, issued)) ? first : undefined;
      });
      // A concurrent call has meanwhile stored a newer CRL or accepted a recovery, so start again.
      if (newest === undefined) return agent.crl(signal);
      // Ignore a failure to update the roots, so that the new CRL still takes effect. The next call tries again.
      await followRoots(signal).catch(() => signal?.throwIfAborted());
      return newest;
    },

    async checkStanding(signal) {
      const isListed = await askStanding(signal);
      await followRoots(signal);
      if (!isListed) await shards.keepKey(signal);
      return { isListed };
    },

    watchCrl: (signal, onNews) => lists.watch(readers.crl, random, onNews, signal),

    storedCrl: () => marks.crl(newestCrl.value),

    tlsFiles() {
      hasReadTlsFiles = true;
      return readTlsFiles(context);
    },

    defaultIssuer: () => defaultIssuer.name(),

    async twins() {
      const { DeviceTwins } = await import("./certificates/device-twins.js");
      return (twins ??= new DeviceTwins(context));
    },

    drlProof: (given) => fetchProof(given),

    async prove(challenge, { audience, fresh = true, graceSeconds, signal } = {}) {
      const { encoded, key, algorithm } = await validCertificate();
      const drlProof =
        (fresh ? undefined : await storedProof(algorithm, proofMargin)) ??
        (await ownProof(algorithm, graceSeconds, signal));
      await proofs.noteUse(drlProof).catch(onUnstored);
      const holder = await keystore.find(key);
      return makePresentation({
        certificate: encoded,
        drlProof,
        challenge,
        audience: audience ?? "",
        key,
        externalAad: mesh.trust.externalAad,
        sign: (message) => holder.sign(message),
      });
    },

    async signMessage(content, { audience, offline = false, graceSeconds = 0, signal }) {
      const { encoded, key, algorithm } = await validCertificate();
      const drlProof = offline
        ? await storedProof(algorithm, () => -graceSeconds)
        : ((await reusableProof(algorithm, renewalMargin)) ?? (await ownProof(algorithm, graceSeconds, signal)));
      await proofs.noteUse(drlProof).catch(onUnstored);
      const holder = await keystore.find(key);
      return signMessage({
        content,
        audience,
        signedAt: seconds(clock),
        id: randomBytes(MESSAGE_ID_LENGTH),
        certificate: encoded,
        drlProof,
        externalAad: mesh.trust.externalAad,
        sign: (message) => holder.sign(message),
      });
    },

    async evidence() {
      if (options.evidence === undefined) {
        throw new SwarmkeepError("this program does not know how to collect evidence of its machine", {
          kind: "usage",
          code: "no-evidence",
          advice: "Open the device with `openDevice`, or give `createAgent` the option `evidence`.",
        });
      }
      const { activated } = await import("./attestation/activation.js");
      return options.evidence((wanted, signal) =>
        activated(context, { ...wanted, attempts: DEFAULT_ATTEMPTS, signal }),
      );
    },

    async attest(source, { policy: given, attempts = DEFAULT_ATTEMPTS, signal } = {}) {
      const { obtainRecord } = await import("./attestation/attestation.js");
      const { encodePolicy } = await import("../attestation/evidence/policy.js");
      const { parsePolicyFile } = await import("../attestation/evidence/policy-file.js");
      const certificate = await needCertificate();
      const file = given ?? (await store.attestationPolicy());
      const { policyOfRecord } = await import("./attestation/attested-issuance.js");
      const policy =
        file === undefined
          ? await policyOfRecord(context, signal)
          : encodePolicy(parsePolicyFile(file, "the appraisal policy"));
      const signer = await keystore.find(decodeCertificate(certificate).key);
      const head = (): Promise<SignedDrlHead> => agent.head(signal);
      const subject = { signer, identity: certificate, key: signer.key };
      const record = await obtainRecord(context, { source, policy, head, ...subject, attempts, signal });
      if (given !== undefined) await store.saveAttestationPolicy(given);
      await store.saveAttestation(record.encoded);
      return record;
    },

    async disclose(names, { attempts = DEFAULT_ATTEMPTS, signal } = {}) {
      const { discloseClaims } = await import("./attestation/disclosure.js");
      return discloseClaims(context, { names, source: (await agent.evidence()).source, attempts, signal });
    },

    async anonymous() {
      const { createAnonymousCredentials } = await import("./attestation/anonymous.js");
      const attest = async (signal?: AbortSignal): Promise<unknown> =>
        agent.attest((await agent.evidence()).source, signal && { signal });
      return (anonymous ??= createAnonymousCredentials({ ...context, keystore, attest }));
    },

    shards: shards.methods,

    async serveNeighbours(given, signal) {
      const { serveNeighbours } = await import("./nearby/neighbour.js");
      await serveNeighbours({ ...context, readers, own: nearby?.own }, given, signal);
    },

    async close() {
      await shards.close();
      clock.close();
      mesh.close();
      keystore.close();
      await store.close();
    },
  };
  return agent;
}
