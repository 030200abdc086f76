/** Templates from which a TPM derives its endorsement keys: "TCG EK Credential Profile for TPM Family 2.0", annex B. */
import type { KeyObject } from "node:crypto";

import { hexToBytes } from "@noble/hashes/utils.js";

import { concatBytes, toBytes } from "../../../base/crypto/bytes.js";
import { ByteReader } from "../../evidence/byte-reader.js";
import { BANKS, type Bank } from "../../evidence/tpm/banks.js";
import { known } from "../../evidence/tpm/structures.js";

export interface EndorsementTemplate {
  /** The key type in the notation of tpm2-tools, such as `rsa2048` or `ecc384`. */
  readonly type: string;
  readonly symmetricBits: number;
  readonly hash: Bank;
  readonly attributes: number;
  readonly policy: Uint8Array;
  /** The modulus, or both coordinates. */
  readonly unique: readonly Uint8Array[];
}

/** fixedTPM, fixedParent, sensitiveDataOrigin, adminWithPolicy, restricted and decrypt; in the high range also userWithAuth. */
const ATTRIBUTES = { low: 0x0003_00b2, high: 0x0003_00f2 } as const;
/** PolicyA: the authorisation of the endorsement hierarchy. */
const POLICY_A = hexToBytes("837197674484b3f81a90cc8d46a5d724fd52d76e06520b64f2a1da1b331469aa");
/** PolicyB: PolicyA, or the policy in an index of the TPM. */
const POLICY_B = {
  sha256: "ca3d0a99a2b93906f7a3342414efcfb3a385d44cd1fd459089d19b5071c0b7a0",
  sha384: "b26e7d28d11a50bc53d882bcf5fd3a1a074148bb35d3b4e4cb1c0ad9bde419cacb47ba09699646150f9fc000f3f80e12",
  sha512:
    "b8221ca69e8550a4914de3faa6a18c072cc01208073a928d5d66d59ef79e49a429c41a6b269571d57edb25fbdb1838425608b413cd616a5f6db5b6071af99bea",
} as const;

function low(type: string, ...lengths: readonly number[]): EndorsementTemplate {
  const unique = lengths.map((length) => new Uint8Array(length));
  return { type, symmetricBits: 128, hash: "sha256", attributes: ATTRIBUTES.low, policy: POLICY_A, unique };
}

function high(type: string, hash: keyof typeof POLICY_B): EndorsementTemplate {
  const symmetricBits = hash === "sha256" ? 128 : 256;
  return { type, symmetricBits, hash, attributes: ATTRIBUTES.high, policy: hexToBytes(POLICY_B[hash]), unique: [] };
}

/** L-1 and L-2, with the indices of a manufacturer's own template and nonce (section 2.2.1.4). */
export const LOW_RANGE = [
  { template: low("rsa2048", 256), nonceIndex: 0x01c0_0003, templateIndex: 0x01c0_0004 },
  { template: low("ecc256", 32, 32), nonceIndex: 0x01c0_000b, templateIndex: 0x01c0_000c },
] as const;

/** The profile's templates H-1 to H-7, except the SM2 template. */
export const HIGH_RANGE: readonly EndorsementTemplate[] = [
  high("rsa2048", "sha256"),
  high("ecc256", "sha256"),
  high("ecc384", "sha384"),
  high("ecc521", "sha512"),
  high("rsa3072", "sha384"),
  high("rsa4096", "sha384"),
];

/**
 * Puts a manufacturer's nonce into a template. It replaces the beginning of the modulus or of the x coordinate, and is
 * padded with zeros to the default template's length.
 */
export function withNonce(template: EndorsementTemplate, nonce: Uint8Array): EndorsementTemplate {
  const lengths = template.type.startsWith("rsa") ? [256] : [32, 32];
  const unique = lengths.map((length, at) => Uint8Array.from({ length }, (_, byte) => (at === 0 && nonce[byte]) || 0));
  return { ...template, unique };
}

const RSA = 0x0001;
const CURVES = new Map([
  [0x0003, "ecc256"],
  [0x0004, "ecc384"],
  [0x0005, "ecc521"],
]);

/** Parses TPMT_PUBLIC of a storage key, perhaps with padding. @throws Refusal `malformed`; EvidenceError `evidence-unsupported` */
export function parseEndorsementTemplate(encoded: Uint8Array): EndorsementTemplate {
  const field = "template of the endorsement key";
  const reader = new ByteReader(encoded, field, "big-endian");
  const isRsa = reader.u16("the type") === RSA;
  const hash = known(BANKS, reader.u16("the hash of its name"), field, "hash");
  const attributes = reader.u32("the attributes");
  const policy = reader.sized(64, "the policy");
  reader.u16("the symmetric algorithm");
  const symmetricBits = reader.u16("the bits of the symmetric key");
  reader.bytes(4, "the mode and the scheme");
  const type = isRsa ? `rsa${reader.u16("the size")}` : known(CURVES, reader.u16("the curve"), field, "curve");
  reader.bytes(isRsa ? 4 : 2, "the exponent or derivation");
  const unique = isRsa ? [reader.sized(510, "the modulus")] : ["x", "y"].map((name) => reader.sized(66, name));
  return { type, symmetricBits, hash, attributes, policy, unique };
}

const CURVE_TYPES: Readonly<Record<string, string>> = {
  prime256v1: "ecc256",
  secp384r1: "ecc384",
  secp521r1: "ecc521",
};

/** Returns the `type` of the templates that can result in this key. */
export function templateTypeOf({ asymmetricKeyDetails }: KeyObject): string {
  const { namedCurve = "", modulusLength } = asymmetricKeyDetails ?? {};
  return CURVE_TYPES[namedCurve] ?? `rsa${modulusLength}`;
}

/** TPM2_MAX_ECC_KEY_BYTES of the TSS. */
const COORDINATE_BYTES = 128;

/** Returns TPMU_PUBLIC_ID as `tpm2_createprimary` reads it: the structure of C on a little-endian machine. */
export function uniqueFile({ unique }: EndorsementTemplate): Uint8Array {
  const parts = unique.map((part) => {
    const padding = new Uint8Array(unique.length === 1 ? 0 : COORDINATE_BYTES - part.length);
    return concatBytes(toBytes(part.length, 2).toReversed(), part, padding);
  });
  return parts.length === 0 ? new Uint8Array(2) : concatBytes(...parts);
}
