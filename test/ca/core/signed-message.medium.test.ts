/** Signed messages: their format, and the rule for time and revocation (docs/protocol/certificates.md, section 2.5). */
import { p256 } from "@noble/curves/nist.js";
import { expect } from "chai";

import { toBytes } from "../../../src/base/crypto/bytes.js";
import { decodeCoseSign1, encodeCoseSign1, encodeSignedObject, signObject } from "../../../src/base/encoding/cose.js";
import { isSignedByDevice } from "../../../src/base/encoding/cose-key.js";
import { blstBls } from "../../../src/base/runtime/blst.js";
import { nativeSignatures } from "../../../src/base/runtime/device-signatures.js";
import { COSE_ALG, COSE_HEADER, COSE_TYP, TRANSITION_SECONDS } from "../../../src/base/statements/cose.js";
import { decodeCertificate } from "../../../src/ca/core/certificate.js";
import type { DrlHead } from "../../../src/ca/core/drl.js";
import { decodeAnswer, decodePresentation } from "../../../src/ca/core/presentation.js";
import { decodeRequest } from "../../../src/ca/core/request.js";
import { decodeDeviceRevocation } from "../../../src/ca/core/revocation-request.js";
import {
  MAXIMUM_CONTENT_LENGTH,
  type SignedMessage,
  decodeSignedMessage,
  encodeSignedMessage,
  messageToSign,
} from "../../../src/ca/core/signed-message.js";
import { type MessageVerification, verifyMessage } from "../../../src/ca/core/verify-message.js";
import { codeOf } from "../../errors.js";
import {
  NOW,
  certificateFields,
  drlTree,
  ed25519Holder,
  expectRefusal,
  externalAad,
  hex,
  issue,
  listProof,
  p256Holder,
  seed,
  signedMessage,
  trust,
} from "./fixtures.js";
import { HeadMemory } from "../../../src/ca/core/head-memory.js";

const HOUR = 3_600;
const INDEX = 70_000;
const { notBefore, expires } = certificateFields();
const checks = { bls: blstBls, device: nativeSignatures };
const trees = { clear: drlTree(131_072, [3]), revoked: drlTree(131_072, [INDEX]) };

/** A proof under a head that is valid for 1,200 s from `issued`. */
function proofAt(issued: number, state: keyof typeof trees = "clear", head: Partial<DrlHead> = {}): Uint8Array {
  return listProof({ tree: trees[state], head: { issued, expires: issued + 1_200, ...head } });
}

function verify(message: Uint8Array, changes: Partial<MessageVerification> = {}) {
  const memory = new HeadMemory(undefined, () => undefined);
  return verifyMessage({
    trust,
    message,
    audience: "telemetry",
    scope: "geo:u33",
    now: NOW,
    memory,
    checks,
    ...changes,
  });
}

function verdict(message: Uint8Array, changes: Partial<MessageVerification> = {}): string {
  const result = verify(message, changes);
  return result.accepted ? "accepted" : result.refusal.code;
}

const changed = (message: Uint8Array, changes: Partial<SignedMessage>): Uint8Array =>
  encodeSignedMessage({ ...decodeSignedMessage(message), ...changes });

