/** The rules for own names: their texts, their grants, and the names of servers and devices. */
import { expect } from "chai";
import { Result } from "ethers";
import * as fc from "fast-check";

import { Refusal } from "../../../../src/base/encoding/refusal.js";
import { checkedNameSpace, covers } from "../../../../src/base/encoding/x509/name-spaces.js";
import { endpointHosts } from "../../../../src/base/net/endpoint.js";
import { isScope } from "../../../../src/base/statements/scope.js";
import { changedNameSpaces } from "../../../../src/operator/names/permitting.js";
import { readSerialTable } from "../../../../src/fleet/serial-numbers.js";
import { SETTINGS } from "../../../../src/fleet/setting-kinds.js";
import {
  expectOwnNames,
  expectSerialNumber,
  isDevicePattern,
  ownNamesOf,
} from "../../../../src/ca/core/names/device-names.js";
import {
  expectGrantable,
  grantedUntil,
  nameGrantsOf,
  nameSpaceOfScope,
  scopeOfNameSpace,
} from "../../../../src/ca/core/names/name-grants.js";
import { deviceName, isOwnName, standardNames } from "../../../../src/base/encoding/x509/x509-names.js";
import { expectServerNames } from "../../../../src/ca/core/names/server-names.js";
import { hostTexts, hostsToName } from "../../../../src/ca/core/names/validator-hosts.js";
import { namesOf } from "../../../../src/acme/node/identifiers.js";
import { namedHosts } from "../../../../src/ca/node/issuing/authority.js";
import { codeOf, codeOfCall } from "../../../errors.js";

const PERMITTED = ["example.test", "10.0.0.0/8", "fd00::/8"];
type Given = readonly [registrar: string, space: string, expiry: number];

function rightsOf(registrar: string, given: readonly Given[], now = 0) {
  const grants = given.map(([account, space, expiry], i) => ({
    grantId: BigInt(i + 1),
    registrar: account,
    scopes: Result.fromItems(["grp:city", scopeOfNameSpace(space)]) as string[],
    expiry: BigInt(expiry),
  }));
  return { registrar, permitted: PERMITTED, hosts: [], grants: nameGrantsOf(grants.reverse(), now) };
}

/** Returns the result, or the text and the advice of a refused name. */
function outcome<T>(work: () => T): T | string {
  try {
    return work();
  } catch (error) {
    if (!(error instanceof Refusal) || error.code !== "name-not-allowed") throw error;
    return `${error.message}. ${error.advice}`;
  }
}

