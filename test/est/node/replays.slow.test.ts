/** EST over days and months, while a device or somebody else sends earlier requests and proofs again. */
import { writeFile } from "node:fs/promises";
import { join } from "node:path";

import { keccak_256 } from "@noble/hashes/sha3.js";
import { expect } from "chai";
import { getBytes } from "ethers";

import { decodeX509Certificate } from "../../../src/base/encoding/x509/x509.js";
import { KEY_TYPE } from "../../../src/base/statements/cose.js";
import { statementDigest } from "../../../src/base/statements/eip712.js";
import { generateDeviceKey, softwareIdentity } from "../../../src/ca/client/provisioning/identity.js";
import { encodeEnrolmentCodes, hashOfCode, hashOfCodeList } from "../../../src/ca/core/enrolment-codes.js";
import { firstBootKeyHash } from "../../../src/ca/core/first-boot.js";
import { COMMON_NAMES, encodeDevicePage, encodePageValues, pageOf } from "../../../src/ca/core/names/device-page.js";
import { scopeOfNameSpace } from "../../../src/ca/core/names/name-grants.js";
import { makeCertificateRequest, renewalAttribute, renewedKeyProof } from "../../../src/ca/core/x509/csr-proofs.js";
import { decodeCertificateRequest } from "../../../src/ca/core/x509/pkcs10.js";
import { requestIdentity } from "../../../src/ca/core/x509/request-identity.js";
import { decodeDeviceCertificate } from "../../../src/ca/core/x509/x509-leaf.js";
import { RETRY_RULE } from "../../../src/ca/node/issuing/certificate-slot.js";
import { FROST_KIND } from "../../../src/committee/core/member-messages.js";
import { encodeCodeUse } from "../../../src/est/core/code-use.js";
import { type EstRequest, encodeEstRequest } from "../../../src/est/core/est-request.js";
import { removeScratchFolders } from "../../base/runtime/scratch.js";
import { NOW, ed25519Holder, meshId } from "../../ca/core/fixtures.js";
import { RecordMesh } from "../../ca/node/replication/record-mesh.js";
import { codeOf } from "../../errors.js";
import { applierTo } from "../../ledger/support/events.js";
import { DAY, EstCommittee, YEAR } from "./est-committee.js";
import { BASE, FLEET, SCOPE, codesMessage, context, plainRequest, registrar } from "./est-world.js";

function newKey() {
  const privateKey = generateDeviceKey(KEY_TYPE.ed25519);
  const { key, sign } = softwareIdentity(privateKey);
  const request = (commonName = "device", ...attributes: Uint8Array[]) =>
    makeCertificateRequest({ commonName, key, attributes }, sign);
  return { privateKey, key, sign, request };
}

type Key = ReturnType<typeof newKey>;

/** Returns a request with the attribute `renewal`. */
async function keyChange(certificate: Uint8Array, current: Key, next: Key): Promise<Uint8Array> {
  const { serial } = decodeDeviceCertificate(certificate);
  return next.request("next", renewalAttribute(await current.sign(renewedKeyProof(meshId, BASE, serial, next.key))));
}

const device = newKey();
const csr = await device.request();
const signedPart = (certificate: Uint8Array): Uint8Array => decodeX509Certificate(certificate, "certificate").tbs;
const startOf = (certificate: Uint8Array): number => decodeDeviceCertificate(certificate).notBefore;
const byRegistrar = (digest: Uint8Array): Uint8Array => getBytes(registrar.signingKey.sign(digest).serialized);

