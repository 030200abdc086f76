import { ed25519_FROST } from "@noble/curves/ed25519.js";
import { expect } from "chai";

import { bytesToNumberBE, bytesToNumberLE, concatBytes } from "../../../src/base/crypto/bytes.js";
import { nobleEdwards } from "../../../src/base/crypto/edwards.js";
import { FrostNonces, aggregateShares } from "../../../src/base/crypto/frost.js";
import { ed, encodeScalar } from "../../../src/base/crypto/group.js";
import { loadSodiumEdwards } from "../../../src/base/runtime/sodium.js";
import { EIGHT_TORSION, seeded } from "./ceremony-fixture.js";
import { sharedKeys } from "../../custody/core/shared-key-fixture.js";

const sodiumEdwards = loadSodiumEdwards();

const PRIME = 2n ** 255n - 19n;
const littleEndian = (value: bigint) => encodeScalar(value).reverse();

/** Encodings that libraries often decode differently, and ordinary ones. */
function encodings(): Uint8Array[] {
  const random = seeded("edwards");
  const points = Array.from({ length: 8 }, () => nobleEdwards.multiplyBase(bytesToNumberBE(random(32)) % ed.order));
  const torsion = Array.from({ length: 8 }, (_, i) => EIGHT_TORSION.multiplyUnsafe(BigInt(i)));
  // A small y, and the same y above the prime, with either sign of x.
  const small = Array.from({ length: 19 }, (_, i) => BigInt(i)).flatMap((y) => [y, y + PRIME]);
  const signed = small.flatMap((y) => [littleEndian(y), littleEndian(y + 2n ** 255n)]);
  return [
    ...points,
    ...torsion.map((point) => point.toBytes()),
    ...torsion.map((point) =>
      ed
        .decode(points[0] as Uint8Array)
        .add(point)
        .toBytes(),
    ),
    ...signed,
    ...Array.from({ length: 32 }, () => random(32)),
    new Uint8Array(31),
    new Uint8Array(33),
    new Uint8Array(0),
  ];
}

describe("edwards25519 by libsodium", function () {
  before(function () {
    if (sodiumEdwards === undefined) this.skip();
  });
  const native = sodiumEdwards ?? nobleEdwards;

  it("accepts the same points as the other implementation", () => {
    const all = encodings();
    const valid = all.map(nobleEdwards.isValid);
    expect(valid.filter(Boolean).length).to.be.within(9, all.length - 9);
    for (const [i, point] of all.entries()) {
      const name = Buffer.from(point).toString("hex");
      expect(native.isValid(point), name).to.equal(valid[i]);
      for (const { combine } of [native, nobleEdwards]) {
        const multiply = () => combine([], [point], [5n]);
        if (valid[i]) multiply();
        else expect(multiply, name).to.throw();
      }
    }
  });

  it("returns the same sums and hashes", () => {
    const random = seeded("sums");
    const scalars = Array.from({ length: 6 }, () => bytesToNumberBE(random(32)) % ed.order);
    const points = scalars.map((scalar) => native.multiplyBase(scalar));
    expect(points).to.deep.equal(scalars.map((scalar) => nobleEdwards.multiplyBase(scalar)));
    const factors = [0n, 1n, ed.order - 1n, ...scalars.slice(0, 3)];
    expect(native.combine(points, points, factors)).to.deep.equal(nobleEdwards.combine(points, points, factors));
    const [first] = points as [Uint8Array];
    const identity = littleEndian(1n);
    expect(native.combine([first], [first], [ed.order - 1n])).to.deep.equal(identity);
    expect(nobleEdwards.combine([first], [first], [ed.order - 1n])).to.deep.equal(identity);
    expect(new Uint8Array(native.hash(first, identity))).to.deep.equal(nobleEdwards.hash(first, identity));
  });
});

describe("a signature of edwards25519", () => {
  for (const [name, { verify, multiplyBase, hash }] of Object.entries({ nobleEdwards, sodiumEdwards }).flatMap(
    ([label, one]) => (one === undefined ? [] : [[label, one] as const]),
  )) {
    it(`is invalid if R is not in the prime-order subgroup, with ${name}`, () => {
      const [secret, nonce, message] = [1_234_567n, 7_654_321n, new Uint8Array(3)];
      const key = multiplyBase(secret);
      const signed = (first: Uint8Array): Uint8Array => {
        const challenge = bytesToNumberLE(hash(first, key, message));
        return concatBytes(first, littleEndian((nonce + challenge * secret) % ed.order));
      };
      const valid = multiplyBase(nonce);
      expect(verify(key, message, signed(valid))).to.equal(true);
      expect(verify(key, message, signed(ed.decode(valid).add(EIGHT_TORSION).toBytes()))).to.equal(false);
    });
  }
});

describe("FROST against the implementation of @noble/curves", () => {
  const { ed25519: key, edShares } = sharedKeys(4, "two implementations");
  const message = new Uint8Array(100).fill(7);
  const id = (seat: number) => ed25519_FROST.Identifier.fromNumber(seat);
  const publicKey = {
    signers: { min: key.t, max: key.n },
    commitments: [key.groupKey.slice()],
    verifyingShares: Object.fromEntries([...key.verificationKeys].map(([seat, own]) => [id(seat), own.slice()])),
  };

  it("members of both implementations sign together", () => {
    const random = seeded("mixed");
    const own = [1, 3].map((seat) => FrostNonces.draw(seat, edShares.get(seat) as Uint8Array, random));
    const signingShare = (edShares.get(4) as Uint8Array).slice().reverse();
    const other = ed25519_FROST.commit({ identifier: id(4), signingShare });
    const commitments = [
      ...own.map(({ commitment }) => commitment),
      { seat: 4, hiding: other.commitments.hiding, binding: other.commitments.binding },
    ];
    const list = commitments.map(({ seat, hiding, binding }) => ({
      identifier: id(seat),
      hiding: hiding.slice(),
      binding: binding.slice(),
    }));
    const shares = new Map(
      own.map((nonces) => {
        const { seat } = nonces.commitment;
        return [seat, nonces.sign(key, edShares.get(seat) as Uint8Array, { message, commitments })];
      }),
    );
    const secret = { identifier: id(4), signingShare };
    shares.set(4, ed25519_FROST.signShare(secret, publicKey, other.nonces, list, message));

    const signature = aggregateShares(key, { message, commitments }, shares);
    const byIdentifier = Object.fromEntries([...shares].map(([seat, share]) => [id(seat), share]));
    expect(signature).to.deep.equal(ed25519_FROST.aggregate(publicKey, list, message, byIdentifier));
  });
});
