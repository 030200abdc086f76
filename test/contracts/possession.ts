/**
 * Proofs of possession for the validators of tests. Only the hash has no native version, and many meshes have the same
 * members.
 */
import { hexlify } from "ethers";

import { hashToG2 } from "../../src/base/crypto/bls.js";
import { bytesToNumberBE } from "../../src/base/crypto/bytes.js";
import { g2 } from "../../src/base/crypto/points.js";
import { DST } from "../../src/base/statements/tags.js";

const proofs = new Map<string, Uint8Array>();

/** Returns the same proof as `provePossession`. */
export function possessionOf(secret: Uint8Array, digest: Uint8Array): Uint8Array {
  const key = hexlify(secret) + hexlify(digest);
  const proof =
    proofs.get(key) ?? g2.encode(g2.weightedSum([hashToG2(digest, DST.possession)], [bytesToNumberBE(secret)]));
  proofs.set(key, proof);
  return proof.slice();
}
