/** The rules by which a device's state follows from the ledger and the validators' record of certificates. */
import type { Clone } from "../../ca/record/clones.js";
import { RECORD_KEPT } from "../../ca/record/entries.js";
import { CLOCK_SKEW_SECONDS } from "../../base/statements/cose.js";
import type { DeviceRefusal, IssuedCertificate } from "../record-merging.js";
import type { CertificateEntry, DeviceFilter, DeviceState, DeviceStatus, RefusalEntry, Revocation } from "./answers.js";

/**
 * Part of a lifetime after which a renewal is overdue. The agent and the usual ACME clients renew within two thirds.
 */
const OVERDUE_AFTER = 3 / 4;

/** One device's certificates and last refused request, as the validators have recorded them. */
export interface DeviceRecord {
  /** Newest first. */
  readonly certificates: readonly CertificateEntry[];
  readonly lastRefusal: RefusalEntry | null;
  readonly clone?: Clone | undefined;
  readonly reenrolment?: IssuedCertificate | undefined;
  /** When members last found that two parties take its joint keys. */
  readonly secondHolder?: number | undefined;
}

export const NO_RECORD: DeviceRecord = { certificates: [], lastRefusal: null };

export type Standing = Pick<
  DeviceStatus,
  "state" | "certificate" | "lastIssued" | "lastRefusal" | "clone" | "reenrolment"
>;

/** Derives a device's state. @param record undefined if the validators did not return the device's record */
export function standingOf(
  listing: Revocation["kind"] | undefined,
  record: DeviceRecord | undefined,
  now: number,
): Standing {
  const { certificates, lastRefusal } = record ?? NO_RECORD;
  const [certificate = null] = certificates;
  return {
    state: stateOf(listing, record && certificate, now),
    certificate,
    lastIssued: certificate?.notBefore ?? null,
    lastRefusal,
  };
}

/** One member can replay a request, and must not get a good device revoked by that. */
const REPLAY_REMEDY =
  "Do not revoke the device on this alone: one validator can cause it by replaying a request. Check which keys the device has had (docs/devices/audit-and-clones.md#possible-replays).";

/** Adds the warning of a clone, which a revocation or the end of the certificates ends. */
export function withCloneWarning(standing: Standing, clone: Clone | undefined, index: number, now: number): Standing {
  if (clone === undefined || clone.until <= now || standing.state === "revoked") return standing;
  const remedy = clone.mayBeReplay
    ? REPLAY_REMEDY
    : `Give the genuine device a new key with \`swarmkeep fleet replace index:${index}\`, which revokes both of these.`;
  const { until: _, ...evidence } = clone;
  return { ...standing, clone: { ...evidence, remedy } };
}

/** Adds the finding of a second holder to the warning of a clone. It lasts while members keep it, or until a revocation. */
export function withSecondHolder(standing: Standing, secondHolder: number | undefined, index: number): Standing {
  if (secondHolder === undefined || standing.state === "revoked") return standing;
  const remedy = `Unless the device was set up again or a disk image was put back at that time, run \`swarmkeep fleet replace index:${index}\`, which revokes both holders.`;
  return { ...standing, clone: { keys: [], renewed: [], remedy, ...standing.clone, secondHolder } };
}

/** Adds the warning of a re-enrolment. It outlasts the certificate, whose lifetime the requester can choose. */
export function withReenrolmentWarning(
  standing: Standing,
  enrolment: IssuedCertificate | undefined,
  now: number,
): Standing {
  if (enrolment === undefined || standing.state === "revoked") return standing;
  const { index, key = "", notBefore: time, expires = time, way, details } = enrolment;
  if (expires + RECORD_KEPT.seconds <= now) return standing;
  // An agent's request has a time, and a code works once.
  const mayBeReplay = way !== "own" && details?.proof !== "code";
  const remedy = mayBeReplay
    ? REPLAY_REMEDY
    : `If this was not intended, run \`swarmkeep fleet replace index:${index}\`, and treat the registrar's folder as stolen (docs/operate/thefts.md).`;
  return { ...standing, reenrolment: { key, time, proof: details?.proof ?? "unknown", remedy } };
}

/** Rewrites the advice of a `revoked` refusal for the registrar: the original advice is to contact the registrar. */
export function withRegistrarRemedy(
  record: DeviceRecord,
  listing: Revocation["kind"] | undefined,
  index: number,
): DeviceRecord {
  const { lastRefusal } = record;
  if (lastRefusal?.code !== "revoked") return record;
  const remedy = {
    revoked: `A revocation is permanent: give the device a new key and index with \`swarmkeep fleet replace index:${index}\`.`,
    held: `End the hold with \`swarmkeep revoke --release --device index:${index}\`.`,
    "held-for-attestation": "The hold ends when the device passes an attestation.",
    none: "The device is neither revoked nor held now: let it try again.",
  }[listing ?? "none"];
  return { ...record, lastRefusal: { ...lastRefusal, remedy } };
}

export type Validity = Pick<CertificateEntry, "notBefore" | "expires">;

/** @param newest the device's newest certificate: null if it has none, and undefined if the validators did not answer */
export function stateOf(
  listing: Revocation["kind"] | undefined,
  newest: Validity | null | undefined,
  now: number,
): DeviceState {
  if (listing !== undefined) return listing === "revoked" ? "revoked" : "held";
  if (newest === undefined) return "unknown";
  if (newest === null) return "never-enrolled";
  const { notBefore, expires } = newest;
  if (expires <= now) return "expired";
  return now >= notBefore + (expires - notBefore) * OVERDUE_AFTER ? "overdue" : "active";
}

/** Whether a refusal may be only the first step of an attested request: an agent learns of the policy from it, and asks again. */
export const isDemand = ({ code, way }: DeviceRefusal): boolean => code === "attestation-needed" && way === "own";

/**
 * Returns the latest start of a certificate that leaves a refusal standing. The refusal has a member's time, and the
 * certificate that meets a demand has the device's.
 */
export const refusedUpTo = (one: DeviceRefusal): number =>
  isDemand(one) ? one.time - CLOCK_SKEW_SECONDS - 1 : one.time;

/** Whether a device was refused after its newest certificate. Times are whole seconds, and a tie counts as refused. */
export function isRefused({ lastRefusal, lastIssued }: Standing): boolean {
  return lastRefusal !== null && lastRefusal.time >= (lastIssued ?? 0);
}

/**
 * Whether a filter depends on the validators' record of certificates, and so cannot be applied from the ledger alone.
 */
export function needsRecord({ states, refused, cloned, reenrolled, expiresWithin }: DeviceFilter): boolean {
  const isOfLedger = (state: DeviceState): boolean => state === "revoked" || state === "held" || state === "unknown";
  return (
    [refused, cloned, reenrolled].includes(true) || expiresWithin !== undefined || states?.every(isOfLedger) === false
  );
}

export function fitsStanding(
  { states, refused, cloned, reenrolled, expiresWithin }: DeviceFilter,
  standing: Standing,
  now: number,
): boolean {
  if (states?.includes(standing.state) === false || (refused === true && !isRefused(standing))) return false;
  if (cloned === true && standing.clone === undefined) return false;
  if (reenrolled === true && standing.reenrolment === undefined) return false;
  const left = (standing.certificate?.expires ?? now) - now;
  return expiresWithin === undefined || (left > 0 && left <= expiresWithin);
}
