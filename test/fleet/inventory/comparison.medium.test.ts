/** Lists that come back from a spreadsheet, compared with batches in a folder. */
import { rm, writeFile } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";
import * as fc from "fast-check";

import { LIGHT_KDF } from "../../../src/base/runtime/sealed-file.js";
import { NO_KEY } from "../../../src/ca/core/first-boot.js";
import type { BatchFolder } from "../../../src/fleet/batch-folder.js";
import { provisionBatch } from "../../../src/fleet/factory.js";
import { matchInventory } from "../../../src/fleet/inventory/batch-import.js";
import { importInventory } from "../../../src/fleet/inventory/import.js";
import { openInventory } from "../../../src/fleet/inventory/inventory.js";
import { changedInventory, saveInventory } from "../../../src/fleet/inventory/stored-rows.js";
import { type RegistrarFolder, createRegistrarFolder } from "../../../src/fleet/registrar-folder.js";
import { compareWithFleet } from "../../../src/registrar/onboarding/known-devices.js";
import { planOnboarding } from "../../../src/registrar/onboarding/plan.js";
import type { OnboardRequest } from "../../../src/registrar/operations/onboard-types.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { TEST_MESH } from "../../base/runtime/test-mesh-file.js";
import { PASSPHRASE } from "../../cli/command-line.js";
import { codeOf, errorOf } from "../../errors.js";
import { withoutDiskSynchronisation } from "../../savings.js";
import { DIGITS, sourceOf } from "./lists.js";

const mac = (last: number): string => `02:00:5e:00:00:0${last}`;
const HEADING = "serial,mac,name,site";
const [C, A, B] = [`C,${mac(1)},Till 1,Rome`, `A,${mac(2)},Till 2,Oslo`, `B,${mac(3)},Till 3,Bonn`];
const table = (...rows: string[]): string => [HEADING, ...rows].join("\n");

