/** The daemon of a fleet's shards on a real chain: its settings, other commands beside it, and old backups. */
import { cp, readdir, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";
import { hexlify } from "ethers";

import type { Call, TransactionSender } from "../../../../src/ledger/sender.js";
import { SharedSender } from "../../../../src/ledger/shared-sender.js";
import { openRegistrarFolder } from "../../../../src/fleet/registrar-folder.js";
import { withLedger, withSender } from "../../../../src/committee/client/ledger.js";
import { type Run, readRun, saveRun } from "../../../../src/shards/client/registrar/shard-folder.js";
import { createMaster } from "../../../../src/shards/client/registrar/shard-master.js";
import { entryIdOf } from "../../../../src/shards/client/registrar/shard-runs.js";
import {
  type GeneratorTurn,
  type ShardEvent,
  keepShards,
} from "../../../../src/shards/client/registrar/shard-service.js";
import {
  FIRST_SETTINGS,
  type SettingsChanges,
  nextSettings,
  settingsOfRun,
} from "../../../../src/shards/client/registrar/shard-settings.js";
import { limitAfter } from "../../../../src/shards/client/registrar/map-changes.js";
import { systemClock } from "../../../../src/base/runtime/clock.js";
import { takeLock } from "../../../../src/base/runtime/lock.js";
import { SCHEME } from "../../../../src/shards/keys/splitting.js";
import { KEY_TYPE } from "../../../../src/base/statements/cose.js";
import { PASSPHRASE, swarmkeep } from "../../../cli/command-line.js";
import { word } from "../../../contracts/mesh.js";
import { removeScratchFolders, scratchFolder } from "../../../base/runtime/scratch.js";
import { REGISTRAR } from "../../../committee/client/mesh-ledger.js";
import { type ShardWorld, openShardWorld } from "./shard-world.js";

const YEAR = {
  ...FIRST_SETTINGS,
  fleetId: 1,
  threshold: 5,
  shards: 7,
  replicas: 2,
  oneTimeKeys: 3,
  oneTimeType: KEY_TYPE.p256,
  validSeconds: 365 * 86_400,
  graceSeconds: 7_200,
  retainSeconds: 400 * 86_400,
};
const SMALL = { fleetId: 1, oneTimeKeys: 1, replicas: 2 };

/** Runs the daemon for some steps, and returns its events. */
async function serve(turn: GeneratorTurn, steps = 1, changes: SettingsChanges = { fleetId: 1 }): Promise<ShardEvent[]> {
  const events: ShardEvent[] = [];
  const stop = new AbortController();
  let left = steps;
  const clock = { now: systemClock.now, sleep: async () => void (--left === 0 && stop.abort()) };
  await keepShards({ turn, changes, clock, intervalSeconds: 1, onEvent: (event) => events.push(event) }, stop.signal);
  for (const event of events) if (event.event === "failed") throw event.error;
  return events;
}

const namesOf = (events: readonly ShardEvent[]): string[] => events.map(({ event }) => event);
const lastRun = (events: readonly ShardEvent[]): Run => (events.at(-1) as { run: Run }).run;

describe("the daemon of a fleet's shards", () => {
  let world: ShardWorld;
  beforeEach(async () => {
    world = await openShardWorld();
  });
  afterEach(() => world.close());
  after(removeScratchFolders);

  const shards = () => world.mesh.shards.connect(world.mesh.registrar);
  const addDevice = () => world.mesh.fleets.connect(world.mesh.registrar).appendBatch(1, word(3), 512, 1);
  /** Leaves a fleet's first version unfinished, for the daemon to continue. */
  async function begin(fleetId: number): Promise<void> {
    world.onDelivery = () => Promise.reject(new Error("interrupted"));
    await world.generate({ ...SMALL, fleetId }).catch(() => undefined);
    world.onDelivery = () => undefined;
  }
  async function backup(): Promise<string> {
    const path = join(await scratchFolder(), "backup");
    await cp(world.path, path, { recursive: true });
    return path;
  }

  it("keeps the settings of the version in force when a device is added, or that version is shortened", async () => {
    const { validFrom } = await world.generate(YEAR);
    const turn = await world.turns(1);
    expect(await serve(turn)).to.deep.equal([]);
    await addDevice();
    const grown = lastRun(await serve(turn));
    expect(settingsOfRun(grown)).to.deep.equal(YEAR);
    expect(grown.devices).to.deep.equal([
      [0, 3],
      [512, 1],
    ]);
    await shards().shorten(1, 0, 2, validFrom - 86_400, 0);
    expect(settingsOfRun(lastRun(await serve(turn, 1, { fleetId: 1, replicas: 3 })))).to.deep.equal({
      ...YEAR,
      replicas: 3,
    });
  });

  it("a daemon creates no first version, since that would choose the registrar's way", async () => {
    expect(await serve(await world.turns(1)).catch((error) => error.code)).to.equal("no-shard-version");
    expect(await shards().latestVersion(1, 0)).to.equal(0n);
  });

  it("ignores a version number that the contract reports without a map or an event", async () => {
    await begin(1);
    const turn = await world.turns(1);
    // After a move, the contract reports versions that a former registrar posts at the predecessor.
    const raised = { latestVersion: async () => 9n };
    const misled: GeneratorTurn = (work) =>
      turn((generator) => {
        const { ledger } = generator;
        const contract = new Proxy(ledger.contracts.shards, {
          get: (real, name) => Reflect.get(name in raised ? raised : real, name),
        });
        return work({ ...generator, ledger: { ...ledger, contracts: { ...ledger.contracts, shards: contract } } });
      });
    for (const version of [1, 2]) expect(lastRun(await serve(misled, 1, SMALL)).version).to.equal(version);
  });

  it("reports a version that exceeds its daily fees, and publishes it under a higher limit", async () => {
    await begin(1);
    const refusal = await serve(await world.turns(1, world.path, 1n), 1, SMALL).catch((error) => error);
    expect(refusal.advice).to.include("`swarmkeep shards run` with `--daily-fees");
    expect(await shards().latestVersion(1, 0)).to.equal(0n);
    expect(namesOf(await serve(await world.turns(1, world.path, 10n ** 18n), 1, SMALL))).to.deep.equal(["rotated"]);
  });

  it("submits a finished version again if its map may have been sent, whatever the new settings", async () => {
    await begin(1);
    const turn = await world.turns(1);
    const pending: Call[] = [];
    const send = (call: Call): Promise<never> => (pending.push(call), Promise.reject(new Error("killed")));
    const killed: GeneratorTurn = (work) => turn((own) => work({ ...own, sender: { send } as never }));
    await serve(killed, 1, SMALL).catch(() => undefined);
    const delivered = world.stores.map((store) => new Map(store));
    await serve(killed, 1, { ...SMALL, oneTimeKeys: 2 }).catch(() => undefined);
    expect(pending).to.have.length(2);
    expect(world.stores, "the first transaction can still be mined").to.deep.equal(delivered);
    expect(await world.generate({ ...SMALL, oneTimeKeys: 2 })).to.include({ version: 2, oneTimeKeys: 2 });
  });

  it("recovers the version in force in an old backup, checks its holders, and continues with its settings", async () => {
    await world.generate({ ...SMALL, retainSeconds: 30 * 86_400 });
    const old = await backup();
    const inForce = await world.generate(YEAR);
    await addDevice();
    const turn = await world.turns(1, old);
    const events = await serve(turn);
    expect(namesOf(events)).to.deep.equal(["version-recovered", "retention-ending", "rotated"]);
    expect(events[0]).to.have.deep.property("run", { ...inForce, isFetched: true });
    expect(settingsOfRun(lastRun(events))).to.deep.equal(YEAR);

    world.stores[0]?.clear();
    expect(namesOf(await serve(await world.turns(1), 3))).to.deep.equal([
      "version-recovered",
      "holder-failed",
      "holder-failed",
      "holders-replaced",
    ]);
    expect(await serve(turn), "the other folder takes the new holders from the ledger").to.deep.equal([]);
  });

  it("keeps its retention after versions of another writer with a shorter one, until it is told otherwise", async () => {
    await world.generate({ ...SMALL, retainSeconds: YEAR.retainSeconds });
    const turn = await world.turns(1, await backup());
    // The registrar cannot tell these versions from those that a thief of the group keys puts on the ledger.
    for (const retainSeconds of [86_400, 0]) {
      await world.generate({ ...SMALL, retainSeconds });
      expect((await serve(turn))[0]).to.nested.include({ "run.retainSeconds": retainSeconds });
    }
    await shards().invalidate(1, 0, 3);
    expect(lastRun(await serve(turn))).to.include({ version: 4, retainSeconds: YEAR.retainSeconds });
    await shards().invalidate(1, 0, 4);
    const told = await serve(turn, 1, { fleetId: 1, retainSeconds: 0 });
    expect(settingsOfRun(lastRun(told))).to.include({ retainSeconds: 0 });
  });

  it("keeps its retention after a version with a longer one by a thief of its account", async () => {
    const [own, stolen] = [86_400, YEAR.retainSeconds];
    await world.generate({ ...SMALL, retainSeconds: own });
    const path = await backup();
    for (const name of await readdir(join(path, "shards"))) await rm(join(path, "shards", name), { recursive: true });
    const folder = await openRegistrarFolder(path, PASSPHRASE);
    await createMaster(folder).finally(() => folder.close());
    const [thief, turn] = [await world.turns(1, path), await world.turns(1)];
    await shards().invalidate(1, 0, 1);
    await serve(thief, 1, { ...SMALL, retainSeconds: stolen });
    // The thief's own holders serve its entries under whatever id the registrar asks for.
    for (const device of [0, 1, 2]) {
      const idOf = (by: GeneratorTurn) =>
        by(({ source }) => entryIdOf(source, world.file.meshId, device, 2).then(hexlify));
      const [given, wanted] = [await idOf(thief), await idOf(turn)];
      const entry = world.stores.map((store) => store.get(given)).find(Boolean) as Uint8Array;
      for (const store of world.stores) store.set(wanted, entry);
    }
    await shards().invalidate(1, 0, 2);
    const events = await serve(turn);
    expect(events[0]).to.nested.include({ event: "version-recovered", "run.retainSeconds": stolen });
    expect(lastRun(events)).to.include({ version: 3, retainSeconds: own });
  });

  it("warns while no holder confirms a longer retention, and inherits it once one does", async () => {
    await world.generate({ ...SMALL, retainSeconds: 86_400 });
    const turn = await world.turns(1, await backup());
    await world.generate({ ...SMALL, retainSeconds: YEAR.retainSeconds });
    // The holders fail after they have served the first entry, and are back for the other entries.
    const first = await turn(({ source }) => entryIdOf(source, world.file.meshId, 0, 2).then(hexlify));
    let failures = 0;
    world.onSample = (ids) => {
      if (ids.includes(first)) return;
      if (failures++ < SMALL.replicas) throw new Error("away");
    };
    expect(namesOf(await serve(turn))).to.deep.equal(["version-recovered", "retention-unconfirmed"]);
    await shards().invalidate(1, 0, 2);
    expect(lastRun(await serve(turn))).to.include({ version: 3, retainSeconds: YEAR.retainSeconds });
  });

  it("does not judge holders by another attempt at the version in force", async () => {
    const inForce = await world.generate(SMALL);
    const path = join(world.path, "shards", "1-0-1");
    await saveRun(path, { ...inForce, root: word(1), isOnLedger: false });
    await writeFile(join(path, "devices.bin"), "of the other attempt");
    expect(namesOf(await serve(await world.turns(1), 2))).to.deep.equal(["version-recovered"]);
    expect(await readRun(path)).to.deep.equal({ ...inForce, isFetched: true });
  });

  it("reports once a version whose entries are gone, and continues with the settings on the ledger", async () => {
    await world.generate(SMALL);
    const turn = await world.turns(1, await backup());
    await world.generate(YEAR);
    for (const store of world.stores) store.clear();
    expect(namesOf(await serve(turn, 2))).to.deep.equal(["version-unknown"]);
    await shards().invalidate(1, 0, 2);
    const { retainSeconds: _, ...onLedger } = YEAR;
    expect(settingsOfRun(lastRun(await serve(turn)))).to.deep.equal({
      ...onLedger,
      oneTimeKeys: 1,
      oneTimeType: KEY_TYPE.ed25519,
    });
  });

  it("lets commands and another fleet's daemon finish in the middle of its rotation", async () => {
    await world.generate(SMALL);
    await begin(2);
    await addDevice();
    let resume = (): void => undefined;
    const paused = new Promise<void>((resolve) => (resume = resolve));
    const reached = new Promise<void>((resolve) => {
      world.onDelivery = (fleetId) => (fleetId === 1 ? (resolve(), paused) : undefined);
    });
    // The delivery may time out while the commands run; the next step then continues it.
    const turn = await world.turns(1);
    const rotating = serve(turn).catch(() => []);
    await reached;
    const writing = join(world.path, "shards", "1-0-2", ".run.json.0123456789ab.tmp");
    await writeFile(writing, "");
    const commands = [
      ["revoke", "--hold", "--device", "index:1"],
      ["shards", "limit", "--device", "2", "--yes"],
      ["shards", "invalidate", "--fleet", "1", "--version", "1", "--yes"],
      ["fleet", "provision", "more", "--identity-keys", "1", "--scope", "geo:u33d"],
    ];
    const turns = await world.turns(2);
    const [other, ...outcomes] = await Promise.all([
      serve(turns, 1, { ...SMALL, fleetId: 2 }),
      ...commands.map((words) => swarmkeep([...words, "--data", world.path])),
    ]);
    expect(await readdir(join(writing, "..")), "its unfinished file stays").to.include(".run.json.0123456789ab.tmp");
    resume();
    await rotating;
    await serve(turn);
    // No committee signs lists here, of which the hold warns.
    const errors = outcomes.map(({ stderr }) => stderr.replace(/^warning: .*\(cannot-sign\)\n.*\n/, ""));
    expect(errors).to.deep.equal(["", "", "", ""]);
    expect(namesOf(other)).to.deep.equal(["rotated"]);
    expect(await world.mesh.revocations.isRevoked(1)).to.equal(true);
    expect(await shards().deviceLimit(1, 2)).to.not.equal(0n);
    expect((await shards().mapOf(1, 0, 1)).invalidated).to.equal(true);
    expect(await shards().latestVersion(1, 0)).to.equal(2n);
    expect(await readdir(join(writing, "..")), "its next turn removes it").to.not.include(".run.json.0123456789ab.tmp");
  });

  it("does not overtake a limit with a version that begins while the limit waits for its turn", async () => {
    await world.generate(SMALL);
    const overtaking = [() => world.mesh.on.networkHelpers.time.increase(10).then(() => world.generate(SMALL))];
    const until = await withLedger(world.file, (ledger) =>
      withSender(ledger.endpoint, REGISTRAR, (own) => {
        const send = async (call: Call) => (await overtaking.shift()?.(), own.send(call));
        return limitAfter({ ledger, sender: { send } as TransactionSender }, { device: 1 }, 1);
      }),
    );
    expect(await shards().deviceLimit(1, 1)).to.equal(BigInt(until));
    expect(until).to.be.above(Number((await shards().mapOf(1, 0, 2)).terms.validFrom));
  });

  it("creates one version with two daemons of a fleet, while a command has the folder's lock", async () => {
    await begin(1);
    const provisioning = await openRegistrarFolder(world.path, PASSPHRASE);
    const events = await Promise.all([1, 2].map(async () => serve(await world.turns(1), 1, SMALL)));
    await provisioning.close();
    expect(namesOf(events.flat())).to.deep.equal(["rotated"]);
  });

  it("takes turns with the account, so that no transaction replaces another", async () => {
    const { provider } = world.mesh.on;
    await provider.request({ method: "evm_setAutomine", params: [false] });
    await provider.request({ method: "evm_setIntervalMining", params: [100] });
    const turns = await Promise.all([1, 2, 3, 4].map((fleetId) => world.turns(fleetId)));
    let begin = (): void => undefined;
    const ready = new Promise<void>((resolve) => (begin = resolve));
    let waiting = turns.length;
    // Ends the other senders after a failure: they would wait for a block forever.
    const over = new AbortController();
    const receipts = await Promise.all(
      turns.map((turn, i) =>
        turn(async ({ sender }) => {
          if (--waiting === 0) begin();
          await ready;
          return sender.send({ to: REGISTRAR.address, data: `0x0${i}`, action: "send", signal: over.signal });
        }),
      ),
    ).finally(() => {
      over.abort();
      return provider.request({ method: "evm_setIntervalMining", params: [0] });
    });
    expect(new Set(receipts.map(({ transactionHash }) => transactionHash)).size).to.equal(4);
  });

  it("sends out of turn if the process whose turn it is hangs", async () => {
    const turns = await scratchFolder();
    await takeLock(turns);
    const receipt = await withLedger(world.file, async ({ endpoint }) => {
      const sender = new SharedSender({ endpoint, wallet: REGISTRAR, turns, patienceMs: 1 });
      return sender.send({ to: REGISTRAR.address, data: "0x", action: "send" }).finally(() => sender.close());
    });
    expect(receipt.gasUsed).to.equal(21_000n);
  });
});

describe("the settings of the next version", () => {
  it("have all shards as the threshold of segments, and the first threshold after a return to Shamir shares", () => {
    const segments = nextSettings(YEAR, { fleetId: 1, scheme: SCHEME.segments });
    expect(segments.threshold).to.equal(7);
    expect(nextSettings(segments, { fleetId: 1, shards: 4 }).threshold).to.equal(4);
    expect(nextSettings(segments, { fleetId: 1, scheme: SCHEME.shamir }).threshold).to.equal(3);
    expect(nextSettings(undefined, { fleetId: 1 })).to.deep.equal({ ...FIRST_SETTINGS, fleetId: 1 });
  });
});