describe("name spaces", () => {
  it("normalises each spelling of a domain or IP range to one text and one scope", () => {
    const longest = `${"a".repeat(43)}.b.c.d.e.f.g`;
    const written = {
      "Example.TEST.": "example.test",
      "10.1.2.3": "10.1.2.3/32",
      "FD00:0:0::/8": "fd00::/8",
      "fd00::0.0.0.1": "fd00::1/128",
      "0.0.0.0/0": "0.0.0.0/0",
      [longest]: longest,
    };
    for (const [text, space] of Object.entries(written)) {
      expect(checkedNameSpace(text)).to.equal(space);
      expect(isScope(scopeOfNameSpace(space)), space).to.equal(true);
      expect(nameSpaceOfScope(scopeOfNameSpace(space))).to.equal(space);
    }
    const others =
      "grp:-dns grp:dns/test/a grp:-dns/internal grp:-ip/0a000001/8 grp:-ip/0a000000/08 grp:-ip/0a000000/33";
    expect(others.split(" ").flatMap((scope) => nameSpaceOfScope(scope) ?? [])).to.deep.equal([]);
  });

  it("refuses a domain or IP range that is ambiguous, too long, or overlaps the mesh's domain", () => {
    const texts =
      "*.a.test a..test .a.test 10.0.0.1/8 010.0.0.1 10.1 a.0x7f 10.0.0.0/33 ::ffff:10.0.0.0/104 ::/0 fe80::1%lo internal " +
      `x.swarm.internal b\u00fccher.test \u212a.test a.b.c.d.e.f.g.h ${"a".repeat(51)}.test `;
    for (const text of texts.split(" "))
      expect(
        codeOfCall(() => checkedNameSpace(text)),
        text,
      ).to.equal("bad-domain");
  });

  it("matches the names below a domain and the addresses within an IP range", () => {
    const covered = (space: string, names: string): boolean[] => names.split(" ").map((name) => covers(space, name));
    expect(covered("a.test", "a.test *.a.test x.y.a.test")).to.not.include(false);
    expect(covered("a.test", "aa.test test *.test")).to.not.include(true);
    expect(covered("10.16.0.0/12", "10.16.0.0 10.31.255.255 10.20.0.0/16")).to.not.include(false);
    expect(covered("10.16.0.0/12", "10.32.0.0 10.15.255.255 10.0.0.0/8 a10:: ::ffff:a10:1")).to.not.include(true);
  });

  it("permits and withdraws domains only as a whole, up to a limit", () => {
    expect(changedNameSpaces(["b.a.test", "c.test"], { permit: ["a.test", "x.c.test"] })).to.eql(["a.test", "c.test"]);
    expect(changedNameSpaces(["a.test", "c.test"], { withdraw: ["a.test", "d.test"] })).to.eql(["c.test"]);
    expect(codeOfCall(() => changedNameSpaces(["a.test"], { withdraw: ["b.a.test"] }))).to.equal("domain-unknown");
    const permit = Array.from({ length: 25 }, (_, i) => `d${i}.test`);
    expect(codeOfCall(() => changedNameSpaces([], { permit }))).to.equal("too-many-domains");
  });

  it("certifies a validator's host only if the root CA has named it", () => {
    const hosts = { dns: ["example.test", "other.test"], ip: [] };
    const named = (host: string) => namedHosts(`${host}:1`, hosts, ["example.test"]).dns.length === 1;
    expect(["example.test", "v.other.test", "www.example.test"].map(named)).to.deep.equal([true, true, false]);
  });

  it("gives a validator no name of a device or a server in the mesh's domain", () => {
    const hosts = { dns: ["0a1b2c3d.swarm.internal", "v1.swarm.internal"], ip: [] };
    const endpoints = ["www.shop.grp.0a1b2c3d.swarm.internal:1", "0A1B2C3D.swarm.internal:1", "v1.swarm.internal:1"];
    expect(endpoints.flatMap((endpoint) => namedHosts(endpoint, hosts).dns)).to.deep.equal(["v1.swarm.internal"]);
  });

  it("omits a validator's new host from the root's next certificate if a registrar's grant covers it", () => {
    const hosts = (texts: string) => endpointHosts(texts.split(" ").map((host) => `${host}:1`));
    const { grants } = rightsOf("A", [
      ["A", "shop.example.test", 100],
      ["A", "10.1.0.0/16", 100],
    ]);
    const registered = hosts("v1.shop.example.test www.shop.example.test v2.example.test 10.1.0.1 10.1.0.2 10.2.0.1");
    const named = hostsToName(registered, hosts("v1.shop.example.test gone.example.test 10.1.0.1"), grants);
    expect(hostTexts(named)).to.deep.equal(["v1.shop.example.test", "v2.example.test", "10.1.0.1", "10.2.0.1"]);
  });
});

