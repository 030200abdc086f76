/** Sealed data under a retention that nobody has chosen. */
import { rm } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";

import { checkShards } from "../../../src/commands/doctor/shard-checks.js";
import { eraseDue } from "../../../src/shards/client/registrar/erasure.js";
import { keptRuns, runFolder, saveRun } from "../../../src/shards/client/registrar/shard-folder.js";
import { generateShards } from "../../../src/shards/client/registrar/shard-runs.js";
import { settingsOfRun } from "../../../src/shards/client/registrar/shard-settings.js";
import { removeScratchFolders } from "../../base/runtime/scratch.js";
import { expectFailure } from "../../device/device-fixture.js";
import { DAY, type SealingWorld, openSealingWorld, textOf } from "./sealing-world.js";

const YEAR = 365 * DAY;

describe("sealed data without a chosen retention", () => {
  let world: SealingWorld;
  beforeEach(async () => void (world = await openSealingWorld()));
  afterEach(() => world.close());
  after(removeScratchFolders);

  const byMaster = (data: Uint8Array): Promise<string> => world.withMaster((master) => textOf(master.open([data])));
  const doctor = async (): Promise<string> =>
    JSON.stringify(
      await world.withGenerator(({ ledger, sender }) => checkShards(ledger, sender.address, world.registrar)),
    );

  /** Lets years pass, and then the notice of an erasure. */
  async function passYears(): Promise<void> {
    await world.holders.mesh.on.networkHelpers.time.increase(3 * YEAR);
    for (const days of [1, 8]) {
      await world.passOnChain(days * DAY);
      await world.withGenerator((generator) => eraseDue(generator, 1, (ending) => world.warnings.push(ending)));
    }
  }

  /** Seals a file under a version for each retention, and leaves the folder without a record of any choice. */
  async function storedWith(...days: number[]): Promise<Buffer[]> {
    const [folder, sealed] = [join(world.registrar, "shards"), [] as Buffer[]];
    for (const retention of days) {
      await world.generate({ retainSeconds: retention * DAY });
      sealed.push((await world.seal("data")).data);
    }
    for (const run of await keptRuns(folder))
      await saveRun(runFolder(folder, run), { ...run, isRetentionChosen: undefined });
    await rm(join(folder, "unchosen-1.json"));
    return sealed;
  }

  it("data opens at the registrar years later, but on its device only for 90 days, or with restored keys", async () => {
    await world.generate();
    const { data } = await world.seal("data");
    for (const _ of [2, 3, 4]) await world.generate();
    await passYears();
    expect(await byMaster(data)).to.equal("data");
    const onDevice = (after: number) =>
      world.at(Math.floor(Date.now() / 1_000) + after, () => textOf(world.shards.open([data], { offline: true })));
    expect(await onDevice(89 * DAY)).to.equal("data");
    await expectFailure(onDevice(100 * DAY), "not-retained");
    const { content } = await world.withMaster((master) => master.keysOfDevice(1, world.index));
    await world.shards.restoreKeys(content, { offline: true });
    expect(await onDevice(30 * YEAR)).to.equal("data");
    expect(world.warnings).to.deep.equal([]);
  });

  it("a choice of 90 days counts after an interrupted version without a choice", async () => {
    const order = settingsOfRun(await world.generate());
    const onProgress = (): never => {
      throw new Error("interrupted");
    };
    const attempt = world.withGenerator((generator) => generateShards({ ...generator, onProgress }, order));
    expect(await attempt.catch(String)).to.contain("interrupted");
    expect(await world.generate({ retainSeconds: 90 * DAY })).to.include({ version: 2, isRetentionChosen: true });
  });

  it("a registrar keeps the keys of stored versions with 90 days, and doctor says so, until somebody chooses them", async () => {
    const [first, , last] = (await storedWith(90, 90, 90)) as [Buffer, Buffer, Buffer];
    expect(await doctor()).to.contain("shards generate --fleet 1 --retain 90d");
    expect(await world.generate()).not.to.have.property("isRetentionChosen");
    await world.generate({ retainSeconds: 30 * DAY });
    const { versions } = await world.withMaster((master) => master.keysOfDevice(1, world.index));
    expect(versions[0]?.until, "the date for a device").to.be.above(Date.now() / 1_000 + 99 * YEAR);
    await world.passOnChain(100 * DAY);
    for (const days of [1, 8]) {
      await world.passOnChain(days * DAY);
      await world.generate();
    }
    expect([await byMaster(first), await byMaster(last)]).to.deep.equal(["data", "data"]);
    expect(await doctor()).to.contain("nobody is known");

    expect(await world.generate({ retainSeconds: 90 * DAY })).to.include({ isRetentionChosen: true });
    expect(await world.generate()).to.include({ retainSeconds: 90 * DAY });
    await passYears();
    await expectFailure(byMaster(first), "not-retained");
    expect(await doctor()).to.equal("[]");
  });

  it("a registrar erases the stored versions with a chosen retention, and keeps earlier ones with 90 days", async () => {
    const [byDefault, ...chosen] = (await storedWith(90, 30, 30, 30)) as [Buffer, ...Buffer[]];
    await passYears();
    expect(await byMaster(byDefault)).to.equal("data");
    for (const data of chosen) await expectFailure(byMaster(data), "not-retained");
  });
});
