/** Proofs that a verifier has to refuse, for the tests of both verifiers. */
import { concatBytes, bytesToNumberBE, toBytes } from "../../../src/base/crypto/bytes.js";
import {
  type Credential,
  G2_BASE,
  type ProofSubject,
  proofChallenge,
  proveCredential,
} from "../../../src/attestation/core/anonymous/credential.js";
import { encodeScalar, g1, modulo } from "../../../src/base/crypto/group.js";
import { Dealer, random } from "./dealer.js";

/** Compressed. */
export const INFINITY = new Uint8Array(96).fill(0xc0, 0, 1);

/** A = infinity, B = b g2 and C = -b Z2 satisfy the pairing equation, and need only what every holder knows. */
function atInfinity({ z2 }: Credential, subject: ProofSubject): Uint8Array {
  const [b, l] = [5n, 7n];
  const points = [G2_BASE.subtract(G2_BASE), G2_BASE.multiply(b), z2.multiply(b).negate()];
  const challenge = proofChallenge(subject, [...points, G2_BASE.multiply(l)]);
  const scalars = [challenge, 1n, modulo(l - challenge * b, g1.order)];
  return concatBytes(INFINITY, ...points.slice(1).map((point) => point.toBytes()), ...scalars.map(encodeScalar));
}

/** Adds the group's order to one of the three scalars. */
function unreduced(proof: Uint8Array, position: number): Uint8Array {
  const at = 288 + 32 * position;
  const word = toBytes(bytesToNumberBE(proof.subarray(at, at + 32)) + g1.order, 32);
  return concatBytes(proof.subarray(0, at), word, proof.subarray(at + 32));
}

/** @param credential valid for the subject */
export function forgeries(dealer: Dealer, credential: Credential, subject: ProofSubject): Record<string, Uint8Array> {
  const prove = (one: Credential): Uint8Array => proveCredential(one, subject, random);
  const [good, other] = [prove(credential), prove(credential)];
  return {
    "A at infinity": atInfinity(credential, subject),
    "a credential for another claim": prove(dealer.credential(subject.claim + 1n)),
    "a credential of another key": prove(new Dealer().credential(subject.claim)),
    "another secret": prove({ ...credential, secret: credential.secret + 1n }),
    "the points of another proof": concatBytes(other.subarray(0, 288), good.subarray(288)),
    "an unreduced challenge": unreduced(good, 0),
    "an unreduced first response": unreduced(good, 1),
    "an unreduced second response": unreduced(good, 2),
  };
}
