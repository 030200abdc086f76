/** Thieves of each secret of shards and sealing, with everything that the holders ever stored unless a test says otherwise. */
import { createReadStream, existsSync } from "node:fs";
import { copyFile, cp, mkdir, readFile, readdir, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";
import { getBytes, hexlify } from "ethers";

import { backUp } from "../../../src/commands/folders/backup.js";
import { restore } from "../../../src/commands/folders/restore.js";
import { hmac } from "../../../src/base/runtime/kdf.js";
import { takeLock } from "../../../src/base/runtime/lock.js";
import { writeMeshFile } from "../../../src/base/runtime/mesh-file.js";
import { copyRegistrarFolder } from "../../../src/fleet/registrar-folder.js";
import { openDeviceKeys } from "../../../src/sealing/keys/device-keys.js";
import { openWithFleetKey } from "../../../src/sealing/keys/fleet-opening.js";
import { contextAt, openSealed, openWith } from "../../../src/sealing/keys/sealed-data.js";
import { type Run, storedChain } from "../../../src/shards/client/registrar/shard-folder.js";
import { readRetention } from "../../../src/shards/client/registrar/shard-retention.js";
import { keepShards } from "../../../src/shards/client/registrar/shard-service.js";
import { decodeHolders } from "../../../src/shards/core/shard-map.js";
import { deviceRoot, deviceShardKeys, keyStream, nextChain } from "../../../src/shards/keys/derivation.js";
import { messageKeys, seal } from "../../../src/shards/keys/deterministic-aead.js";
import type { ShardEntry } from "../../../src/shards/keys/entry.js";
import { splitKeys, unwrapKeys } from "../../../src/shards/keys/envelope.js";
import { type FleetKey, decodeFleetKey, openingKey, stepChain } from "../../../src/shards/keys/fleet-key.js";
import { oneTimeRoot } from "../../../src/shards/keys/one-time-keys.js";
import { fetchShards, withSeed } from "../../../src/shards/keys/reconstruct.js";
import { OPENING_INDEX } from "../../../src/shards/keys/retention.js";
import { openShard } from "../../../src/shards/keys/shard.js";
import { joinPieces, splitStream, streamLength } from "../../../src/shards/keys/splitting.js";
import { TO_RECIPIENT, backupKey } from "../../backup-key.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { meshId } from "../../ca/core/fixtures.js";
import { PASSPHRASE, swarmkeep } from "../../cli/command-line.js";
import { saveCodingTime, saveTransactionTime } from "../../contracts/savings.js";
import { expectFailure } from "../../device/device-fixture.js";
import { withInlineFiles } from "../../inline-files.js";
import { expectNoSecret, expectOverwritten } from "../../secrets.js";
import { DAY, type SealingWorld, openSealingWorld, textOf } from "./sealing-world.js";

describe("stolen secrets of shards and sealing", () => {
  saveTransactionTime();
  saveCodingTime();
  withInlineFiles();

  let world: SealingWorld;
  beforeEach(async () => {
    world = await openSealingWorld();
  });
  afterEach(() => world.close());
  after(removeScratchFolders);

  const held = (): Map<string, Uint8Array> => new Map(world.holders.stores.flatMap((store) => [...store]));
  const rootOf = (device: number) => world.withGenerator(({ source }) => deviceRoot(source, meshId, device));
  const delegate = async (replace = false): Promise<FleetKey> =>
    decodeFleetKey(Buffer.from((await world.withMaster((master) => master.delegate(1, { replace }))).content));
  const isSeedOf = ({ oneTime }: ShardEntry, seed: Uint8Array): boolean =>
    hexlify(oneTimeRoot(seed, oneTime.count, oneTime.type)) === hexlify(oneTime.root);

  /** Rebuilds the seed of the world's device from what the holders have, with `root` as its device root. */
  async function rebuilt(root: Uint8Array, run: Run): Promise<{ seed: Uint8Array; entry: ShardEntry }> {
    const context = { meshId, device: world.index, version: run.version };
    const times = { validUntil: 0, rotationSeconds: 1, generation: 1 };
    const terms = { ...run, ...times, root: getBytes(run.root), holders: decodeHolders(getBytes(run.holders)) };
    const fetched = await fetchShards(root, context, terms, async (_, id) => held().get(hexlify(id)));
    return { seed: await withSeed(root, context, fetched, (seed) => Buffer.from(seed)), entry: fetched.entry };
  }

  /** Counts the holders' items that decrypt as a shard or opening key of `entry`, with `secret` as a root or as its key. */
  function opened(secret: Uint8Array, { device, version, salt, shards }: ShardEntry): number {
    let count = 0;
    for (const key of [secret, deviceShardKeys(secret).sealing]) {
      for (const bytes of held().values()) {
        for (const index of [...shards.keys(), OPENING_INDEX]) {
          try {
            openShard(key, { meshId, device, version }, salt, index, bytes);
            count++;
          } catch (error) {
            expect(error).to.have.property("code", "shard-damaged");
          }
        }
      }
    }
    return count;
  }

  /** Opens data with each secret as an opening key, as a seed, or as the message keys, whatever its label says. */
  const openedBy = (secrets: readonly Uint8Array[], sealed: Uint8Array): Promise<string> =>
    textOf(
      openSealed([sealed], (data) => {
        const { envelope = expect.fail("no envelope"), ...origin } = data.label ?? expect.fail("no label");
        const found = secrets.flatMap((secret) =>
          secret.length === 64 ? [splitKeys(secret)] : [unwrapKeys(secret, envelope) ?? messageKeys(secret)],
        );
        return openWith(
          data,
          {},
          found.map((keys) => ({ ...origin, keys })),
        );
      }),
    );

  /** Returns a delegated key's own secrets, and the opening keys that any of them yields for a version of the device. */
  function secretsIn({ key, chain, versions }: FleetKey, version: number): Uint8Array[] {
    const secrets = versions.map(({ secret }) => secret);
    for (let step = stepChain(chain), i = 0; i < 8; step = stepChain(step.chain), i++) secrets.push(step.secret);
    return [key, chain, ...secrets, ...secrets.map((secret) => openingKey(key, { version, secret }, world.index))];
  }

  const byMaster = (data: Uint8Array): Promise<string> => world.withMaster((master) => textOf(master.open([data])));

  /** Whether the master and the stored chain give the seed of an entry, which every one-time signature shows. */
  const isRebuiltFromFolder = (entry: ShardEntry): Promise<boolean> =>
    world.withGenerator(async ({ source, sealer, folder }) => {
      const { device, version, salt, sharing } = entry;
      const context = { meshId, device, version };
      const { chain } = await storedChain(sealer, folder, { fleetId: 1, subject: 0, version });
      const pieces = await splitStream(await keyStream(source, context, chain, salt, streamLength(sharing)), sharing);
      return isSeedOf(entry, await joinPieces(new Map(pieces.entries()), sharing, context));
    });

  async function expectErased(data: Uint8Array, version: number): Promise<void> {
    await expectFailure(byMaster(data), "not-retained");
    const { key } = await world.withGenerator((generator) => readRetention({ ...generator, meshId }, 1, 0));
    await expectFailure(openedBy(secretsIn(key, version), data), "not-sealed");
  }

  /** Runs one step of `shards run`, at the chain's time. */
  async function daemonStep(): Promise<void> {
    const stop = new AbortController();
    const now = 1_000 * (await world.holders.mesh.on.networkHelpers.time.latest());
    const clock = { now: () => now, sleep: async () => stop.abort() };
    const options = { changes: { fleetId: 1 }, clock, intervalSeconds: 1, onEvent: () => undefined };
    await keepShards({ ...options, turn: world.withGenerator }, stop.signal);
  }

  it("gives all holders together no device root, seed, piece of a seed or opening key", async () => {
    const run = await world.generate();
    const { data } = await world.seal("data");
    const root = await rootOf(world.index);
    const { seed, entry } = await rebuilt(root, run);
    const [context, { sealing }] = [{ meshId, device: world.index, version: 1 }, deviceShardKeys(root)];
    const pieces = entry.shards.map(({ id }, index) =>
      openShard(sealing, context, entry.salt, index, held().get(hexlify(id)) as Uint8Array),
    );
    const opening = secretsIn(await delegate(), 1);
    expectNoSecret(Buffer.concat([...held().values()]), [root, sealing, seed, ...pieces, ...opening]);
    const known = [entry.salt, ...entry.shards.flatMap(({ id, hash }) => [id, hash])];
    for (const secret of known) expect(opened(secret, entry)).to.equal(0);
    await expectFailure(openedBy(known, data), "not-sealed");
    expect([opened(root, entry), await openedBy([seed], data)]).to.deep.equal([pieces.length + 1, "data"]);
  });

  it("opens no shard, retained key or data of one device with all secrets of another", async () => {
    const run = await world.generate();
    const { data } = await world.seal("data");
    const { entry } = await rebuilt(await rootOf(world.index), run);
    const stolen = await rootOf(world.index + 1);
    const { content } = await world.withMaster((master) => master.keysOfDevice(1, world.index + 1));
    const retained = (await openDeviceKeys(stolen, content)).flatMap(({ message, opening }) => [message, opening]);
    expect(retained.filter(Boolean)).to.have.length(2);

    await expectFailure(rebuilt(stolen, run), "map-mismatch");
    expect(opened(stolen, entry)).to.equal(0);
    await expectFailure(openedBy([stolen, ...(retained as Uint8Array[])], data), "not-sealed");
    const file = await readFile(join(world.device.path, "retained-keys.sealed"));
    await expectFailure(openDeviceKeys(stolen, file), "not-sealed");
  });

  it("gives the master and the registrar's folder no signing key or erased data of a version that holders have deleted", async () => {
    const first = await world.generate({ retainSeconds: 0 });
    const { data } = await world.seal("old");
    const root = await rootOf(world.index);
    // Every one-time signature shows its device's entry.
    const { entry: old } = await rebuilt(root, first);
    for (const store of world.holders.stores) store.clear();
    const { entry: current } = await rebuilt(root, await world.generate());
    const recent = await world.seal("recent");

    await expectFailure(rebuilt(root, first), "too-few-shards");
    await world.withGenerator(async (generator) => {
      const { source, sealer, folder } = generator;
      const { chain } = await storedChain(sealer, folder, first);
      const initial = await nextChain(source, meshId, 1);
      const mixed = await nextChain(source, meshId, 1, hmac(new Uint8Array(32), new Uint8Array(32)));
      const seedsOf = ({ device, version, salt, sharing }: ShardEntry): Promise<Uint8Array[]> =>
        Promise.all(
          [chain, initial, mixed].map(async (guess) => {
            const context = { meshId, device, version };
            const stream = await keyStream(source, context, guess, salt, streamLength(sharing));
            return joinPieces(new Map((await splitStream(stream, sharing)).entries()), sharing, context);
          }),
        );
      expect((await seedsOf(current)).map((seed) => isSeedOf(current, seed))).to.deep.equal([false, false, false]);
      expect((await seedsOf(old)).some((seed) => isSeedOf(old, seed))).to.equal(false);

      const { key } = await readRetention({ ...generator, meshId }, 1, 0);
      expect(await openedBy(secretsIn(key, 2), recent.data)).to.equal("recent");
      await expectFailure(openedBy([...secretsIn(key, 1), ...(await seedsOf(old))], data), "not-sealed");
    });
  });

  it("gives the master and the registrar's folder no signing key of the newest version, and still opens its data", async () => {
    const run = await world.generate();
    const { entry } = await rebuilt(await rootOf(world.index), run);
    const bare = await world.shards.withMessageKeys((keys, epoch, budget) =>
      seal(keys, contextAt(epoch, {}), Buffer.from("bare"), budget),
    );
    expect(await isRebuiltFromFolder(entry)).to.equal(false);
    expect(await byMaster(bare)).to.equal("bare");
  });

  it("erases the chain that earlier software kept of the newest version, and still opens its data", async () => {
    const path = join(world.registrar, "shards", "chain-1-0.sealed");
    let kept = Buffer.alloc(0);
    world.holders.onDelivery = async () => void (kept = kept.length > 0 ? kept : await readFile(path));
    const run = await world.generate();
    await writeFile(path, kept);
    await rm(join(world.registrar, "shards", "1-0-1", "envelopes.bin"), { force: true });
    const { entry } = await rebuilt(await rootOf(world.index), run);
    const bare = await world.shards.withMessageKeys((keys, epoch, budget) =>
      seal(keys, contextAt(epoch, {}), Buffer.from("bare"), budget),
    );
    expect([await isRebuiltFromFolder(entry), await byMaster(bare)]).to.deep.equal([true, "bare"]);
    await expectOverwritten(path, daemonStep);
    expect([await isRebuiltFromFolder(entry), await byMaster(bare)]).to.deep.equal([false, "bare"]);
  });

  it("erases a key after its retention and its notice, although no rotation succeeds", async () => {
    for (const retainSeconds of [2 * DAY, 0]) {
      const { version } = await world.generate({ retainSeconds });
      const { data } = await world.seal("old");
      world.holders.onDelivery = () => Promise.reject(new Error("away"));
      const days = retainSeconds === 0 ? [2, 6, 2] : [2, 2];
      for (const passed of days) {
        expect(await byMaster(data)).to.equal("old");
        await world.passOnChain(passed * DAY);
        await daemonStep();
      }
      await expectErased(data, version);
      world.holders.onDelivery = () => undefined;
      expect(await world.generate()).to.include({ version: version + 1, retainSeconds });
    }
  });

  it("erases the keys that a killed change of the passphrase has copied, but not those of a running one", async () => {
    await world.generate();
    const draft = join(world.registrar, "resealed.draft");
    const running = await takeLock(world.registrar);
    await cp(join(world.registrar, "shards"), join(draft, "files", "shards"), { recursive: true });
    await daemonStep();
    expect(existsSync(draft)).to.equal(true);
    await running.release();
    await daemonStep();
    expect(existsSync(draft)).to.equal(false);
  });

  it("erases the key of a version without retention when a command invalidates it, and no other key", async () => {
    await world.generate();
    const lasting = await world.seal("lasting");
    await world.generate({ retainSeconds: 0 });
    const { data } = await world.seal("brief");
    const meshFile = join(world.registrar, "mesh.json");
    await writeMeshFile(meshFile, world.holders.file);
    for (const version of ["1", "2"]) {
      const words = ["shards", "invalidate", "--fleet", "1", "--version", version, "--yes", "--data", world.registrar];
      const { code, stderr } = await swarmkeep(words, { SWARMKEEP_PASSPHRASE: PASSPHRASE });
      expect([code, stderr.includes("version 2 of fleet 1 is erased")], stderr).to.deep.equal([0, version === "2"]);
    }
    await writeMeshFile(meshFile, { ...world.holders.file, meshId });
    await expectErased(data, 2);
    expect(await byMaster(lasting.data)).to.equal("lasting");
  });

  it("gives a delegated key no shard and no one-time signing key", async () => {
    const run = await world.generate();
    const { data } = await world.seal("data");
    const { seed, entry } = await rebuilt(await rootOf(world.index), run);
    const stolen = secretsIn(await delegate(), 1);
    expect([isSeedOf(entry, seed), await openedBy(stolen, data)]).to.deep.equal([true, "data"]);
    for (const secret of stolen) {
      await expectFailure(rebuilt(secret, run), "too-few-shards");
      expect([opened(secret, entry), isSeedOf(entry, secret)]).to.deep.equal([0, false]);
    }
  });

  describe("after a restore of the registrar's folder", () => {
    async function backedUp(): Promise<() => Promise<unknown>> {
      const file = join(await scratchFolder(), "backup");
      await backUp(world.registrar, file, TO_RECIPIENT);
      return () => restore(createReadStream(file), world.registrar, { name: file, key: backupKey, replace: true });
    }

    /** Replaces the folder by its copy from `fleet init --copy-of`. The account is kept, in place of a transfer. */
    async function moveToCopy(meanwhile?: () => Promise<unknown>): Promise<void> {
      const source = await world.backUp();
      await meanwhile?.();
      await rm(world.registrar, { recursive: true });
      await copyRegistrarFolder(source, world.registrar, PASSPHRASE);
      for (const name of ["account.json", "mesh.json"]) await copyFile(join(source, name), join(world.registrar, name));
    }

    /** Replaces the key under the chain's own mesh file, since a restored folder reads the ledger for that. */
    async function replaced(): Promise<FleetKey> {
      const meshFile = join(world.registrar, "mesh.json");
      await writeMeshFile(meshFile, world.holders.file);
      await delegate(true);
      await writeMeshFile(meshFile, { ...world.holders.file, meshId });
      // The fleet's part of the key depends on the mesh's id.
      return delegate();
    }

    it("generates nothing from a restored chain while holders withhold the newest version", async () => {
      await world.generate();
      const [stolen, goBack] = [await delegate(), await backedUp()];
      await delegate(true);
      await world.generate();
      await goBack();
      for (const store of world.holders.stores) store.clear();
      await expectFailure(world.generate(), "delegated-key-outdated");
      await replaced();
      await world.generate();
      const { data, version } = await world.seal("later");
      await expectFailure(openedBy(secretsIn(stolen, version), data), "not-sealed");
    });

    it("keeps the versions since the backup readable when the key is replaced, even one that was unfinished", async () => {
      await world.generate();
      world.holders.onDelivery = () => Promise.reject(new Error("interrupted"));
      await world.generate().catch(() => undefined);
      world.holders.onDelivery = () => undefined;
      const goBack = await backedUp();
      await world.generate();
      await world.generate();
      const { data } = await world.seal("between");
      await goBack();
      const key = await replaced();
      expect([await byMaster(data), await textOf(openWithFleetKey(key, [data]))]).to.deep.equal(["between", "between"]);
    });

    it("keeps the versions since the backup readable when the key is replaced", async () => {
      await world.generate();
      const goBack = await backedUp();
      await world.generate();
      const { data } = await world.seal("between");
      await goBack();
      await replaced();
      expect(await byMaster(data)).to.equal("between");
    });

    it("a restored registrar keeps the key of a missed version until somebody confirms its date", async () => {
      await world.generate({ retainSeconds: 0 });
      const goBack = await backedUp();
      await world.generate({ retainSeconds: 90 * DAY });
      const { data, version } = await world.seal("missed");
      await world.generate({ retainSeconds: 0 });
      await goBack();
      await daemonStep();
      expect(await byMaster(data)).to.equal("missed");
      world.holders.onDelivery = () => Promise.reject(new Error("away"));
      for (const days of [85, 9]) {
        await world.passOnChain(days * DAY);
        await daemonStep();
      }
      expect(await byMaster(data)).to.equal("missed");
      world.holders.onDelivery = () => undefined;
      await world.generate({ retainSeconds: 90 * DAY });
      for (const days of [1, 8]) {
        await world.passOnChain(days * DAY);
        await daemonStep();
      }
      await expectErased(data, version);
    });

    it("opens no later version with a replaced delegated key, also after a restore of a backup that has it", async () => {
      await world.generate();
      const [stolen, goBack] = [await delegate(), await backedUp()];
      await delegate(true);
      await world.generate();
      await goBack();
      await expectFailure(world.generate(), "delegated-key-outdated");
      await delegate();
      await expectFailure(world.generate(), "delegated-key-outdated");
      const next = await replaced();
      await world.generate();
      const { data, version } = await world.seal("later");
      await expectFailure(openedBy(secretsIn(stolen, version), data), "not-sealed");
      expect(await textOf(openWithFleetKey(next, [data]))).to.equal("later");
    });

    it("opens no later version with a replaced delegated key in a new account's copy of the folder", async () => {
      await world.generate();
      const [stolen, goBack] = [await delegate(), await backedUp()];
      await delegate(true);
      await world.generate();
      await goBack();
      await moveToCopy();
      await expectFailure(world.generate(), "delegated-key-outdated");
      await replaced();
      await world.generate();
      // A copy that has the newest version's secret needs no further replacement.
      await moveToCopy();
      await world.generate();
      const { data, version } = await world.seal("later");
      await expectFailure(openedBy(secretsIn(stolen, version), data), "not-sealed");
    });

    it("keeps the versions since the backup readable when the key is replaced in a new account's copy", async () => {
      await world.generate();
      const goBack = await backedUp();
      await world.generate();
      const { data } = await world.seal("between");
      await goBack();
      await moveToCopy();
      await replaced();
      expect(await byMaster(data)).to.equal("between");
    });

    it("revives no delegated key that the original folder has replaced since a new account's copy", async () => {
      await world.generate();
      await moveToCopy(() => delegate(true).then(() => world.generate()));
      await expectFailure(world.generate(), "delegated-key-outdated");
    });

    it("keeps the versions since a new account's copy readable when the key is replaced there", async () => {
      await world.generate();
      await moveToCopy(() => world.generate());
      const { data } = await world.seal("between");
      await replaced();
      expect(await byMaster(data)).to.equal("between");
    });

    it("copies no batch or shard for a new account before the mark of the restore", async () => {
      await world.generate();
      await (
        await backedUp()
      )();
      const copy = await scratchFolder();
      await mkdir(join(copy, "restored.json"));
      await expectFailure(copyRegistrarFolder(world.registrar, copy, PASSPHRASE), "not-a-file");
      expect(await readdir(copy))
        .to.not.include("shards")
        .and.not.include("batches");
    });

    it("goes on refusing after the holders have deleted the version that showed the replacement", async () => {
      await world.generate();
      const goBack = await backedUp();
      await delegate(true);
      await world.generate();
      await goBack();
      await expectFailure(world.generate(), "delegated-key-outdated");
      for (const store of world.holders.stores) store.clear();
      await expectFailure(world.generate(), "delegated-key-outdated");
      await replaced();
      expect((await world.generate()).version).to.equal(3);
    });

    it("keeps a delegated key that was not replaced, whatever the holders answer", async () => {
      await world.generate();
      const [key, goBack] = [await delegate(), await backedUp()];
      await world.generate();
      await goBack();
      await world.generate();
      expect(await textOf(openWithFleetKey(key, [(await world.seal("later")).data]))).to.equal("later");
      for (const store of world.holders.stores) for (const id of store.keys()) store.set(id, new Uint8Array(48));
      expect((await world.generate()).version).to.equal(4);
    });
  });
});
