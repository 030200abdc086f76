/** A fleet gets a new master for its shards after a theft, a loss or a sale, and nobody touches its devices. */
import { cp, readFile, rm } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";

import { writeMeshFile } from "../../../src/base/runtime/mesh-file.js";
import { openDeviceKeys } from "../../../src/sealing/keys/device-keys.js";
import { openWithFleetKey } from "../../../src/sealing/keys/fleet-opening.js";
import { contextAt } from "../../../src/sealing/keys/sealed-data.js";
import { openHolders } from "../../../src/shards/client/registrar/shard-holders.js";
import { generateShards } from "../../../src/shards/client/registrar/shard-runs.js";
import { settingsOfRun } from "../../../src/shards/client/registrar/shard-settings.js";
import { fromHex0x } from "../../../src/base/encoding/hex.js";
import { decodeHolders } from "../../../src/shards/core/shard-map.js";
import { masterCode } from "../../../src/shards/core/master-approval.js";
import { rootSignatureId, signRoot, signingMaster } from "../../../src/shards/keys/root-signature.js";
import { SHARD_PATH } from "../../../src/shards/core/paths.js";
import { deviceRoot } from "../../../src/shards/keys/derivation.js";
import { seal } from "../../../src/shards/keys/deterministic-aead.js";
import { decodeFleetKey } from "../../../src/shards/keys/fleet-key.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { meshId } from "../../ca/core/fixtures.js";
import { swarmkeep } from "../../cli/command-line.js";
import { mapOf } from "../../contracts/shard-map-fixture.js";
import { PASSPHRASE, expectFailure } from "../../device/device-fixture.js";
import { expectOverwritten } from "../../secrets.js";
import { INDEX, type OwnerWorld, openOwnerWorld } from "./owner-world.js";
import { textOf } from "./sealing-world.js";

