/** A registrar that generates versions on a chain in this process, and one of its devices, which gets them over TLS. */
import { cp } from "node:fs/promises";
import { join } from "node:path";

import { getBytes, hexlify } from "ethers";

import {
  type ShardMapTerms,
  decodeHolders,
  encodeHolders,
  shardMapPayload,
  shardMapToSign,
} from "../../../src/shards/core/shard-map.js";
import { tlsTransport } from "../../../src/device/open.js";
import type { SealOptions, SealedVersion } from "../../../src/sealing/client/sealing.js";
import type { SealingShards } from "../../../src/device/sealing.js";
import { type Run, readRun, runFolder, saveRun } from "../../../src/shards/client/registrar/shard-folder.js";
import { type SealingMaster, openSealingMaster } from "../../../src/sealing/client/shard-opening.js";
import { versionInForce } from "../../../src/shards/client/registrar/shard-recovery.js";
import type { RetentionEnding } from "../../../src/shards/client/registrar/erasure-notices.js";
import { type Generator, generateShards } from "../../../src/shards/client/registrar/shard-runs.js";
import { nextSettings } from "../../../src/shards/client/registrar/shard-settings.js";
import { SHARD_PATH } from "../../../src/shards/core/paths.js";
import { type Exclusion, excluded } from "../../../src/shards/core/exclusion.js";
import { decodeShardRequest, encodeShardAnswer } from "../../../src/shards/core/messages.js";
import { writeMeshFile } from "../../../src/base/runtime/mesh-file.js";
import { deviceRoot } from "../../../src/shards/keys/derivation.js";
import { inMemory } from "../../../src/shards/keys/deterministic-aead.js";
import type { OpenedData } from "../../../src/sealing/keys/sealed-data.js";
import { externalAad, meshId } from "../../ca/core/fixtures.js";
import { PASSPHRASE } from "../../cli/command-line.js";
import { type ShardWorld, openShardWorld } from "../../shards/client/registrar/shard-world.js";
import { scratchFolder } from "../../base/runtime/scratch.js";
import { type TestDevice, makeDevice, openTestDevice } from "../../device/device-fixture.js";
import { startTlsMesh } from "../../device/tls-mesh.js";

const INDEX = 1;
export const DAY = 86_400;

export interface SealingWorld {
  readonly index: number;
  readonly holders: ShardWorld;
  /** The registrar's folder. */
  readonly registrar: string;
  readonly warnings: RetentionEnding[];
  device: TestDevice;
  shards: SealingShards;
  /** Reported by all members. */
  exclusion: Exclusion | undefined;
  generate(changes?: { readonly retainSeconds?: number }): Promise<Run>;
  /** Generates a version without opening keys, as the releases did. */
  generateBare(): Promise<Run>;
  withGenerator<T>(work: (generator: Generator) => Promise<T>): Promise<T>;
  withMaster<T>(work: (master: SealingMaster) => Promise<T>, folder?: string): Promise<T>;
  /** Copies the registrar's folder. */
  backUp(): Promise<string>;
  seal(text: string, options?: SealOptions): Promise<SealedVersion & { readonly data: Buffer }>;
  /** Moves the time of the chain; the device's follows in `at`. */
  passOnChain(seconds: number): Promise<void>;
  /** Runs `work` with the device's clock at a time in seconds. */
  at<T>(time: number, work: () => Promise<T>): Promise<T>;
  /** Gives the device a new folder, as from its delivery. */
  replaceDevice(): Promise<void>;
  /** Closes the device for `work`, so that a command can open its folder. */
  whileClosed<T>(work: () => Promise<T>): Promise<T>;
  close(): Promise<void>;
}

export async function textOf(opening: Promise<OpenedData>): Promise<string> {
  return (await collect((await opening).pieces)).toString();
}

export async function collect(pieces: AsyncIterable<Uint8Array>): Promise<Buffer> {
  const all: Uint8Array[] = [];
  for await (const piece of pieces) all.push(piece);
  return Buffer.concat(all);
}

