/**
 * A device and its holders over TLS: shards are delivered only to their device, while the map is in force and the
 * device is not revoked. The device uses its key once more offline, and never uses a key twice.
 */
import { readFile, readdir, writeFile } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";
import { Wallet, getBytes, hexlify } from "ethers";

import { decodeHolders, encodeHolders, shardMapPayload, shardMapToSign } from "../../../src/shards/core/shard-map.js";
import { decodeDeviceCertificate } from "../../../src/ca/core/x509/x509-leaf.js";
import type { Transport } from "../../../src/device/mesh/transport.js";
import { tlsTransport } from "../../../src/device/open.js";
import type { SealingShards } from "../../../src/device/sealing.js";
import { sealDeviceKeys } from "../../../src/sealing/keys/device-keys.js";
import { RevocationBitmap, type RevocationWord } from "../../../src/ledger/bitmap.js";
import type { Projection } from "../../../src/ledger/projection.js";
import { ShardMapState, type ShardEvent } from "../../../src/shards/ledger/shard-map-state.js";
import { SHARD_PATH } from "../../../src/shards/core/paths.js";
import {
  contentHash,
  decodeShardAnswer,
  deliveryContent,
  encodeShardRequest,
  encodeShardAnswer,
  encodeSignedContent,
  sampleContent,
} from "../../../src/shards/core/messages.js";
import { excluded } from "../../../src/shards/core/exclusion.js";
import { deviceRevoked } from "../../../src/base/statements/errors.js";
import { hmac } from "../../../src/base/runtime/kdf.js";
import { type KeySource, deviceRoot, nextChain } from "../../../src/shards/keys/derivation.js";
import { inMemory, memoryBudget, open, seal } from "../../../src/shards/keys/deterministic-aead.js";
import {
  EntryTree,
  decodeEntry,
  decodePlacedEntry,
  encodePlacedEntry,
  entryLeaf,
} from "../../../src/shards/keys/entry.js";
import { generateDevice } from "../../../src/shards/keys/generate.js";
import { messageDigest, verifyOnce } from "../../../src/shards/keys/one-time-keys.js";
import { holdersOf } from "../../../src/shards/keys/placement.js";
import { sealRoot, sealedRootId } from "../../../src/shards/keys/sealed-root.js";
import { SCHEME } from "../../../src/shards/keys/splitting.js";
import { KEY_TYPE, REVOCATION_REASON } from "../../../src/base/statements/cose.js";
import { statementDigest } from "../../../src/base/statements/eip712.js";
import { openPackStore } from "../../../src/shards/store/pack-store.js";
import type { ShardStore } from "../../../src/shards/store/shard-store.js";
import type { CertifiedDevice } from "../../../src/committee/node/network/caller.js";
import { Holding } from "../../../src/shards/node/holding.js";
import { askingDevice, mapForSubject, signMap } from "../../../src/shards/node/map-signing.js";
import { meshContext } from "../../../src/committee/node/mesh-context.js";
import type { SigningStatus } from "../../../src/committee/node/signing-status.js";
import { externalAad, meshId } from "../../ca/core/fixtures.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { addresses } from "../../committee/node/addresses.js";
import { type TestDevice, expectFailure, makeDevice, openTestDevice } from "../device-fixture.js";
import { collect, textOf } from "../../sealing/client/sealing-world.js";
import { type TlsMesh, startTlsMesh } from "../tls-mesh.js";

const [FLEET, BASE, COUNT, REPLICAS] = [1, 256, 3, 2];
const INDEX = BASE + 1;
const HOUR = 3_600;
const context = meshContext(meshId, 31337n, addresses);
const registrar = Wallet.createRandom();
const source: KeySource = { mac: (message) => hmac(new Uint8Array(32).fill(5), message), close: () => undefined };
const sharing = { scheme: SCHEME.shamir, threshold: 2, shards: 3 } as const;
const now = (): number => Math.floor(Date.now() / 1000);
const place = (version: number) => ({ fleetId: FLEET, subject: 0, version });