describe("grants of names", () => {
  it("explains which rule refuses a name, and who can change that rule", () => {
    const rights = rightsOf("A", [
      ["B", "shop.example.test", 100],
      ["A", "example.test", 200],
      ["A", "gone.test", 200],
    ]);
    const verdict = (name: string) => outcome(() => grantedUntil(name, rights));
    expect(["www.example.test", "*.www.example.test"].map(verdict)).to.deep.equal([200, 200]);
    expect(verdict("gone.test")).to.match(/"gone.test".*root CA permits.*founder/);
    expect(verdict("10.0.0.1")).to.match(/"10.0.0.1".*valid grants of the registrar A.*validators' operators/);
    for (const name of ["x.shop.example.test", "*.example.test"]) {
      expect(verdict(name)).to.match(/grant 1 gives shop.example.test to another registrar, B.*validators' operators/);
    }
  });

  it("allows a grant only for names that the root permits and no other registrar holds", () => {
    const given: Given[] = [
      ["B", "shop.example.test", 100],
      ["B", "10.1.0.0/16", 100],
    ];
    const isFree = (registrar: string, now: number) => (space: string) =>
      outcome(() => expectGrantable(space, rightsOf(registrar, given, now))) === undefined;
    const taken = ["example.test", "shop.example.test", "a.shop.example.test", "10.0.0.0/15", "10.1.2.3/32"];
    expect([...taken, "test", "11.0.0.0/8"].filter(isFree("A", 99))).to.deep.equal([]);
    expect(["myshop.example.test", "10.2.0.0/16"].every(isFree("A", 99))).to.equal(true);
    expect([taken.every(isFree("B", 99)), taken.every(isFree("A", 100))]).to.deep.equal([true, true]);
  });

  it("never gives two registrars valid certificates for one host, even if their grants overlap", async () => {
    const spaces = ["example.test", "a.example.test", "b.a.example.test", "10.0.0.0/8", "10.0.0.0/24", "10.0.0.1/32"];
    // For each host, the names that TLS software matches with it.
    const hosts = [["a.example.test", "*.example.test"], ["b.a.example.test", "*.a.example.test"], ["10.0.0.1"]];
    const grant = fc.tuple(fc.constantFrom("A", "B"), fc.constantFrom(...spaces), fc.integer({ min: 1, max: 4 }));
    let shared = 0;
    const isExclusive = (given: Given[], known: number, first: number, wait: number, names: string[]): void => {
      // The first certificate is issued before some of the grants exist.
      const [early, late] = [rightsOf("A", given.slice(0, known), first), rightsOf("B", given, first + wait)];
      const ends = names.map((name) => outcome(() => grantedUntil(name, early))).filter(Number.isInteger) as number[];
      if (ends.length === 0 || !names.some((name) => Number.isInteger(outcome(() => grantedUntil(name, late))))) return;
      shared++;
      expect(Math.max(...ends)).to.be.at.most(first + wait);
    };
    const given = fc.array(grant, { minLength: 2, maxLength: 5 });
    const property = fc.property(given, fc.nat(6), fc.nat(1), fc.nat(2), fc.constantFrom(...hosts), isExclusive);
    await fc.assert(property, { numRuns: 2_000, seed: 1 });
    expect(shared, "names that changed their registrar").to.be.above(10);
  });
});

describe("names of a server", () => {
  const given: Given[] = [
    ["A", "example.test", 200],
    ["A", "fd00::/8", 100],
  ];
  const endOf = (...names: string[]) =>
    outcome(() =>
      expectServerNames(names, { label: "m1", index: 257, scope: "grp:shop", rights: () => rightsOf("A", given) }),
    );
  const many = (count: number, length: number) =>
    Array.from({ length: count }, (_, i) => `${String(i).padEnd(length, "x")}.${"y".repeat(10)}.example.test`);

  it("accepts well-formed server names within the size limits, until their earliest grant expires", () => {
    expect(endOf("a.shop.grp.m1.swarm.internal")).to.equal(Infinity);
    expect(endOf("a.shop.grp.m1.swarm.internal", "7.example.test", "fd00::1")).to.equal(100);
    expect(endOf(...many(100, 56))).to.equal(200);
    expect(endOf(...many(100, 57))).to.include("at most 8000");
    expect(endOf(...many(101, 3))).to.include("1 to 100");
    for (const name of ["FD00::1", "a.*.example.test", "a*.example.test", "A.example.test", "a_b.example.test"]) {
      expect(endOf(name), name).to.include("is not certified");
    }
  });

  it("gives a server names below its device's, which no other device or server gets by any choice of scope", () => {
    const own = deviceName("m1", 257);
    const names = [`broker.${own}`, `*.${own}`];
    expect(endOf(...names)).to.equal(Infinity);
    for (const name of [own, `broker.${deviceName("m1", 25)}`, `broker.${deviceName("m1", 1257)}`]) {
      expect(endOf(name), name).to.include(`only the names below ${own} and`);
    }
    const scopes = ["grp:257", "grp:257/broker", "grp:shop/257", "grp:shop/broker", "geo:752"];
    for (const scope of [...scopes, "grp:internal/swarm/m1/257/broker"]) {
      const other = { label: "m1", index: 300, scope, rights: () => rightsOf("A", given) };
      for (const name of [own, ...names]) {
        expect(standardNames("m1", 300, scope), scope).not.to.include(name);
        expect(isOwnName("m1", 300, scope, name), `${scope} ${name}`).to.equal(false);
        expect(outcome(() => expectServerNames([name], other))).to.include("is not certified");
      }
    }
  });

  it("refuses a server name that matches a validator's host, except for loopback", () => {
    const permitted = ["example.test", "fd00::/8", "localhost", "127.0.0.0/8"];
    const { grants } = rightsOf(
      "A",
      permitted.map((space) => ["A", space, 200]),
    );
    const hosts = ["ca.example.test", "fd00::1", "localhost", "127.0.0.1"];
    const server = {
      label: "m1",
      index: 257,
      scope: "grp:shop",
      rights: () => ({ registrar: "A", permitted, grants, hosts }),
    };
    const verdict = (name: string) => outcome(() => expectServerNames([name], server));
    for (const name of ["ca.example.test", "*.example.test", "fd00::1"]) {
      expect(verdict(name), name).to.match(/host of a validator.*founder/);
    }
    for (const name of ["example.test", "*.ca.example.test", "fd00::2", "localhost", "127.0.0.1"]) {
      expect(verdict(name), name).to.equal(200);
    }
  });

  it("normalises the identifiers of an ACME order according to their type", () => {
    const named = (type: string, ...values: string[]) => namesOf(values.map((value) => ({ type, value })));
    expect(named("ip", "FD00:0::1", "fd00::1")).to.deep.equal(["fd00::1"]);
    expect(named("dns", "B.test", "*.a.test", "b.test")).to.deep.equal(["*.a.test", "b.test"]);
    const wrong = { dns: ["10.0.0.1", "fd00::1", "\u212a.test"], ip: ["a.test", "10.0.0.0/8", "010.0.0.1"] };
    for (const [type, values] of Object.entries(wrong)) {
      for (const value of values)
        expect(
          codeOfCall(() => named(type, value)),
          value,
        ).to.equal("name-not-allowed");
    }
    expect(codeOfCall(() => named("email", "a@b.test"))).to.equal("unsupported-identifier");
  });
});

describe("own names of a device", () => {
  const rights = () => ({ ...rightsOf("A", [["A", "example.test", 200]]), hosts: ["v1.example.test"] });
  const own = (serialNumber: string | undefined, ...patterns: string[]) =>
    ownNamesOf(7, { patterns, serialNumber, rights });

  it("derives a device's names from patterns with one placeholder in the first label", () => {
    const wrong = "lamp.a.test {index} a.{index}.test {index}-{serial}.a.test *{index}.a.test {index}.swarm.internal";
    expect(wrong.split(" ").filter(isDevicePattern)).to.deep.equal([]);
    const both = ["{serial}.example.test", "lamp-{index}.example.test"];
    expect([...own("SN 1.B", ...both).granted.keys()]).to.deep.equal(["lamp-7.example.test", "sn-1-b.example.test"]);
    expect([...own(undefined, ...both).granted]).to.deep.equal([["lamp-7.example.test", 200]]);
  });

  it("certifies only names that belong to the device, within its registrar's grant", () => {
    const names = own("V1", "{serial}.example.test", "lamp-{index}.example.test");
    const verdict = (name: string, expires = 200) => outcome(() => expectOwnNames([name], expires, names));
    expect(verdict("lamp-7.example.test")).to.equal(undefined);
    expect(verdict("lamp-7.example.test", 201)).to.include("ends before the certificate");
    expect(verdict("lamp-8.example.test")).to.match(/lamp-8.*inventory \(lamp-7.example.test\).*registrar/);
    expect(verdict("v1.example.test")).to.include("host of a validator");
    expect([...own(undefined, "{index}.other.test").refused.keys()]).to.deep.equal(["7.other.test"]);
  });

  it("certifies no serial number that imitates another tenant's scope or common name", () => {
    for (const serial of ["x,OU=grp:city/lamps", "/ou =grp:city", "CN=lamp-7"]) {
      expect(
        codeOfCall(() => expectSerialNumber([], 7, serial)),
        serial,
      ).to.equal("name-not-allowed");
      expect(
        codeOfCall(() => SETTINGS.serialNumbers.valueOf(serial, 7)),
        serial,
      ).to.equal("bad-serials");
    }
    for (const serial of ["PID=C9200,SN=17", "bm9OU=="]) expectSerialNumber([serial], 7, serial);
  });

  it("imports a table of serial numbers only if it is well-formed", async () => {
    const read = (text: string) => readSerialTable({ path: "serials", content: Buffer.from(text) });
    const table = await read('\ufeffindex;serial\r\n7;"A,1"\r\n8; B 2\r\n9;\r\n');
    expect([...table].join(" ")).to.equal("7,A,1 8,B 2 9,");
    for (const text of ["7,a\n7,b", "7,a_b", "7,a,b", "7,a\nx,b", `7,${"a".repeat(65)}`, '7,"a', "7,--", "7,a\n8"]) {
      expect(await codeOf(read(text)), text).to.equal("bad-serials");
    }
  });
});
