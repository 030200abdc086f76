import { expect } from "chai";

import { encodeCbor } from "../../../src/base/encoding/cbor.js";
import { encodeSignedObject, signObject } from "../../../src/base/encoding/cose.js";
import { decodeDrlProof, encodeDrlProof, verifyDrlProof } from "../../../src/ca/core/drl.js";
import { HeadMemory } from "../../../src/ca/core/head-memory.js";
import {
  type PresentationRequest,
  decodePresentation,
  encodePresentation,
  makePresentation,
} from "../../../src/ca/core/presentation.js";
import type { RefusalCode } from "../../../src/base/encoding/refusal.js";
import { type VerificationRequest, verifyPresentation } from "../../../src/ca/core/verify.js";
import { COSE_ALG, COSE_TYP, TRANSITION_SECONDS } from "../../../src/base/statements/cose.js";
import { codeOf } from "../../errors.js";
import {
  NOW,
  certificateFields,
  checks,
  drlTree,
  ed25519Holder,
  expectRefusal,
  externalAad,
  issue,
  listProof,
  p256Holder,
  seed,
  trust,
} from "./fixtures.js";

const challenge = seed("challenge");
const holder = ed25519Holder();
const certificate = issue();
const drlProof = listProof();
const present = (changes: Partial<PresentationRequest> = {}): Promise<Uint8Array> =>
  makePresentation({ certificate, drlProof, challenge, externalAad, ...holder, ...changes });

type Changes = Partial<VerificationRequest>;
const verify = (presentation: Uint8Array, changes: Changes = {}): ReturnType<typeof verifyPresentation> =>
  verifyPresentation({
    trust,
    presentation,
    challenge,
    scope: "geo:u33d",
    now: NOW,
    memory: new HeadMemory(undefined, () => {}),
    checks,
    ...changes,
  });

function expectRefused(presentation: Uint8Array, code: RefusalCode, changes: Changes = {}): void {
  const result = verify(presentation, changes);
  expect(result.accepted ? "accepted" : result.refusal.code).to.equal(code);
}