describe("a device and the holders of its shards", () => {
  let tls: TlsMesh;
  let device: TestDevice;
  let shards: SealingShards;
  let book: ShardMapState;
  let bitmap: RevocationBitmap;
  let holdings: Map<number, { holding: Holding; store: ShardStore }>;

  /** Paths of the device's requests, with or without a response. */
  const asked: string[] = [];
  const noting: Transport = (...to) => {
    const client = tlsTransport(...to);
    const request: typeof client.request = (one) => {
      asked.push(one.path);
      return client.request(one);
    };
    return { request, close: () => client.close() };
  };

  const signingStatus = (): SigningStatus =>
    ({
      projection: {
        stateOf: () => book,
        bitmap,
        office: { generation: BigInt(tls.mesh.trust.generation) },
        fleets: new Map([[BigInt(FLEET), { registrar: registrar.address }]]),
        batchOf: (index: bigint) =>
          index >= BigInt(BASE) && index < BigInt(BASE + COUNT) ? { fleetId: BigInt(FLEET) } : undefined,
      } as unknown as Projection,
    }) as SigningStatus;
  const options = () => ({ context, signingStatus: signingStatus(), nowSeconds: now });
  const holdersNow = () => {
    const listed = tls.mesh.validators.map(({ pin, endpoint }) => ({ tlsPin: pin, endpoint }));
    return decodeHolders(encodeHolders(listed));
  };
  const signed = (
    content: Uint8Array,
    { by = registrar as { signingKey: Wallet["signingKey"] }, expiry = now() + 60 } = {},
  ) => {
    const values = { fleetId: FLEET, contentHash: contentHash(content), expiry };
    const digest = statementDigest(context.separators.shards, "ShardDelivery", values);
    return encodeSignedContent({ content, expiry, signature: getBytes(by.signingKey.sign(digest).serialized) });
  };
  const holdingOf = (pin: Uint8Array): Holding => {
    const { seat } = tls.mesh.validators.find((one) => Buffer.compare(one.pin, pin) === 0) as { seat: number };
    return holdings.get(seat)?.holding as Holding;
  };

  /** Creates an enrolled device with the data from its factory. */
  async function bring(shardRoot: Uint8Array | undefined): Promise<void> {
    const made = await makeDevice(tls.mesh, shardRoot && { shardRoot });
    await made.agent.close();
    device = await openTestDevice(tls.mesh, made.path, noting);
    await device.agent.adoptBundle(tls.mesh.bundle);
    await device.agent.enrol();
    shards = await device.agent.shards();
  }

  /** Creates a version, delivers it and registers it on the ledger. */
  async function rotate(
    version: number,
    terms: { readonly validFrom?: number; readonly rootRow?: (at: number) => Promise<Uint8Array> } = {},
    master: KeySource = source,
  ): Promise<void> {
    const holders = holdersNow();
    let chain: Uint8Array = await nextChain(source, meshId, 1);
    for (let period = 2; period <= version; period++) chain = await nextChain(source, meshId, period, chain);
    const oneTime = { count: 2, type: KEY_TYPE.p256 };
    const made = [];
    for (let i = 0; i < COUNT; i++) {
      const generation = { source: master, chain, sharing, oneTime };
      made.push(await generateDevice({ meshId, device: BASE + i, version }, generation));
    }
    const tree = new EntryTree(Buffer.concat(made.map(({ entry }) => entryLeaf(entry))));
    for (const [position, { device: index, entry, entryId, shards: own }] of made.entries()) {
      const placed = encodePlacedEntry({ entry, position, count: COUNT, path: tree.path(position) });
      for (const row of [...own, { id: entryId, bytes: placed }]) {
        for (const { tlsPin } of holdersOf(row.id, holders, REPLICAS)) {
          const content = deliveryContent({ ...place(version), shards: [{ ...row, device: index }] });
          await holdingOf(tlsPin).take(signed(content));
        }
      }
    }
    const { rootRow } = terms;
    const id = sealedRootId({ meshId, device: INDEX, version });
    for (const [at, { tlsPin }] of rootRow === undefined ? [] : holdersOf(id, holders, REPLICAS).entries()) {
      const row = { id, device: INDEX, bytes: (await rootRow?.(at)) as Uint8Array };
      await holdingOf(tlsPin).take(signed(deliveryContent({ ...place(version), shards: [row] })));
    }
    const validFrom = terms.validFrom ?? now() - 10;
    const map = {
      version,
      scheme: sharing.scheme,
      threshold: sharing.threshold,
      shards: sharing.shards,
      replicas: REPLICAS,
      validFrom,
      validUntil: validFrom + HOUR,
      graceSeconds: 60,
      rotationSeconds: 1,
      root: hexlify(tree.root()),
    };
    tell("MapRotated", { subject: 0n, terms: map, holders: hexlify(encodeHolders(holders)) });
  }

  /** Applies an event of the ledger at all members. */
  function tell(name: ShardEvent["name"], args: object): void {
    book.apply({ contract: "shards", name, args: { fleetId: BigInt(FLEET), ...args } } as unknown as ShardEvent);
  }

  beforeEach(async () => {
    tls = await startTlsMesh(4);
    book = new ShardMapState();
    bitmap = new RevocationBitmap();
    holdings = new Map();
    for (const validator of tls.mesh.validators) {
      const store = await openPackStore({ folder: await scratchFolder(), quota: 1 << 20 });
      const holding = new Holding({ ...options(), ledger: signingStatus(), store });
      holdings.set(validator.seat, { holding, store });
      validator.holder = async ({ path, body, certificate }) => {
        if (path.startsWith(SHARD_PATH.mapSign)) {
          const part = { seat: 0, partial: new Uint8Array(), evidence: new Uint8Array() };
          const signer = { partial: () => part };
          const inOffice = () => ({ signer, projection: signingStatus().projection });
          const maps = { prove: async () => undefined };
          await signMap(
            { ...options(), maps, signingStatus: { ...signingStatus(), inOffice } as unknown as SigningStatus },
            body,
            askingDevice(new Map(new URLSearchParams(path.split("?")[1]))),
          );
          return validator.partOf(shardMapToSign(externalAad, body));
        }
        if (path !== SHARD_PATH.shards)
          return mapForSubject(options(), ...(path.split("/").slice(-2).map(Number) as [number, number]));
        const { index, scope } = decodeDeviceCertificate(certificate as Uint8Array);
        if (tls.mesh.revoked.has(index)) throw deviceRevoked(index);
        const caller: CertifiedDevice = { kind: "device", by: "certificate", index, scope };
        return encodeShardAnswer(await holding.give(body, caller));
      };
    }
    await bring(await deviceRoot(source, meshId, INDEX));
  });
  afterEach(async () => {
    await device.agent.close();
    await tls.close();
    for (const { store } of holdings.values()) await store.close();
  });
  after(removeScratchFolders);

  const seed = (offline = false): Promise<string> =>
    shards.withSeed((rebuilt) => Buffer.from(rebuilt).toString("hex"), { offline });
  const idsOf = async (): Promise<Uint8Array[]> => shards.withSeed((_, { entry }) => entry.shards.map(({ id }) => id));

  it("reconstructs its key, also offline and with one holder of each shard unavailable", async () => {
    await rotate(1);
    const first = await seed();
    expect(await seed(true)).to.equal(first);
    await tls.servers[0]?.close(0);
    await writeFile(join(device.path, "shards.cbor"), "damaged");
    expect(await seed()).to.equal(first);
  });

  it("requests once if no holder responds, and continues with the stored map and shards", async () => {
    await rotate(1);
    const first = await seed();
    await Promise.all(tls.servers.map((server) => server.close(0)));
    asked.length = 0;
    expect(await seed()).to.equal(first);
    expect(asked.filter((path) => path.startsWith(SHARD_PATH.map))).to.have.length(tls.servers.length);
  });

  it("uses the next version, and never an older one", async () => {
    await rotate(1);
    const first = await seed();
    const old = await readFile(join(device.path, "shard-map.cbor"));
    await rotate(2);
    expect(await seed()).to.not.equal(first);
    const newest = book;
    book = new ShardMapState();
    await rotate(1);
    await expectFailure(seed(), "map-mismatch");
    book = newest;
    await writeFile(join(device.path, "shard-map.cbor"), old.subarray(0, -1));
    await expectFailure(seed(true), "malformed");
  });

  it("requests its map again if the stored one is no longer valid, and accepts no older version", async () => {
    await rotate(1);
    const first = await seed();
    await rotate(2);
    const second = await seed();
    const path = join(device.path, "shard-map.cbor");
    const kept = await readFile(path);
    // Has the effect of replaced keys: the map has a signature, but not by the current keys.
    kept[kept.length - 1] = (kept.at(-1) as number) ^ 1;
    await writeFile(path, kept);
    await expectFailure(seed(true), "bad-signature");
    // Invalid stored data does not prevent the request for a map either.
    for (const [damaged, code] of [
      [Buffer.from("damaged"), "malformed"],
      [Buffer.from((await device.store.certificate()) as Uint8Array), "wrong-kind"],
    ] as const) {
      await writeFile(path, damaged);
      await expectFailure(seed(true), code);
      expect(await seed()).to.equal(second);
    }
    await writeFile(path, kept);
    const newest = book;
    book = new ShardMapState();
    await rotate(1);
    await expectFailure(seed(), "map-mismatch");
    book = newest;
    expect(await seed()).to.equal(second);
    expect(second).to.not.equal(first);
    expect(await seed(true)).to.equal(second);
  });

  it("refuses a map that is not yet or no longer valid, and one that was invalidated", async () => {
    await expectFailure(seed(), "no-shard-map");
    await rotate(1, { validFrom: now() + 500 });
    await expectFailure(seed(), "no-shard-map");
    await rotate(2);
    await seed();
    tell("MapInvalidated", { subject: 0n, version: 2n });
    await expectFailure(seed(), "no-shard-map");
  });

  it("gets nothing once it is revoked or excluded, and never another device's shards", async () => {
    await rotate(1);
    const ids = await idsOf();
    const stranger: CertifiedDevice = { kind: "device", by: "certificate", index: BASE, scope: "geo:u33d" };
    for (const { holding } of holdings.values()) {
      expect((await holding.give(encodeShardRequest(ids), stranger)).shards.every((one) => one === null)).to.equal(
        true,
      );
    }
    await writeFile(join(device.path, "shards.cbor"), "damaged");
    tell("ScopeLimited", { scope: "geo:u33", until: BigInt(now() - 5) });
    await expectFailure(seed(), "map-limited");
    await rotate(2, { validFrom: now() - 1 });
    await seed();
    await writeFile(join(device.path, "shards.cbor"), "damaged");
    tls.mesh.revoked.add(INDEX);
    const told = await expectFailure(seed(), "revoked");
    expect(told).to.have.property("advice").that.contains("permanent");
  });

  /** Word 1, bit 1: the device. */
  const ENTRIES = `0x00000001${"2".padStart(64, "0")}`;
  const list = (to: Partial<RevocationWord>): void => bitmap.change(1, ENTRIES, (was) => ({ ...was, ...to }));
  const DIGEST = new Uint8Array(64);
  const hasShards = async (): Promise<boolean> => (await readdir(device.path)).includes("shards.cbor");

  it("stops and erases its stored shards once it is revoked, also with a member away, and stays stopped offline", async () => {
    await rotate(1);
    const { entry } = (await shards.signOnce(DIGEST)).signature;
    expect(decodeEntry(decodePlacedEntry(entry as Uint8Array).entry)).to.include({ device: INDEX, version: 1 });
    list({ revoked: 2n });
    await tls.servers[0]?.close(0);
    await expectFailure(shards.signOnce(DIGEST), "revoked");
    expect(await hasShards()).to.equal(false);
    await expectFailure(seed(true), "revoked");
  });

  it("learns of a limit and a revocation although the member that names the map lies about it", async () => {
    await rotate(1, { validFrom: now() - 100 });
    await seed();
    const wrong = shardMapPayload({ ...(await shards.map()), version: 9 });
    // Whichever member is asked for the map answers as the dishonest one would.
    for (const validator of tls.mesh.validators) {
      const honest = validator.holder as NonNullable<typeof validator.holder>;
      validator.holder = async (request) => (request.path.endsWith(`/${INDEX + 1}`) ? wrong : honest(request));
    }
    tell("DeviceLimited", { index: BigInt(INDEX), until: BigInt(now() - 80) });
    await expectFailure(seed(), "map-limited");
    list({ revoked: 2n });
    await expectFailure(seed(), "revoked");
    expect(await hasShards()).to.equal(false);
  });

  for (const [name, learn] of [
    ["a renewal", () => expectFailure(device.agent.renew(), "revoked")],
    ["a proof", () => expectFailure(device.agent.drlProof(), "revoked")],
  ] as const) {
    it(`erases its shards when ${name} shows that it is revoked`, async () => {
      await rotate(1);
      await seed();
      list({ revoked: 2n });
      tls.mesh.revoked.add(INDEX);
      await learn();
      expect(await hasShards()).to.equal(false);
    });
  }

  it("erases its shards when it revokes itself, and stops before members have read that", async () => {
    await rotate(1);
    await seed();
    await device.agent.revoke(REVOCATION_REASON.cessationOfOperation);
    expect(await hasShards()).to.equal(false);
    await expectFailure(seed(), "revoked");
  });

  it("signs with no one-time key of a version from before its folder was restored", async () => {
    await rotate(1, { validFrom: now() - 100 });
    await shards.signOnce(DIGEST);
    await writeFile(join(device.path, "restored.json"), JSON.stringify({ restoredAt: now() - 50 }));
    await expectFailure(shards.signOnce(DIGEST), "budget-spent");
    await rotate(2, { validFrom: now() - 6 });
    expect((await shards.signOnce(DIGEST)).signature.index).to.equal(0);
  });

  it("stops while it is held, erases nothing, and continues with its next key after the release", async () => {
    await rotate(1);
    const first = await seed();
    await shards.signOnce(DIGEST);
    list({ held: 2n });
    // One member cannot turn the hold into a revocation.
    tls.mesh.validator(1).holder = () => Promise.reject(excluded(INDEX, "revoked"));
    await expectFailure(shards.signOnce(DIGEST), "revoked");
    await expectFailure(seed(true), "revoked");
    list({ held: 0n });
    bitmap.changeUnattested(1, ENTRIES, true);
    await expectFailure(seed(), "on-hold");
    expect(await hasShards()).to.equal(true);
    bitmap.changeUnattested(1, ENTRIES, false);
    for (const { store } of holdings.values()) await store.drop("1-0-1");
    expect(await seed()).to.equal(first);
    expect((await shards.signOnce(DIGEST, { offline: true })).signature.index).to.equal(1);
  });

  it("stops with stored shards when it or its scope is limited, until the next version", async () => {
    await rotate(1, { validFrom: now() - 100 });
    await seed();
    tell("ScopeLimited", { scope: "geo:v", until: BigInt(now() - 5) });
    await seed();
    tell("DeviceLimited", { index: BigInt(INDEX), until: BigInt(now() - 80) });
    await expectFailure(shards.signOnce(DIGEST), "map-limited");
    await expectFailure(seed(true), "map-limited");
    tell("DeviceLimited", { index: BigInt(INDEX), until: BigInt(now() + 3_600) });
    await expectFailure(seed(), "map-limited");
    await rotate(2, { validFrom: now() - 6 });
    await seed();
    tell("ScopeLimited", { scope: "geo:u33", until: BigInt(now() - 1) });
    await expectFailure(shards.signOnce(DIGEST), "map-limited");
    tell("ScopeLimited", { scope: "geo:u33", until: BigInt(now() + 3_600) });
    await expectFailure(seed(), "map-limited");
  });

  it("without a root from the factory gets it with its first shards, sealed to its identity key, despite a dishonest holder", async () => {
    await device.agent.close();
    await bring(undefined);
    const { key } = device.keystore.identity;
    const evil: KeySource = { ...source, mac: (message) => hmac(new Uint8Array(32), message) };
    const sealedBy = (by: KeySource, version: number) => sealRoot(by, key, { meshId, device: INDEX, version });
    await rotate(1);
    await expectFailure(seed(true), "no-shard-root");
    await expectFailure(seed(), "no-shard-root");
    await rotate(2, { rootRow: () => sealedBy(evil, 2) });
    await expectFailure(seed(), "no-shard-root");
    expect(await device.keystore.shardRoot?.()).to.equal(undefined);
    await rotate(3, { rootRow: (at) => sealedBy(at === 0 ? evil : source, 3) });
    const first = await seed();
    expect(await device.keystore.shardRoot?.()).to.deep.equal(Uint8Array.from(await deviceRoot(source, meshId, INDEX)));
    await device.agent.close();
    device = await openTestDevice(tls.mesh, device.path, noting);
    shards = await device.agent.shards();
    expect(await seed(true)).to.equal(first);
    // Afterwards it behaves like every other device.
    await rotate(4);
    expect(await seed()).to.not.equal(first);
  });

  it("keeps its root if holders withhold its shards and offer another root with shards of their own", async () => {
    const evil: KeySource = { ...source, mac: (message) => hmac(new Uint8Array(32), message) };
    const rootRow = () => sealRoot(evil, device.keystore.identity.key, { meshId, device: INDEX, version: 1 });
    await rotate(1);
    const real = book;
    for (const { store } of holdings.values()) await store.drop("1-0-1");
    book = new ShardMapState();
    await rotate(1, { rootRow }, evil);
    book = real;
    await expectFailure(seed(), "too-few-shards");
    expect(await device.keystore.shardRoot?.()).to.deep.equal(Uint8Array.from(await deviceRoot(source, meshId, INDEX)));
  });

  it("without a root from the factory gets an error if it is revoked", async () => {
    await device.agent.close();
    await bring(undefined);
    const { key } = device.keystore.identity;
    await rotate(1, { rootRow: () => sealRoot(source, key, { meshId, device: INDEX, version: 1 }) });
    tls.mesh.revoked.add(INDEX);
    await expectFailure(seed(), "revoked");
  });

  describe("after a theft of the group keys", () => {
    const thief: KeySource = { ...source, mac: (message) => hmac(new Uint8Array(32), message) };
    const rootOf = async (master: KeySource) => Uint8Array.from(await deviceRoot(master, meshId, INDEX));
    const rotateWithRoot = (version: number, master: KeySource): Promise<void> => {
      const rootRow = () => sealRoot(master, device.keystore.identity.key, { meshId, device: INDEX, version });
      return rotate(version, { rootRow }, master);
    };
    const keysFrom = async (master: KeySource) => sealDeviceKeys(await rootOf(master), []);

    async function recover(): Promise<void> {
      const fingerprint = await tls.mesh.recover();
      await device.agent.adoptBundle(tls.mesh.bundle, fingerprint);
      await device.agent.enrol();
    }

    beforeEach(async () => {
      await device.agent.close();
      await bring(undefined);
    });

    it("replaces a thief's shard root by the one that its registrar's key file confirms", async () => {
      for (const version of [1, 2]) await rotateWithRoot(version, thief);
      await shards.signOnce(DIGEST);
      const used = Object.fromEntries(Array.from({ length: 64 }, (_, i) => [2 + i, 2]));
      await writeFile(join(device.path, "one-time.json"), JSON.stringify(used));
      book = new ShardMapState();
      await recover();
      await expectFailure(seed(true), "no-shard-map");
      for (const { store } of holdings.values()) await store.drop("1-0-1");
      await rotateWithRoot(1, source);
      await expectFailure(seed(), "master-not-approved");
      await shards.restoreKeys(await keysFrom(source));
      expect(await device.keystore.shardRoot?.()).to.deep.equal(await rootOf(source));
      expect((await shards.signOnce(DIGEST)).signature.index).to.equal(0);
    });

    it("keeps its real shard root, data and counters although a thief's version outlasts the recovery", async () => {
      await rotateWithRoot(1, source);
      await shards.signOnce(DIGEST);
      let data: Buffer = Buffer.alloc(0);
      await shards.seal(inMemory(Buffer.from("data")), async (pieces) => void (data = await collect(pieces)));
      await rotateWithRoot(2, thief);
      await recover();
      await expectFailure(seed(), "master-not-approved");
      await shards.restoreKeys(await keysFrom(source));
      await expectFailure(shards.restoreKeys(await sealDeviceKeys(new Uint8Array(32), [])), "not-own-keys");
      expect(await device.keystore.shardRoot?.()).to.deep.equal(await rootOf(source));
      expect(await textOf(shards.open([data]))).to.equal("data");
      expect(JSON.parse(await readFile(join(device.path, "one-time.json"), "utf8"))).to.deep.equal({ 1: 1 });
    });

    it("continues the counters of a root to which it returns", async () => {
      await rotateWithRoot(1, source);
      await shards.signOnce(DIGEST);
      await rotateWithRoot(2, thief);
      await shards.restoreKeys(await keysFrom(thief));
      await shards.signOnce(DIGEST);
      tell("MapInvalidated", { subject: 0n, version: 2n });
      await recover();
      await shards.restoreKeys(await keysFrom(source));
      expect((await shards.signOnce(DIGEST)).signature.index).to.equal(1);
    });

    it("forgets a thief's shard version and false report of a revocation at a recovery", async () => {
      await rotateWithRoot(1, source);
      await seed();
      await rotateWithRoot(2, thief);
      await shards.map();
      list({ revoked: 2n });
      await expectFailure(seed(), "revoked");
      [book, bitmap] = [new ShardMapState(), new RevocationBitmap()];
      await rotateWithRoot(1, source);
      await recover();
      expect(await shards.withSeed((_, { terms }) => terms.version)).to.equal(1);
    });
  });

  it("signs with no key of a version whose counter it has dropped", async () => {
    await rotate(1);
    const later = Object.fromEntries(Array.from({ length: 64 }, (_, i) => [3 + i, 1]));
    await writeFile(join(device.path, "one-time.json"), JSON.stringify(later));
    await expectFailure(shards.signOnce(DIGEST), "budget-spent");
    await rotate(3);
    expect((await shards.signOnce(DIGEST)).signature.index).to.equal(1);
  });

  it("signs once with each key for concurrent signatures", async () => {
    await rotate(1);
    const digests = await Promise.all(["a", "b"].map((text) => messageDigest([new TextEncoder().encode(text)])));
    const signed = await Promise.all(digests.map((digest) => shards.signOnce(digest)));
    const used = new Set<number>();
    for (const [i, { signature, root }] of signed.entries()) {
      expect(verifyOnce(signature, root, digests[i] as Uint8Array, used)).to.equal(true);
    }
    expect([...used].toSorted()).to.deep.equal([0, 1]);
  });

  it("signs once with each key, also after a restart, and its signatures verify with key and path only", async () => {
    await rotate(1);
    const digest = await messageDigest([new TextEncoder().encode("open the gate")]);
    const used = new Set<number>();
    const { signature, root } = await shards.signOnce(digest);
    expect(verifyOnce(signature, root, digest, used)).to.equal(true);
    await device.agent.close();
    device = await openTestDevice(tls.mesh, device.path, tlsTransport);
    shards = await device.agent.shards();
    const next = await shards.signOnce(digest, { offline: true });
    expect(verifyOnce(next.signature, root, digest, used)).to.equal(true);
    expect([...used]).to.deep.equal([0, 1]);
    await expectFailure(shards.signOnce(digest), "budget-spent");
    await writeFile(join(device.path, "one-time.json"), "{}x");
    await expectFailure(shards.signOnce(digest), "device-folder-damaged");
  });

  it("seals and opens with keys that are used once", async () => {
    await rotate(1);
    const message = new TextEncoder().encode("23.5 degrees");
    const about = { domain: "test", epoch: 1, associatedData: new Uint8Array() };
    const sealed = await shards.withMessageKeys((keys, epoch, budget) =>
      seal(keys, { ...about, epoch }, message, budget),
    );
    const again = await shards.withMessageKeys((keys) => seal(keys, about, message, memoryBudget()), { offline: true });
    expect(again).to.deep.equal(sealed);
    const opened = await shards.withMessageKeys((keys) => open(keys, about, sealed), { offline: true });
    expect(new Uint8Array(opened)).to.deep.equal(message);
    expect(JSON.parse(await readFile(join(device.path, "messages.json"), "utf8"))).to.deep.equal({ 1: 1_024 });
  });

  it("has holders that accept data only from the fleet's registrar, for its devices, while signature and version are valid", async () => {
    await rotate(1);
    const { holding, store } = holdings.get(1) as { holding: Holding; store: ShardStore };
    const row = { id: new Uint8Array(32).fill(9), device: INDEX, bytes: new Uint8Array(48) };
    const content = deliveryContent({ ...place(1), shards: [row] });
    await expectFailure(holding.take(signed(content, { by: Wallet.createRandom() })), "not-registrar");
    await expectFailure(holding.take(signed(content, { expiry: now() - 1 })), "expired");
    await expectFailure(holding.take(signed(content, { expiry: now() + 2 * HOUR })), "expired");
    const foreign = deliveryContent({ ...place(1), shards: [{ ...row, device: 9 }] });
    await expectFailure(holding.take(signed(foreign)), "unknown-device");
    const shown = await holding.show(signed(sampleContent({ ...place(1), ids: [row.id] })));
    expect(shown.shards).to.deep.equal([null]);
    expect(shown.count).to.be.above(0);
    expect(decodeShardAnswer(encodeShardAnswer(shown))).to.deep.equal(shown);
    tell("MapInvalidated", { subject: 0n, version: 1n });
    await expectFailure(holding.take(signed(content)), "map-not-served");
    expect(await holding.deleteExpired()).to.deep.equal(["1-0-1"]);
    expect(store.usage()).to.deep.equal([]);
    const large = Array.from({ length: 120 }, (_, i) => ({
      ...row,
      id: hmac(row.id, `${i}`),
      bytes: new Uint8Array(8_000),
    }));
    const whole = signed(deliveryContent({ ...place(2), shards: large }));
    await holding.take(whole);
    await expectFailure(holding.take(whole), "store-full");
    expect((await holding.show(signed(sampleContent({ ...place(2), ids: [] })))).count).to.equal(large.length);
  });
});
