/** A thief numbers a fleet's shard map freely, as the ledger permits for the first map after a move. */
import { copyFile } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";
import { hexlify, solidityPackedKeccak256 } from "ethers";

import { describeEnding } from "../../../src/commands/shards/retention.js";
import { blockTime } from "../../../src/committee/client/ledger.js";
import { openWithFleetKey } from "../../../src/sealing/keys/fleet-opening.js";
import { recomputedChain } from "../../../src/shards/client/registrar/no-opening-keys.js";
import { eraseDue } from "../../../src/shards/client/registrar/erasure.js";
import { invalidateShards } from "../../../src/shards/client/registrar/map-changes.js";
import { versionInForce } from "../../../src/shards/client/registrar/shard-recovery.js";
import type { Run } from "../../../src/shards/client/registrar/shard-folder.js";
import { entryIdOf } from "../../../src/shards/client/registrar/shard-runs.js";
import type { KeySource } from "../../../src/shards/keys/derivation.js";
import { EntryTree, encodePlacedEntry, entryLeaf } from "../../../src/shards/keys/entry.js";
import { generateDevice } from "../../../src/shards/keys/generate.js";
import { MAXIMUM_RETAINED, decodeFleetKey, encodeRetained, newChain } from "../../../src/shards/keys/fleet-key.js";
import { removeScratchFolders } from "../../base/runtime/scratch.js";
import { meshId } from "../../ca/core/fixtures.js";
import { DAY, type SealingWorld, openSealingWorld, textOf } from "./sealing-world.js";

const HIGHEST_FIRST_VERSION = 2 ** 31;

/** Posts a map with any version. In place of a move, it sets the contract's counter, which must be `after`'s. */
async function jump(world: SealingWorld, after: Run, version: number, age = 0): Promise<void> {
  const { networkHelpers } = world.holders.mesh.on;
  const slotOf = (key: number, parent: number | string): string =>
    solidityPackedKeccak256(["uint256", "uint256"], [key, parent]);
  await world.withGenerator(async ({ ledger, sender }) => {
    const to = ledger.addresses.shards;
    for (let base = 0; base < 32; base++) {
      const slot = slotOf(0, slotOf(1, base));
      if (BigInt(await networkHelpers.getStorageAt(to, slot)) === BigInt(after.version))
        await networkHelpers.setStorageAt(to, slot, version - 1);
    }
    const now = await blockTime(ledger.endpoint);
    const map = { ...after, version, validFrom: now - age, validUntil: now + 600, rotationSeconds: 1 };
    const data = ledger.contracts.shards.interface.encodeFunctionData("rotate", [1, map, after.holders]);
    await sender.send({ to, data, action: "post the thief's map" });
  });
}

describe("a shard version that a thief has numbered far ahead", () => {
  after(removeScratchFolders);

  it("leaves the fleet able to rotate, and to open its retained, missed and later data", async () => {
    const world = await openSealingWorld();
    try {
      await world.generate();
      const old = await world.seal("old");
      const backup = await world.backUp();
      const last = await world.generate();
      const missed = await world.seal("missed");
      const keyFile = join("shards", "retained-1.sealed");
      await jump(world, last, HIGHEST_FIRST_VERSION);
      await copyFile(join(backup, keyFile), join(world.registrar, keyFile));

      const { version } = await world.generate();
      expect(version).to.equal(HIGHEST_FIRST_VERSION + 1);
      const first = await world.seal("first");
      const key = decodeFleetKey(Buffer.from((await world.withMaster((master) => master.delegate(1))).content));
      await world.generate();
      const later = await world.seal("later");
      expect([first.version, later.version]).to.deep.equal([version, version + 1]);
      for (const [text, { data }] of Object.entries({ old, missed, first, later })) {
        expect(await world.withMaster((master) => textOf(master.open([data])))).to.equal(text);
        expect(await textOf(openWithFleetKey(key, [data]))).to.equal(text);
      }
      const warnings = world.warnings.map(describeEnding).filter((text) => text.includes("delegated keys"));
      expect(warnings).to.have.length(1);
      expect(warnings[0]).to.include(`version ${version}`).and.include("shards delegate --fleet 1");
    } finally {
      await world.close();
    }
  });

  it("is not ratcheted to if its entries claim to have no opening keys", async () => {
    const source = { mac: () => expect.fail("the ratchet was advanced") } as unknown as KeySource;
    expect(await recomputedChain(source, meshId, { version: HIGHEST_FIRST_VERSION } as Run)).to.equal(undefined);
  });

  it("cannot make the registrar encode more versions than it reads", () => {
    const one = { version: 1, until: 0, secret: newChain(), envelopes: new Uint8Array() };
    const versions = Array.from({ length: MAXIMUM_RETAINED + 1 }, () => one);
    expect(() => encodeRetained({ next: 2, chain: newChain(), versions })).to.throw(`at most ${MAXIMUM_RETAINED}`);
  });
});

