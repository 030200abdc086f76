/**
 * X25519 with a key in shares, compared with the X25519 of @noble/curves, with both implementations of edwards25519.
 */
import { x25519 } from "@noble/curves/ed25519.js";
import { expect } from "chai";

import { nobleEdwards, useEdwards } from "../../../src/base/crypto/edwards.js";
import { ed } from "../../../src/base/crypto/group.js";
import {
  type PartialSecret,
  combineSecret,
  montgomeryCoordinate,
  multiplyByShare,
  verifyPartialSecret,
} from "../../../src/custody/core/threshold-x25519.js";
import { edwardsPoint } from "../../../src/base/crypto/x25519.js";
import { loadSodiumEdwards } from "../../../src/base/runtime/sodium.js";
import { EIGHT_TORSION, seeded } from "../../base/crypto/ceremony-fixture.js";
import { sharedKeys } from "./shared-key-fixture.js";

const sodiumEdwards = loadSodiumEdwards();

const IMPLEMENTATIONS = { "@noble/curves": nobleEdwards, ...(sodiumEdwards && { libsodium: sodiumEdwards }) };

for (const [name, implementation] of Object.entries(IMPLEMENTATIONS)) {
  describe(`X25519 in shares by ${name}`, () => {
    const random = seeded("x25519 in shares");
    const { ed25519: key, edShares } = sharedKeys(5, "x25519");
    const recipient = montgomeryCoordinate(key.groupKey);
    const ephemeral = random(32);
    const share = x25519.getPublicKey(ephemeral);
    const peer = edwardsPoint(share);
    const combined = (seats: readonly number[]) => combineSecret(new Map(seats.map((seat) => [seat, partial(seat)])));
    const partial = (seat: number, of = peer): PartialSecret =>
      multiplyByShare(edShares.get(seat) as Uint8Array, of, random);

    before(() => useEdwards(implementation));
    after(() => useEdwards(sodiumEdwards ?? nobleEdwards));

    it("computes the X25519 shared secret with t shares, but not with fewer", () => {
      const expected = x25519.getSharedSecret(ephemeral, recipient);
      for (const seats of [
        [1, 2, 3, 4],
        [5, 3, 2, 1],
      ]) {
        expect(seats).to.have.length(key.t);
        expect(combined(seats)).to.deep.equal(expected);
      }
      expect(combined([1, 2, 3])).not.to.deep.equal(expected);
    });

    it("verifies a partial X25519 result only for its own share and point", () => {
      const good = partial(2);
      const own = key.verificationKeys.get(2) as Uint8Array;
      expect(verifyPartialSecret(own, peer, good)).to.equal(true);
      const other = edwardsPoint(x25519.getPublicKey(random(32)));
      expect(verifyPartialSecret(key.verificationKeys.get(3) as Uint8Array, peer, good)).to.equal(false);
      expect(verifyPartialSecret(own, other, good)).to.equal(false);
      for (const changes of [
        { point: partial(2, other).point },
        { point: new Uint8Array(32) },
        { challenge: new Uint8Array(32) },
        { response: good.response.map((byte, i) => (i === 0 ? byte ^ 1 : byte)) },
        { response: new Uint8Array(32).fill(0xff) },
      ]) {
        expect(verifyPartialSecret(own, peer, { ...good, ...changes }), Object.keys(changes).join()).to.equal(false);
      }
      expect(combineSecret(new Map([[2, { ...good, point: new Uint8Array(32) }]]))).to.equal(undefined);
    });

    it("refuses points of small order, of the twist and outside the subgroup before it uses a share", () => {
      const torsion = Array.from({ length: 8 }, (_, i) => EIGHT_TORSION.multiplyUnsafe(BigInt(i)));
      const smallOrder = torsion.slice(1).map((point) => montgomeryCoordinate(point.toBytes()));
      const mixed = torsion.slice(1).map((point) => montgomeryCoordinate(ed.decode(peer).add(point).toBytes()));
      const twisted = Array.from({ length: 64 }, () => random(32)).filter((u) => {
        u[31] = (u[31] as number) & 0x3f;
        return !isOnCurve(u);
      });
      expect(twisted).to.have.length.within(16, 48);
      const prime = 2n ** 255n - 19n;
      const unusual = [0n, 1n, prime - 1n, prime, prime + 9n, 2n ** 256n - 1n].map(littleEndian);
      const highBit = share.map((byte, i) => (i === 31 ? byte | 0x80 : byte));
      for (const u of [...smallOrder, ...mixed, ...twisted, ...unusual, highBit]) {
        expect(() => edwardsPoint(u), Buffer.from(u).toString("hex"))
          .to.throw()
          .with.property("code", "point");
      }
      for (const point of torsion) {
        const unlifted = ed.decode(peer).add(point).toBytes();
        if (point.is0()) partial(1, unlifted);
        else {
          expect(() => partial(1, unlifted))
            .to.throw()
            .with.property("code", "point");
        }
      }
    });
  });
}

function littleEndian(value: bigint): Uint8Array {
  return Uint8Array.from({ length: 32 }, (_, i) => Number((value >> BigInt(8 * i)) & 0xffn));
}

/** Returns whether u^3 + 486662 u^2 + u is a square. */
function isOnCurve(encoded: Uint8Array): boolean {
  const { Fp } = ed.base.constructor as unknown as { Fp: { ORDER: bigint; pow(base: bigint, power: bigint): bigint } };
  const u = encoded.reduceRight((value, byte) => value * 256n + BigInt(byte), 0n);
  return Fp.pow((u * u * u + 486_662n * u * u + u) % Fp.ORDER, (Fp.ORDER - 1n) / 2n) === 1n;
}
