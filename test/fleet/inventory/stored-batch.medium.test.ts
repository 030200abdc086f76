/** An inventory for a batch that Swarmkeep 0.2.0 stored. */
import { once } from "node:events";
import { readFile, stat, writeFile } from "node:fs/promises";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";

import { expect } from "chai";

import { openDeviceFinder } from "../../../src/fleet/answers/device-finder.js";
import { storeSerials } from "../../../src/fleet/serial-file.js";
import { removeScratchFolders } from "../../base/runtime/scratch.js";
import { swarmkeepInProcess } from "../../cli/in-process.js";
import { codeOf } from "../../errors.js";
import { unpacked } from "../../releases/archives.js";

describe("a batch that Swarmkeep 0.2.0 stored", () => {
  let folder: string;

  before(async () => {
    folder = await unpacked("0.2.0", "up/registrar", "up/passphrase");
  });
  after(removeScratchFolders);

  it("gets an inventory by its keys, and keeps the files of the release", async () => {
    const [registrar, list] = [join(folder, "up", "registrar"), join(folder, "list.csv")];
    const file = (name: string): string => join(registrar, "batches", "lamps", name);
    const stored = () => Promise.all([readFile(file("devices.bin")), readFile(file("batch.json"))]);
    const find = async (text: string) =>
      (
        await openDeviceFinder(
          registrar,
          async () => undefined,
          async () => [],
        )
      ).find(text);
    const before = await stored();
    expect(await find("002")).to.include({ index: 2, by: "index" });

    // A record has 67 bytes, and its P-256 key from the third on.
    const keyOf = (position: number): string => before[0].toString("hex", 67 * position + 2, 67 * position + 35);
    await writeFile(list, `serial,name,key\nSN-7,porch,${keyOf(2)}\n002,gate,${keyOf(0)}\n`);
    const { code, stdout, stderr } = await swarmkeepInProcess(
      ["fleet", "inventory", "lamps", list, "--data", registrar, "--json"],
      { SWARMKEEP_PASSPHRASE: (await readFile(join(folder, "up", "passphrase"), "utf8")).trim() },
    );
    expect(code, stderr).to.equal(0);
    expect(JSON.parse(stdout)).to.include({ matchedBy: "key", base: 0, count: 3 });

    const found = await Promise.all(["002", "porch", "index:1"].map(find));
    expect(found.map(({ index, device }) => [index, device?.fleetId, device?.serial])).to.deep.equal([
      [0, 1, "002"],
      [2, 1, "SN-7"],
      [1, 1, undefined],
    ]);
    expect(await codeOf(find("001"))).to.equal("ambiguous-device");
    expect(await stored()).to.deep.equal(before);
    expect((await stat(file("inventory.bin"))).mode & 0o777).to.equal(0o600);
  });

  it("gets one without a ledger although its fleet has serial numbers, and warns that they lag", async () => {
    const [registrar, list] = [join(folder, "up", "registrar"), join(folder, "offline.csv")];
    await storeSerials(registrar, 1, { issued: 1, serials: new Map([[0, "A"]]) });
    await writeFile(list, "serial\nA\nB\nC\n");
    const firewall = createServer((_, response) => response.writeHead(403).end()).listen(0, "127.0.0.1");
    await once(firewall, "listening");
    const mesh = JSON.parse(await readFile(join(registrar, "mesh.json"), "utf8")) as object;
    const rpc = [`http://127.0.0.1:${(firewall.address() as AddressInfo).port}`];
    await writeFile(join(registrar, "mesh.json"), JSON.stringify({ ...mesh, rpc }));
    const { code, stderr } = await swarmkeepInProcess(
      ["fleet", "inventory", "lamps", list, "--replace", "--data", registrar],
      { SWARMKEEP_PASSPHRASE: (await readFile(join(folder, "up", "passphrase"), "utf8")).trim() },
    ).finally(() => firewall.close());
    expect(code, stderr).to.equal(0);
    expect(stderr).to.include("certificates do not follow it yet");
  });
});