describe("a list that comes back", () => {
  withoutDiskSynchronisation();
  let registrar: RegistrarFolder;
  let [folder, batches] = ["", 0];

  before(async () => {
    folder = await scratchFolder();
    registrar = await createRegistrarFolder(folder, PASSPHRASE, TEST_MESH, LIGHT_KDF);
  });
  after(async () => {
    await registrar.close();
    await removeScratchFolders();
  });

  /** Registers a batch, by default as a fleet of its own. */
  async function batchOf(text: string, fleetId = batches + 1): Promise<BatchFolder> {
    const { keys, inventory, reading } = await importInventory(sourceOf(text));
    const batch = await provisionBatch(join(folder, "batches", `batch-${++batches}`), {
      mesh: TEST_MESH,
      deviceClass: 0,
      scope: "geo:u33",
      lifetimeSeconds: 3_600,
      periodSeconds: 3_600,
      validators: [],
      accounts: [],
      devicePassphrase: PASSPHRASE,
      sealer: registrar.sealer,
      deliveries: 0,
      base: 256 * batches,
      lots: [{ join: "identity-key", publicKeys: keys.length ? keys : { length: reading.devices, at: () => NO_KEY } }],
      inventory,
    });
    return batch.save({ ...batch.facts, registered: { fleetId, batch: 0 } });
  }
  const fleetOf = (batch: BatchFolder): number => batch.facts.registered!.fleetId;

  async function rowsOf(batch: BatchFolder): Promise<string[]> {
    const rows = [];
    for await (const device of (await openInventory(folder)).devices({ fleetId: fleetOf(batch) }))
      rows.push([device.serial, device.mac, device.name, ...Object.values(device.columns)].join());
    return rows;
  }

  async function replace(batch: BatchFolder, text: string, allowsSimilar = false) {
    const matched = await matchInventory(folder, batch, sourceOf(text), { allowsSimilar });
    await saveInventory(batch, matched.inventory);
    return matched;
  }

  async function add(batch: BatchFolder, text: string, more: Partial<OnboardRequest> = {}) {
    const plan = await planOnboarding({ name: "fleet", inventory: sourceOf(text), ...more });
    return compareWithFleet(folder, fleetOf(batch), plan);
  }

  describe("as the inventory of a batch", () => {
    it("gives each row to the device with its serial number, in any order, and names the changed cell", async () => {
      const batch = await batchOf(table(C, A, B));
      const milan = C.replace("Rome", "Milan");
      const { matchedBy, changes } = await replace(batch, table(A, B, milan));
      const change = { index: batch.facts.base, serialNumber: "C", column: "site", from: "Rome", to: "Milan" };
      expect([matchedBy, changes]).to.deep.equal(["serial", [change]]);
      await fc.assert(
        fc.property(fc.shuffledSubarray([milan, A, B], { minLength: 3 }), async (rows) => {
          expect((await replace(batch, table(...rows))).changedCells).to.equal(0);
          expect(await rowsOf(batch)).to.deep.equal([milan, A, B]);
        }),
        { numRuns: 8 },
      );
    });

    it("follows the MAC address or the name of a row without a known serial number", async () => {
      const batch = await batchOf(table(C, A, B));
      expect((await replace(batch, table(A, B, `X${C}`))).matchedBy).to.equal("mac");
      expect(await rowsOf(batch)).to.deep.equal([`X${C}`, A, B]);
      const { matchedBy, changedCells, warnings } = await replace(batch, "name\nTill 3\nTill 1\nTill 2");
      expect([matchedBy, changedCells]).to.deep.equal(["name", 6]);
      expect(await rowsOf(batch)).to.deep.equal([",,Till 1", ",,Till 2", ",,Till 3"]);
      expect(warnings[0]).to.contain('is no longer "XC", and has no serial number; 2 further devices');
      expect(warnings[1]).to.contain('erases, these columns: "site"');
    });

    it("refuses a filtered list, unless its rows have indexes", async () => {
      const batch = await batchOf(table(C, A, B));
      expect((await errorOf(replace(batch, table(A)))).message).to.contain(
        `no row for device ${batch.facts.base}, "C"`,
      );
      await replace(batch, `index,${HEADING}\n${batch.facts.base + 1},${A}`);
      expect(await rowsOf(batch)).to.deep.equal([",,,", A, ",,,"]);
    });

    it("refuses a list in which it recognises no serial number, unless the user vouches for the order", async () => {
      const batch = await batchOf("serial,site\nC,Rome\nA,Oslo");
      for (const text of [`Nummer,mac\nA,${mac(2)}\nC,${mac(1)}`, "serial\nX-A\nX-C"])
        expect((await errorOf(replace(batch, text))).advice).to.contain("--column index=none");
      const matched = await matchInventory(folder, batch, sourceOf("serial\nX-C\nX-A"), { columns: { index: "none" } });
      expect(matched.changes.map(({ to }) => to)).to.deep.equal(["X-C", "X-A"]);
    });

    it("takes the position of an unknown row only if the list is complete and in order", async () => {
      const batch = await batchOf("serial\nC\nA\nB");
      for (const [text, problem] of [
        ["serial\nA\nB\nD", "line 4 has no known label, and line 2 shows that the list is not in the order"],
        ["serial\nC\nD", "line 3 has no known label, and it has 2 rows for 3 devices"],
      ])
        expect((await errorOf(replace(batch, text!))).message).to.contain(problem);
      const { changes, warnings } = await replace(batch, "serial\nC\nD\nB");
      expect(warnings.join()).to.contain('is no longer "A", but "D"');
      expect(changes).to.deep.equal([
        { index: batch.facts.base + 1, serialNumber: "A", column: "serial number", from: "A", to: "D" },
      ]);
    });

    it("moves a label to another device only if the row names that index", async () => {
      const batch = await batchOf(table(C, A, B));
      const { base } = batch.facts;
      for (const [rows, label] of [
        [[`C,${mac(2)},Till 1,Rome`, `A,${mac(1)},Till 2,Oslo`, B], "mac"],
        [[`C,${mac(1)},till 2,Rome`, `A,${mac(2)},,Oslo`, B], "name"],
      ] as const) {
        const { code, details } = await errorOf(replace(batch, table(...rows)));
        expect({ code, ...details }).to.deep.equal({ code: "label-moved", label, from: base + 1, to: base });
      }
      await replace(batch, [`index,${HEADING}`, `${base},${A}`, `${base + 1},${C}`, `,${B}`].join("\n"));
      expect(await rowsOf(batch)).to.deep.equal([A, C, B]);
    });

    it("refuses serial numbers that were sorted without their keys", async () => {
      const batch = await batchOf(`serial,key\nC,${DIGITS[0]}\nA,${DIGITS[1]}`);
      expect(await codeOf(replace(batch, `serial,key\nA,${DIGITS[0]}\nC,${DIGITS[1]}`))).to.equal("label-moved");
      expect((await replace(batch, `serial,key\nA,${DIGITS[1]}\nD,${DIGITS[0]}`)).changedCells).to.equal(1);
    });

    it("refuses the rows of another batch of the fleet, but not those of a replaced device", async () => {
      const first = await batchOf(table(C, A));
      const second = await batchOf(table(B, "D,,,"), fleetOf(first));
      expect((await errorOf(replace(second, table(C, A)))).message).to.contain("which is in another batch");
      const bare = await batchOf("name\nspare", fleetOf(first));
      expect((await replace(bare, "serial\nB")).warnings.join()).to.contain('serial number "B" of device');
      const successor = await batchOf(table(A), fleetOf(first));
      expect(await replace(successor, table(A))).to.deep.include({ changedCells: 0, warnings: [] });
      expect(await replace(first, table(A, C))).to.deep.include({ changedCells: 0, warnings: [] });
    });

    it("refuses lost zeros, unless the row names its device or the caller accepts them", async () => {
      const batch = await batchOf(`serial,mac\n0071,${mac(1)}\n0072,${mac(2)}`);
      const damaged = `serial,mac\n0071,${mac(1)}\n72,${mac(2)}`;
      expect(await codeOf(replace(batch, damaged))).to.equal("similar-serial");
      expect((await replace(batch, damaged, true)).changes[0]).to.include({ from: "0072", to: "72" });
      await replace(batch, `serial,index\n0071,\n0072,${batch.facts.base + 1}`);
      expect(await rowsOf(batch)).to.deep.equal(["0071,,", "0072,,"]);
    });

    it("replaces a damaged inventory, and warns that it could not compare the rows", async () => {
      const batch = await batchOf(table(C, A));
      await writeFile(batch.file("inventory.bin"), "damaged");
      const other = await batchOf(table(B));
      await writeFile(other.file("batch.json"), "damaged");
      const { warnings } = await replace(batch, table(C, A)).finally(() => rm(other.path, { recursive: true }));
      expect(warnings.join()).to.contain("inventory.bin is damaged").and.to.contain(`${other.path} is damaged`);
      expect(await rowsOf(batch)).to.deep.equal([C, A]);
    });
  });

  describe("for a whole fleet", () => {
    for (const [registered, listed] of [
      ["000731", "731"],
      ["731", "0731"],
      ["00a7", "A7"],
      ["12E3", "12000"],
      ["12E3", "1.20E+04"],
      ["12000", "12E3"],
      ["89490200001234567891", "89490200001234500000"],
      ["123456789012", "1.23457E+11"],
      ["0123456789012", '"1,23457E+11"'],
      ["89490200001234567890", "8.94902000012346E+019"],
      ["89490200001234567890", "8.94902000012345E+19"],
    ]) {
      it(`refuses the new serial number ${listed} only while the list lacks ${registered}`, async () => {
        const [batch, shown] = [await batchOf(`serial\n${registered}`), listed!.replaceAll('"', "")];
        const { code, details } = await errorOf(add(batch, `serial,site\n${listed},Rome`));
        expect({ code, ...details }).to.include({ code: "similar-serial", listed: shown, registered });
        const devices = [{ serialNumber: registered! }, { serialNumber: shown }];
        const both = await add(batch, "", { inventory: undefined, devices });
        expect([...both.devices]).to.deep.equal([batch.facts.base, -1]);
      });
    }

    it("adds serial numbers that only resemble registered ones", async () => {
      const batch = await batchOf("serial\n0001\n1.1\nM-01\n100000000000000001");
      const { devices } = await add(batch, "serial\n01E0\n1.10\nM-1\n10\n100000000000000000");
      expect([...devices]).to.deep.equal([-1, -1, -1, -1, -1]);
    });

    it("finds a lost zero although an earlier row has the same number", async () => {
      const batch = await batchOf("serial\n01\n001");
      expect((await errorOf(add(batch, "serial\n01\n1"))).details).to.include({ listed: "1", registered: "001" });
    });

    it("refuses rounded numbers that no option can tell apart, or that resemble no device", async () => {
      const batch = await batchOf("serial\n356938035643809\n356938035643810");
      const twice = "serial\n3.56938E+14\n3.56938E+14";
      expect(await codeOf(add(batch, twice))).to.equal("similar-serial");
      for (const text of [twice, "serial\n1.5E+14"])
        expect((await errorOf(add(batch, text, { allowSimilarSerials: true }))).message).to.contain(
          "converted to a number",
        );
    });

    it("adds a device with a registered MAC address, and warns", async () => {
      const batch = await batchOf(table(C, A));
      const { devices, warnings } = await add(batch, table(C, `D,${mac(2)},Till 2,`));
      expect([devices[1], warnings.length]).to.deep.equal([-1, 1]);
      expect(warnings[0]).to.contain(`line 3 has the MAC address "${mac(2)}" of device ${batch.facts.base + 1}`);
      for (const update of [false, true]) {
        expect((await add(batch, table(C, `D,${mac(2)},,`, A), { update })).warnings).to.deep.equal(warnings);
        expect((await add(batch, table(A, `D,${mac(2)},,`), { update })).warnings).to.deep.equal(warnings);
      }
      expect((await errorOf(add(batch, table(`D,${mac(7)},,`, `E,${mac(7)},,`)))).message).to.contain(
        "line 3 has the same MAC address as line 2",
      );
    });

    it("updates no label that would move between batches, unless the rows name their indexes", async () => {
      const first = await batchOf(table(C));
      const second = await batchOf(table(A), fleetOf(first));
      const swapped = "serial,name\nC,Till 2\nA,Till 1";
      expect((await add(first, swapped)).changedCells).to.equal(2);
      expect(await codeOf(add(first, swapped, { update: true }))).to.equal("label-moved");
      expect(await codeOf(add(first, "serial,name\nC,Old\nD,Till 1", { update: true }))).to.equal("label-moved");
      const named = `serial,name,index\nC,Till 2,${first.facts.base}\nA,Till 1,${second.facts.base}`;
      const { changes } = await add(first, named, { update: true });
      expect(changes.map(({ to }) => to)).to.deep.equal(["Till 2", "Till 1"]);
    });

    it("limits the named changes, and the size of an updated row", async () => {
      const rows = (site: string) => [
        "serial,a,b,c,d,e",
        ...Array.from({ length: 201 }, (_, i) => `S-${i}${`,${site}`.repeat(5)}`),
      ];
      const batch = await batchOf(rows("x").join("\n"));
      const { changes, changedCells } = await add(batch, rows("y").join("\n"));
      expect([changes.length, changedCells]).to.deep.equal([1_000, 1_005]);
      const long = new Map([[batch.facts.base, [null, null, null, "z".repeat(65_530)]]]);
      expect((await errorOf(changedInventory(batch, { headings: ["f"], labelHeadings: [] }, long))).message).to.contain(
        "more than 65536 characters",
      );
    });
  });
});
