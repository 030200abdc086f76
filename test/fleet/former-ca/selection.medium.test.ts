import { ECDH, X509Certificate, generateKeyPairSync, sign } from "node:crypto";
import { join } from "node:path";

import { expect } from "chai";

import {
  DER,
  der,
  derBitString,
  derInteger,
  derOid,
  derSequence,
  readSequence,
} from "../../../src/base/encoding/der.js";
import { parseSinglePem } from "../../../src/base/encoding/pem.js";
import { provisionBatch } from "../../../src/fleet/factory.js";
import { type FormerCaFile, readFormerAuthorities } from "../../../src/fleet/former-ca/authorities.js";
import { decodeFormerCrl, isSignedBy } from "../../../src/fleet/former-ca/crl.js";
import { earlierDevices } from "../../../src/fleet/former-ca/earlier-devices.js";
import { importInventory } from "../../../src/fleet/inventory/import.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { errorOf } from "../../errors.js";
import { sourceOf } from "../inventory/lists.js";
import { KEY_PAIRS, MadeCa, NOW, extension } from "./made-ca.js";

const [STOLEN, HELD, OLDER, EXPIRED] = [{ reason: 1 }, { reason: 6 }, { from: -5 }, { from: -9, to: -1 }];
const newKey = () => ({ key: KEY_PAIRS.p256().publicKey });
const uri = (text: string): Uint8Array => der(0x86, Buffer.from(text));
const named = (...names: string[]) => ({ extensions: [extension("2.5.29.17", derSequence(...names.map(uri)))] });
const point = (text: string): Uint8Array => der(DER.context(0), der(DER.context(0), uri(text)));
const scope = (...fields: Uint8Array[]) => ({ extensions: [extension("2.5.29.28", derSequence(...fields), true)] });
const flag = (number: number): Uint8Array => Uint8Array.of(0x80 + number, 1, 0xff);
const number = (oid: string, value: number) => extension(oid, derInteger(Uint8Array.of(value)));
const macOf = (_: string, i: number): string => `02:00:5e:00:00:0${i}`;