describe("an EST device whose requests are sent again", () => {
  let mesh: EstCommittee;
  afterEach(() => mesh.close());
  after(removeScratchFolders);

  async function newCode(characters: string, index = BASE, key = device.key) {
    const list = codesMessage([[index, characters, key]], { expiry: mesh.world.now + 20 * DAY });
    await Promise.all(mesh.seats.map(({ est }) => est.codes.take(list)));
    return { code: { index, characters } };
  }

  async function enrolled(lifetime: number): Promise<Uint8Array> {
    mesh = await EstCommittee.found([ed25519Holder(), ed25519Holder()], lifetime);
    return mesh.enrol(1, csr, await newCode("first"));
  }

  /** Has one member sign its share, as for a coordinator that chooses the slot freely. */
  async function signAt(seat: number, fields: Partial<EstRequest>, coordinator = 4): Promise<void> {
    const { now, identity } = mesh.world;
    const request = encodeEstRequest({ period: Math.floor(now / DAY), k: 0, notBefore: now, csr, ...fields });
    const order = { kind: FROST_KIND.est, number: RETRY_RULE.anySlot, seat: coordinator, tlsKey: identity.spki };
    await (await mesh.at(seat).est.topic({ ...order, request })).claim?.();
  }

  for (const proof of ["a handshake", "a new code"]) {
    it(`gets a certificate with ${proof} every day, while a member replays a request with every serial`, async () => {
      let certificate = await enrolled(DAY);
      for (const day of [1, 2, 3]) {
        await mesh.setDay(day);
        // Each signer gets another start time, so that no certificate results which the device could be given.
        for (const k of [3, 2, 1, 0])
          for (const seat of [1, 2, 3])
            await codeOf(signAt(seat, { certificate, k, notBefore: mesh.world.now - seat }));
        mesh.at(4).signing.isAway = true;
        certificate = await (proof === "a handshake"
          ? mesh.post(csr, { shown: [certificate, device.privateKey] })
          : mesh.enrol(2, csr, { certificate, ...(await newCode(`day ${day}`)) }));
        expect(startOf(certificate)).to.equal(mesh.world.now);
      }
    });
  }

  it("loses one serial of a period to all anonymous replays, and is given that certificate", async () => {
    let forwarded = await enrolled(DAY);
    const seen = await Promise.all(["a", "b", "c", "d"].map((name) => device.request(name)));
    for (const day of [1, 2]) {
      await mesh.setDay(day);
      for (const [i, one] of seen.entries()) forwarded = await mesh.post(one, { forwarded, seat: i + 1 });
      expect(signedPart(await mesh.post(csr, { forwarded }))).to.deep.equal(signedPart(forwarded));
    }
    const renew = async () => void (forwarded = await mesh.post(csr, { shown: [forwarded, device.privateKey] }));
    const serials = new Set<string>();
    for (let i = 0; i < 3; i++)
      serials.add(await renew().then(() => String(decodeDeviceCertificate(forwarded).serial)));
    expect(serials.size).to.equal(3);
  });

  it("gets the same certificate from committees that have none of its signers", async () => {
    const certificate = await enrolled(YEAR);
    await mesh.setDay(1);
    const renewed = await mesh.enrol(1, csr, { certificate });
    for (const day of [2, 3, 4]) {
      await mesh.replaceMembers();
      await mesh.setDay(day);
      expect(signedPart(await mesh.enrol(day, csr, { certificate: renewed }))).to.deep.equal(signedPart(renewed));
    }
  });

  it("changes its key through a gateway, after the requests of all its former keys were replayed", async () => {
    let [certificate, current] = [await enrolled(YEAR), device];
    const seen: (readonly [Uint8Array, Uint8Array])[] = [[csr, certificate]];
    async function changeKey(): Promise<void> {
      const next = newKey();
      const request = await keyChange(certificate, current, next);
      seen.push([request, certificate]);
      [certificate, current] = [await mesh.enrol(1, request, { certificate }), next];
    }
    for (let i = 0; i < 3; i++) await changeKey();
    await mesh.setDay(50);
    const outcomes = [];
    for (const [request, forwarded] of seen) outcomes.push(await codeOf(mesh.post(request, { forwarded })));
    expect(outcomes).to.deep.equal(["done", "done", "done", "quota-exceeded"]);
    await changeKey();
  });

  it("is answered on any day of a year, although its request always has the same bytes", async () => {
    const certificate = await enrolled(YEAR);
    for (const [i, day] of [10, 46, 60, 89, 182, 183].entries()) {
      await mesh.setDay(day);
      expect(mesh.world.now - startOf(await mesh.enrol(1 + (i % 4), csr, { certificate }))).to.be.below(48 * DAY);
    }
  });

  it("gets a new certificate if too few signers of the last period's one are left", async () => {
    const certificate = await enrolled(YEAR);
    await mesh.setDay(45);
    mesh.at(4).signing.isAway = true;
    await mesh.enrol(1, csr, { certificate });
    await mesh.setDay(46);
    [mesh.at(4).signing.isAway, mesh.at(1).signing.isAway] = [false, true];
    expect(startOf(await mesh.enrol(2, csr, { certificate }))).to.equal(mesh.world.now);
  });

  it("gets a certificate after two servers have each bound half of the signers", async () => {
    const certificate = await enrolled(DAY);
    await mesh.setDay(1);
    for (const seat of [1, 2, 3, 4]) await signAt(seat, { certificate, notBefore: mesh.world.now - (seat % 2) });
    await mesh.setDay(1.1);
    expect(startOf(await mesh.enrol(1, csr, { certificate }))).to.equal(mesh.world.now);
  });

  it("gets its new common name with the same request, from every validator", async () => {
    const certificate = await enrolled(YEAR);
    await mesh.setDay(1);
    await mesh.enrol(1, csr, { certificate });
    const grant = { grantId: 9n, registrar: registrar.address, scopes: [scopeOfNameSpace("CN=pump-*")] };
    applierTo(mesh.world.signingStatus.projection)("fleets", "GrantGiven", { ...grant, expiry: 1n << 39n });
    const page = { fleetId: FLEET, issued: mesh.world.now, page: pageOf(BASE), values: ["pump-2"] };
    const values = { fleetId: FLEET, issued: page.issued, ruleHash: keccak_256(encodePageValues(page, COMMON_NAMES)) };
    const signature = byRegistrar(statementDigest(context.separators.fleets, "HostNameRule", values));
    for (const { est } of mesh.seats)
      await est.naming.pages.get(COMMON_NAMES)?.take(encodeDevicePage({ ...page, signature }));
    for (const seat of [1, 2, 3, 4])
      expect(decodeDeviceCertificate(await mesh.enrol(seat, csr, { certificate })).commonName).to.equal("pump-2");
  });

  it("enrols with the same request and a new code, under its own index or another one", async () => {
    await enrolled(YEAR);
    await mesh.setDay(1);
    for (const index of [BASE + 1, BASE]) {
      const certificate = await mesh.enrol(1, csr, await newCode(`for ${index}`, index));
      expect(decodeDeviceCertificate(certificate)).to.include({ index, notBefore: mesh.world.now });
    }
  });

  it("renews for new keys at simpleenroll, also beside its used code, and spends no quota on retries", async () => {
    let shown = [await enrolled(YEAR), device.privateKey] as const;
    for (const day of [1, 2, 3]) {
      await mesh.setDay(day);
      const next = newKey();
      const [request, client] = [await next.request(), { shown, ...(day > 1 && { auth: `${BASE}:first` }) }];
      const certificate = await mesh.post(request, client);
      expect(decodeDeviceCertificate(certificate).key).to.deep.equal(next.key);
      await mesh.setDay(day + 0.5);
      expect(signedPart(await mesh.post(request, { ...client, seat: 4 }))).to.deep.equal(signedPart(certificate));
      shown = [certificate, next.privateKey];
    }
  });

  it("is signed for with a new code while replays exhaust its rate limit at the signers", async () => {
    const certificate = await enrolled(DAY);
    await mesh.setDay(1);
    for (let i = 0; i < 16; i++) await signAt(1, { certificate }, 1);
    expect(await codeOf(signAt(1, { certificate }, 1))).to.equal("too-many-requests");
    await mesh.enrol(1, csr, { certificate, ...(await newCode("second")) });
  });

  it("changes its key through a gateway while replays exhaust its rate limit at the signers", async () => {
    const certificate = await enrolled(DAY);
    await mesh.setDay(1);
    for (let i = 0; i < 16; i++) await signAt(1, { certificate }, 1);
    await mesh.enrol(1, await keyChange(certificate, device, newKey()), { certificate });
  });

  it("is not given the key of another device whose used or wrong code it sends to simpleenroll", async () => {
    const [shown, other] = [[await enrolled(DAY), device.privateKey] as const, newKey()];
    await newCode("other", BASE + 1, other.key);
    const enrol = async (code: string) => mesh.post(await other.request(), { shown, auth: `${BASE + 1}:${code}` });
    expect(decodeDeviceCertificate(await enrol("other")).index).to.equal(BASE + 1);
    expect([await codeOf(enrol("other")), await codeOf(enrol("wrong"))]).to.deep.equal(["code-used", "wrong-code"]);
  });

  it("does not share a rate limit with the holder of its used code or of its former key", async () => {
    const [former, next] = [await enrolled(DAY), newKey()];
    const certificate = await mesh.post(await next.request(), { shown: [former, device.privateKey] });
    await newCode("second");
    for (const seat of [1, 2]) {
      for (const client of [{ auth: `${BASE}:first` }, { shown: [former, device.privateKey] as const }])
        for (let i = 0; i < 14; i++) await codeOf(mesh.post(Uint8Array.of(0x30, 0), { ...client, seat }));
      await mesh.post(csr, { auth: `${BASE}:second`, seat });
      await mesh.post(await next.request(), { shown: [certificate, next.privateKey], auth: `${BASE}:first`, seat });
    }
  });
});

