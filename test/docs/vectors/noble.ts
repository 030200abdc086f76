/** noble's verification with a cache: many vectors share signatures, and curves in JavaScript are slow. */
import { nobleBls } from "../../../src/base/crypto/bls.js";
import { type SignatureChecks, nobleSignatures } from "../../../src/base/encoding/signatures.js";

type Verify = SignatureChecks["bls"]["verify"];

function once(verify: Verify): Verify {
  const results = new Map<string, boolean>();
  return (...input) => {
    const name = input.map((bytes) => Buffer.from(bytes).toString("hex")).join();
    if (!results.has(name)) results.set(name, verify(...input));
    return results.get(name) as boolean;
  };
}

export const NOBLE: SignatureChecks = {
  bls: { verify: once(nobleBls.verify) },
  device: { verifyEd25519: once(nobleSignatures.verifyEd25519), verifyP256: once(nobleSignatures.verifyP256) },
};