describe("a new master for shards", () => {
  let world: OwnerWorld;
  let owner: OwnerWorld["owner"];
  let device: OwnerWorld["device"];
  let before: Buffer;
  beforeEach(async () => {
    ({ owner, device } = world = await openOwnerWorld({ hasFactoryRoot: true }));
    await owner.generate();
    before = await device.seal("before");
  });
  afterEach(() => world.close());
  after(removeScratchFolders);

  const masterFile = (): string => join(owner.path, "shards", "master.sealed");
  const delegated = async () => decodeFleetKey((await owner.withMaster((master) => master.delegate(1))).content);
  async function stealFolder(): Promise<string> {
    const copy = join(await scratchFolder(), "registrar");
    await cp(owner.path, copy, { recursive: true });
    return copy;
  }

  it("keeps earlier data readable, and gives a thief of the old master and folder no later data", async () => {
    const bare = await device.shards.withMessageKeys((keys, epoch, budget) =>
      seal(keys, contextAt(epoch, {}), Buffer.from("bare"), budget),
    );
    const [stolen, stolenRoot] = [await stealFolder(), await deviceRoot(owner.source, meshId, INDEX)];
    await expectOverwritten(masterFile(), async () => void (await owner.replace()));
    // The daemon leaves time for the approval.
    expect(await owner.step()).to.deep.equal([]);
    expect(await owner.open(await device.seal("meanwhile"))).to.equal("meanwhile");
    await owner.approve();
    await owner.generate();
    const [after] = await Promise.all([device.seal("after"), device.seal("at the same time")]);
    expect([await owner.open(bare), await owner.open(before, stolen)]).to.deep.equal(["bare", "before"]);
    await expectFailure(owner.open(after, stolen), "not-sealed");
    expect(await device.keystore.shardRoot?.()).to.not.deep.equal(Uint8Array.from(stolenRoot));
    await expectFailure(
      openDeviceKeys(stolenRoot, await readFile(join(device.path, "retained-keys.sealed"))),
      "not-sealed",
    );

    await owner.replace();
    await owner.approve();
    await owner.generate();
    const [all, key] = [[before, after, await device.seal("last")], await delegated()];
    for (const open of [owner.open, device.open, (data: Buffer) => textOf(openWithFleetKey(key, [data]))])
      expect(await Promise.all(all.map((data) => open(data)))).to.deep.equal(["before", "after", "last"]);
  });

  it("gives a thief of the registrar's account no device that has a root, even with f members", async () => {
    const [thief, root] = [await world.newOwner(), await device.keystore.shardRoot?.()];
    const expectRefusal = async (reason: string): Promise<void> => {
      expect((await expectFailure(device.seal("secret"), "master-not-approved")).message).to.include(reason);
      expect(await device.keystore.shardRoot?.()).to.deep.equal(root);
    };
    await cp(join(owner.path, "batches"), join(thief.path, "batches"), { recursive: true });
    await thief.replace();
    const run = await thief.generate();
    await expectRefusal("fewer than 2 members");

    // Neither a withdrawn approval counts, nor that of another fleet.
    await thief.approve([1, 2, 3, 4]);
    await owner.approve([2, 3, 4]);
    await thief.approve([2, 3, 4], 2);
    await expectRefusal("fewer than 2 members");

    // Nor does an answer that is not signed with the member's share.
    const second = world.tls.mesh.validators[1] ?? expect.fail();
    await thief.approve([2]);
    second.misbehaviour = "wrong-partial";
    await expectRefusal("fewer than 2 members");
    second.misbehaviour = undefined;

    // The approved master's signature holds only for its own root.
    const context = { meshId, device: INDEX, version: run.version };
    const bytes = await signRoot(await signingMaster(owner.source), context);
    await thief.turn((generator) => {
      const holders = openHolders(generator, decodeHolders(fromHex0x(run.holders)));
      const row = { id: rootSignatureId(context), device: INDEX, bytes };
      return holders.deliver(run, run.replicas, [row]).finally(() => holders.close());
    });
    await expectRefusal("no holder has shown its signature");

    expect(await device.open(before)).to.equal("before");
    await owner.generate();
    expect(await owner.open(await device.seal("after"))).to.equal("after");
  });

  it("leaves no device with an unfinished version or a map of its own from the old master", async () => {
    const { holders, validFrom } = await owner.generate();
    const own = mapOf({ validFrom, validUntil: validFrom + 86_400 });
    await world.mesh.shards.connect(world.mesh.registrar).rotateDevice(world.onLedger, INDEX, own, holders);
    world.instead.set(SHARD_PATH.delivery, () => expect.fail("interrupted"));
    await expectFailure(owner.generate(), "holder-away");
    world.instead.clear();
    const stolen = await stealFolder();
    await owner.replace();
    await owner.approve();
    await owner.generate();
    const after = await device.seal("after");
    expect(await owner.open(after)).to.equal("after");
    await expectFailure(owner.open(after, stolen), "not-sealed");
  });

  it("gives a thief of the old folder no data of a version that was begun before the replacement", async () => {
    const [stolen, last] = [await stealFolder(), await owner.generate()];
    const early = await device.seal("early");
    world.instead.set(SHARD_PATH.delivery, () => expect.fail("interrupted"));
    await expectFailure(owner.generate(), "holder-away");
    world.instead.clear();
    await owner.replace();
    await owner.approve();
    // Devices use the interrupted version's number as soon as it is on the ledger, even if another one follows.
    let isPlaced = false;
    const stopped = new Error("stopped after one version");
    const onProgress = (_done: number, _total: number, what: string): void => {
      if (isPlaced) throw stopped;
      isPlaced = what === "entries";
    };
    await owner
      .turn((generator) => generateShards({ ...generator, onProgress }, settingsOfRun(last)))
      .catch((error: unknown) => expect(error).to.equal(stopped));
    const after = await device.seal("after");
    expect(await device.keystore.shardRoot?.()).to.deep.equal(await deviceRoot(owner.source, meshId, INDEX));
    expect([await owner.open(early), await owner.open(after)]).to.deep.equal(["early", "after"]);
    const { content } = await owner.withMaster((master) => master.delegate(1), stolen);
    await expectFailure(textOf(openWithFleetKey(decodeFleetKey(content), [after])), "not-sealed");
  });

  it("moves devices to a buyer or successor that has nothing of the previous folder", async () => {
    const [buyer, handed] = [await world.newOwner(), await delegated()];
    await buyer.approve();
    await buyer.generate();
    await expectFailure(device.seal("early"), "too-few-shards");
    expect(await device.open(before)).to.equal("before");
    await buyer.step();
    const after = await device.seal("after");
    expect([await buyer.open(after), await textOf(openWithFleetKey(handed, [before]))]).to.deep.equal([
      "after",
      "before",
    ]);
    await expectFailure(owner.open(after), "not-sealed");
    expect(await device.open(before, true)).to.equal("before");
  });

  it("replaces a lost master, and loses no data on a device that stops while it changes its root", async () => {
    await expectFailure(owner.replace({ isLost: true }), "master-not-lost");
    await rm(masterFile());
    await expectFailure(owner.replace(), "no-shard-master");
    await owner.replace({ isLost: true });
    await owner.approve();
    await owner.generate();
    const { keepShardRoot } = device.keystore;
    for (const isStored of [false, true]) {
      device.keystore.keepShardRoot = async (root) => {
        if (isStored) await keepShardRoot?.(root);
        throw Object.assign(new Error("the power has failed"), { code: "stopped" });
      };
      await expectFailure(device.seal("early"), "stopped");
      expect(await device.open(before, true)).to.equal("before");
    }
    expect(await owner.open(await device.seal("after"))).to.equal("after");
  });

  it("replaces the master by a command, and keeps the old one working if that is killed", async () => {
    const command = async (variables = {}) => {
      const meshFile = join(owner.path, "mesh.json");
      await writeMeshFile(meshFile, world.file);
      const words = ["shards", "replace-master", "--yes", "--json", "--data", owner.path];
      const result = await swarmkeep(words, { SWARMKEEP_PASSPHRASE: PASSPHRASE, ...variables });
      await writeMeshFile(meshFile, { ...world.file, meshId });
      return result;
    };
    const old = await readFile(masterFile());
    expect((await command({ SWARMKEEP_FAILPOINT: "master.before-commit" })).code).to.not.equal(0);
    await owner.generate();
    expect([await owner.open(before), await owner.open(await device.seal("after"))]).to.deep.equal(["before", "after"]);
    const { code, stdout, stderr } = await command();
    expect(code, stderr).to.equal(0);
    await owner.source.refresh();
    const { publicKey } = await signingMaster(owner.source);
    expect(JSON.parse(stdout)).to.deep.include({ fleets: [1], code: masterCode(publicKey) });
    expect(old.equals(await readFile(masterFile()))).to.equal(false);
  });
});
