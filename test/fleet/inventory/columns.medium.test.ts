/** Roles of columns whose values resemble keys or MAC addresses. */
import { createHash } from "node:crypto";

import { bytesToHex } from "@noble/hashes/utils.js";
import { expect } from "chai";

import { pem } from "../../../src/base/encoding/pem.js";
import { subjectPublicKeyInfo } from "../../../src/base/encoding/public-key-info.js";
import { keyIn } from "../../../src/fleet/inventory/key-cell.js";
import { readPublicKeys } from "../../../src/fleet/public-keys.js";
import { removeScratchFolders } from "../../base/runtime/scratch.js";
import { ed25519Holder, p256Holder } from "../../ca/core/fixtures.js";
import { makeCsr } from "../../ca/core/x509/csr-fixture.js";
import { errorOf } from "../../errors.js";
import { DIGITS, HOLDERS, KEYS, expectRefused, read } from "./lists.js";

const IDS = Array.from({ length: 260 }, (_, i) => createHash("sha256").update(String(i)).digest("hex"));
const POINTS = ["a", "b", "c"].map((seed) => bytesToHex(ed25519Holder(seed).key.bytes)) as [string, string, string];
const lines = (...all: string[]): string => all.join("\n");
const numbered = (values: readonly string[]): string[] => values.map((value, i) => `SN-${i},${value}`);

/** Returns the use of each column. */
async function uses(...list: Parameters<typeof read>): Promise<string> {
  return (await read(...list)).reading.uses.map(({ use }) => use).join();
}

