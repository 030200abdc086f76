/** Proofs of possession for the validators of tests. They have no native version, and many meshes have the same members. */
import { hexlify } from "ethers";

import { provePossession } from "../../src/base/crypto/bls.js";

const proofs = new Map<string, Uint8Array>();

export function possessionOf(secret: Uint8Array, digest: Uint8Array): Uint8Array {
  const key = hexlify(secret) + hexlify(digest);
  const proof = proofs.get(key) ?? provePossession(secret, digest);
  proofs.set(key, proof);
  return proof.slice();
}
