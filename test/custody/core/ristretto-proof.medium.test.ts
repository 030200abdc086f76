/** The proof of RFC 9497 on both implementations of edwards25519, compared with the RFC and with @noble/curves. */
import { ristretto255_oprf } from "@noble/curves/ed25519.js";
import { expect } from "chai";

import { bytesToNumberLE } from "../../../src/base/crypto/bytes.js";
import { edwards, nobleEdwards, useEdwards } from "../../../src/base/crypto/edwards.js";
import { commit, ed, encodeScalar, randomScalar } from "../../../src/base/crypto/group.js";
import { decodeElement, encodeElement, isProven, multiplyAndProve } from "../../../src/custody/core/ristretto-proof.js";
import { loadSodiumEdwards } from "../../../src/base/runtime/sodium.js";
import { fromHex } from "../../vectors.js";
import { seeded } from "../../base/crypto/ceremony-fixture.js";

const sodiumEdwards = loadSodiumEdwards();

/** RFC 9497, appendix A.1.2.1. */
const VECTOR = {
  secret: "e6f73f344b79b379f1a0dd37e07ff62e38d9f71345ce62ae3a9bc60b04ccd909",
  blinded: "863f330cc1a1259ed5a5998a23acfd37fb4351a793a5b3c090b642ddc439b945",
  nonce: "222a5e897cf59db8145db8d16e597e8facb80ae7d4e26d9881aa6f61d645fc0e",
  element: "aa8fa048764d5623868679402ff6108d2521884fa138cd7f9c7669a9a014267e",
  proof:
    "ddef93772692e535d1a53903db24367355cc2cc78de93b3be5a8ffcc6985dd066d4346421d17bf5117a2a1ff0fcb2a759f58a539dfbe857a40bce4cf49ec600d",
};

for (const [name, implementation] of Object.entries({ JavaScript: nobleEdwards, libsodium: sodiumEdwards })) {
  describe(`the proof of an evaluation, in ${name}`, () => {
    const usual = edwards();
    before(function () {
      if (implementation === undefined) this.skip();
      else useEdwards(implementation);
    });
    after(() => useEdwards(usual));

    it("is that of RFC 9497", () => {
      const secret = bytesToNumberLE(fromHex(VECTOR.secret));
      const given = decodeElement(fromHex(VECTOR.blinded));
      const made = multiplyAndProve(
        secret,
        commit(ed, secret).toBytes(),
        given,
        bytesToNumberLE(fromHex(VECTOR.nonce)),
      );
      expect([made.element, made.proof].map((bytes) => Buffer.from(bytes).toString("hex"))).to.deep.equal([
        VECTOR.element,
        VECTOR.proof,
      ]);
    });

    it("is accepted by another implementation, and accepts the proofs of that one alone", () => {
      const random = seeded("ristretto proofs");
      const { voprf } = ristretto255_oprf;
      for (let i = 0; i < 12; i++) {
        const [secret, input] = [randomScalar(ed, random), random(8)];
        const key = commit(ed, secret).toBytes();
        const { blind, blinded } = voprf.blind(input);
        const given = decodeElement(blinded);
        const own = multiplyAndProve(secret, key, given, randomScalar(ed, random));
        expect(() => voprf.finalize(input, blind, own.element, blinded, encodeElement(key), own.proof)).not.to.throw();
        const { evaluated, proof } = voprf.blindEvaluate(encodeScalar(secret).reverse(), encodeElement(key), blinded);
        expect(isProven(key, given, decodeElement(evaluated), proof)).to.equal(true);
        expect(isProven(key, given, given, proof)).to.equal(false);
        // Both announced points are the identity then.
        expect(isProven(key, given, decodeElement(evaluated), new Uint8Array(64))).to.equal(false);
      }
    });
  });
}
