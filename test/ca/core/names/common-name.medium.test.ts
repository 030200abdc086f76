/** The common name that a registrar chooses for one device. */
import { expect } from "chai";

import { isScope } from "../../../../src/base/statements/scope.js";
import { judgeEst } from "../../../../src/est/core/est-issuance.js";
import { judgeIssuance } from "../../../../src/ca/core/issuance.js";
import { checkedCommonNameSpace, commonNameUntil } from "../../../../src/ca/core/names/common-name.js";
import {
  expectGrantable,
  nameGrantsOf,
  scopeOfNameSpace,
  serverNameSpaces,
} from "../../../../src/ca/core/names/name-grants.js";
import { signRequest } from "../../../../src/ca/core/request.js";
import { makeCertificateRequest } from "../../../../src/ca/core/x509/csr-proofs.js";
import { decodeDeviceCertificate, deviceCertificateToSign } from "../../../../src/ca/core/x509/x509-leaf.js";
import { codeOf } from "../../../errors.js";
import { NOW, certificateFields, checks, externalAad, signX509 } from "../fixtures.js";
import { INDEX, PERIOD, SCOPE, authority, channel, enrolRequest, estRules, own } from "../issuance-fixture.js";

const END = NOW + 1_000;
const GRANTED = {
  first: [checkedCommonNameSpace("Lamp-*"), "a.example.com", "lan"],
  second: ["CN=*", "b.example.com"],
};
const grants = nameGrantsOf(
  Object.entries(GRANTED).map(([registrar, spaces], i) => ({
    grantId: BigInt(i),
    registrar,
    scopes: spaces.map(scopeOfNameSpace),
    expiry: BigInt(END),
  })),
  NOW,
);
const rightsOf = (registrar: string) => ({
  registrar,
  grants,
  permitted: ["example.com", "lan"],
  hosts: ["localhost"],
});
const namingBy = (registrar: string) => () => ({
  patterns: [],
  serialNumber: undefined,
  commonName: "lamp-7",
  rights: () => rightsOf(registrar),
});

async function renewByEst(rules: Partial<typeof estRules>) {
  const fields = certificateFields({ index: INDEX, scope: SCOPE, key: own.key });
  const certificate = signX509(deviceCertificateToSign({ ...fields, commonName: "former" }, [], authority));
  const csr = await makeCertificateRequest({ commonName: "wished", key: own.key }, async (message) =>
    own.sign(message),
  );
  const { message } = judgeEst({ period: PERIOD, k: 0, notBefore: NOW, csr, certificate }, { ...estRules, ...rules });
  return decodeDeviceCertificate(signX509(message));
}

describe("a common name", () => {
  it("belongs to one registrar, even beside a later grant of all names", async () => {
    for (const name of ["lamp-7", "LAMP-7", "x.a.example.com", "lan"]) {
      expect(commonNameUntil(name, rightsOf("first"))).to.equal(END);
      expect(await codeOf(() => commonNameUntil(name, rightsOf("second"))), name).to.equal("name-not-allowed");
    }
    expect(commonNameUntil("pump-7", rightsOf("second"))).to.equal(END);
    expect(await codeOf(() => commonNameUntil("pump-7", rightsOf("first")))).to.equal("name-not-allowed");
    for (const space of ["CN=la*", "CN=lamp-7*"]) {
      expect(await codeOf(() => expectGrantable(space, rightsOf("second")))).to.equal("name-not-allowed");
    }
    expect(isScope(scopeOfNameSpace(checkedCommonNameSpace(`${"x".repeat(27)}*`)))).to.equal(true);
    expect(serverNameSpaces(rightsOf("first"))).to.deep.equal(["a.example.com", "lan"]);
  });

  it("needs a grant of the range if it is an IPv6 address, in any spelling", async () => {
    const range = { grantId: 9, registrar: "first", space: "fd00:20::/32", expiry: END };
    const rights = { grants: [...grants, range], permitted: [range.space], hosts: ["fd00:20::1", "::1"] };
    const verdict = (name: string, registrar: string) => codeOf(() => commonNameUntil(name, { ...rights, registrar }));
    for (const name of ["fd00:20::5", "FD00:0020:0:0:0:0:0:5"]) {
      expect([await verdict(name, "first"), await verdict(name, "second")]).to.deep.equal(["done", "name-not-allowed"]);
    }
    for (const name of ["fd00:21::5", "fd00:20:0::1", "0::ffff:a14:5", "00:00:00:00:00:00:00:01"]) {
      for (const registrar of ["first", "second"])
        expect(await verdict(name, registrar), name).to.equal("name-not-allowed");
    }
    for (const hardware of ["00:1b:44:11:3a:b7", "00:1B:44:FF:FE:11:3A:B7"])
      expect(await verdict(hardware, "second")).to.equal("done");
  });

  it("is never the default name of a device or validator, and has no special characters", async () => {
    const defaults = [`7.${authority.label}.swarm.internal`, `0x${"aB".repeat(20)}`, "localhost"];
    for (const name of [...defaults, "10.0.0.1", "a/#", "a,CN=lamp-7", " lamp-7", "x".repeat(65)]) {
      expect(await codeOf(() => commonNameUntil(name, rightsOf("second"))), name).to.equal("name-not-allowed");
    }
  });

  it("is given by EST until its grant ends, and not if another registrar has signed the page", async () => {
    expect(await renewByEst({ namingOf: namingBy("first") })).to.include({ commonName: "lamp-7", expires: END });
    expect((await renewByEst({ namingOf: namingBy("second") })).commonName).to.equal(undefined);
  });

  it("is the only one that an agent gets, also one that poses as too old for it", async () => {
    const ask = async (
      commonName: string | undefined,
      { takesCommonName = true, expires = END, by = "first" } = {},
    ) => {
      const request = await signRequest({ ...enrolRequest, x509Names: [], commonName, expires }, own, externalAad);
      const trust = { ...estRules.trust, namingOf: namingBy(by) };
      return codeOf(() => judgeIssuance(request, trust, estRules.ledger, { ...channel, takesCommonName }, NOW, checks));
    };
    expect(await ask("lamp-7")).to.equal("done");
    expect(await ask(undefined, { takesCommonName: false })).to.equal("agent-outdated");
    expect(await ask(undefined, { takesCommonName: false, by: "second" }), "without a grant").to.equal("done");
    const others = [
      ask(undefined),
      ask("lamp-8", { takesCommonName: false }),
      ask("lamp-7", { expires: END + 1 }),
      ask("lamp-7", { by: "second" }),
    ];
    for (const code of await Promise.all(others)) expect(code).to.equal("common-name-differs");
  });
});
