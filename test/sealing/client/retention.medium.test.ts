/** The ordinary life of sealed data; sealing.slow.test.ts has losses, revocation and delegated keys. */
import { expect } from "chai";

import { withVersion } from "../../../src/sealing/keys/device-keys.js";
import { CHUNK_LENGTH } from "../../../src/shards/keys/deterministic-aead.js";
import { removeScratchFolders } from "../../base/runtime/scratch.js";
import { expectFailure } from "../../device/device-fixture.js";
import { DAY, type SealingWorld, collect, openSealingWorld, textOf } from "./sealing-world.js";

describe("sealed data", () => {
  let world: SealingWorld;
  before(async () => {
    world = await openSealingWorld();
  });
  after(() => world.close());
  after(removeScratchFolders);

  const onDevice = (data: Uint8Array, offline = false): Promise<string> =>
    textOf(world.shards.open([data], { offline }));
  const byMaster = (data: Uint8Array): Promise<string> => world.withMaster((master) => textOf(master.open([data])));

  it("keeps sealed data readable across key versions for a chosen retention, or longer once resealed", async () => {
    await world.generate({ retainSeconds: 90 * DAY });
    const text = "x".repeat(CHUNK_LENGTH + 1);
    const first = await world.seal(text);
    const { validUntil, graceSeconds } = await world.shards.map();
    expect(first).to.include({
      version: 1,
      retainedUntil: validUntil + graceSeconds + 90 * DAY,
      endsWithVersion: false,
    });
    expect((await world.seal(text, { offline: true })).data.equals(first.data)).to.equal(true);
    await world.generate();
    await world.generate({ retainSeconds: 365 * DAY });
    await world.generate();
    expect(await onDevice(first.data)).to.equal(text);

    let moved: Buffer = Buffer.alloc(0);
    const resealed = await world.shards.reseal(
      () => [first.data],
      async (pieces) => void (moved = await collect(pieces)),
    );
    expect(resealed).to.include({ from: 1, version: 4 });
    expect(resealed.retainedUntil).to.be.at.least(first.retainedUntil + 275 * DAY);
    expect(await world.at(first.retainedUntil - 1, () => onDevice(first.data, true))).to.equal(text);
    await world.at(first.retainedUntil, async () => {
      await expectFailure(onDevice(first.data, true), "not-retained");
      expect(await onDevice(moved, true)).to.equal(text);
    });
    expect(await onDevice(first.data), "a wrong clock has erased nothing").to.equal(text);
    expect(await byMaster(first.data)).to.equal(text);
    expect(world.warnings).to.deep.equal([]);
  });
});

describe("the retained keys of a device", () => {
  it("a device that learns two ends of retention for one key keeps the later one, in either order", () => {
    const early = { version: 1, until: 90 * DAY, message: new Uint8Array(64).fill(1), opening: null };
    const late = { ...early, until: 365 * DAY };
    expect(withVersion([early], late)).to.deep.equal([late]);
    expect(withVersion([late], early)).to.deep.equal([late]);
  });
});
