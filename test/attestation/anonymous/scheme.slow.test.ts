/** Blind threshold issuance, proofs, and presentations to a verifier off the ledger. */
import { mock } from "node:test";

import { expect } from "chai";

import {
  claimIn,
  presentToContract,
  presentToVerifier,
  verifyAnonymousPresentation,
} from "../../../src/attestation/core/anonymous/anonymous-presentation.js";
import { decodeCbor, encodeCbor } from "../../../src/base/encoding/cbor.js";
import { decodePeriod } from "../../../src/attestation/core/anonymous/credential-period.js";
import { chunks, concatBytes } from "../../../src/base/crypto/bytes.js";
import {
  type Credential,
  G2_BASE,
  claimOf,
  decodeCredential,
  decodeCredentialKey,
  decodeMemberKey,
  encodeCredential,
  proveCredential,
  verifyCredentialProof,
} from "../../../src/attestation/core/anonymous/credential.js";
import { blind, unblind, verifyCredentialPart } from "../../../src/attestation/core/anonymous/credential-issuance.js";
import { CryptoError } from "../../../src/base/crypto/errors.js";
import { decodeG2 } from "../../../src/base/crypto/points.js";
import { blstBls } from "../../../src/base/runtime/blst.js";
import { CLOCK_SKEW_SECONDS } from "../../../src/base/statements/cose.js";
import { SwarmkeepError } from "../../../src/base/statements/errors.js";
import { NOW, hex, seed, trust } from "../../ca/core/fixtures.js";
import { codeOfCall } from "../../errors.js";
import { mutate, numbers } from "../../fuzz-inputs.js";
import { Dealer, PERIOD_SECONDS, POLICY, random, signedPeriod } from "./dealer.js";
import { INFINITY, forgeries } from "./forgeries.js";

