import { cp, readFile, rm, stat, writeFile } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";

import { markAsRestored } from "../../../../src/base/runtime/data-folder.js";
import { openDevice } from "../../../../src/device/open.js";
import { decodeJointSecrets } from "../../../../src/device/shards/joint/secrets.js";
import { SHARD_PATH } from "../../../../src/shards/core/paths.js";
import { scratchFolder } from "../../../base/runtime/scratch.js";
import { PASSPHRASE, expectFailure } from "../../device-fixture.js";
import { INDEX, JointWorld, OFFLINE, PERIOD } from "./world.js";

describe("the folder of a device with joint shards", () => {
  const world = new JointWorld();
  const file = (name: string): string => join(world.path, "joint", name);

  /** Stops a signature at a step, of which each write of the secrets has two. Returns the own secrets in those writes. */
  async function stopAt(stop: number): Promise<string[]> {
    const written: string[] = [];
    let steps = 0;
    const step = (): void => {
      if (++steps === stop) throw Object.assign(new Error("the process is killed"), { code: "killed" });
    };
    await world.restart(({ keystore }) => ({
      keystore: {
        ...keystore,
        async keepJointSecrets(encoded) {
          step();
          written.push(decodeJointSecrets(encoded as Uint8Array).own.join());
          await keystore.keepJointSecrets?.(encoded);
          step();
        },
      },
    }));
    await expectFailure(world.sign(), "killed");
    await world.restart();
    return written;
  }

  it("loses no turn if it stops before or after any write of its secrets, and erases the secret of a finished key", async () => {
    await world.bring({ turns: 1 });
    const written: string[] = [];
    for (const [period, stop] of [6, 3, 2, 1].entries()) {
      written.push(...(await stopAt(stop)));
      expect([await world.sign(), await world.sign(OFFLINE)]).to.deep.equal([`${period}/0/0`, `${period}/0/1`]);
      world.pass(PERIOD);
    }
    expect(new Set(written).size).to.equal(4);
  });

  for (const stop of [3, 4, 5]) {
    it(`seals with its first key after a stop at step ${stop}, around the change of its storage key`, async () => {
      await world.bring({ turns: 1 });
      await stopAt(stop);
      expect([await world.open(await world.seal("a")), world.warnings]).to.deep.equal(["a", []]);
    });
  }

  it("never signs again with a joint key after a restore, or the loss of its counter or its folder", async () => {
    await world.bring();
    const sealed = await world.seal("before");
    await world.stop();
    const backup = await scratchFolder();
    await cp(world.path, backup, { recursive: true });
    await world.restart();
    expect(await world.sign()).to.equal("0/0/0");
    await markAsRestored((world.path = backup), 0);
    await world.restart();
    await expectFailure(world.sign(OFFLINE), "no-shard-map");
    expect([await world.sign(), await world.open(sealed)]).to.deep.equal(["0/1/0", "before"]);
    await rm(file("one-time.json"));
    await world.restart();
    expect(await world.sign()).to.equal("0/2/0");
    await world.stop();
    await rm(file(""), { recursive: true });
    await world.restart();
    expect(await world.sign()).to.equal("0/3/0");
    expect(world.warnings).to.deep.equal(Array(3).fill("turn-taken"));
    await expectFailure(world.open(sealed), "not-retained");
  });

  it("reuses no one-time key if its counter is removed while it runs, or replaced by an earlier key's", async () => {
    await world.bring();
    await world.sign();
    await rm(file("one-time.json"));
    expect([await world.sign(OFFLINE), await world.sign()]).to.deep.equal(["0/0/1", "0/1/0"]);
    await writeFile(file("one-time.json"), '{"1":1}');
    await world.restart();
    expect(await world.sign()).to.equal("0/2/0");
  });

  it("learns of an alert or a limit at a regular check, which otherwise costs one request", async () => {
    await world.bring();
    const command = await (await world.openAgent(true)).shards();
    await world.sign({}, command);
    for (const check of [() => world.agent.renewIfDue(), () => world.agent.checkStanding()]) {
      const version = world.post();
      await check();
      expect(await command.withSeed((_, { terms }) => terms.version, OFFLINE)).to.equal(version);
    }
    const seats: number[] = [];
    for (const validator of world.mesh.validators) validator.onCall = () => void seats.push(validator.seat);
    await world.agent.checkStanding();
    expect(seats).to.deep.equal([seats[0], seats[0]]);
    world.members.emit("DeviceLimited", { index: INDEX, until: world.agent.now() + 1 });
    world.pass(2);
    await world.agent.checkStanding();
    await expectFailure(world.sign(OFFLINE, command), "map-limited");
  });

  it("retains each key for the time of its own version, and then erases it", async () => {
    await world.bring({ graceSeconds: 0, retainSeconds: PERIOD });
    const first = await world.seal("first");
    const { size } = await stat(file("retained-keys.sealed"));
    world.post({ retainSeconds: 0 });
    const second = await world.seal("second");
    expect([await world.open(first), await world.open(second)]).to.deep.equal(["first", "second"]);
    await expectFailure(world.open(Buffer.from(first).fill(0, 200, 208)), "not-retained");
    world.pass(4 * PERIOD);
    await expectFailure(world.open(first), "not-retained");
    await expectFailure(world.open(second, {}), "not-retained");
    expect((await stat(file("retained-keys.sealed"))).size).to.be.below(size - 64);
    await writeFile(file("retained-keys.sealed"), "damaged");
    expect(await world.open(await world.seal("third"))).to.equal("third");
    expect(world.warnings).to.deep.equal(["retained-keys-damaged"]);
    expect(await readFile(file("retained-keys.sealed.damaged"), "utf8")).to.equal("damaged");
    await world.shards.erase();
    await expectFailure(stat(file("retained-keys.sealed.damaged")), "ENOENT");
  });

  it("lets commands sign and seal beside a running agent, which fetches the key of each period", async () => {
    await world.bring();
    await expectFailure(openDevice(world.path, PASSPHRASE), "folder-locked");
    await (await openDevice(world.path, PASSPHRASE, { mayShare: true })).agent.close();
    const command = async () => (await world.openAgent(true)).shards();
    const [one, other] = [await command(), await command()];
    await expectFailure(world.sign(OFFLINE, one), "folder-locked");
    expect(await Promise.all([one, other, one].map((shards) => world.sign({}, shards)))).to.have.members([
      "0/0/0",
      "0/0/1",
      "0/1/0",
    ]);
    await world.agent.renewIfDue();
    const paths: string[] = [];
    for (const validator of world.mesh.validators) validator.onCall = ({ path }) => void paths.push(path);
    await world.agent.renewIfDue();
    expect(paths.join()).to.not.contain(SHARD_PATH.jointTerms);

    const [{ clock }, stop] = [world.mesh, new AbortController()];
    const end = clock.now() + 2_000 * PERIOD;
    const sleep = async (time: number): Promise<void> =>
      clock.now() >= end ? stop.abort() : clock.sleep(Math.min(time, end - clock.now()));
    await world.restart(() => ({ clock: { now: clock.now, sleep } }));
    await world.agent.keepCertified(stop.signal);
    expect(await world.sign(OFFLINE, await command())).to.equal("2/0/0");
    expect(await world.open(await world.seal("beside", OFFLINE, await command()))).to.equal("beside");
    expect(world.warnings).to.deep.equal([]);
  });
});
