import { cp, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";

import { markAsRestored } from "../../../../src/base/runtime/data-folder.js";
import { refused } from "../../../../src/base/statements/errors.js";
import { refusalsIn } from "../../../../src/fleet/record-merging.js";
import { SHARD_PATH } from "../../../../src/shards/core/paths.js";
import { scratchFolder } from "../../../base/runtime/scratch.js";
import { expectFailure } from "../../device-fixture.js";
import { INDEX, JointWorld, PERIOD } from "./world.js";

describe("a second holder of a device's key", () => {
  const world = new JointWorld();

  async function copy(): Promise<string> {
    await world.stop();
    const path = await scratchFolder();
    await cp(world.path, path, { recursive: true });
    return path;
  }

  async function signIn(path: string, times = 1): Promise<string> {
    world.path = path;
    await world.restart();
    for (let i = 1; i < times; i++) await world.sign();
    return world.sign();
  }

  /** Returns the codes that a registrar finds confirmed in the members' records. */
  async function confirmed(): Promise<string[]> {
    await world.members.restart();
    const reports = [...world.members.records].map(([seat, { refusals }]) => ({
      ...refusals.page({ from: INDEX, to: INDEX + 1 }, 0),
      name: String(seat),
      known: null,
      begins: 0,
    }));
    const found = refusalsIn(reports, 1, Infinity).filter(({ isConfirmed }) => isConfirmed);
    return found.map(({ code }) => code).sort();
  }

  for (const isUsed of [false, true]) {
    it(`is reported when both holders ask for one turn, if the folder was copied ${isUsed ? "after" : "before"} its first key`, async () => {
      await world.bring();
      if (isUsed) await world.sign();
      const [original, other] = [world.path, await copy()];
      if (isUsed) world.pass(PERIOD);
      await signIn(original);
      expect(await signIn(other)).to.equal(`${Number(isUsed)}/1/0`);
      const { seat, ...fields } = world.members.logged[0] as { seat: number };
      expect(fields).to.include({ fleet: 1, device: INDEX, turn: 0, sign: "turn-taken" });
      expect(await world.members.records.get(seat)?.metrics.text()).to.contain(
        `swarmkeep_second_holder_timestamp_seconds{fleet="1"} ${world.agent.now()}`,
      );
      expect(await confirmed()).to.deep.equal(["second-holder", "turn-taken"]);
    });
  }

  it("is reported at the original's next key if the copy takes a later turn without a refusal", async () => {
    await world.bring();
    await world.sign();
    const [original, other] = [world.path, await copy()];
    expect(await signIn(other, 2)).to.equal("0/1/0");
    world.pass(PERIOD);
    expect([await signIn(original), world.warnings]).to.deep.equal(["1/0/0", []]);
    expect(await confirmed()).to.deep.equal(["second-holder"]);
  });

  it("is not reported for a restored folder, unless the original goes on", async () => {
    await world.bring();
    await world.sign();
    const [original, backup] = [world.path, await copy()];
    expect(await signIn(original, 4)).to.equal("0/2/0");
    await markAsRestored(backup, 0);
    expect(await signIn(backup)).to.equal("0/3/0");
    expect([await confirmed(), world.members.logged]).to.deep.equal([["turn-taken"], []]);
    world.pass(PERIOD);
    await signIn(original);
    expect(await confirmed()).to.include("second-holder");
  });

  it("is not reported for a device whose count of requests is damaged", async () => {
    await world.bring();
    await world.sign();
    await writeFile(join(world.path, "joint", "requests.json"), "");
    for (const period of [1, 2]) {
      world.pass(PERIOD);
      expect(await world.sign()).to.equal(`${period}/0/0`);
    }
    expect([await confirmed(), world.members.logged]).to.deep.equal([[], []]);
  });

  it("is not reported for a device that spends turns, loses answers or a counter, or meets a lying member", async () => {
    await world.bring();
    expect(await signIn(world.path, 3)).to.equal("0/1/0");
    await rm(join(world.path, "joint", "one-time.json"));
    world.members.onClaimed = () => expect.fail("the answer is lost");
    await world.restart();
    await expectFailure(world.sign(), "too-few-validators");
    world.members.onClaimed = () => undefined;
    expect(await signIn(world.path)).to.equal("0/2/0");

    world.post();
    world.mesh.validator(1).onCall = ({ path }) => {
      if (path.startsWith(SHARD_PATH.jointEntry)) throw refused("turn-taken", "a lie", "None.");
    };
    world.mesh.validator(2).misbehaviour = "dead";
    await world.sign();
    world.mesh.validator(2).misbehaviour = undefined;
    expect(await signIn(world.path)).to.equal("0/1/0");
    expect([await confirmed(), world.members.logged]).to.deep.equal([[], []]);
  });
});
