/**
 * A fleet with a real manifest on a chain in this process, three real holders over TLS, and one device with a chosen kind
 * of key. Only the committee is a fixture.
 */
import { generateKeyPairSync } from "node:crypto";
import { join } from "node:path";

import { getBytes, hexlify } from "ethers";
import { network } from "hardhat";

import { encodeCbor } from "../../../src/base/encoding/cbor.js";
import { type Route, startServer } from "../../../src/base/net/server.js";
import { tlsIdentity } from "../../../src/base/net/tls-identity.js";
import { writeAccountKeystore } from "../../../src/base/runtime/account-keystore.js";
import { nativeSignatures } from "../../../src/base/runtime/device-signatures.js";
import { silentLogger } from "../../../src/base/runtime/log.js";
import { writeMeshFile } from "../../../src/base/runtime/mesh-file.js";
import { LIGHT_KDF } from "../../../src/base/runtime/sealed-file.js";
import { KEY_TYPE } from "../../../src/base/statements/cose.js";
import { generateDeviceKey, softwareIdentity } from "../../../src/ca/client/provisioning/identity.js";
import { writeKeystore } from "../../../src/ca/client/provisioning/keystore.js";
import { NO_KEY } from "../../../src/ca/core/first-boot.js";
import { callerOf } from "../../../src/ca/node/published.js";
import { type MeshLedger, withLedger } from "../../../src/committee/client/ledger.js";
import { readMeshState } from "../../../src/committee/client/mesh-state.js";
import { PATH } from "../../../src/committee/core/api.js";
import type { CallerOptions, SigningStatus } from "../../../src/committee/node/published.js";
import { tlsTransport } from "../../../src/device/open.js";
import { createDeviceStore } from "../../../src/device/store.js";
import { decodeRecord, manifestOf } from "../../../src/fleet/batch-folder.js";
import { provisionBatch } from "../../../src/fleet/factory.js";
import { createRegistrarFolder, openSharedRegistrar } from "../../../src/fleet/registrar-folder.js";
import { type SealingMaster, openSealingMaster } from "../../../src/sealing/client/shard-opening.js";
import { type ReplacementOptions, replaceMaster } from "../../../src/shards/client/registrar/master-replacement.js";
import { createMaster, openMaster } from "../../../src/shards/client/registrar/shard-master.js";
import { versionInForce } from "../../../src/shards/client/registrar/shard-recovery.js";
import { generateShards } from "../../../src/shards/client/registrar/shard-runs.js";
import { type GeneratorTurn, generatorTurns, keepShards } from "../../../src/shards/client/registrar/shard-service.js";
import { nextSettings } from "../../../src/shards/client/registrar/shard-settings.js";
import { masterCode } from "../../../src/shards/core/master-approval.js";
import { signingMaster } from "../../../src/shards/keys/root-signature.js";
import { approveMaster, confirmMaster } from "../../../src/shards/node/approved-masters.js";
import { SHARD_PATH } from "../../../src/shards/core/paths.js";
import { shardMapToSign } from "../../../src/shards/core/shard-map.js";
import { deviceRoot } from "../../../src/shards/keys/derivation.js";
import { inMemory } from "../../../src/shards/keys/deterministic-aead.js";
import { ShardMapState } from "../../../src/shards/ledger/shard-map-state.js";
import { holderRoutes } from "../../../src/shards/node/holder-routes.js";
import { Holding } from "../../../src/shards/node/holding.js";
import { currentMap } from "../../../src/shards/node/map-signing.js";
import { openPackStore } from "../../../src/shards/store/pack-store.js";
import { UNHURRIED } from "../../base/net/unhurried.js";
import { scratchFolder } from "../../base/runtime/scratch.js";
import { TEST_MESH } from "../../base/runtime/test-mesh-file.js";
import { externalAad, meshId } from "../../ca/core/fixtures.js";
import { REGISTRAR } from "../../committee/client/mesh-ledger.js";
import { SCOPES, deployMesh, genesisOf, officeOf, submit } from "../../contracts/mesh.js";
import { BATCH, POLICY } from "../../contracts/shard-map-fixture.js";
import { PASSPHRASE, openTestDevice } from "../../device/device-fixture.js";
import { startTlsMesh } from "../../device/tls-mesh.js";
import { serve } from "../../ledger/support/serve.js";
import { collect, textOf } from "./sealing-world.js";

export const INDEX = 1;

export interface KindOfKey {
  readonly isFirstBoot?: boolean;
  /** A software signer stands in for the token; the keystore cannot export the key. */
  readonly isInToken?: boolean;
  readonly hasFactoryRoot?: boolean;
}

export type OwnerWorld = Awaited<ReturnType<typeof openOwnerWorld>>;

