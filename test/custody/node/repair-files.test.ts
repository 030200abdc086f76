/** Files of a custodian that are not secret, when they are removed. */
import { open } from "node:fs/promises";

import { expect } from "chai";

import { type DataFolder, openDataFolder } from "../../../src/base/runtime/data-folder.js";
import { LIGHT_KDF, openSealer } from "../../../src/base/runtime/sealed-file.js";
import { RepairFiles } from "../../../src/custody/node/repair-files.js";
import { ShareVault } from "../../../src/custody/node/share-vault.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";

const ID = "07".repeat(16);

describe("a custodian's files that are not secret", () => {
  let folder: DataFolder;
  beforeEach(async () => {
    folder = await openDataFolder(await scratchFolder(), "holder");
  });
  afterEach(async () => {
    await folder.close();
    await removeScratchFolders();
  });

  /** Whether a process that is killed during `remove` leaves the file as it was, or none. */
  async function isWhole(path: string, remove: () => Promise<void>): Promise<boolean> {
    const file = await open(path);
    try {
      const { size } = await file.stat();
      await remove();
      const content = await file.readFile();
      return content.length === size && content.some((byte) => byte !== 0);
    } finally {
      await file.close();
    }
  }

  it("removes non-secret files without overwriting them, so that a crash leaves none damaged", async () => {
    const files = await RepairFiles.open(folder);
    const digest = new Uint8Array(32).fill(4);
    const signed = { part: digest, key: new Uint8Array(33).fill(2), signature: new Uint8Array(64).fill(5) };
    await files.keepProofs(ID, [{ record: digest, seat: 1, input: digest, request: digest, ...signed }]);
    expect(await files.proofs(ID)).to.have.length(1);
    expect(await isWhole(folder.file("custody", "lies", `${ID}.cbor`), () => files.eraseProofs(ID))).to.equal(true);
    expect(await files.proofs(ID)).to.deep.equal([]);

    const sealer = await openSealer(folder.file("kdf.json"), "passphrase", LIGHT_KDF);
    const vault = await ShareVault.open(folder, sealer);
    await vault.countUse(ID, 1, 5);
    expect(await vault.used(ID, 1, 5, 1)).to.equal(1);
    expect(await isWhole(folder.file("custody", "use", `${ID}.cbor`), () => vault.erase(ID))).to.equal(true);
    expect(await vault.used(ID, 1, 5, 1)).to.equal(0);
    vault.wipe();
  });
});
