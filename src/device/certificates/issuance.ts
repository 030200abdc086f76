/**
 * Requests a certificate from the swarm (docs/protocol/certificates.md, section 3). The certificate's fields are stored
 * before the first request, so that an interrupted device repeats exactly the same request: validators sign no other
 * certificate for the same serial.
 */
import {
  type Certificate,
  certificatePayload,
  certificateSerial,
  certificateToSign,
  decodeCertificate,
  encodeCertificate,
  verifyCertificate,
} from "../../ca/core/certificate.js";
import { makeCertificateRequest } from "../../ca/core/x509/csr-proofs.js";
import {
  type IssuanceRequest,
  REQUEST_KIND,
  certifiedKeyProof,
  requestProofToSign,
  requestedCertificate,
  signRequest,
} from "../../ca/core/request.js";
import type { CommitteeMember } from "../../ca/core/committee-list.js";
import { type DeviceProfile, profileHash } from "../../ca/core/profiles/profile.js";
import type { DeviceKey } from "../../base/encoding/cose-key.js";
import { isSameKey } from "../../base/encoding/same-key.js";
import { meshAuthority, signedBySwarm } from "../../ca/core/x509/x509-authority.js";
import { deviceCertificateToSign, splitNames, verifyDeviceCertificate } from "../../ca/core/x509/x509-leaf.js";
import { equalBytes } from "../../base/crypto/bytes.js";
import { coseStatementDigest } from "../../committee/core/evidence.js";
import { GatherError } from "../../committee/core/gather.js";
import { type Feature, askVersions, membersOutdated } from "../../committee/core/member-version.js";
import { type Clock, seconds } from "../../base/runtime/clock.js";
import { COSE_ALG, type GroupAlgorithm, JOIN_METHOD } from "../../base/statements/cose.js";
import type { DeviceIdentity } from "../../ca/client/provisioning/identity.js";
import type { Mesh } from "../mesh/mesh.js";
import { JOIN_METHOD_BITS, type JoinMethod } from "../../ca/client/provisioning/provisioning.js";
import { Patience } from "../mesh/patience.js";
import { isCrowded, isOutdated, isOverloaded, judgeFailures } from "../mesh/refusals.js";
import type { DeviceStore, PendingRequest } from "../store.js";
import {
  type SigningChecks,
  signIssuance,
  type IssuanceSigning,
  type IssuedSignatures,
} from "../mesh/swarm-signing.js";
import { type PostponedX509, certifiedGeneration, savePostponedX509 } from "./postponed-x509.js";
import { hasX509For, keepX509 } from "./x509-files.js";
import { obtainOnCorrectedTerms } from "./corrected-terms.js";
import { type Coordinated, renewThroughOneMember } from "./relayed-renewal.js";
import type { IssuerName } from "../../ca/core/issuer-name.js";

/**
 * Whether to request the X.509 form: `wanted` if the fleet's policy allows it, `needed` to fail otherwise. `names` must
 * be sorted and distinct.
 */
export type X509Options =
  { readonly want: "none" } | { readonly want: "wanted" | "needed"; readonly names: readonly string[] };

/** The requested certificate, and the keys that request it. */
export interface IssuanceOptions {
  readonly kind: PendingRequest["kind"];
  /** The manifest key for an enrolment, the current certificate's key for a renewal. */
  readonly signer: DeviceIdentity;
  /** Set if `signer` is the key of a code for the first boot. */
  readonly ticket?: string | undefined;
  /** The key to certify. */
  readonly certified: DeviceIdentity;
  readonly algorithm: GroupAlgorithm;
  readonly scope: string;
  readonly lifetimeSeconds: number;
  /** The join method, which only an enrolment uses. */
  readonly joinMethod: JoinMethod;
  /** PKCS#10 by the certified key, DER. */
  readonly csr: Uint8Array | undefined;
  /** The certificate to renew. */
  readonly current: Uint8Array | undefined;
  /** An attestation record for the key to certify, if the fleet requires one. */
  readonly attestation?: Uint8Array | undefined;
  /** The longest lifetime that this record permits, in seconds. */
  readonly attestedSeconds?: number | undefined;
  /** The X.509 certificate to request in addition to the compact form. */
  readonly x509: X509Options;
  /** The common name and the profile of the X.509 form, which `obtainCertificate` finds out by itself. */
  readonly commonName?: string | undefined;
  readonly profile?: DeviceProfile | undefined;
  /** Number of rounds with too few valid answers before it gives up. */
  readonly attempts: number;
  readonly signal: AbortSignal | undefined;
}

