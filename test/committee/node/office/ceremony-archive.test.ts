/** The secrets of past ceremonies remain neither on disk nor in memory. */
import { randomBytes } from "node:crypto";
import { readdir } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";
import { ZeroAddress } from "ethers";

import { LIGHT_KDF, openSealer } from "../../../../src/base/runtime/sealed-file.js";
import { CeremonyArchive } from "../../../../src/committee/node/office/ceremony-archive.js";
import { removeScratchFolders, scratchFolder } from "../../../base/runtime/scratch.js";
import { expectOverwritten } from "../../../secrets.js";

describe("the stored secrets of a ceremony", () => {
  let folder: string;
  let archive: CeremonyArchive;

  /** Stores a state with new secrets. `inMemory` returns the names of the secrets that have not been erased. */
  async function store(ceremony: bigint) {
    const shares = { g1: randomBytes(32), ed25519: randomBytes(32) };
    const receivingSecret = randomBytes(32);
    const held = { seat: 1, outcomeHash: new Uint8Array(32), shares };
    await archive.keep(await archive.replayed(ceremony), { ceremony, attempt: 1, receivingSecret, held });
    const secrets = Object.entries({ ...shares, receivingSecret });
    return { held, inMemory: () => secrets.filter(([, bytes]) => bytes.some(Boolean)).map(([name]) => name) };
  }

  beforeEach(async () => {
    folder = await scratchFolder();
    archive = new CeremonyArchive({
      folder,
      sealer: await openSealer(join(folder, "sealing.json"), "correct horse", LIGHT_KDF),
      context: { addresses: { ceremony: ZeroAddress } },
      signingStatus: { projection: { ceremonies: new Map() } },
    } as never);
  });
  after(removeScratchFolders);

  it("are overwritten on disk and in memory once the ceremony is no longer kept", async () => {
    const [old, current] = [await store(1n), await store(2n)];
    await expectOverwritten(join(folder, "1.sealed"), () => archive.eraseAllBut(new Set([2n])));
    expect(await readdir(folder)).to.have.members(["2.sealed", "sealing.json"]);
    expect(old.inMemory()).to.deep.equal([]);
    expect(current.inMemory()).to.deep.equal(["g1", "ed25519", "receivingSecret"]);
  });

  it("are overwritten when the next state no longer contains them", async () => {
    const { held, inMemory } = await store(1n);
    const replayed = await archive.replayed(1n);
    await expectOverwritten(join(folder, "1.sealed"), () => archive.keep(replayed, { ceremony: 1n, attempt: 1, held }));
    expect(inMemory()).to.deep.equal(["g1", "ed25519"]);
  });

  it("are erased from memory when the archive is closed", async () => {
    const { inMemory } = await store(1n);
    archive.close();
    expect(inMemory()).to.deep.equal([]);
  });
});
