/**
 * Evidence: every part of a swarm signature is sent with a signature over it by the sender's TLS key, which identifies
 * the sender of an invalid or contradicting part (docs/protocol/statements.md, section 2.1).
 */
import { p256 } from "@noble/curves/nist.js";
import { sha256 } from "@noble/hashes/sha2.js";
import { keccak_256 } from "@noble/hashes/sha3.js";

import { encodeCbor } from "../../base/encoding/cbor.js";
import type { DeviceSignatures } from "../../base/encoding/signatures.js";
import { concatBytes } from "../../base/crypto/bytes.js";
import { type Domain, domainSeparator, statementDigest } from "../../base/statements/eip712.js";

/** Returns the digest for evidence on parts of a COSE object's signature. */
export function coseStatementDigest(sigStructure: Uint8Array): Uint8Array {
  return sha256(sigStructure);
}

/** One member's commitments in round one of FROST. */
interface Commitment {
  readonly seat: number;
  readonly hiding: Uint8Array;
  readonly binding: Uint8Array;
}

/**
 * Returns the digest for evidence on a FROST signature share. Its validity depends on the commitments of all signers,
 * which are therefore included: SHA-256(statement digest | CBOR [[seat, hiding, binding], ...] in ascending order of
 * seat).
 */
export function frostDigest(statement: Uint8Array, commitments: readonly Commitment[]): Uint8Array {
  const list = commitments
    .toSorted((a, b) => a.seat - b.seat)
    .map(({ seat, hiding, binding }) => [seat, hiding, binding]);
  return sha256(concatBytes(statement, encodeCbor(list)));
}

/** Returns the domain separator of evidence, that of the ValidatorRegistry. */
export function evidenceDomain(
  mesh: Omit<Domain, "verifyingContract"> & { readonly registry: Uint8Array },
): Uint8Array {
  return domainSeparator({ chainId: mesh.chainId, meshId: mesh.meshId, verifyingContract: mesh.registry });
}

/**
 * Returns the 32 bytes that the sender's TLS key signs (ES256).
 * @param separator see `evidenceDomain`
 * @param digest of the statement that the part signs
 * @param part a partial signature or a FROST signature share
 */
export function evidenceDigest(separator: Uint8Array, digest: Uint8Array, part: Uint8Array): Uint8Array {
  return statementDigest(separator, "PartialEvidence", { digest, partialHash: keccak_256(part) });
}

/** Bytes of the SubjectPublicKeyInfo of a P-256 key; the last 64 are the point's coordinates (RFC 5480). */
const SPKI_LENGTH = 91;

/**
 * Verifies the signature that a member has made over its part with its TLS key.
 * @param spki of the sender's TLS key, DER, whose hash is the registered pin
 */
export function verifyEvidence(
  spki: Uint8Array,
  message: Uint8Array,
  evidence: Uint8Array,
  signatures: DeviceSignatures,
): boolean {
  if (spki.length !== SPKI_LENGTH) return false;
  try {
    const point = p256.Point.fromBytes(spki.subarray(-65)).toBytes(true);
    return signatures.verifyP256(point, message, evidence);
  } catch {
    return false;
  }
}
