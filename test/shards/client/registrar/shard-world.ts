/** A registrar's folder with two fleets on a chain in this process, and three holders that store whatever they get. */
import { generateKeyPairSync } from "node:crypto";
import { join } from "node:path";

import { getBytes, hexlify } from "ethers";
import { network } from "hardhat";

import { encodeCbor } from "../../../../src/base/encoding/cbor.js";
import { type Route, type RunningServer, startServer } from "../../../../src/base/net/server.js";
import { tlsIdentity } from "../../../../src/base/net/tls-identity.js";
import {
  type RegistrarFolder,
  createRegistrarFolder,
  openSharedRegistrar,
} from "../../../../src/fleet/registrar-folder.js";
import type { Run } from "../../../../src/shards/client/registrar/shard-folder.js";
import { createMaster, openMaster } from "../../../../src/shards/client/registrar/shard-master.js";
import { versionInForce } from "../../../../src/shards/client/registrar/shard-recovery.js";
import { generateShards } from "../../../../src/shards/client/registrar/shard-runs.js";
import { type GeneratorTurn, generatorTurns } from "../../../../src/shards/client/registrar/shard-service.js";
import { type SettingsChanges, nextSettings } from "../../../../src/shards/client/registrar/shard-settings.js";
import { PATH } from "../../../../src/committee/core/api.js";
import { SHARD_PATH } from "../../../../src/shards/core/paths.js";
import {
  decodeDeliveryContent,
  decodeSampleContent,
  decodeSignedContent,
  encodeShardAnswer,
} from "../../../../src/shards/core/messages.js";
import { writeAccountKeystore } from "../../../../src/base/runtime/account-keystore.js";
import { silentLogger } from "../../../../src/base/runtime/log.js";
import type { MeshFile } from "../../../../src/base/runtime/mesh-file.js";
import { LIGHT_KDF } from "../../../../src/base/runtime/sealed-file.js";
import { PASSPHRASE } from "../../../cli/command-line.js";
import { type Mesh, SCOPES, word } from "../../../contracts/mesh.js";
import { BATCH, POLICY, withFleet } from "../../../contracts/shard-map-fixture.js";
import { serve } from "../../../ledger/support/serve.js";
import { UNHURRIED } from "../../../base/net/unhurried.js";
import { scratchFolder } from "../../../base/runtime/scratch.js";
import { TEST_MESH } from "../../../base/runtime/test-mesh-file.js";
import { REGISTRAR } from "../../../committee/client/mesh-ledger.js";

/** The first batches of fleets 1 and 2. */
export const FIRST = { ...BATCH, count: 3n };
export const SECOND = { ...BATCH, fleetId: 2n, base: 256n, count: 3n };

export interface ShardWorld {
  readonly mesh: Mesh;
  readonly file: MeshFile;
  /** The registrar's folder. */
  readonly path: string;
  /** Content of each holder by id. */
  readonly stores: readonly Map<string, Uint8Array>[];
  /** Awaited before a holder accepts a delivery. */
  onDelivery: (fleetId: number) => Promise<void> | void;
  /** Called before a holder answers a request for these ids. */
  onSample: (ids: readonly string[]) => void;
  /** Opens a registrar's folder as a daemon does, until the world is closed. */
  turns(fleetId: number, path?: string, dailyFees?: bigint): Promise<GeneratorTurn>;
  /** Creates the next version, as `shards generate` does. */
  generate(changes: SettingsChanges): Promise<Run>;
  close(): Promise<void>;
}

export async function openShardWorld(): Promise<ShardWorld> {
  const mesh = await withFleet(await network.create(), FIRST.count);
  await mesh.fleets.connect(mesh.registrar).registerFleet(1, SCOPES, POLICY, word(9), SECOND.base, SECOND.count);
  const served = await serve(mesh.on.provider);
  const place = { chainId: mesh.chainId, meshId: getBytes(mesh.meshId), anchor: await mesh.anchor.getAddress() };
  const file: MeshFile = { ...TEST_MESH, ...place, deployedBlock: 0, rpc: [served.url], ownNode: true };
  const path = join(await scratchFolder(), "registrar");
  const made = await createRegistrarFolder(path, PASSPHRASE, file, LIGHT_KDF);
  await createMaster(made);
  await made.close();
  await writeAccountKeystore(join(path, "account.json"), PASSPHRASE, REGISTRAR, LIGHT_KDF);

  const opened: RegistrarFolder[] = [];
  const servers: RunningServer[] = [];
  const world: ShardWorld = {
    mesh,
    file,
    path,
    stores: [new Map(), new Map(), new Map()],
    onDelivery: () => undefined,
    onSample: () => undefined,
    async turns(fleetId, at = path, dailyFees) {
      const registrar = await openSharedRegistrar(at, PASSPHRASE);
      opened.push(registrar);
      const limits = dailyFees === undefined ? undefined : { dailyFees };
      return generatorTurns(registrar, await openMaster(registrar), fleetId, undefined, limits);
    },
    async generate(changes) {
      const turn = await world.turns(changes.fleetId);
      return turn(async (generator) =>
        generateShards(generator, nextSettings((await versionInForce(generator, changes.fleetId))?.order, changes)),
      );
    },
    async close() {
      for (const registrar of opened) await registrar.close();
      for (const server of servers) await server.close(0);
      await served.close();
    },
  };
  for (const store of world.stores) {
    const { privateKey } = generateKeyPairSync("ec", { namedCurve: "P-256" });
    const identity = await tlsIdentity(privateKey.export({ format: "der", type: "pkcs8" }));
    const server = await startServer({
      port: 0,
      identity,
      routes: routesOf(world, store),
      log: silentLogger,
      limits: UNHURRIED,
    });
    servers.push(server);
    for (const batch of [FIRST, SECOND]) {
      const index = batch.base + BigInt(servers.length - 1);
      await mesh.shards
        .connect(mesh.registrar)
        .addHolder(batch, index, hexlify(identity.pin), `127.0.0.1:${server.port}`);
    }
  }
  return world;
}

function routesOf(world: ShardWorld, store: Map<string, Uint8Array>): Route[] {
  return [
    { method: "GET", path: PATH.status, handle: () => ({ body: encodeCbor(0) }) },
    {
      method: "POST",
      path: SHARD_PATH.delivery,
      async handle({ body }) {
        const { fleetId, shards } = decodeDeliveryContent(decodeSignedContent(body).content);
        await world.onDelivery(fleetId);
        for (const { id, bytes } of shards) store.set(hexlify(id), bytes);
        return { body: encodeCbor(shards.length) };
      },
    },
    {
      method: "POST",
      path: SHARD_PATH.sample,
      handle({ body }) {
        const ids = decodeSampleContent(decodeSignedContent(body).content).ids.map((id) => hexlify(id));
        world.onSample(ids);
        const shards = ids.map((id) => store.get(id) ?? null);
        return { body: encodeShardAnswer({ shards, count: store.size, bytes: 0 }) };
      },
    },
  ];
}