describe("a signed message", () => {
  let message: Uint8Array;
  before(async () => {
    message = await signedMessage({ drlProof: proofAt(NOW - 300) });
  });

  for (const [name, holder] of Object.entries({ Ed25519: ed25519Holder(), "P-256": p256Holder() })) {
    it(`accepts a message signed with a device's ${name} key, under either group key`, async () => {
      for (const algorithm of [COSE_ALG.bls, COSE_ALG.eddsa]) {
        const certificate = issue({ key: holder.key }, algorithm);
        const drlProof = listProof({ algorithm, tree: trees.clear });
        const result = verify(await signedMessage({ certificate, drlProof, sign: holder.sign, content: "23,5 °C" }));
        if (!result.accepted) throw result.refusal;
        expect(Buffer.from(result.content).toString()).to.equal("23,5 °C");
        expect(result).to.deep.include({ ...certificateFields({ key: holder.key }), signedAt: NOW });
        expect(result.replayKey).to.equal(`${INDEX}-${hex(seed("id").slice(16))}`);
      }
    });
  }

  it("enforces the limits of a message's fields, such as 1 MiB of content", async () => {
    const [audience, drlProof] = ["a".repeat(255), proofAt(NOW)];
    for (const length of [0, MAXIMUM_CONTENT_LENGTH]) {
      const result = verify(await signedMessage({ content: new Uint8Array(length), audience, drlProof }), { audience });
      expect(result.accepted && result.content.length).to.equal(length);
    }
    for (const [changes, code] of [
      [{ content: new Uint8Array(MAXIMUM_CONTENT_LENGTH + 1) }, "malformed"],
      [{ audience: "" }, "malformed"],
      [{ audience: "é".repeat(128) }, "malformed"],
      [{ id: new Uint8Array(15) }, "malformed"],
      [{ signedAt: -1 }, "malformed"],
      [{ signedAt: NOW + 0.5 }, "bad-time"],
    ] as const) {
      expect(await codeOf(signedMessage({ drlProof, ...changes }))).to.equal(code);
    }
  });

  it("refuses a validly signed message that names another algorithm than its key's", () => {
    const signedAs = (algorithm: SignedMessage["algorithm"]): Uint8Array => {
      const signed = messageToSign({ ...decodeSignedMessage(message), algorithm }, externalAad);
      return changed(message, { algorithm, signature: ed25519Holder().sign(signed) as Uint8Array });
    };
    expect(verdict(signedAs(COSE_ALG.eddsa))).to.equal("accepted");
    expect(verdict(signedAs(COSE_ALG.es256))).to.equal("bad-signature");
  });

  it("refuses a message with any byte changed", async () => {
    const { key, sign } = p256Holder();
    const certificate = issue({ key, index: 5 }, COSE_ALG.eddsa);
    const drlProof = listProof({ index: 5, devices: 512, algorithm: COSE_ALG.eddsa });
    const own = await signedMessage({ certificate, drlProof, sign });
    expect(verdict(own)).to.equal("accepted");
    for (const position of own.keys()) {
      expect(verdict(own.with(position, (own[position] as number) ^ 1)), `byte ${position}`).not.to.equal("accepted");
    }
  });

  it("refuses a message for another audience, scope, mesh, key or certificate", async () => {
    expect(verdict(message, { audience: "commands" })).to.equal("wrong-audience");
    expect(verdict(changed(message, { audience: "commands" }), { audience: "commands" })).to.equal("bad-signature");
    expect(verdict(message, { scope: "geo:u34" })).to.equal("out-of-scope");
    expect(verdict(message, { scopeRule: "equal" })).to.equal("out-of-scope");
    expect(verdict(await signedMessage({ externalAad: seed("other mesh") }))).to.equal("bad-signature");
    expect(verdict(await signedMessage({ sign: ed25519Holder("thief").sign }))).to.equal("bad-signature");
    expect(verdict(await signedMessage({ certificate: issue({}, COSE_ALG.bls, seed("other")) }))).to.equal(
      "bad-signature",
    );
    const ofSameKey = issue({ index: INDEX + 2 });
    expect(verdict(changed(message, { certificate: ofSameKey }))).to.equal("wrong-certificate");
    const { serial } = decodeCertificate(ofSameKey);
    expect(verdict(changed(message, { certificate: ofSameKey, serial }))).to.equal("bad-signature");
  });

  it("escapes control characters of a message's audience in the error", () => {
    const result = verify(changed(message, { audience: "a\u009b2J\u2028\u202eb" }));
    expect(result.accepted || result.refusal.message).to.contain(String.raw`"a\u009b2J\u2028\u202eb"`);
  });

  it("never confuses a message with another type of signed object", async () => {
    for (const decode of [decodeAnswer, decodePresentation, decodeRequest, decodeDeviceRevocation, decodeCertificate]) {
      expectRefusal(() => decode(message), "malformed");
    }
    const { key, sign } = ed25519Holder();
    const { algorithm, content: payload, signature } = decodeSignedMessage(message);
    for (const typ of Object.values(COSE_TYP)) {
      expect(isSignedByDevice({ typ, algorithm, payload, signature }, key, externalAad, checks.device)).to.equal(false);
      const other = await signObject({ typ, algorithm }, externalAad, payload, sign);
      expect(verdict(other)).to.equal(typ === COSE_TYP.message ? "malformed" : "wrong-kind");
      expect(verdict(changed(message, { signature: other.slice(-64) }))).to.equal("bad-signature");
    }
    expect(verdict(encodeSignedObject({ typ: 0, algorithm, payload, signature }))).to.equal("wrong-kind");
  });

  it("keeps a message's replay key if its proof is replaced or its signature's s is negated", async () => {
    const { key, sign } = p256Holder();
    const first = await signedMessage({ certificate: issue({ key }), sign });
    const { r, s } = p256.Signature.fromBytes(decodeSignedMessage(first).signature);
    const signature = Uint8Array.of(...toBytes(r, 32), ...toBytes(p256.Point.Fn.ORDER - s, 32));
    const keys = [first, changed(first, { signature, drlProof: proofAt(NOW) })].map((one) => {
      const result = verify(one);
      return result.accepted ? result.replayKey : result.refusal.code;
    });
    expect(keys).to.deep.equal([0, 1].map(() => `${INDEX}-${hex(seed("id").slice(16))}`));
  });

  describe("delayed verification", () => {
    it("judges a message by its time of receipt, even after its certificate and proof have expired", () => {
      for (const now of [NOW + 6 * HOUR, NOW + 400 * 24 * HOUR]) {
        expect(verdict(message, { now, receivedAt: NOW + 899 })).to.equal("accepted");
        expect(verdict(message, { now, receivedAt: NOW + 900 })).to.equal("head-stale");
      }
      expect(verdict(message, { now: NOW + 6 * HOUR })).to.equal("head-stale");
    });

    it("accepts the verifier's own revocation proof if it was valid at receipt or is newer", () => {
      const now = NOW + 6 * HOUR;
      for (const one of [message, changed(message, { drlProof: undefined })]) {
        expect(verdict(one, { now, drlProof: proofAt(now - 1_199) })).to.equal("accepted");
        expect(verdict(one, { now, drlProof: proofAt(now - 1_200) })).to.equal("head-stale");
        expect(verdict(one, { now, receivedAt: NOW, drlProof: proofAt(NOW + HOUR) })).to.equal("accepted");
        expect(verdict(one, { now, drlProof: proofAt(now + 60) })).to.equal("accepted");
        expect(verdict(one, { now, drlProof: proofAt(now + 61) })).to.equal("head-future");
      }
      expect(verdict(changed(message, { drlProof: undefined }))).to.equal("proof-missing");
      const ofOtherWord = listProof({ index: 3, tree: trees.clear });
      expect(verdict(message, { drlProof: ofOtherWord })).to.equal("not-listed");
    });

    it("refuses a revoked device's message even if it is backdated or carries an old proof", async () => {
      // The device is revoked at NOW, and the last head before that expires 1,199 s later.
      const receivedAt = NOW + 1_199;
      for (const signedAt of [notBefore, NOW - 10, receivedAt]) {
        const signed = await signedMessage({ signedAt, drlProof: undefined });
        for (const [drlProof, code] of [
          [proofAt(NOW - 1), "head-stale"],
          [proofAt(NOW, "revoked"), "revoked"],
          [undefined, "proof-missing"],
        ] as const) {
          expect(verdict(changed(signed, { drlProof }), { now: NOW + 6 * HOUR, receivedAt })).to.equal(code);
        }
      }
    });

    it("refuses a message received before a revocation that the verifier's own proof shows", () => {
      const later = { now: NOW + 6 * HOUR, receivedAt: NOW, drlProof: proofAt(NOW + HOUR, "revoked") };
      expect(verdict(message, later)).to.equal("revoked");
    });

    it("accepts a message under replaced group keys only if it arrived within the transition period", () => {
      const keys = { bls: blstBls.publicKey(seed("next").fill(1, 0, 1)), ed25519: ed25519Holder("next").key.bytes };
      const former = { generation: 1, keys: trust.keys, since: NOW };
      const after = { trust: { ...trust, generation: 2, keys, former }, now: NOW + 3 * TRANSITION_SECONDS };
      expect(verdict(message, { ...after, receivedAt: NOW + 10 })).to.equal("accepted");
      // A thief of the replaced keys can sign a head without an end.
      const forged = changed(message, { drlProof: proofAt(NOW, "clear", { expires: 2 * NOW }) });
      const late = { receivedAt: NOW + TRANSITION_SECONDS, maximumAgeSeconds: Infinity };
      expect(verdict(forged, { ...after, ...late })).to.equal("generation-old");
      const recovered = { ...after.trust, former: undefined };
      expect(verdict(message, { ...after, trust: recovered, receivedAt: NOW })).to.equal("generation-old");
    });
  });

  it("requires a signing time within the certificate's validity and the message's maximum age", async () => {
    const at = async (signedAt: number, now: number, maximumAgeSeconds?: number): Promise<string> =>
      verdict(await signedMessage({ signedAt, drlProof: proofAt(now) }), { now, maximumAgeSeconds });
    expect([await at(NOW + 60, NOW), await at(NOW + 61, NOW)]).to.deep.equal(["accepted", "message-future"]);
    expect([await at(notBefore - 60, NOW), await at(notBefore - 61, NOW)]).to.deep.equal(["accepted", "not-yet-valid"]);
    expect([await at(expires - 1, expires + HOUR), await at(expires, expires)]).to.deep.equal(["accepted", "expired"]);
    expect([await at(NOW, NOW + 86_400), await at(NOW, NOW + 86_401)]).to.deep.equal(["accepted", "message-stale"]);
    expect([await at(NOW, NOW + 30, 30), await at(NOW, NOW + 31, 30)]).to.deep.equal(["accepted", "message-stale"]);
    expect(await at(NOW, NOW, NaN)).to.equal("message-stale");
  });

  it("throws if the verifier passes a time in milliseconds or one that is not a number", () => {
    for (const times of [{ receivedAt: 1_000 * NOW }, { receivedAt: NaN }, { now: NaN }, { now: "unknown" as never }]) {
      expect(() => verify(message, times))
        .to.throw()
        .with.property("code", "bad-time");
    }
  });

  it("refuses a message without a type as malformed", () => {
    const decoded = decodeCoseSign1(message, "message");
    const protectedHeader = new Map([...decoded.protectedHeader].filter(([label]) => label !== COSE_HEADER.typ));
    expect(verdict(encodeCoseSign1({ ...decoded, protectedHeader }))).to.equal("malformed");
  });

  it("needs a current time that is at most a minute before the receipt", async () => {
    expect(verdict(message, { receivedAt: NOW + 60 })).to.equal("accepted");
    for (const now of [NOW - 61, Infinity]) {
      expect(await codeOf(() => verify(message, { now, receivedAt: NOW }))).to.equal("bad-time");
    }
  });

  it("throws for the caller's invalid grace period instead of refusing the message", async () => {
    expect(await codeOf(() => verify(message, { graceSeconds: -1 }))).to.equal("bad-grace");
  });

  it("names the time of receipt if the revocation proof has expired by then", () => {
    const result = verify(message, { now: NOW + 900 });
    expect(result).to.have.nested.property("refusal.message").that.contains("before the message's receipt");
  });
});
