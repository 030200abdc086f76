import { readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { deflateRawSync, gzipSync } from "node:zlib";

import { expect } from "chai";

import { BUILT_IN_FORMATS, shownText } from "../../../src/fleet/inventory/cell-text.js";
import { importInventory } from "../../../src/fleet/inventory/import.js";
import { readPublicKeys } from "../../../src/fleet/public-keys.js";
import { readSerialTable } from "../../../src/fleet/serial-numbers.js";
import { removeScratchFolders } from "../../base/runtime/scratch.js";
import { DIGITS, KEYS, expectRefused, read, sourceOf } from "./lists.js";

/** Written by XlsxWriter: notes, the list below a merged title, and a hidden sheet. */
const LAMPS = fileURLToPath(new URL("lamps.xlsx", import.meta.url));

/** @param claims size or checksum that the last part falsely declares */
function zip(parts: Readonly<Record<string, string>>, claims: { size?: number; checksum?: number } = {}): Buffer {
  const numbers = (...values: readonly number[]): Buffer => Buffer.from(Uint32Array.from(values).buffer);
  const [files, directory] = [[] as Buffer[], [] as Buffer[]];
  const all = Object.entries(parts);
  for (const [i, [name, text]] of all.entries()) {
    const packed = deflateRawSync(text);
    const trailer = gzipSync(text).subarray(-8);
    const { size = trailer.readUInt32LE(4), checksum = trailer.readUInt32LE(0) } = i === all.length - 1 ? claims : {};
    const common = [Buffer.of(20, 0, 0, 0, 8, 0), numbers(0, checksum, packed.length, size, name.length)];
    const offset = Buffer.concat(files).length;
    files.push(numbers(0x04034b50), ...common, Buffer.from(name), packed);
    directory.push(
      numbers(0x02014b50),
      Buffer.of(20, 0),
      ...common,
      Buffer.alloc(10),
      numbers(offset),
      Buffer.from(name),
    );
  }
  const [body, list] = [Buffer.concat(files), Buffer.concat(directory)];
  return Buffer.concat([
    body,
    list,
    numbers(0x06054b50, 0, all.length * 0x1_0001, list.length, body.length),
    Buffer.alloc(2),
  ]);
}

function workbook(sheets: readonly string[], claims: Parameters<typeof zip>[1] = {}, shared?: string): Buffer {
  const relations = (...all: readonly string[]): string =>
    `<Relationships>${all.map((one) => `<Relationship ${one}/>`).join("")}</Relationships>`;
  return zip(
    {
      "_rels/.rels": relations('Type="a/officeDocument" Target="/xl/book.xml"'),
      "xl/_rels/book.xml.rels": relations(
        ...sheets.map((_, i) => `Id="r${i}" Type="a/worksheet" Target="${i}.xml"`),
        'Type="a/sharedStrings" Target="strings.xml"',
      ),
      ...(shared !== undefined && { "xl/strings.xml": `<sst><si><t>${shared}</t></si></sst>` }),
      "xl/book.xml": `<workbook>${sheets.map((_, i) => `<sheet name="S${i}" r:id="r${i}"/>`).join("")}</workbook>`,
      ...Object.fromEntries(sheets.map((rows, i) => [`xl/${i}.xml`, `<x:worksheet>${rows}</x:worksheet>`])),
    },
    claims,
  );
}

const row = (...cells: readonly string[]): string =>
  `<x:row>${cells.map((text) => `<x:c t="inlineStr"><x:is><x:t>${text}</x:t></x:is></x:c>`).join("")}</x:row>`;
const LIST = row("serial") + row("A-1");

describe("a workbook", () => {
  after(removeScratchFolders);

  it("is read as a person sees it, from the sheet with the devices", async () => {
    const { reading, examples } = await importInventory({ path: LAMPS });
    expect([reading.format, reading.kept]).to.deep.equal(['xlsx, sheet "Lamps"', ["Built", "Watts", "Tested"]]);
    expect(reading.unreadSheets).to.deep.equal(["Notes", "Old"]);
    expect(examples).to.deep.equal([
      ["002", "02:00:5e:00:00:01", "Süd <&> 👩", "2026-03-01", "0.3", "TRUE"],
      ["SN-0417", "", "a\nb", "2026-03-02T14:30:00", "6", ""],
    ]);
    await expectRefused(
      readFileSync(LAMPS),
      'row 2 has "1.234567890123457E+18" in column 1 "serial", which a spreadsheet converted',
      { sheet: "old" },
    );
    await expectRefused(readFileSync(LAMPS), 'it has no sheet "x", but "Notes", "Lamps", "Old"', { sheet: "x" });
  });

  it("may have prefixes, strings in its cells, and cells without addresses", async () => {
    const content = workbook([row("key", "name") + row(DIGITS[0], "&#x1F469;&#252;&x;<x:rPh><x:t>hint</x:t></x:rPh>")]);
    expect(await read(content)).to.deep.include({ keys: [KEYS[0]], rows: [["", "", "👩ü&x;"]] });
    expect(await readPublicKeys(content, "keys")).to.deep.equal([KEYS[0]]);
    expect([...(await readSerialTable(sourceOf(workbook([row("7", "A-1") + row("8")]))))]).to.deep.equal([
      [7, "A-1"],
      [8, ""],
    ]);
  });

  it("has numbers in their formats, and all digits of long ones", async () => {
    for (const [raw, format, text] of [
      ["1.1", BUILT_IN_FORMATS.get("2")!, "1.10"],
      ["0.25", BUILT_IN_FORMATS.get("9")!, "25%"],
      ["1.5", BUILT_IN_FORMATS.get("46")!, "36:00:00"],
      ["12", '0.0" days"', "12.0 days"],
      ["356938035643801", "00-000000-000000-0", "35-693803-564380-1"],
      ["356938035643801", "General", "356938035643801"],
      ["356938035643801", "0.00E+00", "356938035643801"],
      ["356938035643801", '"SN-"General', "SN-356938035643801"],
      ["12", "0_D_M", "12  "],
      ["7", "0;0;0;0;0", "7"],
    ] as const) {
      expect(shownText(raw, { type: "n", format, isFormula: false }, false), format).to.equal(text);
    }
    const sims = workbook([`${row("serial", "ICCID")}<row><c><v>1</v></c><c><v>8944500102198304821</v></c></row>`]);
    await expectRefused(
      sims,
      'row 2 has "8.944500102198305E+18" in column 2 "ICCID": a spreadsheet stored it as a number',
    );
    expect((await read(sims, { columns: { skip: ["ICCID"] } })).rows).to.deep.equal([["1", "", ""]]);
  });

  it("has a merged value in each row that it covers, but never in two columns", async () => {
    const merged = (range: string): Buffer =>
      workbook([
        `${row("serial", "name", "site") + row("1", "a", "Berlin") + row("2") + row("3", "c")}<mergeCell ref="${range}"/>`,
      ]);
    expect((await read(merged("C2:C3"))).rows?.map((cells) => cells[3])).to.deep.equal(["Berlin", "Berlin", ""]);
    await expectRefused(merged("A2:A3"), "row 3 has the same serial number as row 2");
    await expectRefused(merged("B4:C4"), 'row 4 has a merged cell that covers column 2 "name" and column 3 "site"');
    const rows = Array.from({ length: 300 }, (_, i) => row(`A${i}`)).join("");
    const long = `${row("serial", "note") + row("0", "x".repeat(60_000)) + rows}<mergeCell ref="B2:B999"/>`;
    await expectRefused(workbook([long]), "too much text for its size");
  });

  it("has no title as a device above random serial numbers, and no PIN under a longer heading", async () => {
    const serials = row("7F3A91C2") + row("B04E77D1") + row("19CC0A5E");
    expect((await read(workbook([serials]))).rows).to.have.length(3);
    await expectRefused(workbook([row("Lot-7") + serials]), "no heading names a column");
    for (const heading of ["SIM card PIN", "Code PIN", "PIN (SIM)", "Setup PIN"])
      await expectRefused(workbook([row("serial", heading) + row("A-1", "1234")]), "seems to have secrets");
  });

  it("may have a cover and empty sheets beside its list", async () => {
    expect((await read(workbook([row("Order", "PO-7"), LIST]))).rows).to.deep.equal([["A-1", "", ""]]);
    expect((await read(workbook([row("A-1"), ""]))).rows).to.deep.equal([["A-1", "", ""]]);
  });

  it("may repeat a long string only as often as it could unpack it, also one of spaces", async () => {
    const listOf = (length: number, shared: string): Buffer => {
      const rows = Array.from({ length }, (_, i) => `<row><c><v>${i}</v></c><c t="s"><v>0</v></c></row>`);
      return workbook([row("serial", "note") + rows.join("")], {}, shared.repeat(60_000));
    };
    expect((await read(listOf(2, "x"))).rows?.[1]?.[3]).to.have.length(60_000);
    await expectRefused(listOf(300, " "), "its cells up to row 281 have too much text for its size");
  });

  it("is refused if it is ambiguous, damaged or beyond a limit", async () => {
    for (const [content, problem] of [
      [workbook([LIST, LIST]), 'it is ambiguous which sheet has the devices: "S0", "S1"'],
      [workbook([LIST + "<a/>".repeat(4_300_000)]), "above the limit of 16777216 for its size"],
      [workbook([LIST + "<a/>".repeat(100_000)], { size: 1_000 }), "too many bytes"],
      [workbook([LIST], { checksum: 1 }), "wrong checksum"],
      [workbook([LIST]).subarray(0, 300), "its archive is damaged"],
      [workbook([LIST + "<a>".repeat(100)]), "more than 64 nested elements"],
      [workbook([`${LIST}<a b="${"x".repeat(2 << 20)}"/>`]), "bytes without a tag"],
      [workbook([LIST + row("x".repeat(70_000))]), "more than 65536 characters in a cell"],
      [workbook([`${LIST}<row r="9"><c r="XFD9"><v>1</v></c></row>`]), "row 9 has more than 1000 columns"],
      [workbook([`${LIST}<row><c t="s"><v>0</v></c></row>`]), "row 3 refers to a string that the workbook lacks"],
      [
        workbook([`${LIST}<row><c><f>A2</f></c></row>`]),
        'row 3 has a formula in column 1 "serial" whose result is not stored',
      ],
      [workbook([`${LIST}<row><c t="e"><f>A2</f><v>#N/A</v></c></row>`]), "row 3 has the failed formula"],
      [workbook([LIST, row("A-20")]), 'row 1 of the sheet "S1" seems to continue the sheet "S0"'],
      [zip({ "content.xml": "<a/>" }), "it is not an xlsx workbook"],
      [Buffer.of(0xd0, 0xcf, 0x11, 0xe0), "it is an xls workbook, or has a password"],
    ] as const) {
      await expectRefused(content, problem);
    }
  });
});
