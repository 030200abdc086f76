/** Arithmetic on secrets, compared with big integers and `@noble/curves`. */
import { expect } from "chai";

import { CURVES, scalarBytes } from "../../../../src/base/crypto/ecdsa/curve.js";
import { isProven, prove } from "../../../../src/base/crypto/ecdsa/proof.js";
import { Secrets } from "../../../../src/base/crypto/ecdsa/secrets.js";
import { lagrangeAtZero } from "../../../../src/base/crypto/lagrange.js";
import { loadField } from "../../../../src/base/runtime/hacl-field.js";
import { bigIntField } from "./bigint-field.js";
import { flipped } from "./cheats.js";
import { BOTH_CURVES, expectRefusal } from "./checks.js";
import { engine, random } from "./committee.js";

describe("constant-time arithmetic without its package", () => {
  it("fails, and does not fall back to big integers", async () => {
    await expectRefusal(loadField(CURVES.p256.order, "/elsewhere.js"), "ecdsa-unavailable", "hacl-wasm");
  });
});

for (const name of BOTH_CURVES) {
  describe(`constant-time arithmetic on ${name}`, () => {
    const curve = CURVES[name];
    const { BASE, ZERO, Fn, Fp } = curve.Point;
    const secrets = new Secrets(engine, name, random);

    it("agrees with big integers modulo the order and the prime, also at the edges", () => {
      for (const [field, prime] of [
        [engine.scalars(name), Fn.ORDER],
        [engine.coordinates(name), Fp.ORDER],
      ] as const) {
        const reference = bigIntField(prime);
        const wide = [new Uint8Array(64).fill(255), scalarBytes(prime), ...[32, 48, 48, 64, 64, 64].map(random)];
        for (const number of wide) expect(field.reduce(number)).to.deep.equal(reference.reduce(number));
        const edges = [0n, 1n, 2n ** 32n - 1n, 2n ** 255n, prime / 2n, prime - 1n].map(scalarBytes);
        const numbers = [...edges, ...wide.map(reference.reduce)];
        for (const a of numbers) {
          expect(field.invert(a)).to.deep.equal(reference.invert(a));
          for (const b of numbers) {
            for (const operation of ["add", "subtract", "multiply"] as const) {
              expect(field[operation](a, b)).to.deep.equal(reference[operation](a, b));
            }
          }
        }
        expect(() => field.reduce(random(65))).to.throw(RangeError, "65 bytes");
        expect(() => field.add(random(31), random(32))).to.throw(RangeError, "31 bytes");
      }
    });

    it("multiplies and adds points, also with 0, 1, -1, equal and opposite terms", () => {
      const [a, b] = [curve.reduce(random(48)), curve.reduce(random(48))];
      const other = BASE.multiply(a);
      const cases = [
        [a, b],
        [0n, 0n],
        [a, 0n],
        [0n, 1n],
        [0n, Fn.neg(1n)],
        [1n, Fn.neg(2n)],
        [a, 1n],
        [a, Fn.neg(1n)],
      ] as const;
      for (const [first, second] of cases) {
        const expected = BASE.multiplyUnsafe(Fn.add(first, Fn.mul(a, second)));
        const scalars = [first, second, b].map(scalarBytes);
        expect(secrets.combine([BASE, other, ZERO], scalars)).to.deep.equal(curve.encode(expected));
        expect(curve.weightedSum(engine, [BASE, other, ZERO], [first, second, b]).equals(expected)).to.equal(true);
      }
    });

    it("interpolates commitments as the Lagrange coefficients do", () => {
      for (const seats of [[3], [1, 2], [7, 2, 4], [1, 5, 11, 17, 23, 29, 31]]) {
        const polynomials = seats.map(() => [curve.reduce(random(48)), 1n]);
        const weights = lagrangeAtZero(seats, curve.order);
        const expected = [0, 1].map((k) =>
          polynomials.reduce((sum, one, i) => Fn.add(sum, Fn.mul(one[k] as bigint, weights[i] as bigint)), 0n),
        );
        const commit = (scalars: readonly bigint[]) => scalars.map((scalar) => curve.base(engine, scalar));
        const commitments = curve.interpolate(engine, seats, polynomials.map(commit));
        expect(curve.encode(...commitments)).to.deep.equal(curve.encode(...commit(expected)));
      }
    });

    it("proves a relation only with its witness, and only for its context", () => {
      const witness = secrets.draw(2) as [Uint8Array, Uint8Array];
      const claim = {
        context: random(32),
        rows: [[BASE, curve.H]],
        images: [curve.computed(secrets.commit(...witness))],
      };
      const proof = prove(engine, secrets, claim, witness);
      expect(isProven(engine, curve, claim, proof)).to.equal(true);
      expect(isProven(engine, curve, { ...claim, context: random(32) }, proof)).to.equal(false);
      expect(isProven(engine, curve, claim, flipped(proof))).to.equal(false);
      expect(isProven(engine, curve, claim, new Uint8Array(96))).to.equal(false);
      expect(isProven(engine, curve, claim, prove(engine, secrets, claim, witness.toReversed()))).to.equal(false);
    });
  });
}
