/** Sealed data through rotations, losses and revocation: on its device, with the master, and with a delegated key. */
import { existsSync } from "node:fs";
import { cp, readFile, readdir, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { Readable } from "node:stream";

import { expect } from "chai";
import { getBytes, hexlify } from "ethers";

import { withLedger } from "../../../src/committee/client/ledger.js";
import { openSharedRegistrar } from "../../../src/fleet/registrar-folder.js";
import { replaceMaster } from "../../../src/shards/client/registrar/master-replacement.js";
import { type Holder, decodeHolders } from "../../../src/shards/core/shard-map.js";
import { replaceHolders } from "../../../src/shards/client/registrar/shard-keeping.js";
import { generateShards } from "../../../src/shards/client/registrar/shard-runs.js";
import { FIRST_SETTINGS } from "../../../src/shards/client/registrar/shard-settings.js";
import { writeMeshFile } from "../../../src/base/runtime/mesh-file.js";
import { deviceShardKeys, shardId } from "../../../src/shards/keys/derivation.js";
import { seal } from "../../../src/shards/keys/deterministic-aead.js";
import { openDeviceKeys } from "../../../src/sealing/keys/device-keys.js";
import { type FleetKey, decodeFleetKey } from "../../../src/shards/keys/fleet-key.js";
import { type OpenOptions, openWithFleetKey } from "../../../src/sealing/keys/fleet-opening.js";
import { holdersOf } from "../../../src/shards/keys/placement.js";
import { OPENING_INDEX } from "../../../src/shards/keys/retention.js";
import { contextAt } from "../../../src/sealing/keys/sealed-data.js";
import { when } from "../../../src/base/statements/time.js";
import { PASSPHRASE, expectSentence, swarmkeep } from "../../cli/command-line.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { PASSPHRASE as DEVICE_PASSPHRASE, expectFailure } from "../../device/device-fixture.js";
import { DAY, type SealingWorld, openSealingWorld, textOf } from "./sealing-world.js";
import { expectNoSecret, expectNoSecretInFolder, expectOverwritten } from "../../secrets.js";

describe("sealed data", () => {
  let world: SealingWorld;
  beforeEach(async () => {
    world = await openSealingWorld();
  });
  afterEach(() => world.close());
  after(removeScratchFolders);

  const onDevice = (data: Uint8Array, offline = false): Promise<string> =>
    textOf(world.shards.open([data], { offline }));
  const byMaster = (data: Uint8Array, folder?: string): Promise<string> =>
    world.withMaster((master) => textOf(master.open([data])), folder);
  const byKey = (key: FleetKey, data: Uint8Array): Promise<string> => textOf(openWithFleetKey(key, [data]));
  const delegate = async (replace = false): Promise<FleetKey> =>
    decodeFleetKey(Buffer.from((await world.withMaster((master) => master.delegate(1, { replace }))).content));
  const sealBare = (text: string): Promise<Uint8Array> =>
    world.shards.withMessageKeys((keys, epoch, budget) => seal(keys, contextAt(epoch, {}), Buffer.from(text), budget));
  const rootOf = async (): Promise<Uint8Array> => (await world.device.keystore.shardRoot?.()) as Uint8Array;
  const retainedFile = (): string => join(world.device.path, "retained-keys.sealed");
  const retained = async () => openDeviceKeys(await rootOf(), await readFile(retainedFile()));
  const openingId = async (version: number): Promise<string> =>
    hexlify(shardId(deviceShardKeys(await rootOf()).naming, version, OPENING_INDEX));

  it("a registrar's keys open no data for a caller that names another fleet or device", async () => {
    await world.generate();
    const [{ data }, bare, key] = [await world.seal("text"), await sealBare("text"), await delegate()];
    const { fleetId, device } = await openWithFleetKey(key, [data]);
    await world.withMaster(async (master) => {
      for (const [open, code] of [
        [(named: OpenOptions) => openWithFleetKey(key, [data], named), "other-origin"],
        [(named: OpenOptions) => master.open([data], named), "other-origin"],
        [(named: OpenOptions) => master.open([bare], named), "not-sealed"],
      ] as const) {
        expect(await textOf(open({ fleetId, device }))).to.equal("text");
        for (const named of [{ fleetId: 2 }, { fleetId: Number.NaN }, { device: device + 1 }, { device: Number.NaN }]) {
          await expectFailure(open(named), code);
        }
      }
    });
  });

  it("opens only while its version is in force if the retention is zero, and is erased after a warning", async () => {
    await world.generate();
    const lasting = await world.seal("lasting");
    await world.generate({ retainSeconds: 0 });
    const { data, endsWithVersion } = await world.seal("brief");
    expect([endsWithVersion, await onDevice(data), await byMaster(data)]).to.deep.equal([true, "brief", "brief"]);
    const before = await delegate();
    let warned: unknown;
    world.holders.onDelivery = () => void (warned ??= [...world.warnings]);
    expect((await world.generate()).retainSeconds).to.equal(0);
    expect(warned).to.deep.equal([
      { fleetId: 1, erasedNow: [], erasedNext: [2] },
      { fleetId: 1, erasedNow: [2], erasedNext: [3] },
    ]);
    await expectFailure(onDevice(data), "not-retained");
    await expectFailure(byMaster(data), "not-retained");
    await expectFailure(byKey(await delegate(), data), "not-retained");
    expect((await retained()).map(({ version }) => version)).to.deep.equal([1, 3]);
    expect(await readdir(join(world.registrar, "shards"))).to.not.include("1-0-2");
    expect(await byKey(before, data)).to.equal("brief");
    expect([await onDevice(lasting.data), await byMaster(lasting.data)]).to.deep.equal(["lasting", "lasting"]);
  });

  it("is erased by the registrar's first rotation after its date, which the one before announces", async () => {
    await world.generate({ retainSeconds: 2 * DAY });
    const { data } = await world.seal("old");
    await world.passOnChain(3 * DAY);
    await world.generate();
    expect(await byMaster(data)).to.equal("old");
    await world.passOnChain(DAY);
    await world.generate();
    await expectFailure(byMaster(data), "not-retained");
    expect(
      world.warnings.map(({ fleetId, erasedNow, erasedNext }) => ({ fleetId, erasedNow, erasedNext })),
    ).to.deep.equal([
      { fleetId: 1, erasedNow: [], erasedNext: [1] },
      { fleetId: 1, erasedNow: [], erasedNext: [1, 2] },
      { fleetId: 1, erasedNow: [1], erasedNext: [2, 3] },
    ]);
  });

  it("outlasts a pause by a week after the first warning, which a jump of the chain's time does not shorten", async () => {
    await world.generate({ retainSeconds: 90 * DAY });
    const { data } = await world.seal("old");
    const jump = () => world.holders.mesh.on.networkHelpers.time.increase(100 * DAY);
    for (const pass of [jump, jump, () => world.passOnChain(5 * DAY)]) {
      await pass();
      await world.generate();
      expect(world.warnings.at(-1)?.erasedNext).to.include(1);
      expect(await byMaster(data)).to.equal("old");
    }
    await world.passOnChain(2 * DAY);
    await world.generate();
    await expectFailure(byMaster(data), "not-retained");
  });

  it("keeps its key through a jump during the notice, also on a chain with a block each second", async () => {
    await world.generate({ retainSeconds: 90 * DAY });
    const { data } = await world.seal("old");
    const { networkHelpers: chain } = world.holders.mesh.on;
    await chain.time.increase(85 * DAY);
    await world.generate();
    await chain.mine(DAY, { interval: 1 });
    await chain.time.increase(365 * DAY);
    await world.generate();
    expect(await byMaster(data)).to.equal("old");
  });

  it("loses its key after a retention of less than a week, which was announced with its version", async () => {
    await world.generate({ retainSeconds: 3_600 });
    const { data } = await world.seal("brief");
    await world.passOnChain(2 * DAY);
    await world.generate();
    await expectFailure(byMaster(data), "not-retained");
  });

  it("opens with an earlier delegated key or backup, until the key is replaced, and never in another fleet", async () => {
    await world.generate();
    const [key, backup] = [await delegate(), await world.backUp()];
    await world.generate();
    await world.generate();
    const { data } = await world.seal("later");
    expect([await byKey(key, data), await byMaster(data, backup)]).to.deep.equal(["later", "later"]);
    expect(await openWithFleetKey(key, [data])).to.include({ fleetId: 1, device: world.index, version: 3 });
    await expectFailure(openWithFleetKey(key, [data], { device: 2 }), "other-origin");
    await expectFailure(openWithFleetKey(key, [data], { domain: "log" }), "not-sealed");

    await rm(join(world.registrar, "shards"), { recursive: true });
    await cp(join(backup, "shards"), join(world.registrar, "shards"), { recursive: true });
    await world.generate();
    expect(await byMaster(data), "a restored folder retains the versions that it missed").to.equal("later");

    const replaced = await delegate(true);
    await world.generate();
    const newest = await world.seal("newest");
    await expectFailure(byKey(key, newest.data), "not-sealed");
    expect([await byKey(replaced, newest.data), await byKey(replaced, data)]).to.deep.equal(["newest", "later"]);

    await world.withGenerator((generator) =>
      generateShards(generator, { ...FIRST_SETTINGS, fleetId: 2, oneTimeKeys: 0 }),
    );
    const other = decodeFleetKey((await world.withMaster((master) => master.delegate(2))).content);
    await expectFailure(byKey(other, data), "other-origin");
    await expectFailure(byKey({ ...replaced, key: other.key }, data), "not-sealed");
  });

  it("does not replace a delegated key while a version is unfinished, which the earlier key would open", async () => {
    await world.generate();
    const key = await delegate();
    world.holders.onDelivery = () => Promise.reject(new Error("interrupted"));
    await world.generate().catch(() => undefined);
    world.holders.onDelivery = () => undefined;
    await expectFailure(delegate(true), "version-unfinished");
    await world.generate();
    expect(await byKey(key, (await world.seal("finished")).data)).to.equal("finished");
    await delegate(true);
    await world.generate();
    await expectFailure(byKey(key, (await world.seal("next")).data), "not-sealed");
  });

  it("survives a clock at 1970 on a device whose folder is that of an earlier release", async () => {
    await world.generateBare();
    const bare = await sealBare("bare");
    await rm(retainedFile());
    expect(await world.at(60, () => onDevice(bare, true))).to.equal("bare");
    await world.generate();
    expect(await onDevice(bare)).to.equal("bare");
  });

  it("opens data of a version without opening keys after the master is replaced", async () => {
    await world.generateBare();
    const bare = await sealBare("bare");
    const registrar = await openSharedRegistrar(world.registrar, PASSPHRASE);
    await withLedger(world.holders.file, (ledger) =>
      replaceMaster(registrar, { ...ledger, mesh: registrar.mesh }),
    ).finally(() => registrar.close());
    expect(await byMaster(bare)).to.equal("bare");
  });

  it("leaves no seed and no shard of an earlier version on the device or in a delegated key", async () => {
    await world.generate();
    const seed = await world.shards.withSeed((rebuilt) => Buffer.from(rebuilt));
    const salt = await world.shards.withSeed((_, { entry }) => Buffer.from(entry.salt));
    await expectOverwritten(join(world.device.path, "shards.cbor"), async () => {
      await world.generate();
      await world.seal("data");
    });
    const [first] = await retained();
    expect(first).to.have.keys("version", "until", "message", "opening");
    const { content } = await world.withMaster((master) => master.delegate(1));
    const kept = Buffer.concat([first?.message, first?.opening, content] as Uint8Array[]);
    const stored = await readFile(join(world.device.path, "shards.cbor"));
    expectNoSecret(Buffer.concat([kept, stored]), [seed, salt]);
    await expectNoSecretInFolder(world.device.path, [seed]);
  });

  it("opens again on a device that lost its folder or its keys, with keys that only it can read", async () => {
    await world.generate();
    const { data } = await world.seal("before");
    await world.generate();
    await world.replaceDevice();
    await expectFailure(onDevice(data), "not-retained");
    const keysOf = async (device: number) =>
      (await world.withMaster((master) => master.keysOfDevice(1, device))).content;
    await expectFailure(world.shards.restoreKeys(await keysOf(2)), "not-own-keys");
    await expectFailure(keysOf(99), "unknown-device");
    expect(await world.shards.restoreKeys(await keysOf(world.index))).to.deep.equal([1, 2]);
    expect(await onDevice(data)).to.equal("before");

    await writeFile(retainedFile(), "damaged");
    await expectFailure(onDevice(data), "retained-keys-damaged");
    await expectFailure(world.seal("more"), "retained-keys-damaged");
    expect((await world.shards.signOnce(new Uint8Array(64))).signature.index).to.equal(0);
    await world.shards.restoreKeys(await keysOf(world.index));
    expect(await onDevice(data)).to.equal("before");
  });

  it("stays closed on a held device, and opens only for the owner of a revoked one", async () => {
    await world.generate();
    const { data } = await world.seal("evidence");
    await world.generate();
    world.exclusion = "held";
    await expectFailure(onDevice(data), "revoked");
    world.exclusion = undefined;
    expect(await onDevice(data)).to.equal("evidence");
    world.exclusion = "revoked";
    await expectFailure(onDevice(data), "revoked");
    await expectFailure(onDevice(data, true), "revoked");
    expect(existsSync(retainedFile())).to.equal(false);
    expect(await byMaster(data)).to.equal("evidence");
  });

  it("is not made without the opening key, which moves with the shards when a holder is replaced", async () => {
    const run = await world.generate();
    const { stores } = world.holders;
    const id = await openingId(1);
    const copies = stores.map((store) => store.get(id));
    for (const store of stores) store.delete(id);
    await expectFailure(world.seal("data"), "no-opening-key");
    for (const [i, copy] of copies.entries()) if (copy !== undefined) stores[i]?.set(id, copy);
    expect(await byMaster((await world.seal("data")).data)).to.equal("data");

    const [failed] = holdersOf(getBytes(id), decodeHolders(getBytes(run.holders)), run.replicas);
    await world.withGenerator((generator) => replaceHolders(generator, run, [failed as Holder]));
    expect(stores.filter((store) => store.has(id))).to.have.length(3);
  });

  it("opens without a label, and under versions without opening keys, after their entries are removed", async () => {
    await world.generateBare();
    const [bare, labelled] = [await sealBare("bare"), (await world.seal("labelled")).data];
    // The folder of a device that earlier releases used.
    await rm(retainedFile());
    await world.generate();
    const newer = await sealBare("newer");
    expect(await byMaster(newer)).to.equal("newer");
    await world.generate();
    expect(await readdir(join(world.registrar, "shards"))).to.not.include("1-0-1");
    const key = await delegate();
    for (const open of [onDevice, byMaster, (data: Uint8Array) => byKey(key, data)]) {
      expect([await open(bare), await open(labelled)]).to.deep.equal(["bare", "labelled"]);
    }
    expect(await onDevice(newer)).to.equal("newer");
    await world.replaceDevice();
    await world.shards.restoreKeys((await world.withMaster((master) => master.keysOfDevice(1, world.index))).content);
    expect(await onDevice(bare)).to.equal("bare");
  });

  it("is refused if any byte is changed or missing", async () => {
    await world.generate();
    const { data } = await world.seal("hi");
    const key = await delegate();
    const codeOf = (opening: Promise<string>) => opening.catch((error: { code: string }) => error.code);
    for (const refused of [Buffer.alloc(200), Buffer.concat([data.subarray(0, 60), Buffer.alloc(200)])]) {
      const stream = Readable.from([refused, refused]);
      await codeOf(textOf(openWithFleetKey(key, stream)));
      expect(stream.destroyed, "the source is closed").to.equal(true);
    }
    const refusals = ["not-sealed", "not-retained", "other-origin"];
    for (let at = 0; at < data.length; at++) {
      const changed = Buffer.from(data);
      changed[at] = (data[at] as number) ^ 0x80;
      expect(await codeOf(byKey(key, changed)), `byte ${at}`).to.be.oneOf(refusals);
      expect(await codeOf(byKey(key, data.subarray(0, at))), `${at} bytes`).to.equal("not-sealed");
      if (at % 16 === 0) expect(await codeOf(onDevice(changed, true)), `byte ${at}`).to.be.oneOf(refusals);
    }
    expect(
      await textOf(
        openWithFleetKey(
          key,
          [...data].map((byte) => Uint8Array.of(byte)),
        ),
      ),
    ).to.equal("hi");
  });

  it("is sealed, resealed, opened and delegated by commands", async () => {
    const folder = await scratchFolder();
    const file = (name: string): string => join(folder, name);
    const device = (...words: string[]) =>
      world.whileClosed(() =>
        swarmkeep(["device", ...words, "--offline", "--data", world.device.path], {
          SWARMKEEP_PASSPHRASE: DEVICE_PASSPHRASE,
        }),
      );
    const owner = (...words: string[]) =>
      swarmkeep(["shards", ...words, "--data", world.registrar], { SWARMKEEP_PASSPHRASE: PASSPHRASE });
    await world.generate();
    const { retainedUntil } = await world.seal("");
    await writeFile(file("plain"), "23.5 degrees");
    const sealed = await device("seal", file("plain"), "--out", file("sealed"));
    expect(sealed.stdout, sealed.stderr).to.contain(`opens until ${when(retainedUntil)}`);
    await world.generate();
    await world.shards.withSeed(() => undefined);
    expect((await device("open", file("sealed"), "--out", "-")).stdout).to.equal("23.5 degrees");
    expect(JSON.parse((await device("reseal", file("sealed"), "--json")).stdout)).to.include({ from: 1, version: 2 });

    expect((await owner("open", file("sealed"), "--out", file("opened"))).stdout).to.contain("under version 2");
    expect(await readFile(file("opened"), "utf8")).to.equal("23.5 degrees");
    expect((await owner("delegate", "--fleet", "1", "--out", file("key"))).code).to.equal(0);
    const withKey = (key: string) =>
      swarmkeep(["shards", "open", file("sealed"), "--key", file(key), "--out", "-"], {});
    expect((await withKey("key")).stdout).to.equal("23.5 degrees");
    const delegated = await readFile(file("key"));
    expectSentence(await owner("open", file("sealed"), "--out", file("key")), "usage", "key-file-exists");
    const replaced = await owner("delegate", "--fleet", "1", "--replace", "--yes", "--out", file("key"), "--json");
    expect(await readFile(join(JSON.parse(replaced.stdout).previous, "key"))).to.deep.equal(delegated);
    await owner("delegate", "--fleet", "1", "--device", "1", "--out", file("own"));
    expectSentence(await withKey("own"), "usage", "bad-fleet-key");
    expect((await device("restore-keys", file("own"))).stdout).to.contain("1, 2");
    expectSentence(await owner("generate", "--fleet", "1", "--retain", "36501d"), "usage", "bad-duration");

    await writeMeshFile(join(world.registrar, "mesh.json"), world.holders.file);
    const generated = await owner("generate", "--fleet", "1", "--retain", "0");
    expect(generated.stdout, generated.stderr).to.contain("opens until the next version");
    expect(generated.stderr).to.match(/^warning: the next rotation may destroy .* version 3 of fleet 1$/m);
  });
});
