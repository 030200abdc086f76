import { X509Certificate } from "node:crypto";

import { expect } from "chai";

import { DER, der, derOid, derSequence } from "../../../src/base/encoding/der.js";
import { EXTENDED_KEY_USAGE, SERVER_AUTH, subjectAltName } from "../../../src/base/encoding/x509/x509-extensions.js";
import { extension } from "../../../src/base/encoding/x509/x509.js";
import { encodeSettingsRecord } from "../../../src/ca/core/fleet-settings.js";
import { CA_PATH } from "../../../src/ca/core/paths.js";
import { type CertificateProfile, PROFILES, readProfile } from "../../../src/ca/core/profiles/profile.js";
import { makeCertificateRequest } from "../../../src/ca/core/x509/csr-proofs.js";
import { decodeDeviceCertificate } from "../../../src/ca/core/x509/x509-leaf.js";
import { encodeEstRequest } from "../../../src/est/core/est-request.js";
import { estRegistrarRoutes } from "../../../src/est/node/registrar-routes.js";
import { removeScratchFolders } from "../../base/runtime/scratch.js";
import { p256Holder } from "../../ca/core/fixtures.js";
import { callRoute } from "../../ca/node/four-members.js";
import { codeOf } from "../../errors.js";
import { withoutDiskSynchronisation } from "../../savings.js";
import { DAY, EstCommittee } from "./est-committee.js";
import { BASE, codesMessage } from "./est-world.js";
import { cellsMessage, grant, partsOf, settingsRecord } from "./made-settings.js";
import { takeOffice } from "./tightening.js";

const holder = p256Holder();
const PLC = readProfile({
  extendedKeyUsages: ["clientAuth"],
  subject: [{ attribute: "O", value: "plcs" }],
  uris: [{ prefix: "urn:plc:", column: "serial" }],
});

/** Returns a PKCS#10 request that asks for serverAuth and for these URIs. */
function greedyRequest(commonName: string, ...uri: string[]): Promise<Uint8Array> {
  const names = uri.length === 0 ? [] : [subjectAltName({ dns: [], ip: [], uri })];
  const wanted = derSequence(extension(EXTENDED_KEY_USAGE, false, derSequence(SERVER_AUTH)), ...names);
  const attributes = [derSequence(derOid("1.2.840.113549.1.9.14"), der(DER.set, wanted))];
  return makeCertificateRequest({ commonName, key: holder.key, attributes }, async (message) => holder.sign(message));
}

describe("EST under a fleet's profile", () => {
  let mesh: EstCommittee;
  let changes: number;
  const code = { index: BASE, characters: "abcdefghjk" };
  withoutDiskSynchronisation();

  async function upload(path: string, body: Uint8Array, seats = [1, 2, 3, 4]): Promise<void> {
    const options = { projection: mesh.world.signingStatus.projection, limited: () => undefined };
    for (const seat of seats) await callRoute(estRegistrarRoutes(mesh.at(seat).est, options), "POST", path, body);
  }
  function setProfile(profile: CertificateProfile, seats?: number[]): Promise<void> {
    const record = settingsRecord(mesh.world, profile, { issued: mesh.world.now + changes++ });
    return upload(CA_PATH.fleetSettings, encodeSettingsRecord(record), seats);
  }

  beforeEach(async () => {
    [mesh, changes] = [await EstCommittee.found([holder], DAY), 0];
    const { world } = mesh;
    takeOffice(world);
    const codes = codesMessage([[BASE, code.characters, holder.key]], { expiry: world.now + 600 });
    await upload(CA_PATH.enrolmentCodes, codes);
    await upload(CA_PATH.profileCells, cellsMessage("serial\t7", { issued: world.now }));
  });
  afterEach(() => mesh.close());
  after(removeScratchFolders);

  it("gives a client of EST or CoAP its fleet's profile, whatever usages it requests", async () => {
    await setProfile(PROFILES.client);
    const first = await mesh.post(await greedyRequest("first"), { auth: `${BASE}:${code.characters}` });
    const second = await mesh.post(await greedyRequest("second"), { forwarded: first, via: "CoAP/1 gateway" });
    expect([first, second].map(partsOf)).to.deep.equal([["clientAuth"], ["clientAuth"]]);
    expect(new X509Certificate(second).serialNumber).to.not.equal(new X509Certificate(first).serialNumber);
  });

  it("renews a client that repeats its URIs, also after a change of the profile, but adds no other URI", async () => {
    await setProfile(PLC);
    grant(mesh.world, ["O=plcs", "URI=urn:plc:*"], mesh.world.now + 2 * DAY);
    expect(await codeOf(mesh.enrol(1, await greedyRequest("a", "urn:plc:8"), { code }))).to.equal("name-not-allowed");
    let certificate = await mesh.enrol(1, await greedyRequest("a", "urn:plc:7"), { code });
    async function renew(name: string): Promise<string[]> {
      const uris = new X509Certificate(certificate).subjectAltName?.split(", URI:").slice(1) ?? [];
      return partsOf((certificate = await mesh.enrol(2, await greedyRequest(name, ...uris), { certificate })));
    }
    expect(await renew("b")).to.deep.equal(["clientAuth", "O=plcs", "urn:plc:7"]);
    await mesh.setDay(0.99);
    await setProfile(PROFILES.server);
    expect(await renew("c")).to.deep.equal(["serverAuth"]);
  });

  it("ends a certificate with a grant of its profile, and renews it without that part", async () => {
    const end = mesh.world.now + 3_600;
    await setProfile(PLC);
    grant(mesh.world, ["O=plcs"], end);
    grant(mesh.world, ["URI=urn:plc:*"], end + 2 * DAY);
    const certificate = await mesh.enrol(1, await greedyRequest("a"), { code });
    expect(decodeDeviceCertificate(certificate).expires).to.equal(end);
    await mesh.setDay(0.04);
    const renewed = await mesh.enrol(1, await greedyRequest("b"), { certificate });
    expect(partsOf(renewed)).to.deep.equal(["clientAuth", "urn:plc:7"]);
  });

  it("signs nothing for a coordinator with a wider profile or another cell, although one more member agrees", async () => {
    const csr = await greedyRequest("a");
    await setProfile(PROFILES.client, [3, 4]);
    expect(await codeOf(mesh.enrol(1, csr, { code }))).to.equal("host-names-changed");
    await setProfile(PLC);
    await upload(CA_PATH.profileCells, cellsMessage("serial\t8", { issued: mesh.world.now + 1 }), [1, 2]);
    const judge = (seat: number) => {
      const slot = { period: Math.floor(mesh.world.now / DAY), k: 1, notBefore: mesh.world.now };
      const request = encodeEstRequest({ ...slot, csr, code, ...mesh.at(1).est.naming.forwarded(BASE) });
      return codeOf(() => mesh.at(seat).est.topic({ request, number: 1, seat: 1, tlsKey: new Uint8Array() } as never));
    };
    expect([await judge(2), await judge(3)]).to.deep.equal(["done", "host-names-changed"]);
  });
});