describe("the role of a column", () => {
  before(() => {
    // Some identifiers are keys by chance, both within and after the rows that decide the roles.
    for (const some of [IDS.slice(0, 32), IDS.slice(200)]) expect(some.filter(keyIn)).not.to.have.length(0);
  });
  after(removeScratchFolders);

  it("follows a heading that names another role or an identifier", async () => {
    expect(await uses(lines("Name", ...POINTS))).to.equal("name");
    for (const values of [[POINTS[0]], IDS, [POINTS[0], ...IDS]]) {
      for (const [heading, use] of Object.entries({ Name: "name", "Device ID": "serial", certificateId: "serial" }))
        expect(await uses(lines(heading, ...values)), heading).to.equal(use);
      for (const [heading, use] of Object.entries({ Name: "name", "Device ID": "kept", certificateId: "kept" }))
        expect(await uses(lines(`serial,${heading}`, ...numbered(values))), heading).to.equal(`serial,${use}`);
    }
    expect(await uses(lines("serial,SHA-256", ...numbered([POINTS[0]])))).to.equal("serial,kept");
    expect(await uses("Name\n02:00:00:00:00:01")).to.equal("name");
    expect(await uses("serial,Gateway ID\n1,02:00:00:00:00:01")).to.equal("serial,kept");
  });

  it("follows the content under an unknown heading only if most values are keys", async () => {
    expect(await uses(lines("serial,Thing", ...numbered(POINTS)))).to.equal("serial,key");
    expect(await uses(lines("serial,Thing", ...numbered([POINTS[0], ...IDS])))).to.equal("serial,kept");
    expect(await uses("serial,Place\n1,Building-A-Floor-3-Room-12-Temperature-Sensor-North")).to.equal("serial,kept");
    await expectRefused(lines("serial,Thing", ...numbered([...POINTS, "f".repeat(64)])), "line 5 has 64 digits");
    const xs = IDS.slice(0, 12).map((seed) => bytesToHex(p256Holder(seed).key.bytes).slice(2));
    await expectRefused(lines("serial,Thing", ...numbered(xs)), "as the x of a P-256 key they are ambiguous");
  });

  it("is that of serial numbers in a bare list of long identifiers", async () => {
    for (const ids of [IDS, IDS.map((id) => id.slice(0, 24)), IDS.map((id) => id.slice(0, 32))]) {
      const { rows, keys } = await read(lines(...ids));
      expect([rows?.map(([serial]) => serial), keys]).to.deep.equal([ids.slice(0, 256), []]);
    }
    await expectRefused(lines(...numbered(IDS)), "give the number: --column serial=1");
    expect(await uses(lines(...numbered(IDS)), { columns: { serial: "1" } })).to.equal("serial,kept");
  });

  it("is that of keys in a short list that has nothing else there, as in earlier releases", async () => {
    for (const points of [POINTS.slice(0, 1), POINTS.slice(0, 2)]) {
      for (const list of [lines(...points), lines(...numbered(points)), lines("serial,Thing", ...numbered(points))]) {
        for (const keys of [(await read(list)).keys, await readPublicKeys(Buffer.from(list), "keys")])
          expect(
            keys.map(({ bytes }) => bytesToHex(bytes)),
            list,
          ).to.deep.equal(points);
      }
    }
    const shifted = lines("serial,key", `SN-0,${DIGITS[0]}`, DIGITS[1], `SN-2,${DIGITS[2]}`);
    expect(await readPublicKeys(Buffer.from(shifted), "keys")).to.deep.equal(KEYS);
  });

  it("is that of keys if identifiers cannot be such keys by chance, as in earlier releases", async () => {
    expect(await uses(lines("serial,Node ID", ...numbered(POINTS)))).to.equal("serial,key");
    expect(await uses(lines("Node ID", ...POINTS))).to.equal("key");
    expect(await uses(lines("Device ID", DIGITS[0]))).to.equal("key");
    const request = pem("CERTIFICATE REQUEST", makeCsr(HOLDERS[0]));
    expect((await read(`Device ID,site\n"${request}",a`)).keys).to.deep.equal([KEYS[0]]);
  });

  it("is left to the user if too few values tell keys from identifiers", async () => {
    const mixed = lines("serial,Thing", ...numbered([POINTS[0], "f".repeat(64)]));
    await expectRefused(mixed, "too few values to tell Ed25519 keys from identifiers");
    expect(await uses(POINTS[0], { columns: { key: "1" } })).to.equal("key");
    expect(await uses(POINTS[0], { columns: { key: "none" } })).to.equal("serial");
    expect(await uses(lines("serial,Ed25519", ...numbered([POINTS[0]])))).to.equal("serial,key");
  });

  it("is that of keys beside a column of identifiers", async () => {
    const rows = DIGITS.map((key, i) => `${i === 0 ? POINTS[0] : "f".repeat(63) + i},${key}`);
    for (const heading of [[], ["Thing,Value"], ["certificate,public key"], ["Name,Value"]]) {
      const list = lines(...heading, ...rows);
      expect((await read(list)).keys, list).to.deep.equal(KEYS);
      expect(await readPublicKeys(Buffer.from(list), "keys"), list).to.deep.equal(KEYS);
    }
    const short = Buffer.from(lines("id,key", `${IDS[0]},${DIGITS[0]}`, POINTS[0]));
    expect((await errorOf(readPublicKeys(short, "keys"))).message).to.contain("line 3 has a key in column 1");
  });

  it("is never that of a label for PEM", async () => {
    const request = pem("CERTIFICATE REQUEST", makeCsr(HOLDERS[0]));
    await expectRefused(`Device ID,site\n"${request}",a\nA-2,b`, "its heading names something else");
    const key = pem("PUBLIC KEY", subjectPublicKeyInfo(HOLDERS[0].key));
    await expectRefused(key, "has no serial number or name beside its key", { columns: { key: "none" } });
  });

  it("does not depend on identifiers between PEM blocks", async () => {
    const ids = [POINTS[0], "f".repeat(64), "f".repeat(64)];
    const list = KEYS.map((key, i) => `${ids[i]}\n${pem("PUBLIC KEY", subjectPublicKeyInfo(key))}`).join("");
    expect((await read(list)).keys).to.deep.equal(KEYS);
  });
});