export async function openSealingWorld(): Promise<SealingWorld> {
  const [holders, tls] = await Promise.all([openShardWorld(), startTlsMesh(4)]);
  const turn = await holders.turns(1);
  // The keys are derived for the mesh of the device's fixtures.
  await writeMeshFile(join(holders.path, "mesh.json"), { ...holders.file, meshId });
  const withGenerator: SealingWorld["withGenerator"] = (work) =>
    turn((own) => work({ ...own, ledger: { ...own.ledger, mesh: { ...own.ledger.mesh, meshId } } }));
  const shardRoot = await withGenerator(({ source }) => deviceRoot(source, meshId, INDEX));
  const pins = decodeHolders(
    encodeHolders(tls.mesh.validators.map(({ pin, endpoint }) => ({ tlsPin: pin, endpoint }))),
  );
  let terms: ShardMapTerms | undefined;

  for (const validator of tls.mesh.validators) {
    validator.holder = async ({ path, body }) => {
      if (path.startsWith(SHARD_PATH.mapSign)) {
        if (world.exclusion !== undefined) throw excluded(INDEX, world.exclusion);
        return validator.partOf(shardMapToSign(externalAad, body));
      }
      if (path !== SHARD_PATH.shards) return shardMapPayload(terms as ShardMapTerms);
      const find = (id: Uint8Array) => holders.stores.map((store) => store.get(hexlify(id))).find(Boolean) ?? null;
      return encodeShardAnswer({ shards: decodeShardRequest(body).map(find), count: 0, bytes: 0 });
    };
  }

  const open = async (path: string): Promise<Pick<SealingWorld, "device" | "shards">> => {
    const device = await openTestDevice(tls.mesh, path, tlsTransport);
    return { device, shards: await device.agent.shards() };
  };
  const enrolled = async (): Promise<Pick<SealingWorld, "device" | "shards">> => {
    const made = await makeDevice(tls.mesh, { shardRoot, base: 0 });
    await made.agent.close();
    const opened = await open(made.path);
    await opened.device.agent.adoptBundle(tls.mesh.bundle);
    await opened.device.agent.enrol();
    return opened;
  };

  const generate: SealingWorld["generate"] = async (changes = {}) => {
    const run = await withGenerator(async (generator) => {
      const inForce = await versionInForce(generator, 1);
      const order = nextSettings(inForce?.order, { fleetId: 1, oneTimeKeys: 2, replicas: 2, ...changes });
      return generateShards(generator, order, (ending) => world.warnings.push(ending));
    });
    // The chain's time is not that of the device's certificates.
    const validFrom = Math.floor(tls.mesh.clock.now() / 1000) - 1;
    const times = { validFrom, validUntil: validFrom + run.validSeconds, rotationSeconds: 1 };
    terms = { ...run, ...times, generation: 1, root: getBytes(run.root), holders: pins };
    return run;
  };

  const world: SealingWorld = {
    index: INDEX,
    holders,
    registrar: holders.path,
    warnings: [],
    exclusion: undefined,
    ...(await enrolled()),
    generate,
    async generateBare() {
      holders.onDelivery = () => Promise.reject(new Error("interrupted"));
      await generate().catch(() => undefined);
      holders.onDelivery = () => undefined;
      const name = { fleetId: 1, subject: 0, version: (terms?.version ?? 0) + 1 };
      const path = runFolder(join(holders.path, "shards"), name);
      await saveRun(path, { ...((await readRun(path)) as Run), retainSeconds: undefined });
      return generate();
    },
    withGenerator,
    async withMaster(work, folder = holders.path) {
      const master = await openSealingMaster(folder, PASSPHRASE);
      return work(master).finally(() => master.close());
    },
    async backUp() {
      const copy = join(await scratchFolder(), "registrar");
      await cp(holders.path, copy, { recursive: true });
      return copy;
    },
    async seal(text, options) {
      let data: Buffer = Buffer.alloc(0);
      const write = async (pieces: AsyncIterable<Uint8Array>): Promise<void> => void (data = await collect(pieces));
      return { ...(await world.shards.seal(inMemory(Buffer.from(text)), write, options)), data };
    },
    passOnChain: async (seconds) => holders.mesh.on.networkHelpers.mine(seconds / 12 + 1, { interval: 12 }),
    async at(time, work) {
      const { clock } = tls.mesh;
      const { now } = clock;
      clock.now = () => 1_000 * time;
      return work().finally(() => (clock.now = now));
    },
    async replaceDevice() {
      await world.device.agent.close();
      Object.assign(world, await enrolled());
    },
    async whileClosed(work) {
      await world.device.agent.close();
      return work().finally(async () => Object.assign(world, await open(world.device.path)));
    },
    async close() {
      await world.device.agent.close();
      await tls.close();
      await holders.close();
    },
  };
  return world;
}