describe("a shard version with a thief's own entries", () => {
  let world: SealingWorld;
  beforeEach(async () => {
    world = await openSealingWorld();
  });
  afterEach(() => world.close());
  after(removeScratchFolders);

  /** Posts a version without retention. The thief's holders serve its entries under any id that the registrar asks for. */
  async function forge(last: Run, version: number, shards = last.shards): Promise<void> {
    const options = {
      source: { mac: newChain, close: () => undefined },
      chain: newChain(),
      sharing: { scheme: last.scheme, threshold: last.threshold, shards },
      oneTime: { count: 0, type: last.oneTimeType },
      retention: { seconds: 0, openingKey: newChain() },
    };
    const made = await Promise.all([0, 1, 2].map((device) => generateDevice({ meshId, device, version }, options)));
    const tree = new EntryTree(Buffer.concat(made.map(({ entry }) => entryLeaf(entry))));
    for (const { device, entry } of made) {
      const id = await world.withGenerator(({ source }) => entryIdOf(source, meshId, device, version));
      const placed = encodePlacedEntry({ entry, position: device, count: made.length, path: tree.path(device) });
      for (const store of world.holders.stores) store.set(hexlify(id), placed);
    }
    await jump(world, { ...last, root: hexlify(tree.root()) }, version);
  }

  it("does not stop rotations if its entries have more shards than its map", async () => {
    await forge(await world.generate(), 2, 32);
    expect((await world.generate()).version).to.equal(3);
  });

  for (const used of [1, 2, 3]) {
    it(`erases no key and stops no rotation if it reuses number ${used} of 3`, async () => {
      const [runs, sealed]: [Run[], Buffer[]] = [[], []];
      while (runs.length < 3) {
        runs.push(await world.generate());
        sealed.push((await world.seal("data")).data);
      }
      await forge(runs[2] as Run, used);
      await world.withGenerator(async (generator) => {
        await versionInForce(generator, 1);
        await eraseDue(generator, 1, () => undefined);
      });
      await world.generate();
      expect((await world.generate()).version).to.be.above(3);
      for (const data of [...sealed, (await world.seal("data")).data])
        expect(await world.withMaster((master) => textOf(master.open([data])))).to.equal("data");
    });
  }

  it("stops no rotation if it reuses the number before a version whose key is erased", async () => {
    await world.generate();
    await world.generate();
    const last = await world.generate({ retainSeconds: 0 });
    await world.withGenerator(async (generator) => {
      await invalidateShards(generator, last);
      await eraseDue(generator, 1, () => undefined);
    });
    await forge(last, 2);
    expect((await world.generate()).version).to.equal(4);
    const { data } = await world.seal("data");
    expect(await world.withMaster((master) => textOf(master.open([data])))).to.equal("data");
  });

  it("shortens no retention if it repeats the newest map with an earlier start", async () => {
    const last = await world.generate();
    const retained = async () => (await world.withMaster((master) => master.delegate(1))).versions;
    const before = await retained();
    await jump(world, { ...last, holders: "0xff" }, last.version, 300 * DAY);
    await world.withGenerator((generator) => versionInForce(generator, 1));
    expect(await retained()).to.deep.equal(before);
  });
});
