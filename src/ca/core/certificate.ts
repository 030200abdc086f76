/**
 * The compact certificate: a CWT (RFC 8392) with the holder's key (RFC 8747) in a COSE_Sign1 under a group key
 * (docs/protocol/certificates.md, section 2). The device and the validators build the same payload from the same
 * fields.
 */
import { sha256 } from "@noble/hashes/sha2.js";

import { CLAIM, CLOCK_SKEW_SECONDS, COSE_ALG, COSE_TYP, type GroupAlgorithm } from "../../base/statements/cose.js";
import { isScope } from "../../base/statements/scope.js";

import { type CborLimits, type CborValue, decodeCbor, encodeCbor } from "../../base/encoding/cbor.js";
import { bytesToSign, decodeSignedObject, encodeSignedObject } from "../../base/encoding/cose.js";
import { type DeviceKey, coseKey, readCoseKey } from "../../base/encoding/cose-key.js";
import { bytes, entry, map, text, tuple, uint } from "../../base/encoding/reader.js";
import { Refusal, malformed } from "../../base/encoding/refusal.js";
import { type SignatureChecks, verifyByGroup } from "../../base/encoding/signatures.js";
import { type GenerationTrust, keysOfCertificate } from "../../committee/core/succession.js";
import { when } from "../../base/statements/time.js";
import { meshSerials } from "./mesh-serials.js";
import { clockTime } from "../../base/statements/verifier-time.js";

/** Maximum length of a certificate in bytes. */
export const MAXIMUM_CERTIFICATE_LENGTH = 300;
const LIMITS: CborLimits = { maximumLength: MAXIMUM_CERTIFICATE_LENGTH, maximumDepth: 4 };

export interface CertificateFields {
  /** Seconds since 1970. The certificate is valid while notBefore - 60 <= now < expires. */
  readonly notBefore: number;
  readonly expires: number;
  /** 16 bytes; see `certificateSerial`. */
  readonly serial: Uint8Array;
  readonly key: DeviceKey;
  readonly scope: string;
  /** The generation of the group keys that sign the certificate. */
  readonly generation: number;
  /** The device's index in the mesh. */
  readonly index: number;
  /** 0 sensor, 1 actuator, 2 gateway; a fleet may define others. */
  readonly deviceClass: number;
}

export interface Certificate extends CertificateFields {
  readonly algorithm: GroupAlgorithm;
  readonly signature: Uint8Array;
  /** The signed claims. */
  readonly payload: Uint8Array;
}

export interface SerialFields {
  readonly meshId: Uint8Array;
  readonly index: number;
  /** floor(block time / certificatePeriodSeconds) */
  readonly period: number;
  /** Number of the certificate in its period: 0 to quota - 1. */
  readonly k: number;
}

/**
 * Serial, 16 bytes, determined by device, period and number. Since each serial is signed once, the quota cannot be
 * exceeded.
 * @example
 * ```ts
 * certificateSerial({ meshId, index: 260, period: 20833, k: 0 }).length; // => 16
 * ```
 */
export function certificateSerial({ meshId, index, period, k }: SerialFields): Uint8Array {
  return meshSerials(meshId, sha256)(index, period, k);
}

/**
 * Encodes the claims set to sign.
 * @example
 * ```ts
 * decodeCertificatePayload(certificatePayload(fields)).index; // => fields.index
 * ```
 */
export function certificatePayload(fields: CertificateFields): Uint8Array {
  return encodeCbor(
    new Map<number, CborValue>([
      [CLAIM.exp, fields.expires],
      [CLAIM.nbf, fields.notBefore],
      [CLAIM.cti, fields.serial],
      [CLAIM.cnf, new Map([[COSE_KEY_MEMBER, coseKey(fields.key)]])],
      [CLAIM.scope, fields.scope],
      [CLAIM.member, [fields.generation, fields.index, fields.deviceClass]],
    ]),
  );
}

/** Key of the COSE_Key in `cnf` (RFC 8747, section 3.2). */
const COSE_KEY_MEMBER = 1;

const readClaims = map({
  expires: entry(CLAIM.exp, uint()),
  notBefore: entry(CLAIM.nbf, uint()),
  serial: entry(CLAIM.cti, bytes(16)),
  confirmation: entry(CLAIM.cnf, map({ key: entry(COSE_KEY_MEMBER, readCoseKey) })),
  scope: entry(CLAIM.scope, text("a scope `geo:` or `grp:`", isScope)),
  member: entry(CLAIM.member, tuple({ generation: uint(), index: uint(), deviceClass: uint(0xff) })),
});

/**
 * Decodes the fields of a claims set. @throws Refusal `malformed`
 * @example
 * ```ts
 * decodeCertificatePayload(decodeCertificate(certificate).payload).scope; // => "geo:u33db"
 * ```
 */
export function decodeCertificatePayload(payload: Uint8Array): CertificateFields {
  const { confirmation, member, ...claims } = readClaims(decodeCbor(payload, "claims", LIMITS), "claims");
  if (claims.notBefore >= claims.expires) {
    throw malformed("claims.expires", `${when(claims.expires)} is not after notBefore, ${when(claims.notBefore)}`);
  }
  return { ...claims, ...member, key: confirmation.key };
}

