/**
 * Requests a certificate from the swarm (docs/protocol.md, section 7). The certificate's fields are stored before the
 * first request, so that an interrupted device repeats exactly the same request: validators sign no other certificate
 * for the same serial.
 */
import {
  type Certificate,
  certificatePayload,
  certificateSerial,
  certificateToSign,
  decodeCertificate,
  encodeCertificate,
  verifyCertificate,
} from "../../core/certificate.js";
import {
  type IssuanceRequest,
  REQUEST_KIND,
  certifiedKeyProof,
  requestedCertificate,
  signRequest,
} from "../../core/request.js";
import { isSameKey } from "../../../base/encoding/same-key.js";
import { meshAuthority, signedBySwarm } from "../../core/x509/x509-authority.js";
import { deviceCertificateToSign, splitNames, verifyDeviceCertificate } from "../../core/x509/x509-leaf.js";
import { equalBytes } from "../../../base/crypto/bytes.js";
import { coseStatementDigest } from "../../../committee/core/evidence.js";
import { GatherError } from "../../../committee/core/gather.js";
import { type Clock, seconds } from "../../../base/runtime/clock.js";
import { COSE_ALG, type GroupAlgorithm, JOIN_METHOD } from "../../../base/statements/cose.js";
import type { DeviceIdentity } from "./identity.js";
import type { Mesh } from "./mesh.js";
import { JOIN_METHOD_BITS, type JoinMethod } from "./provisioning.js";
import { Patience } from "./patience.js";
import { isCrowded, isOutdated, isOverloaded, judgeFailures } from "./refusals.js";
import type { DeviceStore, PendingRequest } from "./store.js";
import { type SigningChecks, signIssuance } from "./swarm-signing.js";
import { keepX509 } from "./x509-files.js";

/**
 * `wanted`: if the fleet's policy allows it; `needed`: fail without it; `names` as in the request, strictly ascending.
 */
export type X509Options =
  { readonly want: "none" } | { readonly want: "wanted" | "needed"; readonly names: readonly string[] };

/** The requested certificate, and the keys that request it. */
export interface IssuanceOptions {
  readonly kind: PendingRequest["kind"];
  /** The manifest key for an enrolment, the current certificate's key for a renewal. */
  readonly signer: DeviceIdentity;
  /** The key to certify. */
  readonly certified: DeviceIdentity;
  readonly algorithm: GroupAlgorithm;
  readonly scope: string;
  readonly lifetimeSeconds: number;
  /** For an enrolment. */
  readonly joinMethod: JoinMethod;
  /** PKCS#10 by the certified key, DER. */
  readonly csr: Uint8Array | undefined;
  /** The certificate to renew. */
  readonly current: Uint8Array | undefined;
  /** A record about the key to certify, if the fleet requires one. */
  readonly attestation?: Uint8Array | undefined;
  /** The X.509 certificate to request in addition to the compact form. */
  readonly x509: X509Options;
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
}

/**
 * Seconds for which a stored request is repeated, while validators accept its notBefore (60 s of skew, less a margin).
 */
const REUSE_SECONDS = 40;

/**
 * Number of consecutive rounds in which at most f members report that a serial is taken before the next one is
 * requested. These members may lie, and each skipped serial reduces the fleet's quota; the missing members may be back
 * by then.
 */
const BLOCKED_ROUNDS = 3;

/** Signatures of the swarm. */
interface Issued {
  readonly certificate: Uint8Array;
  /** DER. */
  readonly x509: Uint8Array | undefined;
}

/** Code for fleets whose certificates would make revocation lists too long (section 8.1). */
const X509_NOT_OFFERED = "x509-not-offered";

/**
 * Repeats the request until there is a certificate, stores it in both forms, and returns the compact one.
 * @throws SwarmkeepError of kind `refused` with the validators' reason, or `too-few-validators`; the signal's reason
 */