const nowSeconds = (): number => Math.floor(Date.now() / 1_000);
/** Keys are derived for the mesh of the device's fixtures. */
const ofFixtures = (ledger: MeshLedger): MeshLedger => ({ ...ledger, mesh: { ...ledger.mesh, meshId } });

export async function openOwnerWorld(kind: KindOfKey) {
  const tls = await startTlsMesh(4);
  // The chain starts in the past, so that its versions are never pending for the device.
  const mesh = await deployMesh(await network.create({ override: { initialDate: new Date(Date.now() - 600_000) } }));
  await submit(mesh, await genesisOf(mesh));
  await mesh.ceremony.install({ ...officeOf(mesh), edKey: hexlify(tls.mesh.trust.keys.ed25519) });
  const served = await serve(mesh.on.provider);
  const place = { chainId: mesh.chainId, meshId: getBytes(mesh.meshId), anchor: await mesh.anchor.getAddress() };
  const file = { ...TEST_MESH, ...place, deployedBlock: 0, rpc: [served.url], ownNode: true };
  const closers: (() => unknown)[] = [() => served.close(), () => tls.close()];

  const ledger = { finalised: { number: 0, timestamp: Infinity }, committee: tls.mesh.trust };
  const calling = { ledger, signatures: nativeSignatures, nowSeconds } as unknown as CallerOptions;
  /** Lets holders and members read the chain. */
  const follow = (): Promise<void> =>
    withLedger(file, async (read) => {
      const { projection } = await readMeshState(read, { contracts: ["shards", "groupKeys"], parts: [ShardMapState] });
      Object.assign(ledger, { projection });
      Object.assign(calling, { context: { meshId, separators: { shards: read.separator("shards") } } });
    });

  /** The members' folders of approvals, in the order of their seats. */
  const approvals = await Promise.all(tls.mesh.validators.map(() => scratchFolder()));

  /** Creates a registrar's folder with a new master, and keeps it open as a daemon does. */
  async function newOwner() {
    const path = join(await scratchFolder(), "registrar");
    const made = await createRegistrarFolder(path, PASSPHRASE, file, LIGHT_KDF);
    await createMaster(made).finally(() => made.close());
    await writeAccountKeystore(join(path, "account.json"), PASSPHRASE, REGISTRAR, LIGHT_KDF);
    const registrar = await openSharedRegistrar(path, PASSPHRASE);
    closers.push(() => registrar.close());
    await writeMeshFile(join(path, "mesh.json"), { ...file, meshId });
    const source = await openMaster(registrar);
    const turn: GeneratorTurn = (work) =>
      generatorTurns(registrar, source, 1)((own) => work({ ...own, ledger: ofFixtures(own.ledger) })).finally(follow);
    const changes = { fleetId: 1, oneTimeKeys: 2, replicas: 2 };
    const withMaster = async <T>(work: (master: SealingMaster) => Promise<T>, at = path): Promise<T> => {
      const master = await openSealingMaster(at, PASSPHRASE);
      return work(master).finally(() => master.close());
    };
    return {
      path,
      registrar,
      source,
      turn,
      withMaster,
      open: (data: Uint8Array, at?: string) => withMaster((master) => textOf(master.open([data])), at),
      generate: () =>
        turn(async (own) => generateShards(own, nextSettings((await versionInForce(own, 1))?.order, changes))),
      replace: (options?: ReplacementOptions) =>
        withLedger(file, (read) => replaceMaster(registrar, ofFixtures(read), options)),
      /** Lets operators approve the folder's present master; by default f + 1 of them. */
      async approve(seats = [3, 4], fleetId = 1): Promise<void> {
        await source.refresh();
        const code = masterCode((await signingMaster(source)).publicKey);
        for (const seat of seats) await approveMaster(approvals[seat - 1] as string, fleetId, code);
      },
      /** Runs one step of `shards run`, and returns the names of its events. */
      async step(): Promise<string[]> {
        const [stop, events] = [new AbortController(), [] as string[]];
        const clock = { now: Date.now, sleep: async () => stop.abort() };
        await keepShards(
          { turn, changes, clock, intervalSeconds: 1, onEvent: ({ event }) => events.push(event) },
          stop.signal,
        );
        return events;
      },
    };
  }

  const owner = await newOwner();
  const firstKey = generateDeviceKey(KEY_TYPE.p256);
  const listed = kind.isFirstBoot ? NO_KEY : softwareIdentity(firstKey).key;
  const rootOf = kind.hasFactoryRoot
    ? (_: unknown, index: number) => deviceRoot(owner.source, meshId, index)
    : undefined;
  const batch = await provisionBatch(join(await owner.registrar.folder.folder("batches"), "lamps"), {
    ...(kind.isFirstBoot && { firstBoot: "agent" }),
    mesh: file,
    lots: [
      {
        join: "identity-key",
        publicKeys: [0, 1, 2].map((i) =>
          i === INDEX || kind.isFirstBoot ? listed : softwareIdentity(generateDeviceKey(KEY_TYPE.ed25519)).key,
        ),
      },
    ],
    base: 0,
    deviceClass: 1,
    scope: "geo:u33d",
    lifetimeSeconds: 3_600,
    periodSeconds: 3_600,
    validators: [],
    accounts: [],
    devicePassphrase: PASSPHRASE,
    deviceCost: LIGHT_KDF,
    sealer: owner.registrar.sealer,
    shardRoot: rootOf,
  });
  const onLedger = { ...BATCH, manifestRoot: hexlify(batch.facts.manifestRoot), count: 3n };
  await mesh.fleets.connect(mesh.registrar).registerFleet(1, SCOPES, POLICY, onLedger.manifestRoot, 0, 3);
  await follow();

  /** Answers that replace those of all holders, by path. */
  const instead = new Map<string, () => Uint8Array>();
  for (const index of [0, 1, 2]) {
    const store = await openPackStore({ folder: await scratchFolder(), quota: 1 << 20 });
    const routes = holderRoutes(new Holding({ ...calling, store }), calling).map((route): Route => ({
      method: route.method,
      path: route.path,
      handle(exchange) {
        const body = instead.get(route.path)?.();
        return body === undefined ? route.handle(exchange, callerOf(calling, exchange.peer)) : { body };
      },
    }));
    routes.push({ method: "GET", path: PATH.status, handle: () => ({ body: encodeCbor(0) }) });
    const { privateKey } = generateKeyPairSync("ec", { namedCurve: "P-256" });
    const identity = await tlsIdentity(privateKey.export({ format: "der", type: "pkcs8" }));
    const server = await startServer({ port: 0, identity, routes, log: silentLogger, limits: UNHURRIED });
    closers.push(() => server.close(0));
    await mesh.shards
      .connect(mesh.registrar)
      .addHolder(onLedger, index, hexlify(identity.pin), `127.0.0.1:${server.port}`);
  }
  for (const validator of tls.mesh.validators) {
    validator.holder = async ({ path, body }) => {
      if (path.startsWith(SHARD_PATH.mapSign)) return validator.partOf(shardMapToSign(externalAad, body));
      if (path === `${SHARD_PATH.master}/1`)
        return validator.partOf(await confirmMaster(approvals[validator.seat - 1] as string, meshId, 1, body));
      return currentMap({ ...calling, signingStatus: calling.ledger as SigningStatus }, 1, INDEX + 1);
    };
  }

  /** Creates a folder of the device. The committee certifies any key for it. */
  async function newDevice(privateKey = firstKey) {
    const [secret, signer, path] = [
      { kind: "key", privateKey } as const,
      softwareIdentity(privateKey),
      await scratchFolder(),
    ];
    const token = { place: { module: "/none.so", token: "lamp", key: "swarmkeep-device" }, key: signer.key };
    const keys = {
      ...(kind.isInToken ? { secret: undefined, token } : { secret }),
      shardRoot: await rootOf?.(meshId, INDEX),
    };
    const store = await createDeviceStore(path, tls.mesh.provision(secret, {}, 0), (folder) =>
      writeKeystore(folder, PASSPHRASE, { ...keys, cost: LIGHT_KDF }),
    );
    await store.close();
    const device = await openTestDevice(tls.mesh, path, tlsTransport);
    closers.push(() => device.agent.close());
    Object.assign(device.keystore.tokenKey ?? {}, { sign: signer.sign });
    await device.agent.adoptBundle(tls.mesh.bundle);
    await device.agent.enrol();
    // From here on, the device has the proof of its real batch.
    const [records, position] = [await batch.records(), kind.isFirstBoot ? 0 : INDEX];
    const { provisioning } = device.store;
    const proof = { salt: decodeRecord(records, position).salt, path: manifestOf(records, 0, 1).path(position) };
    Object.assign(provisioning, { firstBoot: kind.isFirstBoot, enrolment: { ...provisioning.enrolment, ...proof } });
    const shards = await device.agent.shards();
    return {
      ...device,
      shards,
      open: (data: Uint8Array, offline = false) => textOf(shards.open([data], { offline })),
      async seal(text: string): Promise<Buffer> {
        let data: Buffer = Buffer.alloc(0);
        await shards.seal(inMemory(Buffer.from(text)), async (pieces) => void (data = await collect(pieces)));
        return data;
      },
    };
  }

  const close = async (): Promise<void> => {
    for (const one of closers.toReversed()) await one();
  };
  return { tls, mesh, file, onLedger, calling, instead, owner, device: await newDevice(), newOwner, newDevice, close };
}
