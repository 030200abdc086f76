/** Output and options of the commands that list and name devices. test/e2e/inventory.scenario.test.ts runs them on a mesh. */
import { mkdir, writeFile } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";
import { parse } from "csv-parse/sync";

import { deviceScreen } from "../../../src/commands/fleet/device-screen.js";
import { linesOf, sinceOf } from "../../../src/commands/fleet/follow.js";
import { type Format, listingText } from "../../../src/commands/fleet/listing.js";
import { confirmDevices, namedDevices } from "../../../src/commands/fleet/named-devices.js";
import { devicesText, filterOf } from "../../../src/commands/fleet/questions.js";
import { openDeviceFinder } from "../../../src/fleet/answers/device-finder.js";
import type { RegistrarFolder } from "../../../src/fleet/registrar-folder.js";
import { contextOf } from "../../../src/terminal/command.js";
import { removeScratchFolders } from "../../base/runtime/scratch.js";
import { expectSentence } from "../../cli/command-line.js";
import { swarmkeepInProcess } from "../../cli/in-process.js";
import { parsed } from "../../cli/parsed.js";
import { codeOf, codeOfCall } from "../../errors.js";
import {
  NOW,
  answersOf,
  entryOf,
  event,
  issued,
  ledgerOf,
  makeRegistrar,
  refusal,
} from "../../fleet/answers/registrar.js";

const HIDDEN = /[^\P{Cc}\n]|[\u2028\u2029\u202a-\u202e\u2066-\u2069]/u;
const FORMULAS = ["=1+1", "+1", "-1", "@SUM(A1)", " =1", "\t=1", "\r=1", "\n=1", "＝1", "a;=1", 'a;"=1', '",=1'];
const CONTROLS = ["\u001b[2J", "\u009b2J", "\u007f", "a\rb", "a\u202eb", "a\u2028b", "\u0000"];

async function textOf(format: Format, texts: readonly string[], heading = "text"): Promise<string> {
  const columns = [{ heading, cell: (text: string) => text }];
  return joined(listingText(format, { name: "texts", columns, rows: texts }));
}

async function joined(parts: AsyncIterable<string>): Promise<string> {
  let all = "";
  for await (const part of parts) all += part;
  return all;
}

