import { expect } from "chai";

import {
  enrolmentAttribute,
  makeCertificateRequest,
  renewalAttribute,
  renewedKeyProof,
} from "../../../src/ca/core/x509/csr-proofs.js";
import { DER, der, derSequence } from "../../../src/base/encoding/der.js";
import { EXTENSION_REQUEST } from "../../../src/ca/core/x509/pkcs10.js";
import { signedBySwarm } from "../../../src/ca/core/x509/x509-authority.js";
import { decodeDeviceCertificate, deviceCertificateToSign } from "../../../src/ca/core/x509/x509-leaf.js";
import { type AlternativeNames, subjectAltName } from "../../../src/base/encoding/x509/x509-extensions.js";
import { deviceName, deviceUri, meshLabel, scopeDomain } from "../../../src/base/encoding/x509/x509-names.js";
import { type EnrolmentCode, hashOfCode, hashOfKey } from "../../../src/ca/core/enrolment-codes.js";
import { type ApprovedEstRequest, judgeProofs, judgeEst } from "../../../src/est/core/est-issuance.js";
import { type EstRules } from "../../../src/est/core/est-proofs.js";
import type { EstProof, EstRequest } from "../../../src/est/core/est-request.js";
import { COSE_ALG } from "../../../src/base/statements/cose.js";
import { SwarmkeepError } from "../../../src/base/statements/errors.js";
import {
  type Holder,
  NOW,
  certificateFields,
  ed25519Holder,
  groupSign,
  meshId,
  p256Holder,
  seed,
} from "../../ca/core/fixtures.js";
import { readVectorBytes, withVectors } from "../../vectors.js";
import { codeOfCall } from "../../errors.js";
import {
  INDEX,
  PERIOD,
  SCOPE,
  authority,
  enrolment,
  estRules,
  ledgerWith,
  own,
} from "../../ca/core/issuance-fixture.js";

const thief = p256Holder("thief");
const code: EnrolmentCode = {
  index: INDEX,
  codeHash: hashOfCode("a good code"),
  keyHash: hashOfKey(own.key),
  deviceClass: 7,
  scope: SCOPE,
};
const rules: EstRules<EnrolmentCode> = {
  ...estRules,
  findCode: (index, characters) => (index === INDEX && characters === "a good code" ? code : undefined),
};

const revoked = { ...ledgerWith(), isRevoked: () => true };

function csrOf(
  holder: Holder,
  attributes: readonly Uint8Array[] = [],
  names: readonly string[] = [],
): Promise<Uint8Array> {
  const fields = { commonName: "anything", key: holder.key, names, attributes };
  return makeCertificateRequest(fields, async (message) => holder.sign(message));
}

/** Returns the attribute that requests these names. */
const asking = (names: AlternativeNames): Uint8Array =>
  derSequence(EXTENSION_REQUEST, der(DER.set, derSequence(subjectAltName(names))));

const request = (csr: Uint8Array, changes: Partial<EstRequest> = {}): EstRequest => ({
  period: PERIOD,
  k: 0,
  notBefore: NOW,
  csr,
  ...changes,
});

/** The device's certificate after half an hour of its lifetime. */
function certificateOf(holder: Holder, changes: object = {}, names: readonly string[] = []): Uint8Array {
  const times = { notBefore: NOW - 1_800, expires: NOW + 1_800 };
  const fields = certificateFields({ index: INDEX, scope: SCOPE, key: holder.key, ...times, ...changes });
  const tbs = deviceCertificateToSign(fields, names, authority);
  return signedBySwarm(tbs, groupSign(COSE_ALG.eddsa, tbs));
}

const judge = (given: EstRequest, changes: Partial<typeof rules> = {}): ApprovedEstRequest<EnrolmentCode> =>
  judgeEst(given, { ...rules, ...changes });
const refusal = (given: EstRequest, changes: Partial<typeof rules> = {}): string =>
  codeOfCall(() => judge(given, changes));

