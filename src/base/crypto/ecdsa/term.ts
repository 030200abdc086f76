/**
 * Creates a `Term`, which describes one committee for threshold ECDSA, and inspects the keys shared among its seats.
 */
import { sha256 } from "@noble/hashes/sha2.js";
import { utf8ToBytes } from "@noble/hashes/utils.js";

import { MAXIMUM_COMMITTEE } from "../../statements/quorum.js";
import { TAG } from "../../statements/tags.js";
import { concatBytes } from "../bytes.js";
import { CryptoError } from "../errors.js";
import { CURVES, POINT_BYTES, type Point, SCALAR_BYTES } from "./curve.js";
import type { PublicEngine } from "./engine.js";
import type { KeyShare, SharedKey, Term } from "./types.js";

export interface TermOptions extends Omit<Term, "id"> {
  /** A unique name for the committee, such as the mesh ID followed by the epoch. */
  readonly name: Uint8Array;
}

/** @throws CryptoError `seats` unless 1 <= f, and 2f + 1 <= t <= n <= 32 */
export function makeTerm({ curve, name, n, f, t, isSignedBy }: TermOptions): Term {
  if (![n, f, t].every(Number.isInteger) || f < 1 || t < 2 * f + 1 || t > n || n > MAXIMUM_COMMITTEE) {
    throw new CryptoError(
      "seats",
      `threshold ECDSA needs 1 <= f and 2f + 1 <= t <= n <= ${MAXIMUM_COMMITTEE}, not f = ${f}, t = ${t}, n = ${n}`,
    );
  }
  const id = sha256(concatBytes(utf8ToBytes(`${TAG.thresholdEcdsa}/term/${curve}/`), Uint8Array.of(n, f, t), name));
  return { curve, n, f, t, id, isSignedBy };
}

/** Returns the public key, 65 bytes (SEC 1, uncompressed). */
export function publicKeyOf(key: SharedKey): Uint8Array {
  return Uint8Array.from(key.commitments.subarray(0, POINT_BYTES));
}

/** Names one sharing: two sharings of the same key have different identifiers. */
export function keyIdOf(key: SharedKey): Uint8Array {
  return sha256(concatBytes(utf8ToBytes(`${TAG.thresholdEcdsa}/key/`), key.term.id, key.commitments));
}

/** @throws Refusal `malformed` */
export function commitmentsOf({ term, commitments }: SharedKey): Point[] {
  return CURVES[term.curve].points(commitments, term.f + 1, "key.commitments");
}

/**
 * Whether the secret is the share of that seat: a check for shares that are read from a disk.
 * @throws Refusal `malformed` if the commitments are not f + 1 points
 */
export function isShareOf(engine: PublicEngine, { key, secret }: KeyShare, seat: number): boolean {
  const curve = CURVES[key.term.curve];
  const expected = curve.commitmentAt(commitmentsOf(key), seat);
  if (secret.length !== SCALAR_BYTES) return false;
  try {
    return curve.computed(engine.multiplyBase(curve.name, secret)).equals(expected);
  } catch {
    // The engine refuses zero, and numbers that are not below the order.
    return false;
  }
}
