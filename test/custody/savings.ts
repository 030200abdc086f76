/** Saves processor time in tests whose custodians and clients share one process. */
import { ScalarMultiplier } from "@noble/curves/abstract/curve.js";
import { bls12_381 } from "@noble/curves/bls12-381.js";

import { type Group, type GroupPoint, ed, g1 } from "../../src/base/crypto/group.js";
import { cached, endSavings, keyOfBytes, replace, skipDiskSynchronisation, verifyOnce } from "../savings.js";

/** Dealers and receivers multiply by secrets in JavaScript, for constant time. blst gives the same points in variable time. */
function multiplyNatively(): void {
  const { prototype } = ScalarMultiplier;
  const [{ mulSecret }, { multiplyPublic }] = [prototype, g1];
  replace(prototype, "mulSecret", function (this: typeof prototype, point, scalar, ...rest) {
    if (!(point instanceof bls12_381.G1.Point)) return mulSecret.call(this, point, scalar, ...rest);
    const product = multiplyPublic(point, scalar);
    return { p: product, f: product };
  });
}

/** All parties decode the same points, and check the same proofs. */
function computeOnce<P extends GroupPoint<P> & { X: bigint; Y: bigint; Z: bigint }>(group: Group<P>): void {
  const keyOfProduct = ({ X, Y, Z }: P, scalar: bigint): string => [X, Y, Z, scalar].map((n) => n.toString(16)).join();
  replace(group, "decode", cached(group.decode, keyOfBytes));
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