describe("a used code for any key", () => {
  let mesh: RecordMesh;
  before(async () => void (mesh = await RecordMesh.found([1, 2, 3, 4])));
  after(() => mesh.close().then(removeScratchFolders));

  it("certifies no second key after a rotation, although a member has forged the record of its use", async () => {
    const code = { index: BASE, characters: "any key" };
    const entry = { index: BASE, codeHash: hashOfCode(code.characters), deviceClass: 0, scope: SCOPE };
    const codes = [{ ...entry, keyHash: firstBootKeyHash(NOW + DAY) }];
    const values = { fleetId: FLEET, expiry: NOW + DAY, codesHash: hashOfCodeList(codes, undefined) };
    const signature = byRegistrar(statementDigest(context.separators.fleets, "EnrolmentCodes", values));
    for (const one of mesh.committee)
      await mesh.at(one).est.codes.take(encodeEnrolmentCodes({ ...values, codes, signature }));
    const enrol = (at: number, request: Uint8Array) =>
      mesh.at(at).est.enrol(request, { code }, new AbortController().signal);
    const time = startOf(await enrol(1, csr)) - 1;

    const own = await plainRequest(ed25519Holder("of a member"));
    const forged = encodeCodeUse({ ...code, request: requestIdentity(decodeCertificateRequest(own)), term: 1, time });
    await mesh.stop(4);
    await writeFile(join(mesh.pathOf(4), "codes", "z.code-use.cbor"), forged);
    await mesh.follow(4);
    await mesh.rotate([1, 5, 6, 7]);
    expect(await codeOf(enrol(5, own))).to.equal("code-used");
  });
});
