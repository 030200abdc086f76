import { open, readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";

import { bytesToHex } from "@noble/hashes/utils.js";
import { expect } from "chai";

import { LIGHT_KDF } from "../../../src/base/runtime/sealed-file.js";
import { openDeviceFinder } from "../../../src/fleet/answers/device-finder.js";
import type { BatchFolder } from "../../../src/fleet/batch-folder.js";
import { provisionBatch } from "../../../src/fleet/factory.js";
import { matchInventory } from "../../../src/fleet/inventory/batch-import.js";
import { importInventory } from "../../../src/fleet/inventory/import.js";
import { InventoryWriter, hashOf, openInventoryFile } from "../../../src/fleet/inventory/inventory-file.js";
import { type InventoryDevice, openInventory } from "../../../src/fleet/inventory/inventory.js";
import { saveInventory } from "../../../src/fleet/inventory/stored-rows.js";
import { createRegistrarFolder } from "../../../src/fleet/registrar-folder.js";
import { storeSerials } from "../../../src/fleet/serial-file.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { TEST_MESH } from "../../base/runtime/test-mesh-file.js";
import { PASSPHRASE, swarmkeep } from "../../cli/command-line.js";
import { swarmkeepInProcess } from "../../cli/in-process.js";
import { codeOf, errorOf } from "../../errors.js";
import { ed25519Holder } from "../../ca/core/fixtures.js";
import { Replacements } from "../../savings.js";
import { DIGITS, KEYS, sourceOf } from "./lists.js";

/** More than two blocks of the file. */
const COUNT = 520;
const keyOf = (position: number) => ed25519Holder(`lamp ${position}`).key;

describe("the inventory of a registrar", () => {
  let folder: string;
  let lamps: BatchFolder;
  let old: BatchFolder;

  const devices = async (selection: {
    batch?: string;
    fleetId?: number;
    from?: number;
  }): Promise<InventoryDevice[]> => {
    const all: InventoryDevice[] = [];
    for await (const device of (await openInventory(folder)).devices(selection)) all.push(device);
    return all;
  };
  const find = async (text: string): Promise<string[]> =>
    (await (await openInventory(folder)).find(text)).map(({ device, by }) => `${by} ${device.index}`);

  before(async () => {
    folder = await scratchFolder();
    const rows = Array.from({ length: COUNT }, (_, i) => {
      const mac = (0x02ab_0000_0000 + i).toString(16).padStart(12, "0");
      return `SN-${i},${mac},${i === 7 ? "SN-8" : `Hall ${i >> 1}`},${i},${bytesToHex(keyOf(i).bytes)}`;
    });
    const list = await importInventory(sourceOf(["serial,mac,name,__proto__,key", ...rows].join("\n")));
    const registrar = await createRegistrarFolder(folder, PASSPHRASE, TEST_MESH, LIGHT_KDF);
    const order = {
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
    };
    const make = async (
      name: string,
      fleetId: number,
      rest: Pick<Parameters<typeof provisionBatch>[1], "lots" | "base" | "inventory">,
    ) => {
      const batch = await provisionBatch(join(folder, "batches", name), { ...order, ...rest });
      return batch.save({ ...batch.facts, registered: { fleetId, batch: 0 } });
    };
    lamps = await make("lamps", 1, {
      lots: [{ join: "csr", publicKeys: list.keys }],
      base: 256,
      inventory: list.inventory,
    });
    old = await make("old", 2, { lots: [{ join: "csr", publicKeys: KEYS }], base: 1_024 });
    await registrar.close();
    await storeSerials(folder, 1, { issued: 1, serials: new Map([[260, "Corrected"]]) });
    await storeSerials(folder, 2, { issued: 1, serials: new Map([[1_025, "B-2"]]) });
  });
  after(removeScratchFolders);

  it("lists each device with its own key and row, from any index", async () => {
    const some = await devices({ fleetId: 1, from: 500 });
    expect(some.map(({ index, serial }) => `${index} ${serial}`)).to.deep.equal(
      Array.from({ length: 276 }, (_, i) => `${500 + i} SN-${244 + i}`),
    );
    const last = some.at(-1);
    expect(last).to.deep.include({ key: keyOf(COUNT - 1), mac: "02:ab:00:00:02:07", name: "Hall 259", batch: "lamps" });
    expect(Object.entries(last?.columns ?? {})).to.deep.equal([["__proto__", "519"]]);
  });

  it("finds devices by serial number, by MAC address in any spelling, and by name", async () => {
    expect(await find(" sn-519")).to.deep.equal(["serial 775"]);
    for (const mac of [
      "02:AB:00:00:01:0a",
      "02-ab-00-00-01-0A",
      "02ab.0000.010a",
      "02AB0000010A",
      "2:ab:0:0:1:a",
      "02ab00-00010a",
    ]) {
      expect(await find(mac), mac).to.deep.equal(["mac 522"]);
    }
    expect(await find("hall  5")).to.deep.equal(["name 266", "name 267"]);
    expect(await find("SN-8")).to.deep.equal(["serial 264", "name 263"]);
    for (const text of ["SN-08", "256", ""]) expect(await find(text), text).to.deep.equal([]);
  });

  it("finds hundreds of scattered names and indexes with a few readings of each file", async () => {
    const finder = await openDeviceFinder(
      folder,
      async () => undefined,
      async () => [],
    );
    const positions = Array.from({ length: 300 }, (_, i) => 20 + ((i * 263) % 500));
    const names = positions.map((at, i) => [`SN-${at}`, `serial:sn-${at}`, `index:${256 + at}`][i % 3] as string);
    const handle = await open(lamps.file("batch.json"));
    const [prototype, { read }, { replace, restore }] = [Object.getPrototypeOf(handle), handle, new Replacements()];
    await handle.close();
    let reads = 0;
    replace(prototype, "read", function (this: unknown, ...given: unknown[]) {
      reads++;
      return Reflect.apply(read, this, given);
    });
    const found = await finder.findAll(names).finally(restore);
    expect(found.map(({ device }) => device?.serial)).to.deep.equal(positions.map((at) => `SN-${at}`));
    expect(reads).to.be.within(1, 40);
  });

  it("finds single labels in a file that is too large to be read as a whole", async () => {
    const [writer, count, path] = [new InventoryWriter(), 21_000, join(await scratchFolder(), "inventory.bin")];
    for (let at = 0; at < count; at++) writer.add([`sn-${at}`, "", at % 7_000 === 1 ? "twin" : ""]);
    await writeFile(path, writer.finish([]));
    const file = (await openInventoryFile(path, count))!;
    const positions = async (label: "serial" | "name", value: string) => [
      ...(await file.candidates(new Set([hashOf(label, value)]))).values(),
    ];
    const found = [
      await positions("serial", "sn-20999"),
      await positions("name", "twin"),
      await positions("name", "x"),
    ];
    await file.close();
    expect(found).to.deep.equal([[[20_999]], [[1, 7_001, 14_001]], []]);
  });

  it("prefers registered serial numbers, also in batches without a list", async () => {
    expect([await find("corrected"), await find("SN-4"), await find("b-2")]).to.deep.equal([
      ["serial 260"],
      [],
      ["serial 1025"],
    ]);
  });

  it("gives an existing batch its rows by key, by index or by order", async () => {
    for (const [list, matchedBy, names] of [
      [`name,key\nc,${DIGITS[2]}\na,${DIGITS[0]}`, "key", ["a", undefined, "c"]],
      ["name,index\nb,1025", "index", [undefined, "b", undefined]],
      ["serial,name\n1,x\nb-2,y\n3,z", "order", ["x", "y", "z"]],
    ] as const) {
      const matched = await matchInventory(folder, old, sourceOf(list));
      await saveInventory(old, matched.inventory);
      expect([matched.matchedBy, (await devices({ batch: "old" })).map(({ name }) => name)]).to.deep.equal([
        matchedBy,
        names,
      ]);
    }
    for (const [list, problem] of Object.entries({
      [`name,key\na,${bytesToHex(keyOf(0).bytes)}`]: "line 2 has a key of no device of this batch",
      "name,index\na,3": 'line 2 has the index "3", but the batch has devices 1024 to 1026',
      "name,index\na,1026\nb,1026": "line 3 repeats device 1026",
      "name\nd\ne": "it has 2 rows for 3 devices",
      "name\na\nb\nc\nd": "it has 4 rows for 3 devices",
      "serial\n1\n2\n3": 'line 3 has the serial number "2", but device 1025 is registered with "B-2"',
    })) {
      expect((await errorOf(matchInventory(folder, old, sourceOf(list)))).message).to.contain(problem);
    }
  });

  it("keeps the previous inventory if `fleet inventory` is killed, and replaces it only on request", async () => {
    await saveInventory(
      old,
      (await matchInventory(folder, old, sourceOf("name,index\nx,1024\ny,1025\nz,1026"))).inventory,
    );
    await writeFile(join(folder, "list.csv"), "Nr;Ort\nA-1;gate\nB-2;hall\nC-3;roof");
    const command = [
      "--data",
      folder,
      "fleet",
      "inventory",
      "old",
      join(folder, "list.csv"),
      "--column",
      "serial=Nr",
      "--column",
      "name=2",
    ];
    expect((await swarmkeepInProcess(command)).stderr).to.contain("(inventory-exists)");
    const killing = { SWARMKEEP_PASSPHRASE: PASSPHRASE, SWARMKEEP_FAILPOINT: "atomic-file.before-rename" };
    expect((await swarmkeep([...command, "--replace"], killing)).code).to.equal(null);
    expect(await find("z")).to.deep.equal(["name 1026"]);
    const { stdout, stderr } = await swarmkeepInProcess([...command, "--replace"]);
    expect(stdout, stderr).to.match(/column 1 +"Nr" +serial number +"A-1", "B-2", "C-3"\n[^]*in the order of the rows/);
    expect([await find("z"), await find("roof")]).to.deep.equal([[], ["name 1026"]]);
  });

  it("shows what `fleet provision` would take from a list, and refuses options that contradict it", async () => {
    const file = join(folder, "new.csv");
    await writeFile(file, `S/N,Site,Key\nA-1,\u001b[2Jgate,${DIGITS[0]}`);
    const provision = (...words: string[]) =>
      swarmkeepInProcess(["--data", folder, "fleet", "provision", "new", "--scope", "geo:u33", "--dry-run", ...words]);
    expect((await provision("--inventory", file)).stdout.split("\n")).to.deep.equal([
      "list         1 row of CSV with commas, in utf-8",
      '  column 1  "S/N"   serial number  "A-1"',
      '  column 2  "Site"  kept           "\\u001b[2Jgate"',
      '  column 3  "Key"   public key     1 as point',
      "  no column for: MAC address, name",
      "devices      1; nothing was stored (--dry-run)",
      "",
    ]);
    const keyless = ["--inventory", file, "--column", "key=none"];
    expect((await provision(...keyless)).stdout).to.contain("made at first boot");
    expect((await provision(...keyless, "--join", "identity-key")).stdout).to.contain("generated here: ed25519");
    for (const [code, ...words] of [
      ["conflicting-option", "--inventory", file, "--identity-keys", "1"],
      ["conflicting-option", "--inventory", file, "--join", "pre-shared-key"],
      ["conflicting-option", "--inventory", file, "--join", "csr", "--column", "key=none"],
      ["conflicting-option", "--public-keys", file, "--column", "key=3"],
      ["bad-column", "--inventory", file, "--column", "index=1"],
      ["file-missing", "--inventory", `${file}.old`],
      ["not-a-file", "--inventory", folder],
    ]) {
      expect((await provision(...words)).stderr, words.join(" ")).to.contain(`(${code})`);
    }
  });

  it("reports a damaged file", async () => {
    const path = lamps.file("inventory.bin");
    const whole = await readFile(path);
    try {
      for (const content of [
        whole.subarray(0, -1),
        whole.subarray(0, 2),
        whole.map((byte, i) => (i === 500 ? byte ^ 1 : byte)),
      ]) {
        await writeFile(path, content);
        expect(await codeOf(devices({ batch: "lamps" }))).to.equal("inventory-damaged");
      }
    } finally {
      await writeFile(path, whole);
    }
  });

  it("reports its progress", async () => {
    const shares: number[] = [];
    const list = sourceOf(`serial\nA${"\n".repeat(8)}${`${" ".repeat(32_767)}\n`.repeat(4)}`);
    await importInventory(list, { onProgress: (share) => shares.push(Math.floor(100 * share)) });
    expect([...new Set(shares)]).to.deep.equal([49, 99, 100]);
  });
});
