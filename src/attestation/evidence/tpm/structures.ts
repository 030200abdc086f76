/** Structures of "Trusted Platform Module Library", part 2, that a TPM 2.0 signs or names. */
import { type KeyObject, createHash } from "node:crypto";

import { concatBytes, toBytes } from "../../../base/crypto/bytes.js";
import { ByteReader } from "../byte-reader.js";
import { EvidenceError } from "../errors.js";
import { type Curve, type Hash, type SignatureForm, keyOfModulus, keyOfPoint } from "../keys.js";
import { BANKS } from "./banks.js";

const MAXIMUM_KEY_BYTES = 512;
/** TPM_GENERATED_VALUE: the first bytes of everything that the TPM itself made. */
const GENERATED = 0xff54_4347;
const NONE = 0x0010;
const AES = 0x0006;
const CFB = 0x0043;
const KEY = { rsa: 0x0001, ecc: 0x0023 } as const;
const FORMS: ReadonlyMap<number, SignatureForm> = new Map([
  [0x0014, "pkcs1"],
  [0x0016, "pss"],
  [0x0018, "raw"],
]);
const CURVES: ReadonlyMap<number, { readonly name: Curve; readonly bytes: number }> = new Map([
  [0x0003, { name: "P-256", bytes: 32 }],
  [0x0004, { name: "P-384", bytes: 48 }],
  [0x0005, { name: "P-521", bytes: 66 }],
]);
const ATTRIBUTE = {
  fixedTpm: 1 << 1,
  sensitiveDataOrigin: 1 << 5,
  userWithAuth: 1 << 6,
  noDa: 1 << 10,
  restricted: 1 << 16,
  decrypt: 1 << 17,
  sign: 1 << 18,
} as const;
/**
 * The TPM attributes required for each key role. Every key must have been generated in the TPM and be non-exportable.
 */
const ATTRIBUTES = {
  /** Signs only the TPM's own data. */
  "attestation key": ["fixedTpm", "sensitiveDataOrigin", "restricted", "sign"],
  /** Decrypts only the TPM's own data. */
  "endorsement key": ["fixedTpm", "sensitiveDataOrigin", "restricted", "decrypt"],
  "device key": ["fixedTpm", "sensitiveDataOrigin", "sign"],
} as const;
export type TpmKeyUse = keyof typeof ATTRIBUTES;

/**
 * Looks up a TPM constant in a table of supported values.
 * @throws EvidenceError `evidence-unsupported`
 */
export function known<T>(table: ReadonlyMap<number, T>, value: number, field: string, what: string): T {
  const found = table.get(value);
  if (found !== undefined) return found;
  throw new EvidenceError("evidence-unsupported", field, `has the unsupported ${what} 0x${value.toString(16)}`);
}

/** Pads a big-endian number to `length` bytes, since TPMs omit leading zeros. */
function padded(number: Uint8Array, length: number): Uint8Array {
  const whole = new Uint8Array(length);
  whole.set(number, length - number.length);
  return whole;
}

export interface TpmKey {
  /** The TPM's name of the key: the algorithm, and the hash of the public area. */
  readonly name: Uint8Array;
  readonly hash: Hash;
  readonly key: KeyObject;
  /** Bits of the AES key that protects data for this key; 0 for signing keys. */
  readonly symmetricBits: number;
  /** Whether the key can be authorised by password as well as by policy. */
  readonly acceptsPassword: boolean;
  /** Whether the TPM's protection against guessing of passwords applies to it. */
  readonly isLockable: boolean;
}

/** Parses TPM2B_PUBLIC. @throws Refusal `malformed`; EvidenceError `evidence-unsupported` */
export function parsePublicArea(encoded: Uint8Array, use: TpmKeyUse, field: string): TpmKey {
  const outer = new ByteReader(encoded, field, "big-endian");
  const area = outer.sized(encoded.length, "the public area");
  outer.end();
  const reader = new ByteReader(area, field, "big-endian");
  const type = reader.u16("the type");
  const nameHash = reader.u16("the hash of its name");
  const attributes = reader.u32("the attributes");
  for (const name of ATTRIBUTES[use]) {
    if ((attributes & ATTRIBUTE[name]) === 0) throw reader.problem(`is not an ${use}: it lacks the attribute ${name}`);
  }
  reader.sized(64, "the policy");
  const symmetricBits = readSymmetric(reader, use, field);
  if (reader.u16("the scheme") !== NONE) reader.u16("the hash of the scheme");
  const key = readKey(reader, type, field);
  reader.end();
  const hash = known(BANKS, nameHash, field, "hash");
  // With a SHA-1 collision, two keys would have the same TPM name and could be substituted for each other.
  if (hash === "sha1") throw new EvidenceError("evidence-unsupported", field, "has a name of SHA-1");
  return {
    name: concatBytes(toBytes(nameHash, 2), createHash(hash).update(area).digest()),
    hash,
    key,
    symmetricBits,
    acceptsPassword: (attributes & ATTRIBUTE.userWithAuth) !== 0,
    isLockable: (attributes & ATTRIBUTE.noDa) === 0,
  };
}

