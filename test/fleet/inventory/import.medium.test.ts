import { p256 } from "@noble/curves/nist.js";
import { bytesToHex } from "@noble/hashes/utils.js";
import { expect } from "chai";

import type { DeviceKey } from "../../../src/base/encoding/cose-key.js";
import { DER, der, derBitString, derInteger, derOid, derSequence, derTime } from "../../../src/base/encoding/der.js";
import { pem } from "../../../src/base/encoding/pem.js";
import { signatureAlgorithm, subjectPublicKeyInfo } from "../../../src/base/encoding/public-key-info.js";
import { importInventory } from "../../../src/fleet/inventory/import.js";
import { removeScratchFolders } from "../../base/runtime/scratch.js";
import { savedForms } from "../../saved-texts.js";
import { makeCsr } from "../../ca/core/x509/csr-fixture.js";
import { DIGITS, HOLDERS, KEYS, expectRefused, read, sourceOf } from "./lists.js";

const HEADING = ["serial", "mac", "name", "site", "public_key"];
const ROWS = [
  ["#001", "02:00:00:00:00:01", "Süd; by the gate", "a,b"],
  ["002", "02:00:00:00:00:02", '5" display', "=1+1"],
  ["SN-3", "", "Тене 👩", "two\nlines"],
];
const TABLE = [HEADING, ...ROWS.map((row, i) => [...row, DIGITS[i] as string])];

