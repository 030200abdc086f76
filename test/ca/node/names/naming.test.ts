import { expect } from "chai";

import { refused } from "../../../../src/base/statements/errors.js";
import { DEFAULT_SETTINGS } from "../../../../src/ca/core/fleet-settings.js";
import { signRequest } from "../../../../src/ca/core/request.js";
import { Naming, type NamingOptions } from "../../../../src/ca/node/names/naming.js";
import { codeOf } from "../../../errors.js";
import { NOW, externalAad } from "../../core/fixtures.js";
import { enrolRequest, own } from "../../core/issuance-fixture.js";

/** Returns a member without any page during a handover, and the calls that its replication gets. */
function newMember() {
  const calls: string[] = [];
  const book = { isEmpty: true, find: () => undefined };
  const naming = new Naming({
    hostNames: book,
    serials: book,
    commonNames: book,
    lateRenewals: book,
    dnsNames: book,
    addresses: book,
    profileCells: book,
    batchScopes: book,
    settings: { ...book, of: () => DEFAULT_SETTINGS },
    nowSeconds: () => NOW,
    signingStatus: { projection: { batchOf: () => undefined } },
    replication: { isPending: true, expectReady: () => calls.push("wait"), refresh: () => calls.push("read") },
  } as unknown as NamingOptions);
  return { naming, calls };
}

describe("a member that lacks a registrar's pages", () => {
  it("waits for the handover before an X.509 certificate, but not before a compact one", async () => {
    const members = [newMember(), newMember()] as const;
    await members[0].naming.expectCurrent({ x509Names: [] });
    await members[1].naming.expectCurrent({ x509Names: undefined });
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

/** Device 1 has a name and an address. Device 256 is in another fleet of its registrar, and 512 has another registrar. */
function memberWithLists(revoked: readonly number[] = []) {
  const calls: string[] = [];
  const bookOf = (...pages: [page: number, ...values: string[]][]) => {
    const all = pages.map(([page, ...values]) => ({ record: { rule: { fleetId: page / 2 + 1, page, values } } }));
    const find = (page: number) => all.find(({ record }) => record.rule.page === page)?.record;
    const changed = () => refused("host-names-changed", "the page differs", "Ask again.");
    return { isEmpty: all.length === 0, find, changed, store: { all: () => all } };
  };
  const fleets = new Map(["own", "own", "hostile"].map((registrar, i) => [BigInt(i + 1), { registrar }]));
  const bitmap = { isRevoked: (index: number) => revoked.includes(index) };
  const naming = new Naming({
    ...Object.fromEntries(
      ["hostNames", "serials", "commonNames", "lateRenewals", "profileCells", "batchScopes"].map((name) => [
        name,
        bookOf(),
      ]),
    ),
    settings: { ...bookOf(), of: () => DEFAULT_SETTINGS },
    dnsNames: bookOf([0, "", "pump.example.test"], [4, "www.example.test"]),
    addresses: bookOf([0, "", "10.0.0.1"]),
    nowSeconds: () => NOW,
    signingStatus: { projection: { fleets, bitmap, batchOf: (index: bigint) => ({ fleetId: index / 256n + 1n }) } },
    replication: { expectReady: () => undefined, refresh: () => calls.push("read") },
  } as unknown as NamingOptions);
  return { naming, calls };
}

describe("a member with host names and addresses from an inventory", () => {
  it("lets no other device of the registrar order them by ACME until their device is revoked", async () => {
    const verdict = (index: number, name: string, ...revoked: number[]) =>
      codeOf(() => memberWithLists(revoked).naming.expectUnlisted(index, ["a.example.test", name]));
    for (const name of ["pump.example.test", "10.0.0.1"]) {
      const verdicts = [verdict(1, name), verdict(0, name), verdict(256, name), verdict(256, name, 1)];
      expect(await Promise.all(verdicts)).to.deep.equal(["done", "name-not-allowed", "name-not-allowed", "done"]);
    }
  });

  it("lets no tenant block another's ACME orders by listing its names", async () => {
    expect(await codeOf(() => memberWithLists().naming.expectUnlisted(0, ["www.example.test"]))).to.equal("done");
  });

  it("offers no address to a client that asks without `address=1`, which would take it for a DNS name", async () => {
    const naming = Object.assign(memberWithLists().naming, { offeredNames: () => ["10.0.0.1", "pump.example.test"] });
    const body = await signRequest({ ...enrolRequest, x509Names: [] }, own, externalAad);
    const offers = [true, false].flatMap((takesAddress) => Object.values(naming.headersFor(body, takesAddress)));
    expect(offers).to.deep.equal(["10.0.0.1 pump.example.test", "pump.example.test"]);
  });

  it("signs no forwarded request with other values than its own, and reads the other members", async () => {
    const { naming, calls } = memberWithLists();
    const sent = naming.forwarded(1);
    expect(naming.ofForwarded(1, sent).listed).to.deep.equal(["pump.example.test", "10.0.0.1"]);
    for (const listed of [undefined, ["pump.example.test"], ["pump.example.test", "10.0.0.2"]]) {
      expect(await codeOf(() => naming.ofForwarded(1, { ...sent, listed }))).to.equal("host-names-changed");
    }
    expect(calls).to.deep.equal(["read"]);
  });
});
