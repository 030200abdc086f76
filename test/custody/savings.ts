/** Saves processor time in tests whose custodians and clients share one process. */
import { ScalarMultiplier } from "@noble/curves/abstract/curve.js";
import { bls12_381 } from "@noble/curves/bls12-381.js";

import { type Group, type GroupPoint, ed, g1 } from "../../src/base/crypto/group.js";
import { cached, endSavings, keyOfBytes, replace, skipDiskSynchronisation, verifyOnce } from "../savings.js";

const keyOfPoint = ({ X, Y, Z }: { X: bigint; Y: bigint; Z: bigint }): string =>
  [X, Y, Z].map((one) => one.toString(16)).join();

/**
 * Dealers and receivers multiply each other's keys in JavaScript, for constant time. This process has made those keys, so it
 * gets the same points from the generator, which blst multiplies many times faster.
 */
function multiplyNatively(): void {
  const { prototype } = ScalarMultiplier;
  const [{ mulSecret }, { multiplyBase }] = [prototype, g1];
  const logarithms = new Map<string, bigint>();
  replace(g1, "multiplyBase", (secret) => {
    const point = multiplyBase(secret);
    logarithms.set(keyOfPoint(point), secret);
    return point;
  });
  replace(prototype, "mulSecret", function (this: typeof prototype, point, scalar, ...rest) {
    const logarithm = point instanceof bls12_381.G1.Point ? logarithms.get(keyOfPoint(point)) : undefined;
    if (logarithm === undefined) return mulSecret.call(this, point, scalar, ...rest);
    const product = multiplyBase((logarithm * scalar) % g1.order);
    return { p: product, f: product };
  });
}

/** All parties decode the same points, and check the same proofs. */
function computeOnce<P extends GroupPoint<P> & { X: bigint; Y: bigint; Z: bigint }>(group: Group<P>): void {
  const keyOfProduct = (point: P, scalar: bigint): string => `${keyOfPoint(point)} ${scalar.toString(16)}`;
  replace(group, "decode", cached(group.decode, keyOfBytes));
  replace(group, "multiplyBase", cached(group.multiplyBase, String));
  replace(group, "multiplyPublic", cached(group.multiplyPublic, keyOfProduct));
}

/** Applies the savings to the tests of the enclosing `describe`, which must not simulate power failures. */
export function withSavings(): void {
  before(async () => {
    multiplyNatively();
    computeOnce(g1);
    computeOnce(ed);
    verifyOnce();
    await skipDiskSynchronisation();
  });
  after(endSavings);
}
