/**
 * The swarm's statement that a key for anonymous credentials is valid in one period
 * (docs/protocol/anonymous-credentials.md, section 3). BLS signatures are deterministic, so all machines get the
 * same bytes, and the statement cannot identify one of them.
 */
import { CREDENTIAL_KEY_LENGTH } from "./credential.js";
import { CLOCK_SKEW_SECONDS, COSE_ALG, COSE_TYP } from "../../../base/statements/cose.js";
import { when } from "../../../base/statements/time.js";
import { type CborLimits, decodeCbor, encodeCbor } from "../../../base/encoding/cbor.js";
import type { CertificateTrust } from "../../../ca/core/certificate.js";
import { bytesToSign, decodeSignedObject, encodeSignedObject } from "../../../base/encoding/cose.js";
import { bytes, tuple, uint } from "../../../base/encoding/reader.js";
import { Refusal } from "../../../base/encoding/refusal.js";
import type { SwarmSignatures } from "../../../base/encoding/signatures.js";
import { keysOf } from "../../../committee/core/succession.js";

export const MAXIMUM_PERIOD_LENGTH = 320;
/** Length of periods that the contract accepts, in seconds. */
export const PERIOD_SECONDS = { minimum: 60, maximum: 86_400 } as const;
const LIMITS: CborLimits = { maximumLength: MAXIMUM_PERIOD_LENGTH, maximumDepth: 3 };
const KIND = { typ: COSE_TYP.credentialPeriod, algorithm: COSE_ALG.bls } as const;

export interface CredentialPeriod {
  /** The generation of the group keys that sign this statement. */
  readonly generation: number;
  /** Number of the key on the ledger. */
  readonly keyNumber: number;
  /** Periods since 1970. */
  readonly period: number;
  readonly periodSeconds: number;
  /** The credential public key: the points X, Y and Z, concatenated. */
  readonly key: Uint8Array;
}

const readPeriod = tuple<CredentialPeriod>({
  generation: uint(),
  keyNumber: uint(),
  period: uint(0xffff_ffff),
  periodSeconds: uint(PERIOD_SECONDS.maximum),
  key: bytes(CREDENTIAL_KEY_LENGTH),
});

/** Start and end in seconds since 1970. */
export function timesOf({ period, periodSeconds }: Pick<CredentialPeriod, "period" | "periodSeconds">): {
  readonly notBefore: number;
  readonly expires: number;
} {
  return { notBefore: period * periodSeconds, expires: (period + 1) * periodSeconds };
}

/** Seconds before the start of a period from which members issue credentials for it. */
export function leadOf(periodSeconds: number): number {
  return Math.floor(periodSeconds / 4);
}

export function periodPayload({ generation, keyNumber, period, periodSeconds, key }: CredentialPeriod): Uint8Array {
  return encodeCbor([generation, keyNumber, period, periodSeconds, key]);
}

/** Decodes a CBOR-encoded `CredentialPeriod`. @throws Refusal `malformed` */
export function decodePeriodPayload(payload: Uint8Array): CredentialPeriod {
  return readPeriod(decodeCbor(payload, "period", LIMITS), "period");
}

export function periodToSign(externalAad: Uint8Array, payload: Uint8Array): Uint8Array {
  return bytesToSign(KIND, externalAad, payload);
}

export function encodePeriod(payload: Uint8Array, signature: Uint8Array): Uint8Array {
  return encodeSignedObject({ ...KIND, payload, signature });
}

/** Decodes without verification. @throws Refusal `malformed` or `wrong-kind` */
export function decodePeriod(
  encoded: Uint8Array,
): CredentialPeriod & { readonly payload: Uint8Array; readonly signature: Uint8Array } {
  const { payload, signature } = decodeSignedObject(encoded, "period", KIND.typ, [KIND.algorithm], LIMITS);
  return { ...decodePeriodPayload(payload), payload, signature };
}

/**
 * Verifies the committee's statement about a period, and that the period includes `now`. Clock skew is allowed at both
 * ends: no credential spans two periods, so near a boundary a machine and a verifier may disagree about the current
 * one.
 * @throws Refusal `malformed`, `wrong-kind`, `generation-old`, `generation-unknown`, `bad-signature`, `not-yet-valid`,
 *   `expired`
 */
export function verifyPeriod(
  encoded: Uint8Array,
  trust: CertificateTrust,
  now: number,
  bls: SwarmSignatures,
): CredentialPeriod {
  const { payload, signature, ...period } = decodePeriod(encoded);
  if (!bls.verify(keysOf(period.generation, trust, now).bls, periodToSign(trust.externalAad, payload), signature)) {
    throw new Refusal("bad-signature", "the key for credentials is not signed by the group key of this mesh");
  }
  const { notBefore, expires } = timesOf(period);
  // The comparisons are negated so that they also reject NaN.
  if (!(now >= notBefore - CLOCK_SKEW_SECONDS)) {
    const problem = `the credential is valid from ${when(notBefore)}, and the current time is ${when(now)}`;
    throw new Refusal("not-yet-valid", problem);
  }
  if (!(now < expires + CLOCK_SKEW_SECONDS)) {
    const problem = `the credential expired at ${when(expires)}, and the current time is ${when(now)}`;
    throw new Refusal("expired", problem, { advice: "The machine has to obtain a credential for the current period." });
  }
  return period;
}