describe("anonymous credentials", () => {
  const dealer = new Dealer();
  const claim = claimOf(POLICY, 7);
  const subject = { key: dealer.key, claim, context: seed("context") };

  describe("issuance", () => {
    it("gives the same credential from any t members, and none from fewer", () => {
      const blinding = blind(claim, random);
      const parts = dealer.partsFor(blinding, [1, 2, 3, 4]);
      const [first, second] = [parts.slice(0, 3), parts.slice(1)].map((some) => unblind(dealer.key, blinding, some));
      expect(encodeCredential(first as Credential)).to.deep.equal(encodeCredential(second as Credential));
      expect(verifyCredentialProof(proveCredential(first as Credential, subject, random), subject)).to.equal(true);
      expect(unblind(dealer.key, blinding, parts.slice(2))).to.equal(undefined);
    });

    it("identifies a part that is wrong, or that would mark the holder's proofs", () => {
      const blinding = blind(claim, random);
      const [good, ...others] = dealer.partsFor(blinding, [1, 2, 3]);
      const part = good?.part as Uint8Array;
      expect(verifyCredentialPart(dealer.keyOf(1), blinding, part)).to.equal(true);
      const marked = concatBytes(part.subarray(0, 96), decodeG2(part.subarray(96)).add(G2_BASE).toBytes());
      const ofOther = concatBytes(others[0]?.part.subarray(0, 96) as Uint8Array, part.subarray(96));
      for (const wrong of [marked, ofOther, concatBytes(INFINITY, INFINITY), new Uint8Array(192), part.subarray(1)]) {
        expect(verifyCredentialPart(dealer.keyOf(1), blinding, wrong)).to.equal(false);
        expect(unblind(dealer.key, blinding, [{ seat: 1, part: wrong }, ...others])).to.equal(undefined);
      }
    });

    it("refuses a request for a second claim, or with another blinded secret", () => {
      const [one, other] = [blind(claim, random).request, blind(claim, random).request];
      const mixed = concatBytes(one.subarray(0, 96), other.subarray(96, 192), one.subarray(192));
      expect(() => dealer.sharesOf(1).sign(claim + 1n, one)).to.throw(CryptoError, "proof");
      expect(() => dealer.sharesOf(1).sign(claim, mixed)).to.throw(CryptoError, "proof");
      for (const points of [one.subarray(0, 192), concatBytes(INFINITY, INFINITY)]) {
        expect(() => dealer.sharesOf(1).sign(claim, concatBytes(points, new Uint8Array(128)))).to.throw(CryptoError);
      }
    });

    it("never signs one base for two claims, although the holder repeats its commitment", () => {
      const fixed = (length: number): Uint8Array => new Uint8Array(length).fill(3);
      const [one, other] = [blind(claim, fixed), blind(claim + 1n, fixed)];
      expect(one.request.subarray(0, 96)).to.deep.equal(other.request.subarray(0, 96));
      expect(one.h.equals(other.h)).to.equal(false);
    });
  });

  it("refuses forged proofs", () => {
    for (const [name, proof] of Object.entries(forgeries(dealer, dealer.credential(claim), subject))) {
      expect(verifyCredentialProof(proof, subject), name).to.equal(false);
    }
  });

  describe("a presentation", () => {
    const session = { audience: "gate 7", sessionKey: seed("session key"), challenge: seed("challenge") };
    const expected = { ...session, policy: POLICY };
    const held = dealer.held();
    const presentation = presentToVerifier(held, session, random);
    const { notBefore, expires } = claimIn(held);
    const verify = (encoded = presentation, changes = {}, now = NOW, trusted = trust) =>
      verifyAnonymousPresentation(encoded, { ...expected, ...changes }, trusted, now, blstBls);
    const fieldsOf = (encoded: Uint8Array): Uint8Array[] => decodeCbor(encoded, "presentation") as Uint8Array[];

    it("reveals policy, period and the key's number", () => {
      expect(verify()).to.deep.equal({ policy: POLICY, keyNumber: 1, notBefore, expires: notBefore + PERIOD_SECONDS });
    });

    it("has no value in common with another one or its credential, except those that all holders have", () => {
      const [again, ofOther] = [held, dealer.held()].map((one) => fieldsOf(presentToVerifier(one, session, random)));
      const own = fieldsOf(presentation);
      expect(ofOther?.slice(0, 2)).to.deep.equal(own.slice(0, 2));
      const words = [own[2], again?.[2], held.credential].flatMap((bytes) => chunks(bytes as Uint8Array, 32).map(hex));
      expect(new Set(words).size).to.equal(words.length);
    });

    it("is valid for its audience, session key, challenge and policy only", () => {
      for (const changes of [{ audience: "gate 8" }, { sessionKey: seed("thief") }, { challenge: seed("later") }]) {
        expect(codeOfCall(() => verify(presentation, changes))).to.equal("bad-signature");
      }
      const policy = seed("other policy");
      expect(codeOfCall(() => verify(presentation, { policy }))).to.equal("other-policy");
      const relabelled = presentToVerifier({ ...held, policy }, session, random);
      expect(codeOfCall(() => verify(relabelled, { policy }))).to.equal("bad-signature");
    });

    it("is valid in its period only, also with the statement about a later one", () => {
      verify(presentation, {}, expires + CLOCK_SKEW_SECONDS - 1);
      expect(codeOfCall(() => verify(presentation, {}, expires + CLOCK_SKEW_SECONDS))).to.equal("expired");
      expect(codeOfCall(() => verify(presentation, {}, notBefore - CLOCK_SKEW_SECONDS - 1))).to.equal("not-yet-valid");
      expect(codeOfCall(() => verify(presentation, {}, Number.NaN))).to.equal("bad-time");
      const clock = mock.method(Date, "now", () => 1000 * (expires + CLOCK_SKEW_SECONDS));
      const unset = codeOfCall(() => verifyAnonymousPresentation(presentation, expected, trust, undefined, blstBls));
      clock.mock.restore();
      expect(unset, "by the system's clock").to.equal("expired");
      const fields = decodePeriod(held.period);
      const later = { ...held, period: signedPeriod({ ...fields, period: fields.period + 1 }) };
      expect(codeOfCall(() => verify(presentToVerifier(later, session, random), {}, expires))).to.equal(
        "bad-signature",
      );
    });

    it("a verifier that has outlived its bundle accepts no anonymous presentation", () => {
      const outlived = { ...trust, validity: { notAfter: notBefore - 1 } };
      const code = codeOfCall(() => verifyAnonymousPresentation(presentation, expected, outlived, notBefore, blstBls));
      expect(code).to.equal("expired");
    });

    it("needs the swarm's signature over the key, in this mesh and generation", () => {
      const elsewhere = { ...trust, externalAad: seed("other mesh") };
      expect(codeOfCall(() => verify(presentation, {}, NOW, elsewhere))).to.equal("bad-signature");
      expect(codeOfCall(() => verify(presentation, {}, NOW, { ...trust, generation: 2 }))).to.equal("generation-old");
      const own = new Dealer().held();
      const period = concatBytes(own.period.subarray(0, -96), held.period.subarray(-96));
      expect(codeOfCall(() => verify(presentToVerifier({ ...own, period }, session, random)))).to.equal(
        "bad-signature",
      );
    });

    it("needs a session within the limits", () => {
      const wrong = [
        { sessionKey: new Uint8Array(15) },
        { challenge: new Uint8Array(65) },
        { audience: "é".repeat(128) },
      ];
      const missing = ["policy", "sessionKey", "challenge"].flatMap((name) =>
        [undefined, "", [], new Uint8Array()].map((value) => ({ [name]: value })),
      );
      for (const changes of [...wrong, ...missing, { challenge: "00".repeat(16) }]) {
        expect(codeOfCall(() => verify(presentation, changes))).to.equal("bad-session");
      }
      const onChain = { chainId: 1n, contract: new Uint8Array(20), account: new Uint8Array(19) };
      expect(codeOfCall(() => presentToContract(held, onChain, random))).to.equal("bad-session");
    });

    it("is refused with a typed error after any change", () => {
      const below = numbers(26);
      const [period, policy, proof] = fieldsOf(presentation) as [Uint8Array, Uint8Array, Uint8Array];
      const inProof = Array.from({ length: 12 }, (_, word) =>
        encodeCbor([period, policy, proof.with(32 * word + 31, (proof[32 * word + 31] as number) ^ 1)]),
      );
      for (const changed of [...inProof, ...Array.from({ length: 100 }, () => mutate(presentation, below))]) {
        if (hex(changed) !== hex(presentation)) expect(() => verify(changed), hex(changed)).to.throw(SwarmkeepError);
      }
    });
  });

  it("decodes keys and credentials to one encoding, or throws a CryptoError", () => {
    const below = numbers(27);
    const credential = encodeCredential(dealer.credential(claim));
    for (let run = 0; run < 100; run++) {
      const [key, changed] = [mutate(dealer.encodedKey, below), mutate(credential, below)];
      for (const [bytes, again] of [
        [key, () => concatBytes(...decodeCredentialKey(key).map((point) => point.toBytes()))],
        [key, () => concatBytes(...decodeMemberKey(key).map((point) => point.toBytes()))],
        [changed, () => encodeCredential(decodeCredential(changed))],
      ] as const) {
        try {
          expect(hex(again())).to.equal(hex(bytes));
        } catch (error) {
          expect(error).to.be.instanceOf(CryptoError);
        }
      }
    }
  });
});