export interface IssuanceContext {
  readonly store: DeviceStore;
  readonly mesh: Mesh;
  readonly checks: SigningChecks;
  readonly clock: Clock;
  readonly random: () => number;
  /** Called with the key of a new certificate, before any form of it is stored. */
  readonly onIssued?: ((key: DeviceKey) => Promise<void>) | undefined;
  /** The settings that members have announced to the device. A renewal through one member needs them. */
  readonly announced?: {
    readonly issuer: { name(): Promise<IssuerName> };
    readonly names: { stored(): Promise<string[]>; confirmStored(): void };
  };
}

/**
 * Seconds for which a stored request is repeated, while validators accept its notBefore (60 s of skew, less a margin).
 */
const REUSE_SECONDS = 40;

/**
 * If at most f members report the serial as taken, retry it for this many rounds before using the next serial. Those
 * members may be lying, each skipped serial consumes quota, and unreachable members may return meanwhile.
 */
const BLOCKED_ROUNDS = 3;

/** The signed forms of a certificate. */
interface Issued {
  readonly certificate: Uint8Array;
  /** The X.509 form, DER. */
  readonly x509: Uint8Array | undefined;
  /** The coordinator, if it has reported a later committee than the one in the device's list. */
  readonly withNewCommittee: CommitteeMember | undefined;
}

/**
 * Code for fleets whose certificates would make revocation lists too long (docs/protocol/certificates.md, section 4.1).
 */
const X509_NOT_OFFERED = "x509-not-offered";

/** There is no fallback to a proof that earlier members accept, since a thief of the code could reuse that. */
const REQUEST_PROOF: Feature = { purpose: "to enrol this agent with a token or code", since: "0.8.0" };

/**
 * Repeats the request until there is a certificate, stores it in both forms, and returns the compact one.
 * @throws SwarmkeepError of kind `refused` with the validators' reason, or `too-few-validators`; the signal's reason
 */
export function obtainCertificate(context: IssuanceContext, options: IssuanceOptions): Promise<Uint8Array> {
  return obtainOnCorrectedTerms(context, options, (terms) => repeatRequest(context, { ...options, ...terms }));
}

