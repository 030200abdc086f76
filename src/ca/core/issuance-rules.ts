/**
 * Rules for signing certificates (docs/protocol/certificates.md, section 3), from a fleet's policy and the finalised
 * ledger. They apply to both forms of a request, the compact one (`issuance.ts`) and that of EST clients
 * (`est-issuance.ts`), and get the same `IssuanceContext` for both.
 */
import { bytesToHex } from "@noble/hashes/utils.js";

import { ATTESTATION_REASON, type AttestationRecord } from "./attestation-record.js";
import type { CertificateFields, SerialFields } from "./certificate.js";
import type { Enrolment } from "./request.js";
import type { CertifiedKey } from "../../base/encoding/certified-key.js";
import { isSameKey } from "../../base/encoding/same-key.js";
import { equalBytes } from "../../base/crypto/bytes.js";
import { CLOCK_SKEW_SECONDS, JOIN_METHOD } from "../../base/statements/cose.js";
import { type SwarmkeepError, deviceRevoked, refused } from "../../base/statements/errors.js";
import { scopeContains } from "../../base/statements/scope.js";
import { when } from "../../base/statements/time.js";
import { MAXIMUM_SERIALS_PER_DEVICE } from "../../base/statements/x509.js";
import { isX509Offered, serialsPerDevice } from "./crl.js";
import { type CrlTimes, periodAt, spanOf, tiersOf } from "./periods.js";

/** Limits of the certificates of one device or member. */
export interface TermLimits {
  /** Seconds. */
  readonly maximumLifetime: number;
  /** Certificates in one period. */
  readonly quota: number;
}

/** Limits that a fleet's registrar has set for its devices (docs/protocol/ledger.md, section 1.4). */
export interface FleetPolicy extends TermLimits {
  readonly scopes: readonly string[];
  /** Bits of `JOIN_METHOD`. */
  readonly joinMethods: number;
  /** Seconds after its expiry in which a certificate can be renewed. */
  readonly graceSeconds: number;
}

/** A fleet on the ledger, as far as its scopes are concerned. */
export interface ScopedFleet {
  readonly fleetId: bigint;
  readonly policy: Pick<FleetPolicy, "scopes">;
}

/** A device on the ledger. */
export interface RegisteredDevice {
  readonly fleetId: number;
  readonly batch: number;
  /** 32 bytes. */
  readonly manifestRoot: Uint8Array;
  readonly base: number;
  readonly count: number;
  readonly policy: FleetPolicy;
  /** SHA-256 of the appraisal policy that the fleet's machines have to satisfy, if there is one. */
  readonly appraisal?: Uint8Array | undefined;
}

/** The block time and period length against which a requested validity and serial are checked. */
export interface IssuanceTimes {
  /** Timestamp of the finalised block, in seconds since 1970. */
  readonly blockTime: number;
  readonly certificatePeriodSeconds: number;
  /**
   * Set for a late retry of a request. `notBefore` may then lie up to half of the lifetime in the past, and the period
   * may be over. The caller has to establish that an honest member signed the same bytes while those times were
   * current.
   */
  readonly isLateRepeat?: boolean;
}

/** Data of the finalised ledger for issuance. */
export interface IssuanceLedger extends IssuanceTimes, CrlTimes {
  /** The greatest age of the head in an attestation record. */
  readonly freshnessSeconds: number;
  /** Undefined for an index without a batch. */
  deviceAt(index: number): RegisteredDevice | undefined;
  /** Returns the fleets of all registrars. */
  readonly fleets: () => Iterable<ScopedFleet>;
  /** Whether the device is revoked or held. */
  isRevoked(index: number): boolean;
  /** Whether the device is held only because of a failed or missed attestation. */
  isUnattested?(index: number): boolean;
}

/** Identifies one certificate of a device in this mesh: members sign at most one TBS for it. */
export type DeviceSerial = Omit<SerialFields, "meshId">;

/** When a requested certificate is valid, and its serial. */
export interface RequestedSlot extends Omit<DeviceSerial, "index"> {
  /** Seconds since 1970. */
  readonly notBefore: number;
  readonly expires: number;
}

/** A certificate as a device requests it, in either form. */
export interface RequestedCertificate extends RequestedSlot, Pick<CertificateFields, "index" | "scope"> {
  readonly key: CertifiedKey;
  /** Whether the X.509 form is requested. */
  readonly isX509: boolean;
  /** The attestation record in the request, not verified yet; EST clients cannot send one. */
  readonly attestation?: Uint8Array | undefined;
}