/**
 * The bytes that validators sign: in one round with BLS, or by FROST for EdDSA.
 * @example
 * ```ts
 * const payload = certificatePayload(fields);
 * const signature = signByGroup(certificateToSign(-8, trust.externalAad, payload));
 * verifyCertificate(encodeCertificate(-8, payload, signature), trust, now, checks).index; // => fields.index
 * ```
 */
export function certificateToSign(algorithm: GroupAlgorithm, externalAad: Uint8Array, payload: Uint8Array): Uint8Array {
  return bytesToSign({ typ: COSE_TYP.certificate, algorithm }, externalAad, payload);
}

/**
 * Encodes the finished certificate.
 * @example
 * ```ts
 * const payload = certificatePayload(fields);
 * const signature = signByGroup(certificateToSign(-8, trust.externalAad, payload));
 * decodeCertificate(encodeCertificate(-8, payload, signature)).index; // => fields.index
 * ```
 */
export function encodeCertificate(algorithm: GroupAlgorithm, payload: Uint8Array, signature: Uint8Array): Uint8Array {
  return encodeSignedObject({ typ: COSE_TYP.certificate, algorithm, payload, signature });
}

/**
 * Decodes without verification. @throws Refusal `malformed` or `wrong-kind`
 * @example
 * ```ts
 * decodeCertificate(certificate).scope; // => "geo:u33db"
 * ```
 */
export function decodeCertificate(encoded: Uint8Array): Certificate {
  const groupAlgorithms = [COSE_ALG.bls, COSE_ALG.eddsa];
  const object = decodeSignedObject(encoded, "certificate", COSE_TYP.certificate, groupAlgorithms, LIMITS);
  const { algorithm, payload, signature } = object;
  return { ...decodeCertificatePayload(payload), algorithm, payload, signature };
}

/** Data of a mesh that is needed to verify its certificates. A verified trust bundle contains it. */
export interface CertificateTrust extends GenerationTrust {
  /** The EIP-712 domain separator of the TrustAnchor. */
  readonly externalAad: Uint8Array;
  /** The end of the bundle that the keys come from, in seconds since 1970. */
  readonly validity?: { readonly notAfter: number };
}

/**
 * Checks that `now` is within a certificate's validity, allowing for clock skew at its start.
 * @param now seconds since 1970, or undefined for the system's time
 * @throws Refusal `not-yet-valid` or `expired`
 * @example
 * ```ts
 * checkValidity({ notBefore: now - 60, expires: now + 60 }, now + 3600); // throws "expired"
 * ```
 */
export function checkValidity(
  { notBefore, expires }: Pick<CertificateFields, "notBefore" | "expires">,
  now?: number,
): void {
  const time = clockTime(now);
  // This form of the comparisons also refuses missing fields.
  if (!(time >= notBefore - CLOCK_SKEW_SECONDS)) {
    throw new Refusal(
      "not-yet-valid",
      `the certificate is not valid before ${when(notBefore)}, and the current time is ${when(time)}`,
    );
  }
  if (!(time < expires)) {
    throw new Refusal("expired", `the certificate expired at ${when(expires)}, and the current time is ${when(time)}`);
  }
}

/** Refuses all that the committee has signed once the bundle has expired, which a verifier can outlive. @throws Refusal `expired` */
export function checkTrustEnd({ validity }: Pick<CertificateTrust, "validity">, now: number): void {
  if (validity === undefined || now <= validity.notAfter) return;
  const problem = `the trust bundle expired at ${when(validity.notAfter)}, and the current time is ${when(now)}`;
  throw new Refusal("expired", problem, { advice: "Give the verifier a newer trust bundle." });
}

/**
 * Decodes a certificate and verifies signature, generation and validity. Revocation, possession of the key and scope
 * are checked by `verifyPresentation`.
 * @param now seconds since 1970, or undefined for the system's time
 * @throws Refusal
 * @example
 * ```ts
 * verifyCertificate(certificate, trust, now, checks).scope; // => "geo:u33db"
 * ```
 */
export function verifyCertificate(
  encoded: Uint8Array,
  trust: CertificateTrust,
  now: number | undefined,
  checks: SignatureChecks,
): Certificate {
  const time = clockTime(now);
  const certificate = decodeCertificate(encoded);
  const keys = keysOfCertificate(certificate, trust, time);
  checkTrustEnd(trust, time);
  checkValidity(certificate, time);
  checkCertificateSignature(certificate, { externalAad: trust.externalAad, keys }, checks);
  return certificate;
}

/**
 * Verifies the committee's signature on a compact certificate.
 * @param trust the keys of the certificate's generation
 * @throws Refusal `bad-signature`
 * @example
 * ```ts
 * checkCertificateSignature(decodeCertificate(certificate), trust, checks); // => undefined
 * ```
 */
export function checkCertificateSignature(
  { algorithm, payload, signature }: Certificate,
  { externalAad, keys }: Pick<CertificateTrust, "externalAad" | "keys">,
  checks: SignatureChecks,
): void {
  const message = certificateToSign(algorithm, externalAad, payload);
  if (!verifyByGroup(algorithm, keys, message, signature, checks)) {
    throw new Refusal(
      "bad-signature",
      "the certificate is not signed by the group key of this mesh, chain and contract",
    );
  }
}