function readSymmetric(reader: ByteReader, use: TpmKeyUse, field: string): number {
  const algorithm = reader.u16("the symmetric algorithm");
  if (use !== "endorsement key") {
    if (algorithm !== NONE) throw reader.problem("is not a signing key");
    return 0;
  }
  const bits = reader.u16("the bits of the symmetric key");
  const mode = reader.u16("the mode");
  if (algorithm === AES && mode === CFB && (bits === 128 || bits === 256)) return bits;
  throw new EvidenceError(
    "evidence-unsupported",
    field,
    "does not protect data with AES of 128 or 256 bits in CFB mode",
  );
}

function readKey(reader: ByteReader, type: number, field: string): KeyObject {
  if (type === KEY.rsa) {
    reader.u16("the size");
    const exponent = reader.u32("the exponent");
    if (exponent !== 0 && exponent !== 65_537) throw reader.problem(`has the exponent ${exponent} instead of 65537`);
    return keyOfModulus(reader.sized(MAXIMUM_KEY_BYTES, "the modulus"), field);
  }
  if (type !== KEY.ecc) throw reader.problem("is neither an RSA nor an ECC key");
  const curve = known(CURVES, reader.u16("the curve"), field, "curve");
  if (reader.u16("the derivation") !== NONE) reader.u16("the hash of the derivation");
  const coordinate = (name: string): Uint8Array => padded(reader.sized(curve.bytes, name), curve.bytes);
  return keyOfPoint(curve.name, concatBytes(coordinate("x"), coordinate("y")), field);
}

/** The types of TPMS_ATTEST: TPM_ST_ATTEST_QUOTE and TPM_ST_ATTEST_CERTIFY. */
const ATTEST = { "a quote": 0x8018, "the certification of a key": 0x8017 } as const;

/**
 * Reads the head of TPMS_ATTEST, which all types have in common. Returns the qualifying data, and the reader at the part that
 * depends on the type.
 * @throws Refusal `malformed`
 */
export function readAttest(
  encoded: Uint8Array,
  type: keyof typeof ATTEST,
  field: string,
): { readonly nonce: Uint8Array; readonly reader: ByteReader } {
  const reader = new ByteReader(encoded, field, "big-endian");
  if (reader.u32("the magic number") !== GENERATED) throw reader.problem("was not made by a TPM");
  if (reader.u16("the type") !== ATTEST[type]) throw reader.problem(`is not ${type}`);
  reader.sized(68, "the signer's name");
  const nonce = reader.sized(64, "the qualifying data");
  reader.bytes(8 + 4 + 4 + 1, "the clock");
  reader.bytes(8, "the version of the firmware");
  return { nonce, reader };
}

/** Returns the name of the certified key from TPMS_ATTEST. @throws Refusal `malformed` */
export function parseCertifiedName(encoded: Uint8Array, field: string): Uint8Array {
  const { reader } = readAttest(encoded, "the certification of a key", field);
  const name = reader.sized(68, "the name of the key");
  reader.sized(68, "the qualified name of the key");
  reader.end();
  return name;
}

export interface TpmSignature {
  readonly form: SignatureForm;
  readonly hash: Hash;
  readonly signature: Uint8Array;
}

/** Parses TPMT_SIGNATURE. @throws Refusal `malformed`; EvidenceError `evidence-unsupported` */
export function parseTpmSignature(encoded: Uint8Array, field: string): TpmSignature {
  const reader = new ByteReader(encoded, field, "big-endian");
  const form = known(FORMS, reader.u16("the scheme"), field, "scheme");
  const hash = known(BANKS, reader.u16("the hash"), field, "hash");
  const number = (name: string): Uint8Array => reader.sized(MAXIMUM_KEY_BYTES, name);
  if (form !== "raw") {
    const signature = number("the signature");
    reader.end();
    return { form, hash, signature };
  }
  const [r, s] = [number("r"), number("s")];
  reader.end();
  const length = [...CURVES.values()].find(({ bytes }) => bytes >= Math.max(r.length, s.length))?.bytes;
  if (length === undefined) throw reader.problem("has numbers above 66 bytes");
  return { form, hash, signature: concatBytes(padded(r, length), padded(s, length)) };
}