function csv(rows: readonly (readonly string[])[], separator = ",", quote = '"'): string {
  const cell = (text: string): string =>
    /[,;"\n]/.test(text) ? quote + text.replaceAll(quote, quote + quote) + quote : text;
  return rows.map((row) => `${row.map(cell).join(separator)}\n`).join("");
}

/** A certificate of version 1, as factories' scripts make them. Its signature is not read. */
function certificate(key: DeviceKey, commonName: string, serial: string, issuer = "Factory"): Uint8Array {
  const attribute = (oid: string, text: string) => der(DER.set, derSequence(derOid(oid), der(0x0c, Buffer.from(text))));
  const name = (common: string, number = "") =>
    derSequence(attribute("2.5.4.3", common), ...(number ? [attribute("2.5.4.5", number)] : []));
  const algorithm = signatureAlgorithm(key.type);
  const fields = [
    algorithm,
    name(issuer),
    derSequence(derTime(1), derTime(2)),
    name(commonName, serial),
    subjectPublicKeyInfo(key),
  ];
  return derSequence(derSequence(derInteger(Uint8Array.of(1)), ...fields), algorithm, derBitString(new Uint8Array(64)));
}

describe("a factory's list", () => {
  after(removeScratchFolders);

  const forms: Record<string, string | Uint8Array> = {
    ...savedForms(csv(TABLE)),
    "with semicolons": csv(TABLE, ";"),
    "with tabs": csv(TABLE, "\t"),
    "with bars": csv(TABLE, "|"),
    "with apostrophes as quotation marks": TABLE.map((row) => row.map((cell) => `'${cell}'`).join()).join("\n"),
    "with spaces around separators": csv(TABLE, " , ").replace('"5"" display"', '5" display'),
    "with a named separator": `sep=~\n${csv(TABLE, "~")}`,
    "with the line ends of old Macs": csv(TABLE).replaceAll("\n", "\r"),
    "with decomposed accents": csv(TABLE).normalize("NFD"),
    "below titles": csv([["Line 4"], ["Name", "March"], [], ["Device", "", "", "Other"], ...TABLE, ["", ""]]),
    "in a code fence": `\`\`\`csv\n${csv(TABLE)}\`\`\`\n`,
    "with reversed and empty columns": csv(TABLE.map((row) => ["", ...row.toReversed(), ""])),
    "with German headings": csv([
      ["Seriennummer", "MAC-Adresse", "Gerätename", "site", "Öffentlicher Schlüssel"],
      ...TABLE.slice(1),
    ]),
    "with digits kept as text": csv(TABLE).replace("\n002,", '\n="002",'),
  };
  for (const [form, content] of Object.entries(forms)) {
    it(`is read ${form}`, async () => {
      expect(await read(content)).to.deep.include({ keys: KEYS, rows: ROWS, kept: ["site"] });
    });
  }

  it("may have no keys, and then no totals or notes", async () => {
    const text = csv([HEADING.slice(0, 4), ...ROWS]);
    expect(await read(text)).to.deep.include({ keys: [], rows: ROWS });
    expect((await read("S/N\n7\n007\n")).rows).to.deep.equal([
      ["7", "", ""],
      ["007", "", ""],
    ]);
    await expectRefused(`${text}Total,,,3`, "line 6 seems to be a total");
    await expectRefused(`${text}End of the report`, "line 6 seems to be a total, a heading or a note");
    await expectRefused(`${text},,,3`, 'line 6 has no value in column 1 "serial"');
    await expectRefused("A-1,gate\nA-2,hall", "no heading names a column");
    await expectRefused("serial,key\nA-1,\n", "--column key=none");
    const late = `serial,value\n${Array.from({ length: 300 }, (_, i) => `A-${i},\n`).join("")}B,${DIGITS[0]}`;
    await expectRefused(late, "line 302 has a key in column 2, but the first rows have none");
  });

  it("may be a bare list of serial numbers, or have only the numbers of modems and SIM cards", async () => {
    const serials = async (...list: Parameters<typeof read>) => (await read(...list)).rows?.map(([serial]) => serial);
    for (const form of ["SN-1\nSN-2", "# March\nSN-1,\nSN-2,", ...Object.values(savedForms("SN-1\nSN-2\n"))]) {
      expect(await serials(form)).to.deep.equal(["SN-1", "SN-2"]);
    }
    for (const one of [
      "356938035643801",
      "8944500102198304821",
      "0123a1b2c3d4e5f6ee",
      "3f2504e0-4f89-11d3-9a0c-0305e82c3301",
    ]) {
      expect(await serials(one)).to.deep.equal([one]);
    }
    for (const heading of ["", "Ort,Kennung\n"]) {
      expect(await serials(`${heading}gate,A-1\nhall,A-2`, { columns: { serial: "2" } })).to.deep.equal(["A-1", "A-2"]);
    }
    for (const title of ["Lamps", "Column1"]) await expectRefused(`${title}\nSN-1\nSN-2`, "no heading names a column");
    expect(await serials("ICCID;IMEI\n8944500102198304821;356938035643801")).to.deep.equal(["356938035643801"]);
    expect(await serials("ICCID,plan\n8944500102198304821,small")).to.deep.equal(["8944500102198304821"]);
    expect((await read("name,IMEI\ngate,356938035643801")).kept).to.deep.equal(["IMEI"]);
  });

  it("is refused for a second heading, a rounded number and the secrets of SIM cards", async () => {
    for (const second of ["序列号,地点 1", "หมายเลข,สถานที่", "(required),(optional)"]) {
      await expectRefused(`serial,site\n${second}\nSN-1,a\nSN-2,b`, "line 2 seems to be a total, a heading or a note");
    }
    expect((await read("serial\nKQZX\nA7B2")).rows).to.have.length(2);
    await expectRefused("serial,ICCID\n1,8.94E+18", "lost its last digits");
    expect((await read("serial,ohms\n1,1E+12", { columns: { keep: ["ohms"] } })).rows?.[0]?.[3]).to.equal("1E+12");
    await expectRefused(
      "serial,GPIO pin,PIN1,PUK,Ki,OPc\n1,2,3,4,5,6",
      "out with --column skip=3 --column skip=4 --column skip=5 --column skip=6,",
    );
  });

  it("may have a key in any form", async () => {
    const base64 = (bytes: Uint8Array): string => Buffer.from(bytes).toString("base64");
    for (const holder of HOLDERS.slice(0, 2)) {
      const { key } = holder;
      const objects = {
        "PUBLIC KEY": subjectPublicKeyInfo(key),
        "CERTIFICATE REQUEST": makeCsr(holder),
        CERTIFICATE: certificate(key, "lamp", "1"),
      };
      const whole = key.bytes.length === 33 ? p256.Point.fromBytes(key.bytes).toBytes(false) : undefined;
      const cells = [
        ...[key.bytes, ...Object.values(objects), ...(whole ? [whole, whole.subarray(1)] : [])].flatMap((bytes) => [
          bytesToHex(bytes),
          `0x${bytesToHex(bytes).toUpperCase()}`,
          bytesToHex(bytes).replace(/(..)(?!$)/g, "$1:"),
          base64(bytes),
          Buffer.from(bytes).toString("base64url"),
        ]),
        ...Object.entries(objects).flatMap(([label, bytes]) => {
          const text = pem(label, bytes).trim();
          return [text, `"${text}"`, text.replaceAll("\n", " "), text.replaceAll("\n", "\\n")];
        }),
      ];
      for (const cell of cells) {
        const { keys, examples } = await importInventory(sourceOf(`serial;data;name\nA-1;${cell};gate`));
        expect([keys.length && keys.at(0), examples], cell).to.deep.equal([key, [["A-1", "", "gate"]]]);
      }
    }
  });

  it("of certificates has the labels of their subjects, and no authority", async () => {
    const blocks = KEYS.map((key, i) => pem("CERTIFICATE", certificate(key, `lamp-${i}`, `SN-${i}`)));
    expect(await read(blocks.join(""))).to.deep.include({
      keys: KEYS,
      rows: [0, 1, 2].map((i) => [`SN-${i}`, "", `lamp-${i}`]),
    });
    expect(await read(blocks[0] as string, { columns: { key: "none" } })).to.deep.include({
      keys: [],
      rows: [["SN-0", "", "lamp-0"]],
    });
    const authority = pem("CERTIFICATE", certificate(HOLDERS[2].key, "Factory", ""));
    await expectRefused(blocks[0] + authority, "is the certificate of the authority that issued block 1");
    await expectRefused(authority + blocks[0], "was issued by block 1 (line 1), which is an authority");
    await expectRefused(
      `serial,cert\n1,"${blocks[0]}${authority}"`,
      "line 2 has 2 PEM blocks in a cell, so it is ambiguous",
    );
  });

  it("is read across the pieces of its file, wherever they end", async () => {
    const block = pem("PUBLIC KEY", subjectPublicKeyInfo(HOLDERS[0].key)).trim();
    const tail = `A,👩ü,${block}\nB,x,${DIGITS[1]}\nC,y,none\n`.replaceAll("\n", "\r\n");
    for (let before = 0; before < 230; before += before < 24 ? 1 : 40) {
      const head = `serial,name,key\n0,${"x".repeat(40_000)},${DIGITS[2]}\n`;
      const text = `${head}${" ".repeat(65_535 - head.length - before)}\n${tail}`;
      await expectRefused(
        text,
        'list cannot be read: line 9 has no key in hexadecimal digits, base64 or PEM, but "none".',
      );
    }
  });

  it("says what is ambiguous about a key", async () => {
    await expectRefused(`serial,key\n1,${DIGITS[0].slice(2)}`, "as the x of a P-256 key they are ambiguous");
    await expectRefused(`serial,key\n1,${DIGITS[1]}${DIGITS[1]}`, "may be a private and a public key of Ed25519");
    await expectRefused(`serial,signature\n1,${DIGITS[0]}`, 'column 2 "signature" is ambiguous');
    const two = `serial,old,new\n1,${DIGITS[0]},${DIGITS[1]}`;
    await expectRefused(
      two,
      'line 2 has several columns that could be the key, which is ambiguous: column 2 "old" and column 3 "new"',
    );
    expect(await read(two, { columns: { key: "NEW" } })).to.deep.include({ keys: [KEYS[1]], kept: ["old"] });
    // A hash may be a valid key by chance.
    expect((await read(`serial,firmware,key\n1,${DIGITS[1]},${DIGITS[0]}`)).keys).to.deep.equal([KEYS[0]]);
    await expectRefused(`serial,value\n1,${"f".repeat(66)}`, "line 2 has 66 digits that are not a point of P-256");
  });

  it("shows the use of each column, which the user can change", async () => {
    const text = `Nr,Name,Name,,WLAN,PSK\n1,gate,north,x,02-00-00-00-00-0A,secret`;
    await expectRefused(text, 'column 6 "PSK" seems to have secrets');
    const { reading, rows, kept } = await read(text, { columns: { serial: "nr", name: "3", skip: ["PSK"] } });
    expect(reading.uses.map(({ use }) => use)).to.deep.equal(["serial", "kept", "name", "kept", "mac", "skipped"]);
    expect([kept, rows]).to.deep.equal([["Name", "column 4"], [["1", "02:00:00:00:00:0a", "north", "gate", "x"]]]);
    await expectRefused(text, 'it has several columns "name"', { columns: { name: "name" } });
    await expectRefused(text, 'it has no column "7"; its columns are: column 1 "Nr"', { columns: { mac: "7" } });
    await expectRefused(text, "is chosen twice", { columns: { serial: "1", name: "Nr" } });
  });

  it("is refused with the numbers of its faulty rows", async () => {
    const rows = {
      "a-1,,b": 'has the same serial number as line 2: "a-1"',
      "B,0200.0000.0001,b": "has the same MAC address as line 2",
      "B,02:00:00:00:01,b": 'has "02:00:00:00:01" in column 2 "mac", which is not a MAC address',
      "1.23E+15,,b": 'has "1.23E+15" in column 1 "serial", which a spreadsheet converted to a number',
      "#REF!,,b": "has the failed formula",
      "B,,gate, north": "has 4 cells, but the table has 3 columns",
      'B,,"gate\nC,02:00:00:00:00:03,hall"': "has a quotation mark that encloses devices of other lines",
      "B,,-----BEGIN PRIVATE KEY----- AAAA": "has a private key in column 3",
      "B,\u001b[2J,b": 'has "\\u001b[2J"',
      [",".repeat(200_000)]: "has more than 65536 characters",
    };
    const head = "serial,mac,name\nA-1,02:00:00:00:00:01,a\n";
    for (const [row, problem] of Object.entries(rows)) await expectRefused(head + row, `line 3 ${problem}`);
    await expectRefused(
      head + "A-1,,b\n".repeat(20),
      'line 12 has the same serial number as line 2: "A-1"; later rows were not read',
    );
    for (const empty of ["", "serial,key\n"]) await expectRefused(empty, "it contains no device");
  });

  it("is read in a Western encoding, and in others only by their name", async () => {
    const list = (...name: number[]) => Buffer.concat([Buffer.from("serial;name\n1;"), Uint8Array.from(name)]);
    const western = await read(list(0x47, 0x72, 0xfc, 0xdf, 0x65, 0x20, 0x80));
    expect([western.rows?.[0]?.[2], western.reading.format]).to.deep.equal([
      "Grüße €",
      "CSV with semicolons, in windows-1252 (assumed; --encoding names another)",
    ]);
    for (const [encoding, name, bytes] of [
      ["windows-1251", "Зал", [0xc7, 0xe0, 0xeb]],
      ["gbk", "灯", [0xb5, 0xc6]],
      ["shift_jis", "ア", [0x83, 0x41]],
    ] as const) {
      await expectRefused(list(...bytes), "line 2 is not UTF-8, and its encoding is ambiguous");
      expect((await read(list(...bytes), { encoding })).rows?.[0]?.[2]).to.equal(name);
    }
    await expectRefused(list(0xfc), "line 2 has invalid characters", { encoding: "utf-8" });
    await expectRefused(list(), 'the encoding "latin99" is unknown', { encoding: "latin99" });
  });
});