describe("an import from a former CA", () => {
  let [folder, ca] = ["", new MadeCa()];
  beforeEach(async () => {
    [folder, ca] = [await scratchFolder(), new MadeCa()];
  });
  after(removeScratchFolders);

  const table = (heading: string, list: string[], cellOf: (text: string, i: number) => string): string[] =>
    list.map((text, i) => `${i === 0 ? `${heading},Binary Certificate\n` : ""}"${cellOf(text, i)}","${text}"\n`);

  /** Also checks that each row is accounted for once. */
  async function select(rows: readonly string[], files: string | FormerCaFile[] = ca.file()) {
    const formerCa = { authorities: readFormerAuthorities(files, NOW), earlier: await earlierDevices(folder, "") };
    const list = await importInventory(sourceOf(rows.join("")), { formerCa, now: NOW });
    const account = list.movingIn ?? expect.fail();
    const places = new Set(account.leftOut.flatMap(({ certificates }) => certificates.map(({ place }) => place)));
    expect([account.rows, list.keys.length + places.size]).to.deep.equal([rows.length, rows.length]);
    const counts = Object.fromEntries(account.leftOut.map(({ reason, count }) => [reason, count]));
    return { ...list, ...account, counts: { devices: list.keys.length, ...counts }, said: account.warnings.join("\n") };
  }
  const countsOf = async (...given: Parameters<typeof select>) => (await select(...given)).counts;

  async function moveIn(rows: string[], hasMarks = true): Promise<void> {
    const { keys, inventory, marks } = await select(rows);
    const terms = { base: 0, deviceClass: 0, scope: "grp:plant", lifetimeSeconds: 60, deliveries: 0, inventory };
    const order = { ...terms, lots: [{ join: "csr", publicKeys: keys }], ...(hasMarks && { formerMarks: marks }) };
    await provisionBatch(join(folder, "batches", "first"), order as never);
  }

  it("tells devices apart by their whole subjects, alternative names and MAC addresses", async () => {
    const three = (issue: (text: string) => string): string[] => ["a", "b", "c"].map(issue);
    const sites = three((unit) => ca.issue("gateway", { unit }));
    for (const list of [
      sites,
      three((name) => ca.issue("sensor", named("shared", name))),
      three((name) => ca.issue("", named(name))),
      three(() => ca.issue("")),
      table(
        "MAC address",
        three(() => ca.issue("sensor")),
        macOf,
      ),
    ])
      expect(await countsOf(list)).to.deep.equal({ devices: 3 });
    expect((await select(sites)).said).to.contain("3 of the devices counted as separate");
  });

  it("takes the newest certificate after a renewal with another key or subject, and says so", async () => {
    const [one, other] = [newKey(), newKey()];
    const list = [
      ...[one, other].flatMap((key, i) => [ca.issue("blank", { ...key, ...OLDER }), ca.issue(`pump-${i}`, key)]),
      ca.issue("", { ...named("a", "b"), ...OLDER }),
      ca.issue("", named("b", "a")),
    ];
    for (const order of [list, list.toReversed()]) {
      const { examples, said } = await select(order);
      expect(examples.map((row) => row[2])).to.have.members(["pump-0", "pump-1", ""]);
      expect(said).to.contain("3 of the superseded certificates counted as renewed");
    }
  });

  it("does not take the serials of certificates for those of devices", async () => {
    const list = [ca.issue("pump", OLDER), ca.issue("pump")];
    for (const form of [
      String,
      (hex: string) => `00 ${hex.replace(/../, "$& ")}`,
      (hex: string) => `${BigInt(`0x${hex}`)}`,
    ]) {
      const rows = table("Serial Number", list, (text) => form(new X509Certificate(text).serialNumber));
      const { counts, reading } = await select([...rows, "EMPTY,EMPTY\n"]);
      expect(counts).to.deep.equal({ devices: 1, superseded: 1, "no-certificate": 1 });
      expect(reading.kept).to.deep.equal(["Serial Number"]);
    }
    expect(await countsOf(table("Serial Number", list, (_, i) => `S-${i}`))).to.deep.equal({ devices: 2 });
  });

  it("keeps the heading and all rows of a table that begins with denied requests", async () => {
    const rows = table("Serial Number", ["EMPTY", "EMPTY", ca.issue("pump"), ca.issue("pump")], (_, i) => `S-${i}`);
    expect(await countsOf(rows)).to.deep.equal({ devices: 2, "no-certificate": 2 });
  });

  it("verifies the CRL of a CA whose key is only for PSS", () => {
    const crl = decodeFormerCrl(parseSinglePem(ca.crl(), "X509 CRL"));
    for (const limit of [{}, { hashAlgorithm: "sha384" }]) {
      const { publicKey, privateKey } = generateKeyPairSync("rsa-pss", { modulusLength: 1_024, ...limit });
      const signed = { ...crl, signature: sign("sha384", crl.signed, privateKey) };
      expect([signed, crl].map((one) => isSignedBy(one, publicKey))).to.deep.equal([true, false]);
    }
  });

  it("admits no compromised key, whichever of its certificates was revoked", async () => {
    const [ended, unknown] = [new MadeCa("Ended", undefined, undefined, EXPIRED), new MadeCa("Unknown")];
    const server = { extensions: [extension("2.5.29.37", derSequence(derOid("1.3.6.1.5.5.7.3.1")))] };
    for (const [issuer, fields] of [
      [ca, OLDER],
      [ca, EXPIRED],
      [ca, server],
      [ended, {}],
      [unknown, {}],
    ] as const) {
      const key = newKey();
      const list = [ca.issue("good"), ca.issue("thief", key), issuer.issue("stolen", { ...key, ...fields, ...STOLEN })];
      const file = ca.file() + ended.certificate + ended.crl({ to: -1 }) + unknown.crl();
      for (const order of [list, list.toReversed()])
        expect(await countsOf(order, file)).to.include({ devices: 1, "compromised-key": 1 });
    }
  });

  it("recognises a compromised key in other encodings", async () => {
    for (const [type, curve] of [["p256", "prime256v1"], ["p384", "secp384r1"], ["rsa"]] as const) {
      const key = KEY_PAIRS[type]().publicKey;
      const info = readSequence(key.export({ format: "der", type: "spki" }), "key", "info");
      const [algorithm, bits] = [info.any(), info.bitString()];
      const other = curve
        ? derSequence(
            algorithm,
            derBitString(ECDH.convertKey(bits, curve, undefined, undefined, "compressed") as Buffer),
          )
        : derSequence(derSequence(derOid("1.2.840.113549.1.1.10")), derBitString(bits));
      const list = [ca.issue("good"), ca.issue("thief", { key }), ca.issue("stolen", { key: other, ...STOLEN })];
      expect(await countsOf(list), type).to.deep.equal({ devices: 1, revoked: 1, "compromised-key": 1 });
    }
  });

  it("warns of revoked serials that the list lacks, and takes their certificates from the CA's files", async () => {
    const key = newKey();
    const list = [ca.issue("good"), ca.issue("stolen", { ...key, ...OLDER })];
    const revoked = ca.issue("stolen", { ...key, ...STOLEN });
    expect((await select(list)).said).to.match(/^A STOLEN KEY MAY MOVE IN: .*\(serial 8004\)/);
    const complete = { counts: { devices: 1, "compromised-key": 1 }, unlistedSerials: [] };
    expect(await select(list, ca.file() + revoked)).to.deep.include(complete);
  });

  it("warns of a key that was revoked without a reason and certified again", async () => {
    const key = newKey();
    const { said } = await select([ca.issue("pump", { ...key, ...OLDER, isRevoked: true }), ca.issue("pump", key)]);
    expect(said).to.contain("revoked without a reason: block 2");
  });

  it("warns of a new key of a compromised device, which a thief may have asked for", async () => {
    const list = [ca.issue("pump", { ...OLDER, ...STOLEN }), ca.issue("pump"), ca.issue("good")];
    const { said, rekeyed } = await select(list);
    expect(said).to.match(/A THIEF MAY MOVE IN: 1 of .* block 2 \(line \d+\) because of block 1 /);
    expect(rekeyed.map(({ commonName }) => commonName)).to.deep.equal(["pump"]);
  });

  it("bans no key for a forged certificate with the serial of a revoked one", async () => {
    const key = newKey();
    const list = [ca.issue("stolen", STOLEN), new MadeCa().issue("pump", key), ca.issue("pump", key)];
    for (const order of [list, list.toReversed()])
      expect(await countsOf(order)).to.deep.equal({ devices: 1, revoked: 1, "other-issuer": 1 });
  });

  it("accounts for every row in the error if no device remains", async () => {
    const { details } = await errorOf(select(Array.from({ length: 11 }, (_, i) => ca.issue(`pump-${i}`, STOLEN))));
    expect(details).to.nested.include({ listedRows: 11, "leftOut[0].certificates[10].commonName": "pump-10" });
  });

  it("ends a hold only by a later CRL of its CA", async () => {
    const keys = KEY_PAIRS.p256();
    const [before, holding, releasing] = [1, 2, 3].map(() => new MadeCa(undefined, keys)) as [MadeCa, MadeCa, MadeCa];
    const list = [holding.issue("held", HELD), holding.issue("stolen", STOLEN), holding.issue("good")];
    for (const one of [releasing, releasing, ca]) one.issue("", { reason: 8 });
    const base = (own: number) => ({ extensions: [number("2.5.29.20", own)] });
    const delta = (own: number, to = 1) => ({ to, extensions: [number("2.5.29.20", own), number("2.5.29.27", 3)] });
    for (const [crls, devices] of [
      [holding.crl(base(5)) + releasing.crl(delta(6)), 2],
      [holding.crl(base(5)) + releasing.crl(delta(4)), 1],
      [holding.crl(base(5)) + ca.crl(delta(6)), 1],
      [before.crl(base(5)) + holding.crl(delta(6, -1)), 1],
      [before.crl(base(7)) + holding.crl(delta(6, -1)), 2],
    ] as const)
      expect(await countsOf(list, holding.certificate + crls)).to.include({ devices });
  });

  it("warns of a moved device's common name with another key and other names", async () => {
    await moveIn([ca.issue("pump", named("a"))]);
    expect((await select([ca.issue("pump", named("b"))])).said).to.contain("1 of the devices counted as separate");
  });

  it("continues past unrelated and expired entries, and admits no device by them", async () => {
    const key = generateKeyPairSync("ec", { namedCurve: "P-521" }).publicKey;
    const revoked = new MadeCa("Revoked", undefined, ca, { isRevoked: true });
    const ended = [new MadeCa("Below", undefined, revoked), revoked, new MadeCa("Old", undefined, ca, EXPIRED)];
    const current = parseSinglePem(ca.crl(), "X509 CRL");
    const list = [
      ca.issue("released", HELD),
      ca.issue("forgotten", STOLEN),
      ca.issue("printer", { key, ...EXPIRED }),
      ca.issue("scanner", { key }),
      ...ended.map((one) => one.issue("released", { from: 0 })),
    ];
    const others = [
      ...ended.map((one) => one.file()),
      new MadeCa("Foreign").crl(),
      ca.issue("leaf"),
      ca.crl({ to: -1 }),
    ];
    const files = [...others, current, ca.certificate].map((content, i) => ({ path: `file-${i}`, content }));
    const { counts, said } = await select(list, files);
    expect(counts).to.deep.equal({ devices: 1, revoked: 1, expired: 1, "unsupported-key": 1, "ended-issuer": 3 });
    for (const i of others.keys()) expect(said).to.contain(`of file-${i} `);
  });

  it("accepts a CRL with a distribution point, but no partial one in place of a complete one", async () => {
    const points = extension("2.5.29.31", derSequence(derSequence(point("a")), derSequence(point("b"))));
    const list = [ca.issue("plain"), ca.issue("pointing", { extensions: [points] }), ca.issue("stolen", STOLEN)];
    for (const fields of [scope(point("b")), scope(point("a"), flag(1)), scope(flag(1))])
      expect(await countsOf(list, ca.certificate + ca.crl(fields))).to.deep.equal({ devices: 2, revoked: 1 });
    for (const [crl, problem] of [
      [ca.crl(scope(point("c"))), "another distribution point"],
      [ca.crl(scope(flag(2))), "lists no devices"],
      [ca.crl(scope(Uint8Array.of(0x83, 2, 0, 0x41))), "some reasons only"],
      [ca.crl(scope(flag(4))), "an indirect CRL"],
      [ca.crl(scope(flag(5))), "lists no devices"],
      [ca.crl({ extensions: [extension("1.2.3", derSequence(), true)] }), "critical extension 1.2.3"],
      [new MadeCa().file(), "another key of that CA"],
    ] as const) {
      expect((await errorOf(select(list, ca.certificate + crl))).message).to.contain(problem);
      expect(await countsOf(list, crl + ca.file())).to.include({ devices: 2 });
    }
  });

  it("skips a CRL in the list only if it is applied", async () => {
    const before = ca.file();
    const list = [ca.issue("good"), ca.issue("stolen", STOLEN), ca.crl()];
    expect(await countsOf(list)).to.deep.equal({ devices: 1, revoked: 1, "no-certificate": 1 });
    expect((await errorOf(select(list, before))).message).to.contain("revocations would be ignored");
  });

  it("applies a delta CRL, and warns if a base CRL lacks its delta", async () => {
    const freshest = extension("2.5.29.46", derSequence(derSequence(point("delta"))));
    const base =
      ca.certificate + ca.crl({ extensions: [number("2.5.29.20", 5), number("1.3.6.1.4.1.311.21.1", 0), freshest] });
    const list = [ca.issue("good"), ca.issue("stolen", STOLEN)];
    const delta = (from: number) => ca.crl({ extensions: [number("2.5.29.20", 7), number("2.5.29.27", from)] });
    for (const file of [base, base + delta(6)]) expect((await select(list, file)).said).to.contain("no current delta");
    expect((await select(list, base + delta(5))).said).to.match(/^left out 1 revoked \("stolen"\): block 2 .*$/);
  });

  it("recognises a moved device with a new key in a list with other columns, but not its namesake", async () => {
    const issue = (unit: string): string => ca.issue("gateway", { unit });
    await moveIn(table("MAC", [issue("a")], macOf));
    for (const list of [["a", "b"].map(issue), table("MAC", ["a", "a"].map(issue), macOf)])
      expect(await countsOf(list)).to.deep.equal({ devices: 1, "moved-before": 1 });
  });

  it("uses common names for a batch that stores no subjects, unless the list shows whose they are", async () => {
    const [moved, other] = [ca.issue("gateway", { unit: "a" }), ca.issue("gateway", { unit: "b" })];
    await moveIn([moved], false);
    for (const list of [
      [other, ca.issue("new")],
      [other, moved],
    ])
      expect(await countsOf(list)).to.deep.equal({ devices: 1, "moved-before": 1 });
  });
});
