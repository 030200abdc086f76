/**
 * Attestation tokens of microcontrollers with Arm's Platform Security Architecture, as Trusted Firmware-M signs them
 * (RFC 9783, and the two profiles before it). No vendor certifies the key in a token, so that a policy lists it.
 */
import { sha256 } from "@noble/hashes/sha2.js";

import { type CborLimits, type CborValue, decodeCbor, encodeCbor } from "../../../base/encoding/cbor.js";
import { decodeCoseSign1, sigStructure } from "../../../base/encoding/cose.js";
import { type Reader, bytes, list, text, tuple, uint } from "../../../base/encoding/reader.js";
import { malformed } from "../../../base/encoding/refusal.js";
import { COSE_HEADER } from "../../../base/statements/cose.js";
import { EvidenceError } from "../errors.js";
import { type Claims, type EvidenceKind, lengths, nonceOf } from "../evidence.js";
import { type Hash, isSignedBy, keyOfInfo } from "../keys.js";

const MAXIMUM_LENGTH = 8_192;
const LIMITS: CborLimits = { maximumLength: MAXIMUM_LENGTH, maximumDepth: 4, hasAnyOrder: true };
const PROFILE = "tag:psacertified.org,2023:psa#tfm";
/**
 * The CBOR map keys of the token's claims in RFC 9783 and its late drafts, and the profile names that use these keys.
 */
const CURRENT = {
  keys: { nonce: 10, profile: 265, lifecycle: 2_395, implementation: 2_396, components: 2_399 },
  names: [PROFILE, "http://arm.com/psa/2.0.0"],
};
/** The first profile (RFC 9783, section 4.6), whose name is optional, and has two spellings. */
const FIRST: typeof CURRENT = {
  keys: { nonce: -75_008, profile: -75_000, lifecycle: -75_002, implementation: -75_003, components: -75_006 },
  names: ["PSA_IOT_PROFILE_1", "PSA_IoT_PROFILE_1"],
};
/** The claim of the first profile that replaces the components on a device without measured boot. */
const NO_MEASUREMENTS = -75_007;
/** Key of the measurement in a software component. */
const MEASUREMENT = 2;
/** The high byte of the lifecycle in which all debugging is locked. */
const SECURED = 0x30;
/** ES256 and ES384 (RFC 9053). */
const HASHES = new Map<CborValue | undefined, Hash>([
  [-7, "sha256"],
  [-35, "sha384"],
]);
const DIGEST_LENGTHS = [32, 48, 64];
const COMPONENT_NAMES = Array.from({ length: 16 }, (_, position) => `component${position}`);

export interface PsaEvidence {
  /** COSE_Sign1 with its tag. */
  readonly token: Uint8Array;
  /** SubjectPublicKeyInfo of the initial attestation key, DER. */
  readonly key: Uint8Array;
}

const readEvidence = tuple<PsaEvidence>({ token: bytes(1, MAXIMUM_LENGTH), key: bytes(1, 256) });

export function encodePsa({ token, key }: PsaEvidence): Uint8Array {
  return encodeCbor([token, key]);
}

/** Reads one entry of a map. Others are ignored, since a token may have claims that a verifier does not know. */
function entryOf<T>(value: CborValue, key: number, read: Reader<T>, field: string): T {
  const found = value instanceof Map ? (value.get(key) as CborValue | undefined) : undefined;
  if (found === undefined) throw malformed(field, `is missing (key ${key})`);
  return read(found, field);
}

const readDigest: Reader<Uint8Array> = (value, field) => {
  const digest = bytes(32, 64)(value, field);
  if (DIGEST_LENGTHS.includes(digest.length)) return digest;
  throw malformed(field, `must have 32, 48 or 64 bytes, not ${digest.length}`);
};
const readComponent: Reader<Uint8Array> = (value, field) => entryOf(value, MEASUREMENT, readDigest, field);

export const PSA: EvidenceKind = {
  name: "psa",
  number: 7,
  maximumLength: MAXIMUM_LENGTH,
  measurements: new Map([
    ...lengths(["attestationKey", "implementation"], 32),
    ...lengths(["components"], 1),
    ...lengths(COMPONENT_NAMES, ...DIGEST_LENGTHS),
  ]),
  versions: [],
  currentStatus: undefined,
  identifying: { names: ["attestationKey"], otherwise: "a token that anybody has signed" },
  verify(evidence): Claims {
    const field = "evidence.token";
    const { token, key } = readEvidence(decodeCbor(evidence, "evidence", LIMITS), "evidence");
    const { protectedHeader, payload, signature } = decodeCoseSign1(token, field, { limits: LIMITS });
    const hash = HASHES.get(protectedHeader.get(COSE_HEADER.alg));
    if (hash === undefined) throw new EvidenceError("evidence-unsupported", field, "is not signed with ES256 or ES384");
    const signed = sigStructure(protectedHeader, new Uint8Array(), payload);
    const signer = keyOfInfo(key, "evidence.key");
    // Refuse P-521, as every revision of the appraisal rules does: all members have to reach the same verdict.
    if (signer.asymmetricKeyDetails?.namedCurve === "secp521r1") {
      throw new EvidenceError("evidence-unsupported", "evidence.key", "is on P-521, not on that of ES256 or ES384");
    }
    if (!isSignedBy(signer, { hash, form: "raw" }, signed, signature)) {
      throw new EvidenceError("evidence-forged", field, "is not signed by the attestation key");
    }
    const claims = decodeCbor(payload, field, LIMITS);
    const has = (claimKey: number): boolean => claims instanceof Map && claims.has(claimKey);
    const isFirst = !has(CURRENT.keys.profile) && has(FIRST.keys.nonce);
    const { keys, names } = isFirst ? FIRST : CURRENT;
    const claim = <T>(name: keyof typeof keys, read: Reader<T>): T =>
      entryOf(claims, keys[name], read, `${field}.${name}`);
    const readProfile = text(names.join(" or "), (name) => names.includes(name));
    if (!isFirst || has(keys.profile)) claim("profile", readProfile);
    const isUnmeasured = isFirst && has(NO_MEASUREMENTS) && !has(keys.components);
    const components = isUnmeasured ? [] : claim("components", list(readComponent, 1, COMPONENT_NAMES.length));
    return {
      nonce: nonceOf(claim("nonce", readDigest)),
      measurements: new Map([
        ["attestationKey", sha256(key)],
        ["implementation", claim("implementation", bytes(32))],
        // Include the component count; otherwise a policy would accept additional components.
        ["components", Uint8Array.of(components.length)],
        ...components.map((digest, position) => [`component${position}`, digest] as const),
      ]),
      versions: new Map(),
      status: undefined,
      isDebug: claim("lifecycle", uint(0xffff)) >> 8 !== SECURED,
    };
  },
};