async function repeatRequest(context: IssuanceContext, options: IssuanceOptions): Promise<Uint8Array> {
  const { store, mesh, checks, clock, random } = context;
  const { signal } = options;
  await mesh.untilRested(mesh.quorum.t, signal);
  let request = await plan(context, options);
  const patience = new Patience(options.attempts, random);
  let blocked = 0;
  /**
   * A request that more than f members have signed while others were overloaded. It is repeated unchanged, since new
   * times would need a new serial.
   */
  let begun: PendingRequest | undefined;
  let wasCrowded = false;
  /**
   * An error of the device's own key. The key signs inside each request, so its failure would otherwise be blamed on
   * the member.
   */
  let keyFailure: unknown;
  const watched = (identity: DeviceIdentity): DeviceIdentity => ({
    key: identity.key,
    async sign(message) {
      try {
        return await identity.sign(message);
      } catch (error) {
        keyFailure = error;
        throw error;
      }
    },
  });
  const keys = { signer: watched(options.signer), certified: watched(options.certified) };
  let postponed: PostponedX509 | undefined;
  let hasAged = false;
  let isDirect = options.kind !== "renew";
  /** A renewal goes through one member. Once that has failed, this and all further rounds ask the members directly. */
  const sign: Sign = async (signing) => {
    const relayed = isDirect ? undefined : await signRelayed(context, signing);
    if (relayed !== undefined) return relayed;
    if (keyFailure !== undefined) throw keyFailure;
    isDirect = true;
    return signIssuance(mesh, signing, checks);
  };
  for (;;) {
    signal?.throwIfAborted();
    await store.savePendingRequest(request);
    try {
      const { certificate, x509, withNewCommittee } = await ask(context, { ...options, ...keys }, request, sign);
      verifyCertificate(certificate, mesh.trust, seconds(clock), checks);
      if (x509 !== undefined) verifyDeviceCertificate(x509, mesh.trust, seconds(clock), checks.device);
      await context.onIssued?.(request.key);
      const isByFrost = x509 !== undefined || request.algorithm === COSE_ALG.eddsa;
      // A failure to update the bundle must not lose the certificate. A later answer of a member triggers the update
      // again.
      await updateBundle(mesh, withNewCommittee, signal).catch(() => undefined);
      // The chain needs the root's certificate for these keys, which may be newer than the stored bundle.
      if (x509 !== undefined && (await certifiedGeneration(store)) < mesh.trust.generation)
        await mesh.refresh([], signal).catch(() => undefined);
      const keepsPrevious = postponed !== undefined && (await hasX509For(store, request.key, request.scope));
      if (postponed !== undefined) await savePostponedX509(store, postponed);
      await Promise.all([
        keepsPrevious ? undefined : keepX509(store, x509, mesh.trust),
        isByFrost && isDirect ? mesh.saveAhead() : undefined,
      ]);
      if (postponed === undefined) await savePostponedX509(store, undefined);
      await store.saveCertificate(certificate);
      return certificate;
    } catch (error) {
      if (!(error instanceof GatherError)) throw error;
      if (keyFailure !== undefined) throw keyFailure;
      const verdict = judgeFailures(error, mesh.quorum, request.k);
      const isPutOff = verdict.next === "try-again" && isCrowded(error);
      wasCrowded ||= isPutOff;
      if (isPutOff && error.good > mesh.quorum.f) begun = request;
      if (request === begun && !isPutOff && isOutdated(error)) {
        // Members refuse a late repeat if too few others confirm it, or if half of its lifetime is over.
        request = freshTimes(context, options, request);
        continue;
      }
      if (verdict.next === "give-up" && isOutdated(error) && !isFresh(context, request) && !hasAged) {
        // The request's start time became too old during slow TLS handshakes. Retry once with fresh times, over the
        // connections that are now open.
        hasAged = true;
        request = freshTimes(context, options, request);
        continue;
      }
      if (verdict.next === "give-up") {
        if (options.ticket !== undefined && verdict.error.code === "malformed")
          throw (await outdatedMembers(mesh, signal)) ?? verdict.error;
        const isUncertified = verdict.error.details["uncertified"] !== undefined;
        const canDoWithout =
          (isUncertified || verdict.error.code === X509_NOT_OFFERED) && options.x509.want === "wanted";
        if (!canDoWithout || request.x509Names === undefined) throw verdict.error;
        // These members lag behind the device's bundle, and the renewal can wait: a later attempt gets both forms.
        const canWait = verdict.error.code !== X509_NOT_OFFERED;
        if (canWait && (await certifiedGeneration(store)) === mesh.trust.generation) throw verdict.error;
        if (isUncertified) postponed = { names: request.x509Names };
        request = { ...request, x509Names: undefined };
      } else if (verdict.next === "serial") request = { ...freshTimes(context, options, request), k: verdict.k };
      else if (verdict.next === "period")
        request = { ...freshTimes(context, options, request), ...startOf(context, verdict.period, options.current) };
      else {
        // With a newer committee list, endpoints, pins or shares may have changed: try again immediately.
        // The word of at most f members that they are overloaded does not explain why others failed.
        const overloaded = error.failures.filter((one) => isOverloaded(one.error)).length;
        const isNewer = (!isPutOff || overloaded <= mesh.quorum.f) && (await mesh.refresh([], signal));
        blocked = verdict.isBlocked ? blocked + 1 : 0;
        if (blocked === BLOCKED_ROUNDS) {
          request = { ...freshTimes(context, options, request), k: request.k + 1 };
          blocked = 0;
        }
        const wait = patience.after(error, isNewer);
        if (wait > 0) await clock.sleep(wait, signal);
        // Wait out Retry-After before choosing new validity times. Members that have signed this serial with the
        // earlier times will refuse the new ones, so a quorum may then need all the others: wait for every member.
        await mesh.untilRested(wasCrowded && verdict.isBlocked ? mesh.quorum.n : mesh.quorum.t, signal);
      }
    }
    if (request !== begun && !isFresh(context, request)) request = freshTimes(context, options, request);
  }
}