describe("lists of devices", () => {
  it("have no formula in CSV, whichever separator a spreadsheet expects", async () => {
    const csv = await textOf("csv", FORMULAS, "=heading");
    const cells = (parse(csv) as string[][]).flat();
    expect(cells).to.have.length(FORMULAS.length + 1);
    expect(cells.slice(0, 3)).to.deep.equal(["'=heading", "'=1+1", "'+1"]);
    for (const cell of [...cells, ...csv.split(/[;\t\n]/)]) expect(cell).not.to.match(/^[\s"]*[=+\-@＝]/);
  });

  it("keep other texts as they are", async () => {
    const texts = ['a "b", c', "two\nlines", "SN-0417", "می\u200cخواهم", "泵 7", "002"];
    expect((parse(await textOf("csv", texts)) as string[][]).flat()).to.deep.equal(["text", ...texts]);
  });

  it("send no control character to a terminal, and lose none in JSON", async () => {
    for (const format of ["table", "csv", "json"] as const) {
      expect((await textOf(format, CONTROLS, "\u001b")).replaceAll("\r\n", "\n"), format).not.to.match(HIDDEN);
    }
    expect((await textOf("table", ["a\nb", "c".repeat(99)])).split("\n")[1]).to.equal("a\\u000ab");
    const texts = [...CONTROLS, ...FORMULAS, "\u{e0041}"];
    expect(JSON.parse(await textOf("json", texts))).to.deep.equal({ texts });
  });

  it("are whole at the borders of their pages", async () => {
    for (const length of [0, 5_000, 5_001]) {
      const texts = Array.from({ length }, (_, i) => String(i));
      expect(JSON.parse(await textOf("json", texts))).to.deep.equal({ texts });
      expect((await textOf("table", texts)).trimEnd().split("\n")).to.deep.equal(["text", ...texts]);
    }
  });

  it("have one byte order mark for Excel, and none in plain CSV", async () => {
    const texts = Array.from({ length: 5_001 }, () => "Süd");
    const csv = await textOf("csv", texts);
    expect(csv).not.to.contain("\ufeff");
    expect(await textOf("excel", texts)).to.equal(`\ufeff${csv}`);
  });

  it("take filters and times from options", () => {
    expect(filterOf({ overdue: true, state: ["held"], where: ["a=b=c"], expiresWithin: "2h" })).to.deep.include({
      states: ["held", "overdue", "expired"],
      where: [["a", "b=c"]],
      expiresWithin: 7_200,
    });
    for (const options of [{ state: ["lost"] }, { where: ["site"] }]) {
      expect(codeOfCall(() => filterOf(options))).to.equal("bad-filter");
    }
    const times = ["2h", "0", "1970-01-02", "86400"].map((text) => sinceOf(text, NOW));
    expect(times).to.deep.equal([NOW - 7_200, 0, 86_400, 86_400]);
    expect(codeOfCall(() => sinceOf("yesterday", NOW))).to.equal("bad-duration");
  });
});

describe("a device on the command line", () => {
  let path: string;
  before(async () => void (path = await makeRegistrar()));
  after(removeScratchFolders);

  it("fits one screen, with the doubts about a refusal", async () => {
    const certificates = Array.from({ length: 40 }, (_, i) => issued(4, 4_000 - 100 * i));
    const answers = await answersOf(path, { certificates, refusals: [refusal(4, 5, "bad-signature", false)] });
    const screen = deviceScreen(await answers.report(4), NOW);
    expect(screen.split("\n").length).to.be.at.most(24);
    expect(screen).not.to.match(HIDDEN);
    for (const part of [
      "active, certified until 2027-01-15T08:58:20Z (in 58 min)",
      `${issued(4, 100).serial}  2027-01-15T07:58:20Z to`,
      "own protocol",
      "and 37 earlier",
      "last renewal   2027-01-15T07:58:20Z (100 s ago)",
      "the reason of bad-signature",
      "The remedy of bad-signature.",
      "unproven",
    ]) {
      expect(screen).to.contain(part);
    }
  });

  it("has its revocation and its refusal apart in CSV, with a remedy for the registrar", async () => {
    const events = [
      event("revocations", "Revoked", { reason: 1n, entries: entryOf(0) }, 10),
      event("revocations", "Held", { fleetId: 1n, entries: entryOf(1) }, 20),
      event("attestations", "AttestationHeld", { entries: entryOf(2) }, 20),
      event("revocations", "Revoked", { reason: 1n, entries: `0x00000002${entryOf(1).slice(10)}` }, 30),
    ];
    const answers = await answersOf(path, { events, refusals: [0, 1, 2, 3].map((i) => refusal(i, 5, "revoked")) });
    const rows = parse(await joined(devicesText(answers, {}, "csv")), { columns: true }) as Record<string, string>[];
    const listed = rows.filter((row) => row["revocation"] !== "");
    expect(
      listed.map((row) => [row["index"], row["revocation"], row["revocation time"], row["revocation reason"]]),
    ).to.deep.equal([
      ["0", "revoked", "2027-01-15T07:43:30Z", "keyCompromise"],
      ["1", "held", "2027-01-15T07:43:40Z", ""],
      ["2", "held-for-attestation", "2027-01-15T07:43:40Z", ""],
      ["513", "revoked", "2027-01-15T07:43:50Z", "keyCompromise"],
    ]);
    const remedies = ["fleet replace index:0", "--release --device index:1", "passes an attestation", "try again"];
    for (const [index, remedy] of remedies.entries()) {
      expect(rows[index]).to.include({
        "refusal reason": "the reason of revoked",
        "refusal time": "2027-01-15T07:59:55Z",
      });
      expect(rows[index]?.["refusal remedy"]).to.contain(remedy);
      expect(deviceScreen(await answers.report(index), NOW))
        .to.contain(remedy)
        .and.not.contain("The remedy of");
    }
  });

  it("is followed with unconfirmed refusals only if it belongs to the fleet", async () => {
    const refused = (index: number, isConfirmed = false) =>
      ({ type: "refusal", ...refusal(index, 5, "clock-skew"), isConfirmed }) as const;
    const events = [...[5, 6, 256, 511, 512, 513, 514].map((index) => refused(index)), refused(768, true)];
    const lines = (await joined(linesOf(events, path, 1, ledgerOf()))).trimEnd().split("\n");
    expect(lines.map((line) => (JSON.parse(line) as { index: number }).index)).to.deep.equal([5, 512, 513, 768]);
  });

  it("is shown before a permanent change, which needs a yes or --yes", async () => {
    const finder = await openDeviceFinder(
      path,
      async () => undefined,
      async () => [],
    );
    async function confirm(text: string, answer?: string, { isAgreed = false, json = false } = {}) {
      let seen = "";
      const write = (part: string): void => void (seen += part);
      const ask = async (question: string): Promise<string> => {
        write(question);
        return answer ?? "";
      };
      const terminal = { write, ask: answer === undefined ? undefined : ask };
      const code = await codeOf(
        confirmDevices({ globals: { json } }, "revoke", [await finder.find(text)], { yes: isAgreed }, terminal),
      );
      return [code, seen];
    }
    const shown = "about to revoke:\n  device 0 (SN-0417, 02:00:5e:00:00:0a, Pumpe Süd), fleet 1, batch lamps\n";
    const asked = `${shown}This cannot be undone. Continue? [y/N] `;
    expect(await confirm("SN-0417", "y")).to.deep.equal(["done", asked]);
    expect(await confirm("SN-0417", "")).to.deep.equal(["not-confirmed", asked]);
    expect(await confirm("SN-0417", "", { isAgreed: true })).to.deep.equal(["done", shown]);
    expect(await confirm("index:0")).to.deep.equal(["not-confirmed", shown]);
    expect(await confirm("index:512", undefined, { isAgreed: true })).to.deep.equal(["done", ""]);
    expect(await confirm("index:512", "", { isAgreed: true, json: true })).to.deep.equal(["done", ""]);
    const [code, question] = await confirm("index:512", "n");
    expect(code).to.equal("not-confirmed");
    expect(question).to.contain("about to revoke:\n  device 512");
    const [, line = ""] = await confirm("index:0", undefined, { isAgreed: true, json: true });
    expect(JSON.parse(line)).to.have.nested.property("labels[0].serialNumber", "SN-0417");
  });

  /** Returns the indexes that a command line names in a registrar's folder. */
  async function indexesOf(line: string, folder = path): Promise<number[]> {
    const { options } = await parsed(line.split(" "));
    const registrar = { folder: { path: folder } } as RegistrarFolder;
    const devices = await namedDevices(contextOf({}), registrar, options["device"] as string[]);
    return devices.map(({ index }) => index);
  }

  it("is an index after `index:`, also if that is the serial number of another device", async () => {
    expect(await indexesOf("revoke --device 9000")).to.deep.equal([4]);
    expect(await indexesOf("revoke --device index:9000 index:4 --device index:0")).to.deep.equal([9_000, 4, 0]);
    expect(await indexesOf("fleet export lamps --device index:4 SN-0419 002")).to.deep.equal([4, 2, 1]);
  });

  it("is found by its index in a folder with a damaged file", async () => {
    const folder = await makeRegistrar(false);
    await mkdir(join(folder, "serials"));
    for (const file of ["serials/1.json", "batches/lamps/inventory.bin"]) {
      await writeFile(join(folder, file), "{");
      expect(await indexesOf("revoke --device index:4", folder), file).to.deep.equal([4]);
    }
    expect(await codeOf(indexesOf("revoke --device 4", folder))).to.equal("inventory-damaged");
  });

  it("is refused if it is ambiguous, before the ledger is asked", async () => {
    for (const words of [
      ["revoke", "--device", "index:0", "4"],
      ["revoke", "--hold", "--device", "003"],
      ["shards", "delegate", "--fleet", "1", "--out", join(path, "key"), "--device", "twin"],
      ["shards", "open", "sealed", "--out", join(path, "opened"), "--device", "twin"],
    ]) {
      expectSentence(await swarmkeepInProcess(["--data", path, ...words]), "usage", "ambiguous-device");
    }
    expectSentence(await swarmkeepInProcess(["--data", path, "revoke"]), "usage", "missing-mandatory-option-value");
    const both = await swarmkeepInProcess(["--data", path, "fleet", "list", "--json", "--csv"]);
    expect(both.stderr).to.contain("option-conflict");
  });
});
