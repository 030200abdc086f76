/** The function of RFC 9497 with a key in shares, compared with the RFC's vectors and with an ordinary key. */
import { ristretto255, ristretto255_oprf } from "@noble/curves/ed25519.js";
import { expect } from "chai";

import { bytesToNumberLE, toBytes } from "../../../src/base/crypto/bytes.js";
import { commit, ed, encodeScalar } from "../../../src/base/crypto/group.js";
import { evaluate, randomPolynomial } from "../../../src/base/crypto/lagrange.js";
import {
  type PartialEvaluation,
  blindInput,
  combineEvaluations,
  evaluateByShare,
  ristrettoKey,
  verifyEvaluation,
} from "../../../src/custody/core/threshold-oprf.js";
import { fromHex } from "../../vectors.js";
import { EIGHT_TORSION, seeded } from "../../base/crypto/ceremony-fixture.js";

const hex = (bytes: Uint8Array): string => Buffer.from(bytes).toString("hex");

/** RFC 9497, appendix A.1.2: both vectors have the same blind. */
const SECRET = "e6f73f344b79b379f1a0dd37e07ff62e38d9f71345ce62ae3a9bc60b04ccd909";
const PUBLIC = "c803e2cc6b05fc15064549b5920659ca4a77b2cca6f04f6b357009335476ad4e";
const BLIND = "64d37aed22a27f5191de1c1d69fadb899d8862b58eb4220029e036ec4c1f6706";
const VECTORS = [
  {
    input: "00",
    blinded: "863f330cc1a1259ed5a5998a23acfd37fb4351a793a5b3c090b642ddc439b945",
    output:
      "b58cfbe118e0cb94d79b5fd6a6dafb98764dff49c14e1770b566e42402da1a7da4d8527693914139caee5bd03903af43a491351d23b430948dd50cde10d32b3c",
  },
  {
    input: "5a".repeat(17),
    blinded: "cc0b2a350101881d8a4cba4c80241d74fb7dcbfde4a61fde2f91443c2bf9ef0c",
    output:
      "8a9a2f3c7f085b65933594309041fc1898d42d0858e59f90814ae90571a6df60356f4610bf816f27afdd84f47719e480906d27ecd994985890e5f539e7ea74b6",
  },
];

describe("the pseudo-random function in shares", () => {
  const random = seeded("oprf in shares");
  const polynomial = randomPolynomial(ed, 3, random, bytesToNumberLE(fromHex(SECRET)));
  const share = (seat: number): bigint => evaluate(polynomial, seat, ed.order);
  const key = (seat: number): Uint8Array => commit(ed, share(seat)).toBytes();
  const part = (seat: number, element: Uint8Array): PartialEvaluation =>
    evaluateByShare(encodeScalar(share(seat)), key(seat), element, random);
  const output = (blinded: ReturnType<typeof blindInput>, seats: readonly number[]): string =>
    hex(combineEvaluations(blinded, new Map(seats.map((seat) => [seat, part(seat, blinded.element)]))));

  it("reproduces the OPRF test vectors of RFC 9497 with t shares, but not with fewer", () => {
    expect(hex(ristrettoKey(commit(ed, polynomial[0] as bigint).toBytes()))).to.equal(PUBLIC);
    // The library draws a blind as 1 more than 48 bytes modulo the order less 1.
    const drawn = toBytes(bytesToNumberLE(fromHex(BLIND)) - 1n, 48).reverse();
    for (const vector of VECTORS) {
      const blinded = blindInput(fromHex(vector.input), () => drawn.slice());
      expect([hex(blinded.blind), hex(blinded.element)]).to.deep.equal([BLIND, vector.blinded]);
      for (const seats of [
        [1, 2, 3],
        [5, 2, 4],
      ]) {
        expect(output(blinded, seats), seats.join()).to.equal(vector.output);
      }
      expect(output(blinded, [1, 2])).not.to.equal(vector.output);
    }
  });

  it("computes the same OPRF output as an unshared key, however the input is blinded", () => {
    const input = random(100);
    const [one, other] = [blindInput(input, random), blindInput(input, random)];
    const { voprf } = ristretto255_oprf;
    const [secret, publicKey] = [fromHex(SECRET), fromHex(PUBLIC)];
    const { evaluated, proof } = voprf.blindEvaluate(secret, publicKey, one.element);
    const expected = hex(voprf.finalize(input, one.blind, evaluated, one.element, publicKey, proof));
    expect(hex(one.element)).not.to.equal(hex(other.element));
    expect([output(one, [1, 2, 3]), output(other, [3, 4, 5])]).to.deep.equal([expected, expected]);
  });

  it("verifies a partial OPRF evaluation only for its own share and input", () => {
    const blinded = blindInput(random(10), random);
    const other = blindInput(random(10), random);
    const good = part(2, blinded.element);
    expect(verifyEvaluation(key(2), blinded, good)).to.equal(true);
    expect(verifyEvaluation(key(3), blinded, good)).to.equal(false);
    expect(verifyEvaluation(key(2), other, good)).to.equal(false);
    for (const [what, changes] of Object.entries({
      "another element": { element: part(2, other.element).element },
      "the identity": { element: new Uint8Array(32) },
      "a changed proof": { proof: good.proof.map((byte, i) => (i === 40 ? byte ^ 1 : byte)) },
      "a proof with large scalars": { proof: new Uint8Array(64).fill(0xff) },
      "a short proof": { proof: good.proof.slice(1) },
    })) {
      expect(verifyEvaluation(key(2), blinded, { ...good, ...changes }), what).to.equal(false);
    }
  });

  it("uses a distinct proof nonce for each share and input, even if the random source repeats", () => {
    const broken = (length: number): Uint8Array => new Uint8Array(length).fill(7);
    const nonceOf = (seat: number, element: Uint8Array): bigint => {
      const { proof } = evaluateByShare(encodeScalar(share(seat)), key(seat), element, broken);
      const [challenge, response] = [proof.subarray(0, 32), proof.subarray(32)].map(bytesToNumberLE) as [
        bigint,
        bigint,
      ];
      return (response + challenge * share(seat)) % ed.order;
    };
    const [one, other] = [blindInput(random(10), random).element, blindInput(random(10), random).element];
    expect(new Set([nonceOf(1, one), nonceOf(1, other), nonceOf(2, one)])).to.have.property("size", 3);
  });

  it("refuses an invalid OPRF input point before it uses a share", () => {
    const { element } = blindInput(random(10), random);
    const torsion = Array.from({ length: 8 }, (_, i) => EIGHT_TORSION.multiplyUnsafe(BigInt(i)).toBytes());
    const order = 2n ** 255n - 19n;
    const negative = toBytes(order - bytesToNumberLE(element), 32).reverse();
    const notReduced = toBytes(order + 2n, 32).reverse();
    const highBit = element.map((byte, i) => (i === 31 ? byte | 0x80 : byte));
    const identity = ristretto255.Point.ZERO.toBytes();
    for (const wrong of [...torsion, identity, negative, notReduced, highBit, element.slice(1), new Uint8Array(33)]) {
      // The share would be refused with another code.
      expect(() => evaluateByShare(new Uint8Array(32).fill(0xff), key(1), wrong, random), hex(wrong))
        .to.throw()
        .with.property("code", "point");
    }
  });
});