/** Returns the error that names the members which do not know `requestProof`, if there are any. */
async function outdatedMembers(mesh: Mesh, signal: AbortSignal | undefined): Promise<Error | undefined> {
  const versions = await askVersions({
    members: mesh.committee.members,
    client: (member) => ({ request: (request) => mesh.request(member, { ...request, ...(signal && { signal }) }) }),
  });
  return membersOutdated(REQUEST_PROOF, versions);
}

/** Takes a new committee from the coordinator that has reported it, or else from other members. */
async function updateBundle(mesh: Mesh, coordinator: CommitteeMember | undefined, signal?: AbortSignal): Promise<void> {
  if (coordinator === undefined) await mesh.followRoots(signal);
  else if (!(await mesh.refreshFrom(coordinator, signal, "itself"))) await mesh.refresh([], signal);
}

function isFresh({ clock }: IssuanceContext, { notBefore, expires }: PendingRequest): boolean {
  // A request is also stale once half of the certificate's lifetime has passed.
  return Math.abs(seconds(clock) - notBefore) <= Math.min(REUSE_SECONDS, (expires - notBefore) / 2);
}

function freshTimes(
  { clock }: IssuanceContext,
  { lifetimeSeconds }: IssuanceOptions,
  request: PendingRequest,
): PendingRequest {
  const notBefore = seconds(clock);
  return { ...request, notBefore, expires: notBefore + lifetimeSeconds };
}

/** Returns the stored request if it is for the same certificate, otherwise a new one. */
async function plan(context: IssuanceContext, options: IssuanceOptions): Promise<PendingRequest> {
  const { store, clock } = context;
  const { kind, scope, algorithm, lifetimeSeconds, certified } = options;
  const x509Names = options.x509.want === "none" ? undefined : options.x509.names;
  const stored = await store.pendingRequest();
  const now = seconds(clock);
  const period = Math.floor(now / store.provisioning.periodSeconds);
  const isSame =
    stored?.kind === kind &&
    stored.scope === scope &&
    stored.algorithm === algorithm &&
    stored.expires - stored.notBefore === lifetimeSeconds &&
    isSameKey(stored.key, certified.key) &&
    JSON.stringify(stored.x509Names) === JSON.stringify(x509Names) &&
    isFresh(context, stored);
  if (isSame) return stored;
  // Start after the stored certificate's serial even when enrolling again, which avoids a `serial-taken` refusal. A
  // damaged certificate is ignored.
  const last = options.current ?? (await store.certificate().catch(() => undefined));
  const start = startOf(context, period, last);
  const k = stored?.period === period ? Math.max(stored.k, start.k) : start.k;
  const expires = now + lifetimeSeconds;
  return { kind, period, k, notBefore: now, expires, scope, algorithm, key: certified.key, x509Names };
}

/** Number of serials of a period among which the current certificate is searched. */
const SERIALS_LOOKED_AT = 64;

/** The first k of a period that this device has not used, according to its current certificate. */
function startOf(
  { store }: IssuanceContext,
  period: number,
  current?: Uint8Array,
): { readonly period: number; readonly k: number } {
  if (current === undefined) return { period, k: 0 };
  const { meshId, index } = store.provisioning;
  const { serial } = decodeCertificate(current);
  for (let k = 0; k < SERIALS_LOOKED_AT; k++) {
    if (equalBytes(serial, certificateSerial({ meshId, index, period, k }))) return { period, k: k + 1 };
  }
  return { period, k: 0 };
}

/** Obtains the signatures for one request. A coordinator also reports its epoch. */
type Sign = (signing: IssuanceSigning) => Promise<IssuedSignatures & Partial<Coordinated>>;

async function signRelayed(
  { mesh, checks, announced }: IssuanceContext,
  signing: IssuanceSigning,
): ReturnType<typeof renewThroughOneMember> {
  if (announced === undefined) return undefined;
  const settings = {
    issuer: await announced.issuer.name(),
    names: signing.x509 === undefined ? [] : await announced.names.stored(),
    rootSequence: mesh.trust.roots?.sequence,
  };
  const signatures = await renewThroughOneMember(mesh, signing, settings, checks);
  if (signatures !== undefined) announced.names.confirmStored();
  return signatures;
}

