import { expect } from "chai";

import { refused } from "../../../../src/base/statements/errors.js";
import { scopeOfNameSpace } from "../../../../src/ca/core/names/name-grants.js";
import { signRequest } from "../../../../src/ca/core/request.js";
import { Naming, type NamingOptions } from "../../../../src/ca/node/names/naming.js";
import { NOW, externalAad } from "../../core/fixtures.js";
import { enrolRequest, own } from "../../core/issuance-fixture.js";

/** Returns a member without any page during a handover, and the calls that its replication gets. */
function newMember(scope = scopeOfNameSpace("CN=*")) {
  const calls: string[] = [];
  const book = { isEmpty: true, find: () => undefined };
  const grants = [{ grantId: 1n, registrar: "first", scopes: [scope], expiry: BigInt(NOW + 1) }];
  const naming = new Naming({
    hostNames: book,
    serials: book,
    commonNames: book,
    lateRenewals: book,
    dnsNames: book,
    addresses: book,
    nowSeconds: () => NOW,
    signingStatus: { projection: { grants, batchOf: () => undefined } },
    replication: { isPending: true, expectReady: () => calls.push("wait"), refresh: () => calls.push("read") },
  } as unknown as NamingOptions);
  return { naming, calls };
}

describe("a member that lacks a registrar's pages", () => {
  it("waits for the handover only if names are granted", async () => {
    const members = [newMember(), newMember("grp:local")];
    for (const { naming } of members) await naming.expectCurrent();
    expect(members.map(({ calls }) => calls)).to.deep.equal([["wait"], []]);
  });

  it("reads the others before it refuses an unknown common name or a late renewal", async () => {
    async function reads(code: string, commonName?: string): Promise<boolean> {
      const { naming, calls } = newMember();
      const body = await signRequest({ ...enrolRequest, x509Names: [], commonName }, own, externalAad);
      await naming.learnAfter(refused(code, "refused", "None."), body);
      return calls.includes("read");
    }
    expect(await reads("common-name-differs", "lamp-7")).to.equal(true);
    expect(await reads("grace-over")).to.equal(true);
    expect(await reads("common-name-differs")).to.equal(false);
    expect(await reads("revoked")).to.equal(false);
  });
});