/** The values that the rules use. */
export interface IssuanceContext {
  readonly request: RequestedCertificate;
  readonly device: RegisteredDevice;
  readonly ledger: IssuanceLedger;
  /** This validator's clock, seconds since 1970. */
  readonly now: number;
}

/** The placeholder for a request's period until the device is identified. No encoded request can contain this value. */
export const CURRENT_PERIOD = -1;

/**
 * Returns the context of a request. @throws the errors of `expectDevice`
 * @param request without `expires` for the longest lifetime that the fleet permits; its period may be `CURRENT_PERIOD`.
 */
export function issuanceContext(
  request: Omit<RequestedCertificate, "expires"> & Partial<Pick<RequestedCertificate, "expires">>,
  ledger: IssuanceLedger,
  now: number,
): IssuanceContext {
  const device = expectDevice(ledger, request.index);
  const { expires = request.notBefore + device.policy.maximumLifetime } = request;
  const { period } = request.period === CURRENT_PERIOD ? currentPeriod(ledger, request.index) : request;
  return { request: { ...request, expires, period }, device, ledger, now };
}

/** Returns a device that may have certificates. @throws SwarmkeepError `unknown-device`, `revoked` or `on-hold` */
export function expectDevice(ledger: IssuanceLedger, index: number): RegisteredDevice {
  const device = ledger.deviceAt(index);
  if (device === undefined) {
    throw refused(
      "unknown-device",
      `no fleet has a device with index ${index}`,
      "Check the index, or wait until its registration is final.",
      { index },
    );
  }
  if (!ledger.isRevoked(index)) return device;
  throw ledger.isUnattested?.(index) === true ? deviceOnHold(index, device.appraisal) : deviceRevoked(index);
}

/**
 * Returns the error for a device that is on hold because of a failed or missed attestation.
 * @param appraisal SHA-256 of the appraisal policy that the device must satisfy; undefined if its fleet no longer has
 *   one
 */
export function deviceOnHold(index: number, appraisal: Uint8Array | undefined): SwarmkeepError {
  return refused(
    "on-hold",
    `device ${index} is on hold: it failed an attestation, or missed its deadline`,
    "Run `swarmkeep device renew --watch` on the approved software: the device is released once a good record is on the ledger.",
    { index, ...(appraisal && { policy: bytesToHex(appraisal) }) },
  );
}

/**
 * Checks a request against the policy of the device's fleet.
 * @throws SwarmkeepError `attestation-needed`, `scope-not-allowed`, `x509-not-offered` and those of `checkTerms`
 */
export function checkPolicy({
  request,
  device: { policy, appraisal },
  ledger,
  now,
}: Omit<IssuanceContext, "request"> & { readonly request: Omit<RequestedCertificate, "key"> }): void {
  if (appraisal !== undefined && request.attestation === undefined) {
    throw attestationNeeded("has no attestation record", appraisal);
  }
  if (!policy.scopes.some((scope) => scopeContains(scope, request.scope))) {
    throw refused(
      "scope-not-allowed",
      `the fleet has no scope that contains ${request.scope}`,
      `Use one within ${policy.scopes.join(", ")}.`,
      { scope: request.scope, allowed: policy.scopes },
    );
  }
  const isListed = request.isX509 && isX509Offered(policy, ledger);
  const span = isListed ? spanOf(policy, ledger, request.expires - request.notBefore) : 1;
  checkTerms(request, policy, ledger, now, span, tiersOf(policy, ledger).find((tier) => tier.span < span)?.lifetime);
  if (request.isX509) checkX509Offered(policy, ledger);
}

/**
 * The error includes the policy's digest, by which the device fetches the policy (docs/protocol/http.md, section 1).
 */
function attestationNeeded(problem: string, appraisal: Uint8Array): Error {
  return refused(
    "attestation-needed",
    `the request ${problem}, which the fleet requires for each certificate`,
    "Request it with `swarmkeep device enroll` or `device renew`, which attest the machine first.",
    { policy: bytesToHex(appraisal) },
  );
}

/**
 * Checks the record in a request. It has to be as new as the revocation head on which it is based, so that a machine
 * cannot keep a good record for later. A fleet without an appraisal policy accepts any request.
 * @param record verified: signed by the committee, and valid now
 * @param generation of the current group keys; a thief of the previous ones could forge a record
 * @throws SwarmkeepError `attestation-needed`, `not-attested`, `wrong-record` or `lifetime-too-long`
 */
