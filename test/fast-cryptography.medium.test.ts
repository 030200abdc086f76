import { bls12_381 } from "@noble/curves/bls12-381.js";
import { expect } from "chai";
import { SigningKey, id } from "ethers";

import { encodeScalar, ed, g1 } from "../src/base/crypto/group.js";
import { blstBls } from "../src/base/runtime/blst.js";
import { endFastCryptography, startFastCryptography } from "./fast-cryptography.js";

const { G1, G2 } = bls12_381;
const SCALARS = [1n, 3n, g1.order / 7n, g1.order - 1n];
const OF_ORDER_THREE = G1.Point.fromAffine({ x: 0n, y: 2n });

const RESULTS = {
  "products in and outside the subgroup": () =>
    [g1.base, g1.multiplyBase(5n), g1.base.double(), g1.zero, OF_ORDER_THREE, G2.Point.BASE, G2.Point.ZERO].map(
      (point) => SCALARS.map((scalar) => point.multiply(scalar).toAffine()),
    ),
  "decoded points and their sums": () => {
    const points = [2n, 3n].map(ed.multiplyBase).map(ed.encode).map(ed.decode);
    return [
      [1n, 23n],
      [12n, 3n],
    ].map((weights) => ed.encode(ed.weightedSum(points, weights)));
  },
  "verdicts on a signature under other keys and messages": () => {
    const values = SCALARS.map(encodeScalar);
    const signature = blstBls.sign(encodeScalar(3n), encodeScalar(1n));
    return values.map((secret) =>
      values.map((message) => blstBls.verify(blstBls.publicKey(secret), message, signature)),
    );
  },
  "signers of the signed digest and of another": () => {
    const signature = new SigningKey(id("key")).sign(id("signed"));
    return ["signed", "other"].map((text) => SigningKey.recoverPublicKey(id(text), signature));
  },
};

describe("the fast cryptography of tests", () => {
  afterEach(endFastCryptography);

  for (const [what, compute] of Object.entries(RESULTS)) {
    it(`gives the same ${what}`, () => {
      const real = compute();
      startFastCryptography();
      expect([compute(), compute()]).to.deep.equal([real, real]);
    });
  }
});