describe("a certificate request of an EST client", () => {
  const listed = (holder: Holder, scope = SCOPE): Promise<Uint8Array> =>
    csrOf(holder, [enrolmentAttribute({ index: INDEX, scope, enrolment })]);

  it("with the manifest key is granted with the fleet's maximum lifetime, and every signed byte is built here", async () => {
    const { serial, message, fields } = judge(request(await listed(own)));
    expect(serial).to.deep.equal({ index: INDEX, period: PERIOD, k: 0 });
    expect(fields).to.deep.include({ scope: SCOPE, deviceClass: 2, expires: NOW + 3_600, key: own.key });
    const read = decodeDeviceCertificate(signedBySwarm(message, groupSign(COSE_ALG.eddsa, message)));
    expect(read.index).to.equal(INDEX);
  });

  it("with a one-time code is granted for the key, class and scope that the registrar specified", async () => {
    const asked = request(await csrOf(own), { code: { index: INDEX, characters: "a good code" } });
    expect(judge(asked).fields).to.deep.include({ scope: SCOPE, deviceClass: 7, key: own.key });
    expect(judge(asked).code).to.equal(code);
  });

  it("with the current certificate keeps scope, class and names", async () => {
    const name = `a.${deviceName(meshLabel(meshId), INDEX)}`;
    const certificate = certificateOf(own, {}, [name]);
    const asked = request(await csrOf(own), { certificate });
    const { fields, message } = judge(asked);
    expect(fields).to.deep.include({ index: INDEX, scope: SCOPE, key: own.key });
    expect(decodeDeviceCertificate(signedBySwarm(message, new Uint8Array(64))).names).to.include(name);
  });

  it("may repeat all names of the current certificate, and gets the same ones", async () => {
    const label = meshLabel(meshId);
    const more = Array.from({ length: 8 }, (_, i) => `x${i}.${deviceName(label, INDEX)}`);
    const certificate = certificateOf(own, {}, more);
    const { names } = decodeDeviceCertificate(certificate);
    const repeated = { dns: names.map((name) => name.toUpperCase()), ip: [], uri: [deviceUri(label, INDEX, SCOPE)] };
    const [plain, same] = [await csrOf(own), await csrOf(own, [asking(repeated)])];
    const expected = judge(request(plain, { certificate })).message;
    expect(judge(request(same, { certificate })).message).to.deep.equal(expected);
    const fewer = { ...repeated, dns: names.slice(0, 3) };
    const order = judge(request(await csrOf(own, [asking(fewer)]), { certificate }));
    expect(decodeDeviceCertificate(signedBySwarm(order.message, new Uint8Array(64))).names).to.deep.equal(fewer.dns);
  });

  it("is refused with the names of another device's certificate", async () => {
    const label = meshLabel(meshId);
    const certificate = certificateOf(own);
    const ask = async (names: Partial<AlternativeNames>): Promise<string> =>
      refusal(request(await csrOf(own, [asking({ dns: [], ip: [], uri: [], ...names })]), { certificate }));
    expect(await ask({ uri: [deviceUri(label, INDEX + 1, SCOPE)] })).to.equal("name-not-allowed");
    expect(await ask({ uri: [deviceUri(label, INDEX, "grp:plant")] })).to.equal("name-not-allowed");
    expect(await ask({ dns: [deviceName(label, INDEX + 1)] })).to.equal("name-not-allowed");
    expect(await ask({ dns: [scopeDomain(label, "grp:plant")] })).to.equal("name-not-allowed");
    expect(await ask({ ip: [Uint8Array.of(127, 0, 0, 1)] })).to.equal("name-not-allowed");
    expect(await ask({})).to.equal("done");
  });

  it("for a new key requires a signature of the old key, for this certificate only", async () => {
    const certificate = certificateOf(own);
    const { serial } = decodeDeviceCertificate(certificate);
    const next = ed25519Holder("next");
    const agreed = (by: Holder, of: Uint8Array): Promise<Uint8Array> =>
      csrOf(next, [renewalAttribute(by.sign(renewedKeyProof(meshId, INDEX, of, next.key)))]);
    expect(judge(request(await agreed(own, serial), { certificate })).fields.key).to.deep.equal(next.key);
    expect(refusal(request(await agreed(thief, serial), { certificate }))).to.equal("wrong-key");
    expect(refusal(request(await agreed(own, seed("other").slice(16)), { certificate }))).to.equal("wrong-key");
  });

  it("cannot be used for a validator's own key, whatever the validator has seen of the device", async () => {
    const certificate = certificateOf(own);
    const seen = { index: INDEX, characters: "a good code" };
    expect(refusal(request(await csrOf(thief), { certificate }))).to.equal("wrong-key");
    expect(refusal(request(await csrOf(thief), { code: seen }))).to.equal("wrong-key");
    expect(refusal(request(await listed(thief)))).to.equal("wrong-key");
    const swapped = { ...enrolment, key: thief.key };
    const claimed = await csrOf(thief, [enrolmentAttribute({ index: INDEX, scope: SCOPE, enrolment: swapped })]);
    expect(refusal(request(claimed))).to.equal("not-listed");
    expect(refusal(request(await csrOf({ key: own.key, sign: thief.sign }), { code: seen }))).to.equal("bad-signature");
    const forged = certificateOf(thief).slice();
    forged[forged.length - 1] = (forged.at(-1) as number) ^ 1;
    expect(refusal(request(await csrOf(thief), { certificate: forged }))).to.equal("bad-signature");
  });

  it("is refused without a proof, with a wrong code, and with one for a revoked device", async () => {
    const plain = await csrOf(own);
    expect(refusal(request(plain))).to.equal("no-proof");
    expect(refusal(request(plain, { code: { index: INDEX, characters: "another" } }))).to.equal("wrong-code");
    expect(refusal(request(plain, { code: { index: INDEX + 1, characters: "a good code" } }))).to.equal("wrong-code");
    const byCode = { code: { index: INDEX, characters: "a good code" } };
    expect(refusal(request(plain, byCode), { ledger: revoked })).to.equal("revoked");
    expect(refusal(request(plain, byCode), { ledger: ledgerWith({ joinMethods: 1 }) })).to.equal("join-method");
  });

  it("is refused for another device's names", async () => {
    const stranger = await csrOf(own, [], ["www.example.org"]);
    const byCode = { code: { index: INDEX, characters: "a good code" } };
    expect(refusal(request(stranger, byCode))).to.equal("name-not-allowed");
  });

  it("is refused from another mesh or under other group keys", async () => {
    const certificate = certificateOf(own);
    const asked = request(await csrOf(own), { certificate });
    expect(refusal(asked, { trust: { ...rules.trust, meshId: seed("another mesh") } })).to.equal("wrong-mesh");
    expect(refusal(asked, { trust: { ...rules.trust, generation: rules.trust.generation + 1 } })).to.equal(
      "generation-old",
    );
  });

  describe("with several proofs", () => {
    const right = { index: INDEX, characters: "a good code" };
    const wrong = { index: INDEX, characters: "another" };
    const over = certificateOf(own, { notBefore: NOW - 7_200, expires: NOW - 600 });
    const elsewhere = signedBySwarm(
      deviceCertificateToSign(certificateFields(), [], { ...authority, label: "00000000" }),
      new Uint8Array(64),
    );
    const tried = async (proofs: EstProof, given = csrOf(own), changes: Partial<typeof rules> = {}) => {
      let proof: EstProof | undefined;
      const asked = request(await given, proofs);
      const code = codeOfCall(() => ({ proof } = judgeProofs(asked, { ...rules, ...changes }, () => undefined)));
      return proof ?? code;
    };

    it("is granted with the first valid one: an invalid certificate does not hide a code or signature", async () => {
      const certificate = certificateOf(own);
      expect(await tried({ certificate, code: right })).to.deep.equal({ certificate });
      for (const useless of [over, elsewhere, certificateOf(thief), seed("no certificate")]) {
        expect(await tried({ certificate: useless, code: right })).to.deep.equal({ code: right });
        expect(await tried({ certificate: useless, code: wrong }, listed(own))).to.deep.equal({});
      }
    });

    it("is refused with the most useful error: of the rules, the code, the manifest, the certificate", async () => {
      const certificate = certificateOf(own);
      const stranger = csrOf(own, [], ["www.example.org"]);
      expect(await tried({ certificate, code: wrong }, stranger)).to.equal("name-not-allowed");
      expect(await tried({ certificate: over, code: wrong })).to.equal("wrong-code");
      expect(await tried({ certificate: over }, listed(thief))).to.equal("wrong-key");
      expect(await tried({ certificate: over })).to.equal("grace-over");
      expect(await tried({ certificate: elsewhere })).to.equal("no-proof");
      expect(await tried({ certificate: over, code: wrong }, csrOf(own), { ledger: revoked })).to.equal("revoked");
    });

    it("uses the next one if the first was used for another certificate", async () => {
      const asked = request(await listed(own), { code: right });
      const { proof } = judgeProofs(asked, rules, ({ code: used }) => {
        if (used !== undefined) throw new SwarmkeepError("used", { kind: "refused", code: "code-used", advice: "x" });
      });
      expect(proof).to.deep.equal({});
    });
  });

  withVectors("broken requests of globalsign/est", () => {
    for (const name of ["ber-length", "sig-bit", "subject-bit", "trailing", "truncated"]) {
      it(`with csr.${name} gets a clear error and no certificate`, () => {
        const csr = readVectorBytes("est", `csr.${name}.tampered.der`);
        const byCode = { code: { index: INDEX, characters: "a good code" } };
        expect(refusal(request(csr, byCode))).to.be.oneOf(["malformed", "wrong-kind", "bad-signature"]);
      });
    }
  });
});