export function checkAttestation(
  record: AttestationRecord,
  { request, device: { appraisal }, ledger, now }: IssuanceContext,
  generation: number,
): void {
  if (appraisal === undefined) return;
  if (record.generation !== generation) throw attestationNeeded("has a record by replaced group keys", appraisal);
  const { index, key, policy, reason, detail, issued, expires } = record;
  if (!equalBytes(policy, appraisal)) throw attestationNeeded("has a record under another policy", appraisal);
  if (now >= issued + ledger.freshnessSeconds + CLOCK_SKEW_SECONDS) {
    throw attestationNeeded(`has a record of ${when(issued)}, which is too old`, appraisal);
  }
  if (index !== request.index || !isSameKey(key, request.key)) {
    throw refused(
      "wrong-record",
      "the attestation record is about another device, or about a key other than the one to certify",
      "Attest this machine with the key that is to be certified.",
      { index },
    );
  }
  if (reason !== ATTESTATION_REASON.accepted) {
    const problem = `device ${index} does not satisfy the policy of its fleet (reason ${reason}, ${detail})`;
    throw refused(
      "not-attested",
      problem,
      "Restore the approved software, or ask the registrar to approve the new one.",
    );
  }
  if (request.expires > expires) {
    throw refused(
      "lifetime-too-long",
      `the certificate would be valid until ${when(request.expires)}, but the attestation record ends at ${when(expires)}`,
      "Request a shorter lifetime.",
      { lifetime: request.expires - request.notBefore, maximum: expires - request.notBefore },
    );
  }
}

/**
 * Checks lifetime, times and serial of a requested certificate, of a device or of a member.
 * @param now this validator's clock, seconds since 1970.
 * @param span the number of ordinary periods in the certificate's period
 * @param shorterLifetime the longest lifetime that counts in shorter periods, which have their own quota
 * @throws SwarmkeepError `lifetime-too-long`, `clock-skew`, `wrong-period` or `quota-exceeded`
 */
export function checkTerms(
  { notBefore, expires, period, k }: RequestedSlot,
  { maximumLifetime, quota }: TermLimits,
  times: IssuanceTimes,
  now: number,
  span = 1,
  shorterLifetime?: number,
): void {
  const { blockTime, certificatePeriodSeconds: seconds, isLateRepeat = false } = times;
  const lifetime = expires - notBefore;
  if (lifetime > maximumLifetime) {
    throw refused(
      "lifetime-too-long",
      `the certificate would be valid for ${lifetime} s, but the limit is ${maximumLifetime} s`,
      "Request a shorter lifetime.",
      { lifetime, maximum: maximumLifetime },
    );
  }
  const longestAgo = Math.max(CLOCK_SKEW_SECONDS, isLateRepeat ? lifetime / 2 : 0);
  if (notBefore - now > CLOCK_SKEW_SECONDS || now - notBefore > longestAgo) {
    throw refused(
      "clock-skew",
      `the certificate would begin at ${when(notBefore)}, but the current time is ${when(now)}`,
      "Correct the clock, or use the time in a validator's status.",
      { notBefore, now },
    );
  }
  const current = periodAt(blockTime, times, span);
  if (!isOpenPeriod(period, times, span)) {
    throw refused(
      "wrong-period",
      `the certificate period is ${current} according to the block time, not ${period}`,
      "Repeat the request with that period.",
      { period, current },
    );
  }
  if (k >= quota) {
    throw refused(
      "quota-exceeded",
      `only ${quota} certificates are permitted in a period of ${span * seconds} s, but this would be number ${k + 1}`,
      `Wait until ${new Date((period + 1) * seconds * 1000).toISOString()}.`,
      { quota, k, ...(shorterLifetime !== undefined && { shorterLifetime }) },
    );
  }
}

/** Returns whether a certificate may have a period. @param span the number of ordinary periods in it */
export function isOpenPeriod(period: number, times: IssuanceTimes, span: number): boolean {
  // A long period is numbered after its last ordinary period. CRLs would not cover a serial with any other number.
  const hasBegun = (period + 1) % span === 0 && period <= periodAt(times.blockTime + CLOCK_SKEW_SECONDS, times, span);
  return hasBegun && (times.isLateRepeat === true || period >= oldestPeriod(times));
}

/**
 * Returns the current period of a device's X.509 certificates with the longest lifetime, and the time at which it ends.
 */