describe("presentation", () => {
  for (const [name, algorithm] of [
    ["BLS", COSE_ALG.bls],
    ["Ed25519", COSE_ALG.eddsa],
  ] as const) {
    for (const [keyName, device] of [
      ["Ed25519", ed25519Holder()],
      ["P-256", p256Holder()],
    ] as const) {
      it(`accepts a presentation with a certificate signed by ${name} for its ${keyName} key`, async () => {
        const presentation = await present({
          ...device,
          certificate: issue({ key: device.key }, algorithm),
          drlProof: listProof({ algorithm }),
          audience: "gateway-7",
        });
        const result = verify(presentation, { audience: "gateway-7" });
        expect(result).to.deep.include({ accepted: true, ...certificateFields({ key: device.key }) });
      });
    }
  }

  it("refuses a presentation that answers for another verifier, challenge or certificate", async () => {
    const presentation = await present();
    expectRefused(presentation, "wrong-challenge", { challenge: seed("another") });
    expectRefused(presentation, "wrong-audience", { audience: "gateway-7" });
    const other = encodePresentation({ ...decodePresentation(presentation), certificate: issue({ deviceClass: 1 }) });
    expectRefused(other, "wrong-certificate");
  });

  it("refuses a presentation made with a copied certificate", async () => {
    expectRefused(await present({ ...ed25519Holder("thief") }), "bad-signature");
    expectRefused(await present({ ...p256Holder("thief") }), "bad-signature");
    expectRefused(await present({ externalAad: seed("another mesh") }), "bad-signature");
  });

  it("refuses a presentation whose certificate is expired, not yet valid or invalid", async () => {
    const presentation = await present();
    const long = await present({ drlProof: listProof({ head: { expires: NOW + 9_000 } }) });
    expectRefused(long, "expired", { now: NOW + 3_000 });
    expectRefused(presentation, "not-yet-valid", { now: NOW - 661 });
    expectRefused(presentation, "generation-old", { trust: { ...trust, generation: 2 } });
    expectRefused(presentation, "generation-unknown", { trust: { ...trust, generation: 0 } });
    expectRefused(await present({ certificate: issue({}, COSE_ALG.bls, seed("another")) }), "bad-signature");
  });

  it("refuses a presentation outside the certificate's scope", async () => {
    const presentation = await present();
    for (const scope of ["geo:u", "geo:u33db", "geo:u33dbfc"])
      expect(verify(presentation, { scope }).accepted).to.equal(true);
    for (const scope of ["geo:u33x", "grp:u33db"]) expectRefused(presentation, "out-of-scope", { scope });
    expectRefused(presentation, "out-of-scope", { scope: "geo:u33d", scopeRule: "equal" });
    expect(verify(presentation, { scope: "geo:u33db", scopeRule: "equal" }).accepted).to.equal(true);
  });

  it("a verifier accepts the required group and those below it, and no wider one", async () => {
    const presentation = await present({ certificate: issue({ scope: "grp:local/doors" }) });
    for (const scope of ["grp:local", "grp:local/doors"])
      expect(verify(presentation, { scope }).accepted, scope).to.equal(true);
    for (const scope of ["grp:local/doors/front", "grp:local/door", "grp:local/doors-2", "grp:loc"])
      expectRefused(presentation, "out-of-scope", { scope });
    expectRefused(presentation, "out-of-scope", { scope: "grp:local/doors/front", scopeRule: "overlap" });
    expectRefused(presentation, "out-of-scope", { scope: "grp:local", scopeRule: "equal" });
    expectRefused(presentation, "out-of-scope", { scope: "grp:local", scopeRule: "exact" as "equal" });
  });

  it("a verifier accepts nothing for a required scope that is missing, empty or malformed", async () => {
    const presentation = await present({ certificate: issue({ scope: "grp:local/doors" }) });
    for (const scope of [undefined, null, "", "grp:", "grp:local/", "local", [], ["grp:local"], NaN])
      expectRefused(presentation, "out-of-scope", { scope: scope as string });
  });

  it("refuses a presentation without a current proof that the device is not revoked", async () => {
    expectRefused(await present({ drlProof: listProof({ listed: [70_000] }) }), "revoked");
    expectRefused(await present({ drlProof: listProof({ devices: 65_536, index: 0 }) }), "not-listed");
    const presentation = await present();
    expectRefused(presentation, "head-stale", { now: NOW + 900 });
    expectRefused(await present({ drlProof: listProof({ head: { issued: NOW + 61 } }) }), "head-future");
    const memory = new HeadMemory({ number: 1_000_001, issued: NOW }, () => {});
    expectRefused(presentation, "head-rollback", { memory });
  });

  it("accepts an expired revocation head only within the verifier's grace period", async () => {
    const [presentation, { expires }] = [await present(), decodeDrlProof(listProof()).head];
    const late = { now: expires + 59, graceSeconds: 60 };
    expect(verify(presentation, { graceSeconds: 60 }))
      .to.include({ accepted: true })
      .and.not.to.have.property("grace");
    const memory = new HeadMemory(undefined, () => {});
    for (const round of ["first", "remembered"]) {
      expect(verify(presentation, { ...late, memory }), round).to.deep.include({
        grace: { expiredSeconds: 59, limitSeconds: 60 },
      });
    }
    expectRefused(presentation, "head-stale", { ...late, now: expires + 60 });
    expectRefused(presentation, "expired", { now: expires + 86_000, graceSeconds: 86_400 });
    expectRefused(presentation, "head-rollback", {
      ...late,
      memory: new HeadMemory({ number: 1_000_001, issued: NOW }, () => {}),
    });
    expectRefused(await present({ drlProof: listProof({ listed: [70_000] }) }), "revoked", late);
    for (const graceSeconds of [-1, 86_401, Infinity, NaN])
      expect(() => verify(presentation, { graceSeconds })).to.throw(/a grace period must be/);
  });

  it("refuses a revocation proof that does not match its signed head", async () => {
    const clean = drlTree(131_072, []);
    const { word, path } = clean.prove(273);
    const genuine = decodeDrlProof(listProof({ listed: [70_000] }));
    expectRefused(await present({ drlProof: encodeDrlProof({ ...genuine, word, path }) }), "not-listed");
    const head = { ...genuine.head, root: clean.root() };
    expectRefused(await present({ drlProof: encodeDrlProof({ ...genuine, head, word, path }) }), "bad-signature");
  });

  it("takes the time from the newest revocation head if the verifier has no clock", async () => {
    const presentation = await present();
    expect(verify(presentation, { now: "unknown" }).accepted).to.equal(true);
    const memory = new HeadMemory({ number: 5, issued: NOW + 900 }, () => {});
    expectRefused(presentation, "head-stale", { now: "unknown", memory });
    const late = listProof({ head: { issued: NOW + 3_000, expires: NOW + 4_000 } });
    expectRefused(await present({ drlProof: late }), "expired", { now: "unknown" });
  });

  it("judges a certificate without a clock by the newest head, not by an older one that it comes with", async () => {
    const memory = new HeadMemory(undefined, () => {});
    const newer = listProof({ head: { number: 1_000_001, issued: NOW + 100 } });
    expect(verify(await present({ drlProof: newer }), { now: "unknown", memory }).accepted).to.equal(true);
    expect(verify(await present(), { now: "unknown", memory }).accepted).to.equal(true);
    expectRefused(await present({ certificate: issue({ expires: NOW }) }), "expired", { now: "unknown", memory });
  });

  it("takes the time from the committee list if the verifier has no clock and no later head", async () => {
    const { head } = decodeDrlProof(drlProof);
    const at = (issued: number): Changes => ({ now: "unknown", trust: { ...trust, committee: { issued } } });
    expect(verify(await present(), at(head.expires - 1)).accepted).to.equal(true);
    expectRefused(await present(), "head-stale", at(head.expires));
    expectRefused(await present({ certificate: issue({ expires: NOW }) }), "expired", at(NOW));
  });

  it("refuses retired keys without a clock once a committee list is from after the transition period", async () => {
    const [since, over] = [NOW, NOW + TRANSITION_SECONDS];
    const former = { generation: trust.generation, keys: trust.keys, since };
    const keys = { ...trust.keys, ed25519: seed("next key") };
    const rekeyed = { ...trust, generation: trust.generation + 1, keys, former };
    const at = (issued: number) => ({
      now: "unknown" as const,
      graceSeconds: 86_400,
      trust: { ...rekeyed, committee: { issued } },
    });
    // The thief signs both, and chooses their times.
    const algorithm = COSE_ALG.eddsa;
    const stolen = {
      certificate: issue({ expires: 2 * over }, algorithm),
      drlProof: listProof({ algorithm, head: { issued: since, expires: over - 1 } }),
    };
    expect(verify(await present(stolen), at(over - 1)).accepted).to.equal(true);
    expectRefused(await present(stolen), "generation-old", at(over));
    const verifier = { ...at(over), memory: new HeadMemory(undefined, () => {}), checks };
    const { index } = certificateFields();
    expectRefusal(() => verifyDrlProof(decodeDrlProof(stolen.drlProof), index, verifier), "bad-signature");
  });

  it("refuses a presentation if the time in the verifier's memory is not a number", async () => {
    const lost = new HeadMemory({ number: 5, issued: NaN }, () => {});
    expectRefused(await present(), "head-stale", { now: "unknown", memory: lost });
  });

  it("refuses a presentation whose parts are malformed or of another type", async () => {
    const good = decodePresentation(await present());
    const payload = encodeCbor([challenge, seed("hash"), ""]);
    const asRequest = await signObject(
      { typ: COSE_TYP.issuanceRequest, algorithm: COSE_ALG.eddsa },
      externalAad,
      payload,
      holder.sign,
    );
    expectRefused(encodePresentation({ ...good, answer: asRequest }), "wrong-kind");
    const short = { typ: COSE_TYP.presentation, algorithm: COSE_ALG.eddsa, signature: new Uint8Array(64) };
    const noChallenge = encodeSignedObject({ ...short, payload: encodeCbor([new Uint8Array(15), seed("hash"), ""]) });
    expectRefused(encodePresentation({ ...good, answer: noChallenge }), "malformed");
    expectRefused(encodePresentation({ ...good, drlProof: good.certificate }), "malformed");
    expectRefused(new Uint8Array(), "malformed");
  });

  it("refuses to answer a challenge or audience of invalid length", async () => {
    for (const bad of [
      { challenge: new Uint8Array(15) },
      { challenge: new Uint8Array(65) },
      { audience: "é".repeat(128) },
    ]) {
      const refused: unknown = await present(bad).catch((error: unknown) => error);
      expect(refused).to.have.property("code", "malformed");
    }
  });

  it("limits the audience of a presentation to 255 bytes", async () => {
    expect(await codeOf(present({ audience: "a".repeat(255) }))).to.equal("done");
    expect(await codeOf(present({ audience: "ä".repeat(128) }))).to.equal("malformed");
  });
});
