/** A file that Swarmkeep 0.2.0 sealed, with the folders of its device and registrar. */
import { readFile } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";

import { openDevice } from "../../../src/device/open.js";
import { openSharedRegistrar } from "../../../src/fleet/registrar-folder.js";
import { decodeFleetKey, openSealingMaster, openWithFleetKey } from "../../../src/api/sealing.js";
import { chainFor, removeRun } from "../../../src/shards/client/registrar/shard-folder.js";
import { openMaster } from "../../../src/shards/client/registrar/shard-master.js";
import { textOf } from "./sealing-world.js";
import { removeScratchFolders } from "../../base/runtime/scratch.js";
import { unpacked } from "../../releases/archives.js";

describe("a file that Swarmkeep 0.2.0 sealed", () => {
  let [folder, passphrase, text] = ["", "", ""];
  let sealed: Uint8Array;

  before(async () => {
    folder = await unpacked("0.2.0", "up", "samples");
    passphrase = (await readFile(join(folder, "up", "passphrase"), "utf8")).trim();
    text = await readFile(join(folder, "samples", "message.txt"), "utf8");
    sealed = await readFile(join(folder, "samples", "message.sealed"));
  });
  after(removeScratchFolders);

  it("opens on its device, whether or not the stored map has ended", async () => {
    const { agent } = await openDevice(join(folder, "up", "devices", "lamp"), passphrase);
    try {
      expect(await textOf((await agent.shards()).open([sealed], { offline: true }))).to.equal(text);
    } finally {
      await agent.close();
    }
  });

  it("opens with the master after the ratchet has moved, and with a delegated key", async () => {
    const path = join(folder, "up", "registrar");
    const [shards, name] = [join(path, "shards"), { fleetId: 1, subject: 0, version: 1 }];
    const master = await openSealingMaster(path, passphrase);
    const registrar = await openSharedRegistrar(path, passphrase);
    try {
      expect(await textOf(master.open([sealed]))).to.equal(text);
      await chainFor(registrar.sealer, shards, await openMaster(registrar), registrar.mesh.meshId, {
        ...name,
        version: 2,
      });
      expect(await textOf(master.open([sealed]))).to.equal(text);
      const key = decodeFleetKey((await master.delegate(1)).content);
      expect(await textOf(openWithFleetKey(key, [sealed]))).to.equal(text);
      await removeRun(shards, name);
      expect(await textOf(master.open([sealed]))).to.equal(text);
    } finally {
      await registrar.close();
      await master.close();
    }
  });
});
