/** Texts that could mean two devices. answers.medium.test.ts has the ordinary ways to name one. */
import { writeFile } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";

import { refused } from "../../../src/base/statements/errors.js";
import { type CertificateLookup, openDeviceFinder } from "../../../src/fleet/answers/device-finder.js";
import { openBatchFolder } from "../../../src/fleet/batch-folder.js";
import { saveInventory } from "../../../src/fleet/inventory/stored-rows.js";
import { InventoryWriter } from "../../../src/fleet/inventory/inventory-file.js";
import { listSourceOf } from "../../../src/commands/fleet/list-options.js";
import { storeSerials } from "../../../src/fleet/serial-file.js";
import { readSerialTable } from "../../../src/fleet/serial-numbers.js";
import { removeScratchFolders } from "../../base/runtime/scratch.js";
import { codeOf, errorOf } from "../../errors.js";
import { answersOf, makeRegistrar } from "./registrar.js";

describe("a text that could mean two things", () => {
  let path: string;
  beforeEach(async () => void (path = await makeRegistrar(false)));
  after(removeScratchFolders);

  /** @param rows serial number, MAC address and name of a batch's first devices */
  async function finderOf(rows: string[][], name = "lamps", ofCertificate: CertificateLookup = async () => undefined) {
    const [batch, writer] = [await openBatchFolder(join(path, "batches", name)), new InventoryWriter()];
    for (let i = 0; i < batch.facts.count; i++) writer.add(rows[i] ?? []);
    await saveInventory(batch, writer.finish([]));
    return openDeviceFinder(path, ofCertificate, async () => []);
  }

  it("refuses a bare number where labels are numeric, even if no device has that label", async () => {
    for (const [label, row] of [
      ["serial", ["9000"]],
      ["serial", ["003"]],
      ["name", ["A", "", "101"]],
    ] as const) {
      const finder = await finderOf([["B"], [...row]]);
      const { code, advice } = await errorOf(finder.find("3"));
      expect([code, await codeOf(finder.find("77"))]).to.deep.equal(["ambiguous-device", "no-such-device"]);
      expect(advice).to.contain(`index:3 or ${label}:3`);
      for (const name of [3, "index:3"]) expect(await finder.find(name)).to.include({ index: 3 });
    }
  });

  it("counts the serial numbers of `fleet serials` and of unregistered batches", async () => {
    expect(await codeOf((await finderOf([["3"]], "draft")).find("3"))).to.equal("ambiguous-device");
    await storeSerials(path, 1, { issued: 1, serials: new Map([[0, "9000"]]) });
    expect(await codeOf((await finderOf([], "draft")).find("3"))).to.equal("ambiguous-device");
  });

  it("takes a bare number for an index where no label can be meant", async () => {
    const lettered = await finderOf([["A-1"], ["2-4"]]);
    expect([(await lettered.find("3")).index, (await lettered.find("2-4")).index]).to.deep.equal([3, 1]);
    expect(await (await finderOf([["", "", "pump"]])).find("3", { isStrict: true })).to.include({ index: 3 });
  });

  it("advises a spelling that works for each meaning", async () => {
    const hex = "5a".repeat(16);
    for (const [text, rows, meant] of [
      ["index:3", [["index:3"]], [3, 0]],
      ["serial:A", [["A"], ["serial:A"]], [0, 1]],
      ["name:A", [["name:A"]], [0]],
      ["ab", [["ab"], ["AB"]], [0, 1]],
      ["02005e000001", [["02005E000001"], ["B", "02:00:5e:00:00:01"]], [0, 1]],
      [hex, [[hex]], [5, 0]],
    ] as [string, string[][], number[]][]) {
      const finder = await finderOf(rows, "lamps", async () => 5);
      const { code, advice } = await errorOf(finder.find(text));
      const spellings = advice.replace(/^.*?: |\.$/g, "").split(" or ");
      const found = await Promise.all(spellings.map((one) => finder.find(one)));
      expect([code, ...found.map(({ index }) => index)], text).to.deep.equal(["ambiguous-device", ...meant]);
    }
  });

  it("finds a label that looks like a certificate's serial while the validators fail", async () => {
    const hex = "5a".repeat(16);
    const finder = await finderOf([[hex]], "lamps", () =>
      Promise.reject(refused("stub", "the stub refuses this request", "Try again in a minute.")),
    );
    expect(await finder.find(hex)).to.include({ index: 0 });
    expect(await codeOf(finder.find(`cert:${hex}`))).to.equal("stub");
  });

  it("refuses a table of serial numbers whose columns are exchanged", async () => {
    const file = join(path, "serials.csv");
    await writeFile(file, "Serial number,Index\n1,2\n");
    expect((await errorOf(readSerialTable(await listSourceOf(file)))).message).to.contain("has to be the index");
  });

  it("reports the serial numbers of a spare and of the device that it has replaced", async () => {
    await finderOf([["OLD"]]);
    await finderOf([["NEW"]], "draft");
    const batch = await openBatchFolder(join(path, "batches", "draft"));
    await batch.save({ ...batch.facts, base: 512, replaces: 0, registered: { fleetId: 1, batch: 1 } });
    const answers = await answersOf(path);
    expect((await answers.report(512)).predecessor).to.include({ index: 0, serialNumber: "OLD" });
    expect((await answers.report(0)).successor).to.include({ index: 512, serialNumber: "NEW" });
  });
});
