import { bls12_381 } from "@noble/curves/bls12-381.js";
import { expect } from "chai";

import { bytesToNumberBE, concatBytes, toBytes } from "../../../src/base/crypto/bytes.js";
import { nobleEdwards, useEdwards } from "../../../src/base/crypto/edwards.js";
import { CryptoError } from "../../../src/base/crypto/errors.js";
import { useNativeG1 } from "../../../src/base/crypto/g1-decoding.js";
import { commit, ed, g1, randomScalar } from "../../../src/base/crypto/group.js";
import { g2, g2ForLedger, g2FromLedger, g2ToEip2537, useNativeG2 } from "../../../src/base/crypto/points.js";
import { blstBls, blstG1, blstG2 } from "../../../src/base/runtime/blst.js";
import { loadSodiumEdwards } from "../../../src/base/runtime/sodium.js";
import { EIGHT_TORSION, seeded } from "./ceremony-fixture.js";

const sodiumEdwards = loadSodiumEdwards();

function useNative(isNative: boolean): void {
  useNativeG1(isNative ? blstG1 : undefined);
  useNativeG2(isNative ? blstG2 : undefined);
  useEdwards((isNative ? sodiumEdwards : undefined) ?? nobleEdwards);
}

/** Returns the results of `run` in JavaScript and natively. */
function bothWays<T>(run: () => T): [T, T] {
  useNative(false);
  const portable = run();
  useNative(true);
  return [portable, run()];
}

/** Returns the result in hexadecimal, or the code of the error. */
function outcomeOf(convert: () => Uint8Array): string {
  try {
    return Buffer.from(convert()).toString("hex");
  } catch (error) {
    if (error instanceof CryptoError) return error.code;
    throw error;
  }
}

describe("groups, natively and in JavaScript", () => {
  after(() => useNative(true));

  const scalarsBelow = (order: bigint): bigint[] => {
    const random = seeded("scalars");
    const drawn = Array.from({ length: 4 }, () => bytesToNumberBE(random(32)) % order);
    return [0n, 1n, 2n, 3n, 4n, 8n, 1n << 200n, order - 1n, ...drawn];
  };

  it("have the same public multiples in G1", () => {
    for (const point of [g1.zero, g1.base, g1.base.double().add(g1.base).negate()]) {
      for (const scalar of scalarsBelow(g1.order)) {
        const expected = point.multiplyUnsafe(scalar);
        expect(bothWays(() => g1.multiplyPublic(point, scalar).equals(expected))).to.deep.equal([true, true]);
      }
    }
  });

  it("have the same commitments in Ed25519, and public multiples without any component of small order", () => {
    for (const scalar of scalarsBelow(ed.order)) {
      const committed = ed.base.multiplyUnsafe(scalar);
      expect(bothWays(() => commit(ed, scalar).equals(committed))).to.deep.equal([true, true]);
      for (const point of [ed.zero, ed.base.double()]) {
        const expected = point.multiplyUnsafe(scalar);
        for (let i = 0n; i < 8n; i++) {
          const mixed = point.add(EIGHT_TORSION.multiplyUnsafe(i));
          expect(bothWays(() => ed.multiplyPublic(mixed, scalar).equals(expected))).to.deep.equal([true, true]);
        }
      }
    }
  });

  it("have the same sums and encodings in G2", () => {
    const { BASE, ZERO } = bls12_381.G2.Point;
    const other = BASE.double().add(BASE);
    for (const point of [ZERO, BASE, other, other.negate()]) {
      const expected = outcomeOf(() => point.toBytes());
      expect(bothWays(() => outcomeOf(() => g2.encode(point)))).to.deep.equal([expected, expected]);
    }
    for (const scalar of scalarsBelow(g1.order)) {
      for (const points of [
        [other, BASE],
        [other, other.negate()],
        [ZERO, other],
      ]) {
        for (const weights of [
          [scalar, scalar],
          [5n, scalar],
        ]) {
          const [portable, native] = bothWays(() => g2ToEip2537(g2.weightedSum(points, weights)));
          expect(native).to.deep.equal(portable);
        }
      }
    }
  });

  describe("convert and refuse the same signatures", () => {
    const { Fp, Fp2 } = bls12_381.fields;
    const random = seeded("signatures");
    const signatures = Array.from({ length: 8 }, () => blstBls.sign(toBytes(randomScalar(g1, random), 32), random(32)));
    const withFlags = (bytes: Uint8Array, at: number): Uint8Array[] =>
      Array.from({ length: 8 }, (_, flags) => bytes.with(at, ((bytes[at] as number) & 0x1f) | (flags << 5)));
    /** Adds the prime to the coordinate of 48 bytes at `at`. */
    const unreduced = (bytes: Uint8Array, at: number): Uint8Array => {
      const sum = (bytesToNumberBE(bytes.subarray(at, at + 48)) + Fp.ORDER) % (1n << 384n);
      return concatBytes(bytes.subarray(0, at), toBytes(sum, 48), bytes.subarray(at + 48));
    };
    /** Points of the curve outside the subgroup. */
    const outside = Array.from({ length: 8 }, (_, i) => ({ c0: BigInt(i), c1: 0n })).flatMap((x) => {
      try {
        return [{ x, y: Fp2.sqrt(Fp2.add(Fp2.pow(x, 3n), { c0: 4n, c1: 4n })) }];
      } catch {
        return [];
      }
    });

    function expectSame(convert: (bytes: Uint8Array) => Uint8Array, inputs: readonly Uint8Array[]): void {
      const [portable, native] = bothWays(() => inputs.map((input) => outcomeOf(() => convert(input))));
      expect(native).to.deep.equal(portable);
      expect(native).to.include.members(["point", "length"]);
      expect(outside).not.to.deep.equal([]);
    }

    it("for the ledger", () => {
      expectSame(g2ForLedger, [
        ...[...signatures, new Uint8Array(96), new Uint8Array(96).with(95, 1)].flatMap((one) => withFlags(one, 0)),
        ...signatures.flatMap((one) => [unreduced(one, 0), unreduced(one, 48), one.subarray(1)]),
        ...outside.map(({ x }) => toBytes(x.c0, 96).with(0, 0x80)),
        ...Array.from({ length: 64 }, () => random(96).with(0, 0x80).with(48, 0)),
        blstG2.convert(signatures[0] as Uint8Array, false),
      ]);
    });

    it("from the ledger", () => {
      const encoded = signatures.map(g2ForLedger);
      expect(encoded.map(g2FromLedger)).to.deep.equal(signatures);
      expectSame(g2FromLedger, [
        ...[...encoded, new Uint8Array(256)].flatMap((one) => [...withFlags(one, 80), one.subarray(1)]),
        ...[0, 64, 128, 192].flatMap((at) =>
          encoded.flatMap((one) => [unreduced(one, at + 16), one.with(at, 1), one.with(at + 63, 7)]),
        ),
        ...outside.map(({ x, y }) => concatBytes(...[x.c0, x.c1, y.c0, y.c1].map((part) => toBytes(part, 64)))),
        new Uint8Array(256).with(255, 1),
      ]);
    });
  });
});
