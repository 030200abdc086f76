/** The start from a file, a snapshot of the swarm or the history, on real contracts behind a node that drops history. */
import { mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";

import { expect } from "chai";
import { Wallet, ZeroHash, getBytes, keccak256, toQuantity } from "ethers";
import { network } from "hardhat";

import { AttestationLogState } from "../../src/attestation/ledger/attestation-log-state.js";
import { registrarSince } from "../../src/committee/client/mesh-state.js";
import { placesOf } from "../../src/ledger/places.js";
import { Projection, type SavedProjection } from "../../src/ledger/projection.js";
import { provenPlaces } from "../../src/ledger/proven-places.js";
import type { SnapshotServer } from "../../src/ledger/snapshot-client.js";
import {
  type EncodedSnapshot,
  SNAPSHOT_BLOCKS,
  SNAPSHOT_PATH,
  decodeSnapshot,
  encodeSnapshot,
  encodeSnapshotHeader,
  hashed,
  readSnapshotFile,
  statementOf,
  writeSnapshotFile,
} from "../../src/ledger/snapshot.js";
import { LedgerSource } from "../../src/ledger/source.js";
import { StateFollower, type StateOptions, readState } from "../../src/ledger/state-follower.js";
import { RECOVERY_SLOTS } from "../../src/ledger/storage-layout.js";
import { blstBls } from "../../src/base/runtime/blst.js";
import { SwarmkeepError } from "../../src/base/statements/errors.js";
import { HistoryMark } from "../../src/committee/node/chain/history-mark.js";
import { expectOfRegistrar, signerCheck } from "../../src/committee/node/network/registrar-message.js";
import { ShardMapState } from "../../src/shards/ledger/shard-map-state.js";
import { deployLog } from "../contracts/attestation-log-fixture.js";
import {
  GROUP_SECRET,
  type Mesh,
  ROOT_SECRET,
  officeOf,
  openMesh,
  rootSign,
  secretOf,
  word,
} from "../contracts/mesh.js";
import {
  cancelGrant,
  giveGrant,
  move,
  prepare,
  removeValidator,
  revoke,
  transferFleet,
  use,
} from "../contracts/move-fixture.js";
import { openLedger } from "../committee/client/mesh-ledger.js";
import { release1 } from "../contracts/releases.js";
import { errorOf } from "../errors.js";
import { endpointOf } from "./support/chain.js";
import { type Block, emptied } from "./support/made-up-blocks.js";
import { Proxy } from "./support/proxy.js";
import { hideLogs, omitBefore, refuseBefore } from "./support/pruning.js";
import { type Served, serve } from "./support/serve.js";
import { decodeLedgerState, ledgerStatePieces } from "../../src/ledger/state-codec.js";
import { INTERFACES } from "../../src/ledger/contracts.js";

describe("the start of a reader of the ledger", function () {
  this.timeout(300_000);
  let mesh: Mesh;
  let served: Served;
  let proxy: Proxy;
  let folder: string;
  let path: string;
  let reset: () => Promise<void>;
  /** Of block 256. */
  let first: EncodedSnapshot;
  let warnings: string[];

  type Start = Partial<Pick<StateOptions, "path">> & { readonly members?: SnapshotServer[]; readonly log?: string };

  async function start({ members = [], log: attestationLog, ...rest }: Start = {}) {
    const endpoint = endpointOf(proxy.url);
    const source = new LedgerSource({ endpoints: [endpoint], ownNode: true, finalityBlocks: 0 });
    try {
      const anchor = await mesh.anchor.getAddress();
      const { addresses } = (await placesOf(anchor, endpoint.provider)).first;
      const places = await provenPlaces([{ addresses, move: undefined }], mesh, source, await source.finalised());
      const projection = new Projection().register(ShardMapState).register(AttestationLogState);
      const warn = (_: unknown, message: string): void => void warnings.push(message);
      const read = await readState({
        source,
        places,
        projection,
        path,
        bls: blstBls,
        ...rest,
        mesh: { ...mesh, meshId: getBytes(mesh.meshId), deployedBlock: 1, ...(attestationLog && { attestationLog }) },
        servers: () => Promise.resolve(members),
        log: { info: () => undefined, warn } as never,
      });
      return { ...read, projection };
    } finally {
      source.close();
    }
  }

  /** Mines up to the next block of a snapshot, and one more. Blocks of `hardhat_mine` would have no valid hashes. */
  async function passSnapshot(): Promise<void> {
    const newest = await mesh.on.ethers.provider.getBlockNumber();
    for (let block = newest; block % SNAPSHOT_BLOCKS !== 1 || block === newest; block++) {
      await mesh.on.provider.request({ method: "evm_mine" });
    }
  }

  const stored = async (): Promise<EncodedSnapshot> =>
    ((await readSnapshotFile(path)) ?? expect.fail("no file")).encoded;

  /** Returns a member that serves a snapshot. */
  async function serving(snapshot: EncodedSnapshot, secret = GROUP_SECRET, content = snapshot.content) {
    const { format, block: blockNumber, length, hash: contentHash } = statementOf(snapshot);
    const digest = await mesh.digest(mesh.anchor, "StateSnapshot", { format, blockNumber, length, contentHash });
    const header = encodeSnapshotHeader({ ...statementOf(snapshot), signature: blstBls.sign(secret, digest) });
    const get: SnapshotServer["get"] = (request) =>
      Promise.resolve(request.path === SNAPSHOT_PATH.header ? header : content);
    return { name: "a member", get };
  }

  const withoutRoute: SnapshotServer = {
    name: "a faulty member",
    get: () => Promise.reject(new SwarmkeepError("no such path", { kind: "usage", code: "not-found", advice: "" })),
  };

  before(async () => {
    const connection = await network.create();
    mesh = await use(await openMesh(connection, 1n, { deploy: release1(connection) }));
    served = await serve(connection.provider);
    proxy = await new Proxy(served.url).start();
    folder = await mkdtemp(join(tmpdir(), "swarmkeep-test-"));
    [path, warnings] = [join(folder, "snapshot.cbor"), []];
    await passSnapshot();
    expect(await start()).to.include({ origin: "history", from: 0 });
    first = await stored();
    const { restore } = await connection.networkHelpers.takeSnapshot();
    reset = restore;
  });

  beforeEach(async () => {
    await reset();
    await writeSnapshotFile(path, first);
    refuseBefore(proxy, SNAPSHOT_BLOCKS);
    warnings = [];
  });

  after(async () => {
    await proxy.stop();
    await served.close();
    await rm(folder, { recursive: true, force: true });
  });

  it("continues from its file without older blocks, and makes the same next snapshot as a reader of all history", async () => {
    await revoke(mesh, [1], [8n]);
    await passSnapshot();
    const { projection, ...read } = await start();
    expect(read).to.include({ origin: "file", from: 256 });
    expect([1, 2, 3, 259].map((index) => projection.bitmap.lists(index))).to.deep.equal([true, true, false, true]);
    const continued = await stored();
    expect(continued.block).to.equal(512);

    await rm(path);
    refuseBefore(proxy, 0);
    expect(await start()).to.include({ origin: "history" });
    expect((await stored()).hash).to.deep.equal(continued.hash);
  });

  it("replaces a file that it cannot use by the swarm's snapshot, and says why", async () => {
    const snapshot = decodeSnapshot(first.content);
    const file = await readFile(path);
    const rewritten = (change: object) => () => writeSnapshotFile(path, encodeSnapshot({ ...snapshot, ...change }));
    const cases: Record<string, () => Promise<void>> = {
      "does not match its checksum": () => writeFile(path, file.subarray(0, -1)),
      "is damaged": () => writeFile(path, ""),
      "has format 2, but this program reads format 1": () => writeSnapshotFile(path, hashed(0, Uint8Array.of(0x81, 2))),
      "belongs to mesh 0x00": rewritten({ scope: { ...snapshot.scope, meshId: word(5) } }),
      "which the mesh file does not name": rewritten({
        scope: { ...snapshot.scope, attestationLog: snapshot.scope.anchor },
      }),
      "it has block 256 as 0x00": rewritten({ block: { number: 256, hash: word(5) } }),
      "does not have block 0x200": rewritten({ block: { number: 512, hash: word(5) } }),
      "lacks the history of block 128": rewritten({ block: { number: 128, hash: word(5) } }),
    };
    const members = [await serving(first)];
    for (const [reason, spoil] of Object.entries(cases)) {
      await spoil();
      warnings = [];
      expect(await start({ members }), reason).to.include({ origin: "swarm", from: 256 });
      expect(warnings[0]).to.include(path).and.include(reason);
      expect(await readFile(path)).to.deep.equal(file);
    }
  });

  it("takes the newest signed snapshot, whatever other members offer", async () => {
    await passSnapshot();
    await start();
    const second = await stored();
    await rm(path);
    const forged = encodeSnapshot({ ...decodeSnapshot(second.content), times: new Map() });
    const members = [
      await serving(first),
      await serving(forged, secretOf(8n)),
      await serving(second, GROUP_SECRET, forged.content),
      withoutRoute,
      await serving(second),
    ];
    expect(await start({ members })).to.include({ origin: "swarm", from: 512 });
    expect((await stored()).hash).to.deep.equal(second.hash);
  });

  it("accepts only the keys of the generation in office, and names each cause if nothing is left", async () => {
    await mesh.ceremony.install(officeOf(mesh, 2n, 2n, secretOf(8n)));
    await rm(path);
    const { code, message } = await errorOf(start({ members: [await serving(first), withoutRoute] }));
    expect(code).to.equal("history-missing");
    expect(message).to.include("a member: its snapshot is not signed by the keys of generation 2");
    expect(message).to.include("a faulty member: no such path");
    expect(message).to.match(/the node's history: the ledger endpoint \S+ lacks the history of block 1/);
    expect(await start({ members: [await serving(first, secretOf(8n))] })).to.include({ origin: "swarm" });
  });

  it("takes no snapshot under keys that were declared stolen, until they are replaced", async () => {
    const { recovery } = (await placesOf(await mesh.anchor.getAddress(), mesh.on.ethers.provider)).current.addresses;
    // The ceremony of this mesh creates no Recovery; Recovery.medium.test.ts compares the word with that contract.
    const begin = async (isCompromised: bigint): Promise<void> => {
      const standing = 1n | (1n << 64n) | (isCompromised << 192n) | (3n << 200n);
      await mesh.on.networkHelpers.setNonce(recovery, 1);
      await mesh.on.networkHelpers.setStorageAt(recovery, RECOVERY_SLOTS.standing, word(standing));
      await mesh.on.networkHelpers.mine();
      await rm(path);
    };
    const members = [await serving(first)];
    await begin(0n);
    expect(await start({ members }), "lost keys").to.include({ origin: "swarm" });
    await begin(1n);
    expect((await errorOf(start({ members }))).message).to.include("the keys in office were declared stolen");
    await mesh.ceremony.install(officeOf(mesh, 2n, 2n, secretOf(8n)));
    expect(await start({ members: [await serving(first, secretOf(8n))] })).to.include({ origin: "swarm" });
  });

  it("finds by proofs that a node has omitted the transfer of a fleet or the cancellation of a grant", async () => {
    const next = await move(mesh);
    await giveGrant(next, next.stranger.address);
    const grantId = await next.fleets.grantCount();
    await transferFleet(next, 2n, grantId);
    await cancelGrant(next, 1n);
    for (const [name, what] of [
      ["FleetTransferred", "fleet 2"],
      ["GrantCancelled", "the registrar of grant 1"],
    ] as const) {
      const { topicHash } = next.fleets.interface.getEvent(name);
      hideLogs(proxy, ({ topics }) => topics[0] === topicHash);
      expect((await errorOf(start())).message).to.include(`${what} differs from the proven state`);
    }
    proxy.lie = (_, result) => result;
    expect(await start()).to.include({ origin: "file" });
  });

  it("refuses an account's earlier rules when a fleet returns to it, also after a move and from a snapshot", async () => {
    const owner = Wallet.createRandom();
    const give = async (at: Mesh, registrar: string): Promise<number> => {
      await giveGrant(at, registrar);
      await transferFleet(at, 2n, await at.fleets.grantCount());
      const time = await at.on.networkHelpers.time.latest();
      await at.on.networkHelpers.time.increase(600);
      return time;
    };
    const next = await move(mesh);
    const first = await give(next, owner.address);
    await give(next, next.stranger.address);
    let returned = await give(next, owner.address);
    /** Returns whether a member accepts, and keeps in force, a message of the account's first period and of its last. */
    const verdicts = async (): Promise<boolean[]> => {
      const { projection } = await start();
      const ledger = await openLedger(mesh, [served.url]);
      const ofCommand = await registrarSince(ledger, 2).finally(() => ledger.close());
      expect([ofCommand, projection.registrarSince.get(2n)], "the time that codes name").to.deep.equal([
        returned,
        returned,
      ]);
      return [first, returned].flatMap((issued) => {
        const digest = getBytes(word(issued));
        const signature = getBytes(owner.signingKey.sign(digest).serialized);
        const message = { fleetId: 2, issued, digest, signature, devices: [] };
        try {
          expectOfRegistrar(projection, message, "host names");
          return [true, signerCheck(message)(projection)];
        } catch {
          return [false, signerCheck(message)(projection)];
        }
      });
    };
    expect(await verdicts()).to.deep.equal([false, false, true, true]);
    await giveGrant(next, next.stranger.address);
    const [last, others] = [await prepare(next), await next.fleets.grantCount()];
    await transferFleet(next, 2n, others);
    // A transfer is dated at least 121 s after the previous one.
    returned = (await next.on.networkHelpers.time.latest()) + 121;
    await transferFleet(next, 2n, others - 1n);
    returned = Math.max(returned, await next.on.networkHelpers.time.latest());
    await next.on.networkHelpers.time.increase(600);
    // Neither the transfers that a move repeats nor a new grant of the same account end the last period.
    await last.groupKeys.takeOver();
    await give(last, owner.address);
    await passSnapshot();
    await start();
    refuseBefore(proxy, (await stored()).block);
    expect(await verdicts()).to.deep.equal([false, false, true, true]);
  });

  it("finds that a node has omitted a grant, the cancellation of a grant of names, or an appraisal policy", async () => {
    const next = await move(mesh);
    await giveGrant(next, next.registrar.address, { scopes: ["grp:-dns/com/example"] });
    const grantId = await next.fleets.grantCount();
    await cancelGrant(next, grantId);
    const contract = await deployLog(next);
    await contract.connect(next.registrar).changePolicy(1, "0x01");
    const log = await contract.getAddress();
    for (const [{ topicHash }, what] of [
      [next.fleets.interface.getEvent("GrantGiven"), `grant ${grantId}`],
      [next.fleets.interface.getEvent("GrantCancelled"), `the registrar of grant ${grantId}`],
      [contract.interface.getEvent("PolicyChanged"), "the appraisal policy of fleet 1"],
    ] as const) {
      hideLogs(
        proxy,
        ({ topics }) => topics[0] === topicHash && topics[1] === word(what.endsWith("fleet 1") ? 1 : grantId),
      );
      proxy.refuse = () => undefined;
      expect((await errorOf(start({ log, path: undefined }))).message).to.include(`, ${what} differs from the proven`);
    }
  });

  it("finds that a node has omitted the newest cross-certificate, or the removal of a validator", async () => {
    const next = await move(mesh);
    const certificateHash = getBytes(keccak256("0x01"));
    const digest = await next.digest(next.anchor, "KeyCertification", { generation: 1, certificateHash });
    await next.anchor.certifyKeys(1, "0x01", ...rootSign(ROOT_SECRET, digest));
    const account = next.members[0]?.address ?? "";
    await removeValidator(next, account);
    for (const [{ topicHash }, what] of [
      [next.anchor.interface.getEvent("KeysCertified"), "the newest cross-certificate of generation 1"],
      [next.registry.interface.getEvent("ExitStarted"), `the validator ${account}`],
    ] as const) {
      hideLogs(proxy, ({ topics }) => topics[0] === topicHash);
      expect((await errorOf(start())).message).to.include(`${what} differs from the proven state`);
    }
  });

  it("refuses a snapshot with false values beside the true hashes", async () => {
    const snapshot = decodeSnapshot(first.content);
    const cases: readonly [string, (state: SavedProjection) => unknown, object][] = [
      ["fleet 1", ({ fleets }) => fleets.get(1n), { registrar: mesh.stranger.address }],
      ["fleet 1", ({ fleets }) => fleets.get(1n)?.policy, { scopes: ["grp:other"] }],
      ["batch 0 of fleet 1", ({ fleets }) => fleets.get(1n)?.batches[0], { manifestRoot: word(99) }],
      ["grant 1", ({ grants }) => grants.get(1n), { scopes: ["grp:-dns/com"] }],
      ["grant 1", ({ grants }) => grants.get(1n), { expiry: 5n }],
    ];
    for (const [what, select, change] of cases) {
      const saved = decodeLedgerState(snapshot.state) as SavedProjection;
      Object.assign(select(saved) as object, change);
      const state = Buffer.concat([...ledgerStatePieces(saved)]);
      await writeSnapshotFile(path, encodeSnapshot({ ...snapshot, state }));
      expect((await errorOf(start())).message).to.include(`, ${what} differs from the proven state`);
    }
  });

  describe("and a gap in the logs afterwards", () => {
    const PROVEN_BLOCKS = 16;
    let close: () => Promise<void>;
    afterEach(() => close());

    /** Follows the mesh. The node answers truly from the first reported failure on. */
    async function follow(snapshotPath?: string, provenBlocks = PROVEN_BLOCKS) {
      const source = new LedgerSource({ endpoints: [endpointOf(proxy.url)], ownNode: true, finalityBlocks: 0 });
      const [projection, failures] = [new Projection(), [] as string[]];
      const batches = new StateFollower({
        source,
        places: await placesOf(await mesh.anchor.getAddress(), source.endpoint.provider),
        projection,
        mesh: { ...mesh, meshId: getBytes(mesh.meshId), deployedBlock: 1 },
        servers: () => Promise.resolve([]),
        path: snapshotPath,
        pollMs: 10,
        provenBlocks,
        log: { info: () => undefined, warn: (_: unknown, message: string) => warnings.push(message) } as never,
        onHealth({ error }) {
          if (error === undefined) return;
          failures.push(`${error.code}: ${error.message}`);
          proxy.lie = (_, result) => result;
        },
      })[Symbol.asyncIterator]();
      close = async () => void (await batches.return().finally(() => source.close()));
      /** Returns whether the device of `revoke` is listed in the next state by which a member would sign. */
      const listsNext = async (): Promise<boolean> =>
        (await batches.next()).value?.upToDate === false ? listsNext() : projection.bitmap.lists(259);
      proxy.refuse = () => undefined;
      return { listsNext, failures };
    }

    it("does not arise from empty answers to eth_getLogs, and costs no proofs", async () => {
      refuseBefore(proxy, 0);
      const { listsNext, failures } = await follow();
      expect(await listsNext()).to.equal(false);
      proxy.lie = ({ method }, result) => (method === "eth_getLogs" ? [] : result);
      proxy.calls.length = 0;
      await revoke(mesh, [1], [8n]);
      await mesh.on.networkHelpers.mine();
      expect([await listsNext(), failures]).to.deep.equal([true, []]);
      expect(proxy.calls.map(({ method }) => method)).not.to.include("eth_getProof");
    });

    for (const [age, blocks, reason] of [
      ["recent", 1, /^logs-incomplete: .* does not return the receipts/],
      ["old", PROVEN_BLOCKS, /^logs-incomplete: .* word 1 of the revocation list differs/],
    ] as const) {
      it(`is reported and repaired in ${age} blocks, before the state is used`, async () => {
        refuseBefore(proxy, 0);
        const { listsNext, failures } = await follow();
        await listsNext();
        hideLogs(proxy, () => true);
        await revoke(mesh, [1], [8n]);
        await mesh.on.networkHelpers.mine(blocks);
        await mesh.on.networkHelpers.mine();
        expect(await listsNext()).to.equal(true);
        expect(failures.join()).to.match(reason);
      });
    }

    /** Has the node answer with receipts of an unknown form, and with the mesh's logs as `change` returns them. */
    function feignFork(change = (logs: Log[]): Log[] => logs): void {
      proxy.lie = ({ method, params }, result) => {
        if (method === "eth_getTransactionReceipt") return { ...(result as object), type: "0x6" };
        return method === "eth_getLogs" && "address" in (params[0] as object) ? change(result as Log[]) : result;
      };
    }
    type Log = { readonly topics: readonly string[]; readonly data: string };

    it("continues at once with receipts of an unknown form, and warns once", async () => {
      refuseBefore(proxy, 0);
      const { listsNext, failures } = await follow();
      await listsNext();
      feignFork();
      await revoke(mesh, [1], [1n]);
      expect(await listsNext()).to.equal(false);
      await revoke(mesh, [1], [8n]);
      expect([await listsNext(), failures]).to.deep.equal([true, []]);
      expect(warnings.filter((one) => one.includes("cannot hash the receipts"))).to.have.length(1);
    });

    it("finds a revocation that its only node hides or invents behind receipts of an unknown form", async () => {
      refuseBefore(proxy, 0);
      const { listsNext, failures } = await follow();
      await listsNext();
      const [real, invented] = [word(0x1000).slice(-16), word(0x1008).slice(-16)];
      feignFork((logs) => logs.map((log) => ({ ...log, data: log.data.replace(real, invented) })));
      await revoke(mesh, [1], [0x1000n]);
      expect(await listsNext()).to.equal(false);
      feignFork(() => []);
      await revoke(mesh, [1], [8n]);
      expect(await listsNext()).to.equal(true);
      expect(failures).to.have.length(2);
      for (const one of failures) expect(one).to.include("word 1 of the revocation list differs");
    });

    it("finds a move that its only node hides behind receipts of an unknown form", async () => {
      refuseBefore(proxy, 0);
      const { listsNext } = await follow(undefined, 1_024);
      await listsNext();
      await revoke(await move(mesh), [1], [8n]);
      const { topicHash } = INTERFACES.anchor.getEvent("SuccessorNamed") ?? {};
      feignFork((logs) => logs.filter(({ topics }) => topics[0] !== topicHash));
      expect(await listsNext()).to.equal(true);
    });

    const blockAt = async (number: number): Promise<Block> =>
      (await mesh.on.provider.request({
        method: "eth_getBlockByNumber",
        params: [toQuantity(number), false],
      })) as Block;

    /** Revokes a device in a new block, and returns that block. */
    async function revokingBlock(): Promise<Block> {
      await revoke(mesh, [1], [8n]);
      return blockAt(await mesh.on.ethers.provider.getBlockNumber());
    }

    /** Has the node answer with `forged` in place of the true block, as often as `isForged` agrees. */
    function replaceBlock(forged: Block, isForged = (): boolean => true): void {
      proxy.lie = ({ method }, result) =>
        method === "eth_getBlockByNumber" && (result as Block | null)?.["number"] === forged["number"] && isForged()
          ? forged
          : result;
    }

    it("stops at a node that hid a revocation in a forged block, and returns to the true chain", async () => {
      refuseBefore(proxy, 0);
      const { listsNext, failures } = await follow();
      await listsNext();
      replaceBlock(emptied(await revokingBlock()));
      expect(await listsNext()).to.equal(false);
      for (let i = 0; i < 2; i++) await mesh.on.networkHelpers.mine();
      expect((await errorOf(listsNext())).code).to.equal("reorganised");
      expect(failures[0]).to.match(/^logs-incomplete: .* two hashes for block/);
    });

    it("refuses a range that ends with another header than the block at which it continues", async () => {
      refuseBefore(proxy, 0);
      const { listsNext, failures } = await follow(path);
      await listsNext();
      const before = await mesh.on.ethers.provider.getBlockNumber();
      // The first range ends at the block of the next snapshot.
      for (let n = before + 1; n % SNAPSHOT_BLOCKS !== 0; n++) await mesh.on.provider.request({ method: "evm_mine" });
      await listsNext();
      const forged = emptied(await revokingBlock());
      expect(Number(forged["number"]) % SNAPSHOT_BLOCKS).to.equal(0);
      await mesh.on.networkHelpers.mine();
      let answers = 0;
      replaceBlock(forged, () => answers++ === 0);
      expect(await listsNext()).to.equal(true);
      expect(failures[0]).to.match(/^logs-incomplete: .* two hashes for block/);
    });

    it("refuses a node of a development chain that hides a block by clearing its parent hash", async () => {
      refuseBefore(proxy, 0);
      const { listsNext, failures } = await follow();
      await listsNext();
      replaceBlock(emptied({ ...(await revokingBlock()), parentHash: ZeroHash }));
      await mesh.on.networkHelpers.mine();
      expect(await listsNext()).to.equal(true);
      expect(failures[0]).to.match(/^logs-incomplete: .* does not return the headers/);
    });

    it("reads the events before the blocks of hardhat_mine, which have no parent hash", async () => {
      refuseBefore(proxy, 0);
      const { listsNext, failures } = await follow();
      await listsNext();
      await revoke(mesh, [1], [8n]);
      await mesh.on.provider.request({ method: "hardhat_mine", params: ["0xa", "0x0"] });
      expect([await listsNext(), failures]).to.deep.equal([true, []]);
    });

    it("does not hide the revocations that a move has copied", async () => {
      refuseBefore(proxy, 0);
      await revoke(mesh, [1], [8n]);
      const { listsNext, failures } = await follow();
      await listsNext();
      await move(mesh);
      await mesh.on.networkHelpers.mine(PROVEN_BLOCKS);
      await mesh.on.networkHelpers.mine();
      const { topicHash } = INTERFACES.revocations.getEvent("Revoked") ?? {};
      hideLogs(proxy, ({ topics }) => topics[0] === topicHash);
      expect(await listsNext()).to.equal(true);
      expect(failures.join()).to.include("of the revocation list differs");
    });

    it("does not hide a move, and the revocations at the new contracts", async () => {
      refuseBefore(proxy, 0);
      const { listsNext } = await follow();
      await listsNext();
      await revoke(await move(mesh), [1], [8n]);
      await mesh.on.networkHelpers.mine(PROVEN_BLOCKS);
      await mesh.on.networkHelpers.mine();
      const { topicHash } = INTERFACES.anchor.getEvent("SuccessorNamed") ?? {};
      hideLogs(proxy, ({ topics }) => topics[0] === topicHash);
      expect(await listsNext()).to.equal(true);
    });

    it("delays a start, and does not end it", async () => {
      await revoke(mesh, [1], [8n]);
      hideLogs(proxy, () => true);
      const { listsNext, failures } = await follow();
      expect(await listsNext()).to.equal(true);
      expect(failures.join()).to.match(/^history-missing: the state of the mesh cannot be read/);
    });
  });

  it("reads the history if no member has a snapshot", async () => {
    await writeFile(path, "damaged");
    refuseBefore(proxy, 0);
    expect(await start({ members: [withoutRoute] })).to.include({ origin: "history" });
    expect((await stored()).hash).to.deep.equal(first.hash);
  });

  const hidden: Record<string, () => Promise<unknown>> = {
    "word 1 of the revocation list": () => revoke(mesh, [1], [8n]),
    "fleet 2": () => mesh.fleets.connect(mesh.registrar).appendBatch(2, word(12), 1_024, 1),
    "the committee in office": () => mesh.ceremony.install(officeOf(mesh, 2n)),
  };
  for (const [what, change] of Object.entries(hidden)) {
    it(`finds by proofs that a node has omitted a change of ${what}, and stores nothing`, async () => {
      await change();
      await passSnapshot();
      // Only the logs of the mesh, so that a comparison with blooms finds nothing.
      hideLogs(proxy, () => true);
      const { code, message } = await errorOf(start());
      expect(code).to.equal("history-missing");
      expect(message).to.include(`${what} differs from the proven state`);
      expect((await stored()).block).to.equal(256);
    });
  }

  it("takes the swarm's snapshot at a node that omits old logs in silence", async () => {
    await rm(path);
    omitBefore(proxy, SNAPSHOT_BLOCKS);
    const { origin, projection } = await start({ members: [await serving(first)] });
    expect(origin).to.equal("swarm");
    expect(projection.fleets.size).to.equal(2);
  });

  it("continues with an attestation log that the mesh file names later, with the policies that were set meanwhile", async () => {
    const log = await deployLog(mesh);
    for (const policy of ["0x01", "0x02"]) await log.connect(mesh.registrar).changePolicy(1, policy);
    await passSnapshot();
    await start();
    await log.connect(mesh.registrar).changePolicy(1, "0x03");
    await passSnapshot();
    const address = await log.getAddress();
    expect(await start({ log: address })).to.include({ origin: "file", from: 512 });
    const continued = await stored();

    await rm(path);
    refuseBefore(proxy, 0);
    expect((await start({ log: address })).projection.attestation.policyOf(1n)).not.to.equal(undefined);
    expect((await stored()).hash).to.deep.equal(continued.hash);
  });

  it("follows a move after its file, and starts from a snapshot of the new contracts", async () => {
    const next = await move(mesh);
    await revoke(next, [1], [8n]);
    await passSnapshot();
    expect(await start()).to.include({ origin: "file", from: 256 });
    const moved = await stored();
    await rm(path);
    refuseBefore(proxy, 512);
    const { origin, projection } = await start({ members: [await serving(moved)] });
    expect(origin).to.equal("swarm");
    expect([1, 259].map((index) => projection.bitmap.isRevoked(index))).to.deep.equal([true, true]);
    expect(projection.office?.epoch).to.equal(2n);
  });

  it("waits for a genesis that is not final yet, and says so once", async () => {
    refuseBefore(proxy, 0);
    const [genesis] = await mesh.anchor.queryFilter(mesh.anchor.filters.GenesisAccepted());
    const accepted = genesis?.blockNumber ?? expect.fail("no genesis");
    const finalityBlocks = (await mesh.on.ethers.provider.getBlockNumber()) - accepted + 2;
    const endpoint = endpointOf(proxy.url);
    const source = new LedgerSource({ endpoints: [endpoint], ownNode: true, finalityBlocks });
    const [seen, told]: [boolean[], string[]] = [[], []];
    try {
      const follower = new StateFollower({
        source,
        places: await placesOf(await mesh.anchor.getAddress(), endpoint.provider),
        projection: new Projection(),
        bls: blstBls,
        mesh: { ...mesh, meshId: getBytes(mesh.meshId), deployedBlock: 1 },
        servers: () => Promise.resolve([]),
        log: { info: (_: unknown, message: string) => told.push(message), warn: () => undefined } as never,
        pollMs: 10,
      });
      for await (const { through, upToDate } of follower) {
        if (through.number < accepted - 2) continue;
        seen.push(upToDate);
        if (through.number === accepted) break;
        await mesh.on.provider.request({ method: "evm_mine" });
      }
    } finally {
      source.close();
    }
    expect(seen).to.deep.equal([false, false, true]);
    expect(told).to.deep.equal(["waiting until the genesis is final", "the state of the ledger was read"]);
  });

  it("does not wait for a node to return the last block of an earlier run, which it has dropped", async () => {
    const source = new LedgerSource({ endpoints: [endpointOf(proxy.url)], ownNode: true, finalityBlocks: 0 });
    const mark = join(folder, "finalised.json");
    const check = async (number: number): Promise<void> => {
      await writeFile(mark, JSON.stringify({ number, hash: word(5) }));
      await new HistoryMark(mark).check(source);
    };
    await check(100);
    expect((await errorOf(check(256)).finally(() => source.close())).code).to.equal("reorganised");
  });
});
