/** What the vectors state about a proof and a revocation list, as `swarmkeep/verify` finds it. */
import {
  HeadMemory,
  type MeshTrust,
  type SignatureChecks,
  decodeDrlProof,
  meshAuthority,
  verifyCrl,
  verifyDrlHead,
} from "../../../src/api/verify.js";
import { showsListed } from "../../../src/ca/core/drl.js";

export function standingIn(encoded: Uint8Array, index: number, trust: MeshTrust, now: number, checks: SignatureChecks) {
  const proof = decodeDrlProof(encoded);
  const isListed = showsListed(proof, index);
  verifyDrlHead(proof, trust, now, new HeadMemory(undefined, () => undefined), checks);
  const { number, issued, expires } = proof.head;
  return { number, issued, expires, isListed };
}

export function headOfList(encoded: Uint8Array, trust: MeshTrust, now: number, checks: SignatureChecks) {
  const signer = { authority: meshAuthority(trust), groupKey: trust.keys.ed25519 };
  const { number, thisUpdate, nextUpdate } = verifyCrl(encoded, signer, now, checks.device);
  return { number, issued: thisUpdate, expires: nextUpdate };
}