/** Builds the requested forms of the certificate, and makes one attempt to have them signed. */
async function ask(
  context: IssuanceContext,
  options: IssuanceOptions,
  pending: PendingRequest,
  sign: Sign,
): Promise<Issued> {
  const { store, mesh } = context;
  const { meshId, enrolment } = store.provisioning;
  const { externalAad, generation } = mesh.trust;
  const { signer, certified, ticket, signal } = options;
  const unbound = await requestOf(context, options, pending);
  const renewed: Certificate | undefined =
    options.current === undefined ? undefined : decodeCertificate(options.current);
  const deviceClass = renewed?.deviceClass ?? enrolment.deviceClass;
  const fields = requestedCertificate(unbound, { meshId, generation, deviceClass });
  const payload = certificatePayload(fields);
  const message = certificateToSign(pending.algorithm, externalAad, payload);
  const { algorithm, x509Names } = pending;
  const { requested, ownNames } = splitNames(x509Names ?? []);
  const tbs =
    x509Names &&
    deviceCertificateToSign(
      { ...fields, ownNames, commonName: options.commonName },
      requested,
      meshAuthority(mesh.trust),
      options.profile,
    );
  async function body(channelBinding: Uint8Array): Promise<Uint8Array> {
    const request = { ...unbound, channelBinding };
    const requestProof = ticket === undefined ? undefined : await certified.sign(requestProofToSign(meshId, request));
    return signRequest({ ...request, requestProof }, signer, externalAad);
  }
  const signatures = await sign({
    compact: { algorithm, message, digest: coseStatementDigest(message) },
    x509: tbs && { message: tbs, digest: coseStatementDigest(tbs) },
    body,
    as: options.kind === "renew" ? "itself" : "anyone",
    signal,
  });
  return {
    certificate: encodeCertificate(algorithm, payload, signatures.compact),
    x509: tbs && signedBySwarm(tbs, signatures.x509 as Uint8Array),
    withNewCommittee: (signatures.epoch ?? 0) > mesh.committee.epoch ? signatures.coordinator : undefined,
  };
}

/** The request without the channel binding and `requestProof`, which differ for each connection. */
async function requestOf(
  { store }: IssuanceContext,
  options: IssuanceOptions,
  pending: PendingRequest,
): Promise<IssuanceRequest> {
  const { meshId, index, enrolment } = store.provisioning;
  const { signer, certified, attestation, ticket } = options;
  // Create the PKCS#10 request that the join method needs, since nobody supplies one when a device enrols again
  // unattended.
  const needsCsr = options.kind === "enrol" && options.joinMethod === "csr" && attestation === undefined;
  const ownCsr = () =>
    makeCertificateRequest({ commonName: String(index), key: certified.key }, (tbs) => certified.sign(tbs));
  // With a code, the agent sends no proof that is valid in another request: a thief of the code could reuse it.
  const csr = ticket === undefined ? (options.csr ?? (needsCsr ? await ownCsr() : undefined)) : undefined;
  const { period, k, notBefore, expires, scope, algorithm, key, x509Names } = pending;
  const needsProof = ticket === undefined && csr === undefined && !isSameKey(signer.key, certified.key);
  const keyProof = needsProof ? await certified.sign(certifiedKeyProof(meshId, index, key)) : undefined;
  const channelBinding = new Uint8Array(32);
  // A device with a pre-shared key keeps that join method, because its fleet may require the key in addition to
  // attestation.
  const isByAttestation = attestation !== undefined && options.joinMethod !== "pre-shared-key";
  const joinMethod = isByAttestation ? JOIN_METHOD.attestation : JOIN_METHOD_BITS[options.joinMethod];
  const fields = {
    index,
    period,
    k,
    notBefore,
    expires,
    scope,
    algorithm,
    key,
    channelBinding,
    csr,
    keyProof,
    x509Names,
    commonName: x509Names && options.commonName,
    profileHash: x509Names && options.profile && profileHash(options.profile),
    attestation,
  };
  const byCode = ticket !== undefined && { ticket, enrolment: { ...enrolment, key: signer.key } };
  return options.current === undefined
    ? { kind: REQUEST_KIND.enrol, ...fields, enrolment, joinMethod, ...byCode }
    : { kind: REQUEST_KIND.renew, ...fields, certificate: options.current };
}
