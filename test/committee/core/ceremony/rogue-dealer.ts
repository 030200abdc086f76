/**
 * A dealer that posts last, and derives its Ed25519 commitments from the other dealers' so that the sum of the constant
 * terms is a key of its own. It does not know its polynomial, but can give valid shares to t - 1 seats.
 */
import { ed25519 } from "@noble/curves/ed25519.js";

import { bytesToNumberBE, equalBytes } from "../../../../src/base/crypto/bytes.js";
import type { Dealing } from "../../../../src/base/crypto/dealing.js";
import { type EdPoint, commit, ed, modulo } from "../../../../src/base/crypto/group.js";
import type { GroupKeys } from "../../../../src/base/crypto/outcome.js";

const SECRET = bytesToNumberBE(new TextEncoder().encode("the rogue dealer's key"));

/** Whether the rogue dealer alone has the private key. */
export const isRogueKey = (keys: GroupKeys): boolean => equalBytes(keys.ed25519, ed.encode(commit(ed, SECRET)));

/**
 * Shifts a valid dealing by a polynomial that is zero at the `honest` seats, so that their shares stay valid.
 * @param others the other dealings that will count
 */
export function rogueDealing(own: Dealing, others: readonly Dealing[], honest: readonly number[]): Dealing {
  const decoded = ({ edCommitments }: Dealing): EdPoint[] => edCommitments.map((point) => ed.decode(point));
  const shift = [own, ...others].reduce(
    (rest, dealing) => rest.subtract(decoded(dealing)[0] as EdPoint),
    commit(ed, SECRET),
  );
  // The coefficients of the product of (1 - x / seat).
  let vanishing = [1n];
  for (const seat of honest) {
    const inverse = ed25519.Point.Fn.inv(BigInt(seat));
    vanishing = [...vanishing, 0n].map((one, k, all) => modulo(one - (all[k - 1] ?? 0n) * inverse, ed.order));
  }
  const shifted = decoded(own).map((point, k) => point.add(shift.multiplyUnsafe(vanishing[k] ?? 0n)));
  return { ...own, edCommitments: shifted.map(ed.encode) };
}
