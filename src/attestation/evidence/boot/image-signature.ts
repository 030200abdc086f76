/**
 * Signatures over PCR 11 of a unified kernel image, as systemd-measure(1) makes them: the signer of the image signs the TPM policy
 * that the register's expected value satisfies.
 */
import { type KeyObject, createPublicKey } from "node:crypto";

import { sha256 } from "@noble/hashes/sha2.js";

import { concatBytes, toBytes } from "../../../base/crypto/bytes.js";
import { type Reader, bytes, tuple } from "../../../base/encoding/reader.js";
import * as v from "../../../base/encoding/schema.js";
import { EvidenceError } from "../errors.js";
import { isSignedBy, keyOfInfo } from "../keys.js";
import { BANKS, type Bank } from "../tpm/banks.js";
import { readVendorJson } from "../vendor-json.js";
import { PCR } from "./events.js";

/** Name of the measurement: the fingerprint of the key that has signed the quoted value of PCR 11. */
export const IMAGE_SIGNER = "imageSigner";
const FIELD = "evidence.imageSignature";
const TPM_CC_POLICY_PCR = 0x0000_017f;
/** Signatures in systemd's file that are tried: one for each phase of the boot, profile and key. */
const MAXIMUM_SIGNATURES = 256;

export interface ImageSignature {
  /** SubjectPublicKeyInfo of an RSA key. */
  readonly key: Uint8Array;
  readonly signature: Uint8Array;
}

export const readImageSignature: Reader<ImageSignature> = tuple<ImageSignature>({
  key: bytes(1, 1_024),
  signature: bytes(1, 512),
});

/** Returns the digest of a fresh SHA-256 session after TPM2_PolicyPCR ("Trusted Platform Module Library", part 3). */
function policyOf(bank: Bank, value: Uint8Array): Uint8Array {
  const [algorithm = 0] = [...BANKS].find(([, name]) => name === bank) ?? [];
  const bits = toBytes(1 << PCR.image, 3).toReversed();
  const selection = concatBytes(toBytes(1, 4), toBytes(algorithm, 2), toBytes(bits.length, 1), bits);
  return sha256(concatBytes(new Uint8Array(32), toBytes(TPM_CC_POLICY_PCR, 4), selection, sha256(value)));
}

/**
 * Verifies the signature over the TPM policy for this PCR value. systemd signs with SHA-256; early versions used the
 * bank's hash.
 */
function isSigned(key: KeyObject, signature: Uint8Array, bank: Bank, value: Uint8Array): boolean {
  const hashes = bank === "sha1" || bank === "sha256" ? (["sha256"] as const) : (["sha256", bank] as const);
  return hashes.some((hash) => isSignedBy(key, { hash, form: "pkcs1" }, policyOf(bank, value), signature));
}

/**
 * Returns the fingerprint of the key, which systemd's file has as `pkfp`: the SHA-256 of RSAPublicKey.
 * @param value of PCR 11; undefined if it is not quoted
 * @throws EvidenceError `evidence-forged` or `evidence-unsupported`
 */
export function imageSigner(
  { key: info, signature }: ImageSignature,
  bank: Bank,
  value: Uint8Array | undefined,
): Uint8Array {
  const key = keyOfInfo(info, FIELD);
  if (value === undefined || !isSigned(key, signature, bank, value)) {
    throw new EvidenceError("evidence-forged", FIELD, "is not a signature of the quoted value of PCR 11");
  }
  return sha256(key.export({ format: "der", type: "pkcs1" }));
}

/**
 * Picks the signature of the current value of PCR 11 from systemd's files; undefined if they have none.
 * @param signatures tpm2-pcr-signature.json
 * @param publicKey tpm2-pcr-public-key.pem
 * @throws Refusal `malformed`; EvidenceError `evidence-unsupported`
 */
export function imageSignatureFor(
  signatures: Uint8Array,
  publicKey: Uint8Array | string,
  bank: Bank,
  value: Uint8Array,
): ImageSignature | undefined {
  let key: Uint8Array;
  try {
    key = createPublicKey(Buffer.from(publicKey)).export({ format: "der", type: "spki" });
  } catch (cause) {
    throw new EvidenceError("evidence-unsupported", FIELD, "has no public key in PEM", cause);
  }
  // Strip trailing zeros: systemd-stub copies this file from a zero-padded section of the kernel image.
  const json = signatures.subarray(0, signatures.findLastIndex((byte) => byte !== 0) + 1);
  const banks = readVendorJson(v.object({ [bank]: v.optional(v.array(v.object({ sig: v.string() }))) }), json, FIELD);
  const verifier = keyOfInfo(key, FIELD);
  return (banks[bank] ?? [])
    .slice(0, MAXIMUM_SIGNATURES)
    .map(({ sig }) => ({ key, signature: Buffer.from(sig, "base64") }))
    .find(({ signature }) => isSigned(verifier, signature, bank, value));
}
