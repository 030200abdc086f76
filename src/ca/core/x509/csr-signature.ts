/**
 * Signatures of certificate requests, as other software makes them: Ed25519 (RFC 8410), and ECDSA (RFC 5758) and both
 * forms of RSA (RFC 4055) with SHA-256, SHA-384 or SHA-512. Clients choose the hash regardless of the key's size.
 */
import { concatBytes } from "@noble/hashes/utils.js";

import type { CertifiedKey } from "../../../base/encoding/certified-key.js";
import { verifyByDevice } from "../../../base/encoding/cose-key.js";
import { DER, type DerReader, der, derInteger, derOid, derSequence, readSequence } from "../../../base/encoding/der.js";
import {
  readAlgorithmName,
  readSignatureBits,
  signatureAlgorithm,
  subjectPublicKeyInfo,
} from "../../../base/encoding/public-key-info.js";
import { Refusal } from "../../../base/encoding/refusal.js";
import type { DeviceSignatures, SignatureScheme } from "../../../base/encoding/signatures.js";
import { KEY_TYPE } from "../../../base/statements/cose.js";

export interface RequestSignature {
  /** Ed25519 and RSA: as sent. ECDSA: r | s, each as long as the curve's order. */
  readonly signature: Uint8Array;
  /** Absent for the algorithms of devices: Ed25519, and P-256 with SHA-256. */
  readonly scheme?: SignatureScheme;
}

const NULL = Uint8Array.of(0x05, 0);
const PSS = derOid("1.2.840.113549.1.1.10");
const MGF1 = derOid("1.2.840.113549.1.1.8");
const HASHES = (["sha256", "sha384", "sha512"] as const).map((hash, i) => ({
  hash,
  digest: derOid(`2.16.840.1.101.3.4.2.${1 + i}`),
  ecdsa: derOid(`1.2.840.10045.4.3.${2 + i}`),
  rsa: derOid(`1.2.840.113549.1.1.${11 + i}`),
}));
/** RFC 4055, section 3.1. */
const DEFAULT_SALT_LENGTH = 20;

/** Accept both absent and NULL parameters, regardless of the RFC: mbed TLS 2.28 writes NULL for ECDSA. */
const identifiersOf = (oid: Uint8Array): Uint8Array[] => [derSequence(oid), derSequence(oid, NULL)];

/** Reads the algorithm and the signature at the end of a request. @throws Refusal `malformed` or `wrong-kind` */
export function readRequestSignature(key: CertifiedKey, request: DerReader): RequestSignature {
  const field = "csr.signature";
  if (key.type === KEY_TYPE.ed25519) {
    if (!request.skipIf(signatureAlgorithm(key.type))) throw otherAlgorithm(request, "Ed25519");
    return { signature: readSignatureBits(key.type, request, field) };
  }
  const family = key.type === "rsa" ? "rsa" : "ecdsa";
  const named = HASHES.find((one) => identifiersOf(one[family]).some((identifier) => request.skipIf(identifier)));
  const scheme = named === undefined ? (family === "rsa" ? readPss(request) : undefined) : { hash: named.hash };
  if (scheme === undefined) throw otherAlgorithm(request, `${family.toUpperCase()} with SHA-256, SHA-384 or SHA-512`);
  if (key.type === "rsa") return { signature: request.bitString(), scheme };
  const signature = readEcdsaSignature(key, request.bitString(), field);
  return key.type === KEY_TYPE.p256 && scheme.hash === "sha256" ? { signature } : { signature, scheme };
}

/** Returns r | s of an Ecdsa-Sig-Value (RFC 3279). @throws Refusal `malformed` */
export function readEcdsaSignature(key: CertifiedKey, encoded: Uint8Array, field: string): Uint8Array {
  const pair = readSequence(encoded, field, "ecdsa");
  const length = key.type === "p384" ? 48 : 32;
  const signature = concatBytes(pair.integer(length), pair.integer(length));
  pair.end();
  return signature;
}

/** Reads an RSASSA-PSS algorithm identifier. The message digest and the mask generation must use the same hash. */
function readPss(request: DerReader): SignatureScheme | undefined {
  const identifier = request.peek(DER.sequence, "algorithm");
  if (!identifier.skipIf(PSS)) return undefined;
  const parameters = identifier.enter(DER.sequence, "pss");
  const skip = (position: number, oid: Uint8Array, wrap = (inner: Uint8Array) => inner): boolean =>
    identifiersOf(oid).some((inner) => parameters.skipIf(der(DER.context(position), wrap(inner))));
  const named = HASHES.find(({ digest }) => skip(0, digest));
  if (named === undefined || !skip(1, named.digest, (inner) => derSequence(MGF1, inner))) return undefined;
  const salt = parameters.has(DER.context(2)) ? parameters.enter(DER.context(2), "salt").integer(2) : undefined;
  parameters.skipIf(der(DER.context(3), derInteger(Uint8Array.of(1))));
  parameters.end();
  request.content(DER.sequence);
  return { hash: named.hash, saltLength: salt?.reduce((high, low) => 256 * high + low) ?? DEFAULT_SALT_LENGTH };
}

function otherAlgorithm(request: DerReader, wanted: string): Refusal {
  const message = `the request is signed with ${readAlgorithmName(request)}, but its key requires ${wanted}`;
  return new Refusal("wrong-kind", message, { advice: `Sign it with ${wanted}.` });
}

/**
 * Returns whether a CSR's signature is valid for `key`.
 * @throws Refusal `wrong-kind` if `signatures` supports only the device algorithms, and the request uses another
 */
export function isRequestSigned(
  key: CertifiedKey,
  signed: Uint8Array,
  { signature, scheme }: RequestSignature,
  signatures: DeviceSignatures,
): boolean {
  if (scheme === undefined) return verifyByDevice(key, signed, signature, signatures);
  if (signatures.verifyOther !== undefined) {
    return signatures.verifyOther(subjectPublicKeyInfo(key), scheme, signed, signature);
  }
  throw new Refusal("wrong-kind", "these verifiers support only Ed25519, and P-256 with SHA-256", {
    advice: "Verify the request with `nativeSignatures`.",
  });
}