export function currentPeriod(
  ledger: IssuanceLedger,
  index: number,
): { readonly period: number; readonly ends: number } {
  const policy = ledger.deviceAt(index)?.policy;
  const period = periodAt(
    ledger.blockTime,
    ledger,
    policy && isX509Offered(policy, ledger) ? spanOf(policy, ledger) : 1,
  );
  return { period, ends: (period + 1) * ledger.certificatePeriodSeconds };
}

/** Returns the earliest period whose used serials a validator retains: one before the oldest that can be requested. */
export function firstKeptPeriod(time: number, periodSeconds: number): number {
  return Math.floor((time - CLOCK_SKEW_SECONDS) / periodSeconds) - 1;
}

/** Returns the earliest period that a new certificate may have. */
export function oldestPeriod({ blockTime, certificatePeriodSeconds }: IssuanceTimes): number {
  return Math.floor((blockTime - CLOCK_SKEW_SECONDS) / certificatePeriodSeconds);
}

/**
 * Checks whether a device's certificate can still be renewed. The caller has verified its signature and generation, but
 * not its times.
 * @param current the certificate to renew, of either form.
 * @param lateUntil the time until which the registrar permits a renewal after the grace
 * @throws SwarmkeepError `grace-over`
 */
export function checkRenewal(
  current: Omit<CertificateFields, "key">,
  { device, now }: Pick<IssuanceContext, "device" | "now">,
  lateUntil = 0,
): void {
  const { graceSeconds } = device.policy;
  if (now < Math.max(current.expires + graceSeconds, lateUntil)) return;
  throw refused(
    "grace-over",
    `the certificate expired at ${when(current.expires)}, and the fleet's grace period of ${graceSeconds} s is over`,
    "Enrol again, with the manifest key or a one-time code, or ask the registrar for `swarmkeep fleet allow-renewal`.",
    { expired: current.expires, grace: graceSeconds },
  );
}

/**
 * Checks whether a device can enrol from a batch: the batch matches the ledger, and the fleet permits the join method.
 * @param method one of `JOIN_METHOD`.
 * @throws SwarmkeepError `unknown-device` or `join-method`
 */
export function checkEnrolment(enrolment: Enrolment, method: number, context: IssuanceContext): void {
  expectRegistered(enrolment, context.device);
  checkJoinMethod(method, context);
}

/** Compares the batch in a request with the ledger's. @throws SwarmkeepError `unknown-device` */
export function expectRegistered(enrolment: Enrolment, device: RegisteredDevice): void {
  const { fleetId, batch, manifestRoot, base, count } = device;
  const isRegistered =
    enrolment.fleetId === fleetId &&
    enrolment.batch === batch &&
    enrolment.base === base &&
    enrolment.count === count &&
    equalBytes(enrolment.root, manifestRoot);
  if (isRegistered) return;
  throw refused(
    "unknown-device",
    `batch ${enrolment.batch} of fleet ${enrolment.fleetId} does not match the ledger's batch of this index`,
    "Check the provisioning file.",
    { fleetId, batch, base, count },
  );
}

/**
 * Checks that the fleet permits a join method. Joining by attestation requires a fleet that has an appraisal policy and
 * is not restricted to pre-shared keys.
 * @param method one of `JOIN_METHOD`. @throws SwarmkeepError `join-method`
 */
export function checkJoinMethod(method: number, { device: { policy, appraisal } }: IssuanceContext): void {
  const { joinMethods } = policy;
  const isPermitted =
    method === JOIN_METHOD.attestation
      ? appraisal !== undefined && joinMethods !== JOIN_METHOD.preSharedKey
      : (joinMethods & method) !== 0;
  if (isPermitted) return;
  throw refused("join-method", `the fleet does not permit join method ${method}`, "Use one that it permits.", {
    joinMethod: method,
    allowed: joinMethods,
  });
}

/**
 * Rejects X.509 certificates for a fleet in which one revoked device would add too many serials to the CRL.
 * @throws SwarmkeepError `x509-not-offered`
 */
export function checkX509Offered(policy: FleetPolicy, ledger: CrlTimes): void {
  if (isX509Offered(policy, ledger)) return;
  const serials = serialsPerDevice(policy, ledger);
  throw refused(
    "x509-not-offered",
    `one revoked device of this fleet could have ${serials} entries of the revocation list, more than ${MAXIMUM_SERIALS_PER_DEVICE}`,
    "Use the compact form only, or have the registrar create a fleet with a shorter lifetime or a smaller quota.",
    { serials, maximum: MAXIMUM_SERIALS_PER_DEVICE },
  );
}