export async function obtainCertificate(context: IssuanceContext, options: IssuanceOptions): Promise<Uint8Array> {
  const { store, mesh, checks, clock, random } = context;
  const { signal } = options;
  await mesh.untilRested(mesh.quorum.t, signal);
  let request = await plan(context, options);
  const patience = new Patience(options.attempts, random);
  let blocked = 0;
  /** A request that more than f members have signed while others were overloaded. Other times would cost its serial. */
  let begun: PendingRequest | undefined;
  let wasCrowded = false;
  for (;;) {
    signal?.throwIfAborted();
    await store.savePendingRequest(request);
    try {
      const { certificate, x509 } = await ask(context, options, request);
      verifyCertificate(certificate, mesh.trust, seconds(clock), checks);
      if (x509 !== undefined) verifyDeviceCertificate(x509, mesh.trust, seconds(clock), checks.device);
      const isByFrost = x509 !== undefined || request.algorithm === COSE_ALG.eddsa;
      await Promise.all([keepX509(store, x509), isByFrost ? mesh.saveAhead() : undefined]);
      await store.saveCertificate(certificate);
      return certificate;
    } catch (error) {
      if (!(error instanceof GatherError)) throw error;
      const verdict = judgeFailures(error, mesh.quorum, request.k);
      const isPutOff = verdict.next === "try-again" && isCrowded(error);
      wasCrowded ||= isPutOff;
      if (isPutOff && error.good > mesh.quorum.f) begun = request;
      if (request === begun && !isPutOff && isOutdated(error)) {
        // Members of the releases accept no late repeat.
        request = freshTimes(context, options, request);
        continue;
      }
      if (verdict.next === "give-up") {
        const canDoWithout = verdict.error.code === X509_NOT_OFFERED && options.x509.want === "wanted";
        if (!canDoWithout || request.x509Names === undefined) throw verdict.error;
        request = { ...request, x509Names: undefined };
      } else if (verdict.next === "serial") request = { ...freshTimes(context, options, request), k: verdict.k };
      else if (verdict.next === "period")
        request = { ...freshTimes(context, options, request), ...startOf(context, verdict.period) };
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
        // Before the times are chosen. Members that have signed earlier ones can be replaced by those that still rest.
        await mesh.untilRested(wasCrowded && verdict.isBlocked ? mesh.quorum.n : mesh.quorum.t, signal);
      }
    }
    if (request !== begun && !isFresh(context, request)) request = freshTimes(context, options, request);
  }
}

function isFresh({ clock }: IssuanceContext, { notBefore, expires }: PendingRequest): boolean {
  // Not a certificate that has used up half of its lifetime.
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
  // Also for another enrolment, since a used serial costs a round. It replaces a damaged certificate.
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

/** One round with the committee: a single exchange with each member for BLS, two for FROST. */
async function ask(context: IssuanceContext, options: IssuanceOptions, pending: PendingRequest): Promise<Issued> {
  const { store, mesh, checks } = context;
  const { meshId, enrolment } = store.provisioning;
  const { externalAad, generation } = mesh.trust;
  const { signer, signal } = options;
  const unbound = await requestOf(context, options, pending);
  const renewed: Certificate | undefined =
    options.current === undefined ? undefined : decodeCertificate(options.current);
  const deviceClass = renewed?.deviceClass ?? enrolment.deviceClass;
  const fields = requestedCertificate(unbound, { meshId, generation, deviceClass });
  const payload = certificatePayload(fields);
  const message = certificateToSign(pending.algorithm, externalAad, payload);
  const { algorithm, x509Names } = pending;
  const { requested, ownNames } = splitNames(x509Names ?? []);
  const tbs = x509Names && deviceCertificateToSign({ ...fields, ownNames }, requested, meshAuthority(mesh.trust));
  const signatures = await signIssuance(
    mesh,
    {
      compact: { algorithm, message, digest: coseStatementDigest(message) },
      x509: tbs && { message: tbs, digest: coseStatementDigest(tbs) },
      body: (channelBinding) => signRequest({ ...unbound, channelBinding }, signer, externalAad),
      as: options.kind === "renew" ? "itself" : "anyone",
      signal,
    },
    checks,
  );
  return {
    certificate: encodeCertificate(algorithm, payload, signatures.compact),
    x509: tbs && signedBySwarm(tbs, signatures.x509 as Uint8Array),
  };
}

/** The request without the channel binding, which differs for each connection. */
async function requestOf(
  { store }: IssuanceContext,
  options: IssuanceOptions,
  pending: PendingRequest,
): Promise<IssuanceRequest> {
  const { meshId, index, enrolment } = store.provisioning;
  const { signer, certified, csr, attestation } = options;
  const { period, k, notBefore, expires, scope, algorithm, key, x509Names } = pending;
  const needsProof = csr === undefined && !isSameKey(signer.key, certified.key);
  const keyProof = needsProof ? await certified.sign(certifiedKeyProof(meshId, index, key)) : undefined;
  const channelBinding = new Uint8Array(32);
  // The fleet may demand the pre-shared key as well.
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
    attestation,
  };
  return options.current === undefined
    ? { kind: REQUEST_KIND.enrol, ...fields, enrolment, joinMethod }
    : { kind: REQUEST_KIND.renew, ...fields, certificate: options.current };
}
