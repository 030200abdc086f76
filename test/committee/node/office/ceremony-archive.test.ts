/** The secrets of past ceremonies remain neither on disk nor in memory. */
import { randomBytes } from "node:crypto";
import { readdir } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";
import { ZeroAddress, id, toBeHex } from "ethers";

import { LIGHT_KDF, openSealer } from "../../../../src/base/runtime/sealed-file.js";
import { CeremonyArchive } from "../../../../src/committee/node/office/ceremony-archive.js";
import { removeScratchFolders, scratchFolder } from "../../../base/runtime/scratch.js";
import { expectOverwritten } from "../../../secrets.js";
import { World } from "../../core/ceremony/world.js";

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

describe("a running key generation", () => {
  after(removeScratchFolders);

  for (const [release, sumsDealings] of [
    [4, true],
    [5, false],
  ] as const)
    it(`has the ${sumsDealings ? "added" : "weighted"} keys at contracts of release ${release}`, async () => {
      const world = new World({ n: 4, behaviours: Array(4).fill("honest"), sumsDealings, seed: "release" });
      world.run();
      const started = {
        name: "CeremonyStarted",
        blockNumber: 1,
        args: { ceremony: 1n, kind: 0n, seats: 4n, threshold: 3n },
      };
      const provider = { getCode: async () => id("release()"), call: async () => toBeHex(release, 32) };
      const addresses = { anchor: ZeroAddress, ceremony: ZeroAddress };
      const archive = new CeremonyArchive({
        folder: await scratchFolder(),
        sealer: { readIfPresent: async () => undefined },
        source: { endpoint: { provider } },
        context: { addresses, places: { at: () => ({ addresses }) } },
        signingStatus: { projection: { ceremonies: new Map([[1n, [started]]]), officeAt: () => undefined } },
      } as never);
      const { member } = await archive.replayed(1n);
      for (const event of world.ledger.events.slice(1)) if (event.name !== "Activated") member.apply(event);
      expect(member.outcome()?.ed25519).to.have.length(32);
      expect(member.outcome()).to.deep.equal(world.players[0]?.engine.outcome());
    });
});
