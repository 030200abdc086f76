/** Schnorr's proof of knowledge for linear relations between points, made non-interactive by Fiat and Shamir. */
import { concatBytes } from "../bytes.js";
import { type Curve, type Point, scalarBytes } from "./curve.js";
import { expand, type PublicEngine, wipe } from "./engine.js";
import type { Secrets } from "./secrets.js";

/** The prover knows scalars w with images[i] = the sum of w[j] * rows[i][j], for all i. */
export interface Claim {
  /** Data to which the proof is bound. */
  readonly context: Uint8Array;
  readonly rows: readonly (readonly Point[])[];
  readonly images: readonly Point[];
}

function challengeOf(engine: PublicEngine, curve: Curve, claim: Claim, firsts: Uint8Array): bigint {
  const statement = curve.encode(...claim.rows.flat(), ...claim.images);
  return curve.reduce(expand(engine, "proof", 1, claim.context, statement, firsts)[0] as Uint8Array);
}

/** Returns the challenge, and a response for each scalar. */
export function prove(
  engine: PublicEngine,
  secrets: Secrets,
  claim: Claim,
  witness: readonly Uint8Array[],
): Uint8Array {
  const nonces = secrets.draw(witness.length);
  const firsts = concatBytes(...claim.rows.map((row) => secrets.combine(row, nonces)));
  const challenge = scalarBytes(challengeOf(engine, secrets.curve, claim, firsts));
  const responses = witness.map((scalar, j) => secrets.multiplyAdd(challenge, scalar, nonces[j] as Uint8Array));
  wipe(...nonces);
  return concatBytes(challenge, ...responses);
}

/** @throws Refusal `malformed` for a wrong length, or a scalar that is too large */
export function isProven(engine: PublicEngine, curve: Curve, claim: Claim, proof: Uint8Array): boolean {
  const [challenge = 0n, ...responses] = curve.scalars(proof, 1 + (claim.rows[0]?.length ?? 0), "proof");
  const firsts = claim.rows.map((row, i) =>
    curve.weightedSum(engine, [...row, (claim.images[i] as Point).negate()], [...responses, challenge]),
  );
  return challengeOf(engine, curve, claim, curve.encode(...firsts)) === challenge;
}
