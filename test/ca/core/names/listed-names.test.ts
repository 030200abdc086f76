/** The host name and the IP address that a registrar lists for one device. */
import { X509Certificate } from "node:crypto";

import { expect } from "chai";

import { judgeIssuance } from "../../../../src/ca/core/issuance.js";
import {
  DNS_NAMES,
  IP_ADDRESSES,
  MAXIMUM_LISTED_NAME,
  PAGE_DEVICES,
  decodeDevicePage,
  encodeDevicePage,
} from "../../../../src/ca/core/names/device-page.js";
import { signRequest } from "../../../../src/ca/core/request.js";
import { makeCertificateRequest } from "../../../../src/ca/core/x509/csr-proofs.js";
import { decodeDeviceCertificate, deviceCertificateToSign } from "../../../../src/ca/core/x509/x509-leaf.js";
import { judgeEst } from "../../../../src/est/core/est-issuance.js";
import { codeOf } from "../../../errors.js";
import { NOW, certificateFields, checks, externalAad, signX509 } from "../fixtures.js";
import { INDEX, PERIOD, SCOPE, authority, channel, enrolRequest, estRules, own } from "../issuance-fixture.js";

const END = NOW + 1_000;
const GRANTED = {
  first: ["a.example.com", "10.1.0.0/16", "fd00:1::/32"],
  hostile: ["example.com", "10.0.0.0/8", "fd00::/16"],
};
const RIGHTS = {
  permitted: [...GRANTED.hostile, "example.org", "192.168.0.0/16"],
  hosts: ["ca.example.com", "10.9.0.1"],
  grants: Object.entries(GRANTED).flatMap(([registrar, spaces], grantId) =>
    spaces.map((space) => ({ grantId, registrar, space, expiry: END })),
  ),
};
const namingBy = (registrar: string, listed: readonly string[]) => () => ({
  patterns: [],
  serialNumber: undefined,
  listed,
  rights: () => ({ ...RIGHTS, registrar }),
});
const fields = certificateFields({ index: INDEX, scope: SCOPE, key: own.key });

async function byEst(registrar: string, listed: readonly string[]): Promise<Uint8Array> {
  const certificate = signX509(deviceCertificateToSign({ ...fields, ownNames: ["10.1.0.99"] }, [], authority));
  const csr = await makeCertificateRequest({ commonName: "x", key: own.key }, async (message) => own.sign(message));
  const rules = { ...estRules, namingOf: namingBy(registrar, listed) };
  return signX509(judgeEst({ period: PERIOD, k: 0, notBefore: NOW, csr, certificate }, rules).message);
}

async function byAgent(registrar: string, listed: readonly string[], asked = listed, expires = END) {
  const request = await signRequest({ ...enrolRequest, x509Names: asked.toSorted(), expires }, own, externalAad);
  const trust = { ...estRules.trust, namingOf: namingBy(registrar, listed) };
  return signX509(judgeIssuance(request, trust, estRules.ledger, channel, NOW, checks).x509 as Uint8Array);
}

describe("a host name and an address from the inventory", () => {
  it("certifies both for an agent and by EST, until their grant ends", async () => {
    for (const address of ["10.1.0.7", "fd00:1::7"]) {
      const listed = ["pump.a.example.com", address];
      for (const encoded of [await byEst("first", listed), await byAgent("first", listed)]) {
        const certificate = new X509Certificate(encoded);
        expect([certificate.checkHost("pump.a.example.com"), certificate.checkIP(address)]).to.deep.equal(listed);
        expect(decodeDeviceCertificate(encoded)).to.deep.include({ ownNames: listed.toSorted(), expires: END });
      }
      expect(await codeOf(byAgent("first", listed, listed, END + 1))).to.equal("name-not-allowed");
    }
  });

  it("certifies no listed name or address of another tenant, of a validator, or outside the grant", async () => {
    const ofOthers = ["pump.a.example.com", "10.1.0.7", "fd00:1::7", "::ffff:a01:7", ...RIGHTS.hosts];
    for (const name of [...ofOthers, "pump.example.org", "192.168.0.7", "pump.example.net", "8.8.8.8"]) {
      expect(decodeDeviceCertificate(await byEst("hostile", [name])).ownNames, name).to.equal(undefined);
      expect(await codeOf(byAgent("hostile", [name])), name).to.equal("name-not-allowed");
    }
    expect(await codeOf(byAgent("hostile", ["pump.b.example.com", "10.2.0.7"]))).to.equal("done");
  });

  it("gives an agent no other address than the listed one", async () => {
    expect(await codeOf(byAgent("first", ["10.1.0.7"], ["10.1.0.8"]))).to.equal("name-not-allowed");
    expect(await codeOf(byAgent("first", ["fd00:1::7"], ["fd00:1:0::7"]))).to.equal("malformed");
    const two = { ...fields, ownNames: ["10.1.0.7", "10.1.0.8"] };
    expect(await codeOf(() => deviceCertificateToSign(two, [], authority))).to.equal("name-not-allowed");
  });

  it("accepts a full page of the longest names, and no wildcard, range or name of the mesh", async () => {
    const page = (values: readonly string[]) =>
      encodeDevicePage({ fleetId: 2 ** 40, issued: 2 ** 40, page: 2 ** 31, values, signature: new Uint8Array(65) });
    const longest = ".example.com".padStart(MAXIMUM_LISTED_NAME, "a");
    expect(decodeDevicePage(page(Array(PAGE_DEVICES).fill(longest)), DNS_NAMES).values).to.have.length(PAGE_DEVICES);
    const refused = [
      [DNS_NAMES, [`a${longest}`, "*.example.com", "A.example.com", "10.1.0.7", `7.${authority.label}.swarm.internal`]],
      [IP_ADDRESSES, ["10.1.0.0/16", "FD00::1", "010.1.0.7", "a.example.com"]],
    ] as const;
    for (const [kind, values] of refused) {
      for (const value of values)
        expect(await codeOf(() => decodeDevicePage(page([value]), kind)), value).to.equal("malformed");
    }
  });
});
