/** Commands and the explorer at a node that has only the newest 10,000 blocks of a mesh on real contracts. */
import { expect } from "chai";
import { getBytes, toQuantity } from "ethers";
import { network } from "hardhat";

import type { SnapshotServer } from "../../../src/ledger/snapshot-client.js";
import { beginSnapshot } from "../../../src/ledger/snapshot-making.js";
import { SNAPSHOT_PATH, encodeSnapshotHeader, statementOf } from "../../../src/ledger/snapshot.js";
import { LedgerSource } from "../../../src/ledger/source.js";
import { blstBls } from "../../../src/base/runtime/blst.js";
import { readFleetLedger } from "../../../src/fleet/answers/fleet-ledger.js";
import { policyOf } from "../../../src/fleet/fleet-policy.js";
import { batchOfDevice } from "../../../src/fleet/registrar.js";
import { type MeshLedger, withLedger } from "../../../src/committee/client/ledger.js";
import { validNameGrants } from "../../../src/operator/mesh/certification.js";
import { grantsOf, readMeshState, readWholeHistory } from "../../../src/committee/client/mesh-state.js";
import { readRotationHistory, readRotationState } from "../../../src/operator/mesh/rotation-history.js";
import { readOffers } from "../../../src/committee/client/offers.js";
import { Database } from "../../../src/explorer/database.js";
import { Follower } from "../../../src/explorer/follower.js";
import { SHOWN_PARTS } from "../../../src/explorer/snapshot-events.js";
import type { IndexStatus } from "../../../src/explorer/status.js";
import { VIEWS } from "../../../src/explorer/views/index.js";
import { devicesOf } from "../../../src/shards/client/registrar/shard-runs.js";
import { failure } from "../../ledger/support/failure.js";
import { Proxy } from "../../ledger/support/proxy.js";
import { omitBefore, refuseBefore } from "../../ledger/support/pruning.js";
import { type Served, serve } from "../../ledger/support/serve.js";
import { TEST_MESH } from "../../base/runtime/test-mesh-file.js";
import { GROUP_SECRET, type Mesh, openMesh } from "../../contracts/mesh.js";
import { revoke, use } from "../../contracts/move-fixture.js";
import { contextOf } from "../../../src/explorer/server.js";
import type { ViewContext, ViewServer } from "../../../src/explorer/view.js";
import { Query } from "../../../src/explorer/query.js";
import { HttpError } from "../../../src/base/net/error-body.js";

const KEPT = 10_000;
const ALL = ["registry", "ceremony", "groupKeys", "revocations", "rotation", "shards"] as const;
const TABLES = [
  "SELECT account, state, operator, stake, endpoint, tlsPin, jailedUntil FROM validators WHERE until IS NULL ORDER BY position",
  "SELECT grantId, registrar, scopes, indexes, expiry FROM grants",
  "SELECT fleetId, grantId, registrar, policy, devices, batches FROM fleets",
  "SELECT base, count, fleetId, batch, root, block FROM batches",
  "SELECT word, hex(revoked) AS revoked, hex(held) AS held FROM drlWords WHERE until IS NULL AND revokedBits + heldBits > 0",
  "SELECT fleetId, subject, version, root, invalidated, validUntil FROM shardVersions WHERE until IS NULL ORDER BY 1, 2, 3",
  "SELECT name, args, block, time FROM events WHERE name IN ('GenesisAccepted', 'OfficeTaken')",
];

/** Requests every route that needs no parameter, and those that have examples in the index. */
async function askRoutes(context: ViewContext, views: readonly ViewServer[]): Promise<void> {
  for (const route of views
    .filter(({ manifest }) => context.views.has(manifest.name) && !manifest.isPrivate)
    .flatMap(({ routes }) => routes)) {
    if (route.method === "POST" || route.asksNode === true) continue;
    const names = [...route.path.matchAll(/:(\w+)/g)].map(([, name]) => name as string);
    const values = names.map((name) => [name, route.parameters?.[name]?.example?.(context.database)] as const);
    if (values.some(([, value]) => value === undefined)) continue;
    try {
      await route.answer(context, new Query(route, Object.fromEntries(values) as Record<string, string>));
    } catch (error) {
      // An example may name something that the fixture lacks.
      if (names.length === 0 || !(error instanceof HttpError)) throw error;
    }
  }
}

describe("the state of an old mesh", function () {
  this.timeout(600_000);
  let mesh: Mesh;
  let served: Served;
  let proxy: Proxy;
  /** Behaves like the proxy, without its connection for each of the explorer's hundreds of blocks. */
  let direct: Served;
  let members: SnapshotServer[] = [];
  let head = 0;
  /** Results while the node had everything. */
  let whole: { readonly answers: unknown; readonly tables: unknown[][] };

  const servers = (): Promise<SnapshotServer[]> => Promise.resolve(members);
  async function open<T>(work: (ledger: MeshLedger) => Promise<T>, url = proxy.url): Promise<T> {
    const anchor = await mesh.anchor.getAddress();
    const file = { ...TEST_MESH, meshId: getBytes(mesh.meshId), anchor, deployedBlock: 1, rpc: [url] };
    return withLedger(file, (ledger) => work(Object.assign(ledger, { servers })));
  }

  /** The reads of commands. */
  async function answers(ledger: MeshLedger): Promise<unknown> {
    const registrar = mesh.registrar.address;
    const fleets = await readFleetLedger(ledger, registrar);
    const { projection } = await readRotationState(ledger);
    const listed = Array.from({ length: 600 }, (_, index) => index).filter((index) => fleets.listing(index));
    expect(listed).to.have.length.above(1);
    return {
      policy: await policyOf(ledger, 1),
      batch: await batchOfDevice(ledger, 1),
      devices: await devicesOf(ledger, 1),
      grants: await grantsOf(ledger, registrar),
      names: await validNameGrants(ledger),
      offers: await readOffers(ledger),
      revocations: await Promise.all(listed.map((index) => fleets.revocation(index))),
      office: projection.office,
      members: projection.members(),
    };
  }

  /** Lets blocks pass, and has a member serve the snapshot of the newest. */
  async function age(blocks: number): Promise<void> {
    const { provider } = mesh.on;
    await provider.request({ method: "hardhat_mine", params: [toQuantity(blocks), "0x0"] });
    // Blocks of `hardhat_mine` have no valid hashes.
    for (let i = 0; i < 2; i++) await provider.request({ method: "evm_mine" });
    const snapshot = await open(async (ledger) => {
      const { endpoint, places } = ledger;
      const { projection } = await readWholeHistory(ledger, { contracts: ALL, parts: SHOWN_PARTS });
      const source = new LedgerSource({ endpoints: [endpoint], ownNode: true, finalityBlocks: 0 });
      const block = await source.finalised();
      head = block.number;
      source.block = async (number) => ({
        ...block,
        timestamp: (await endpoint.provider.getBlock(number))?.timestamp ?? 0,
      });
      const anchor = ledger.mesh.anchor.toLowerCase();
      const scope = { chainId: endpoint.chainId, meshId: mesh.meshId, anchor, attestationLog: undefined };
      return (
        (await (await beginSnapshot({ projection, source, places, scope }, block))?.()) ?? expect.fail("no genesis")
      );
    }, served.url);
    const { format, block: blockNumber, length, hash: contentHash } = statementOf(snapshot);
    const digest = await mesh.digest(mesh.anchor, "StateSnapshot", { format, blockNumber, length, contentHash });
    const header = encodeSnapshotHeader({ ...statementOf(snapshot), signature: blstBls.sign(GROUP_SECRET, digest) });
    const get: SnapshotServer["get"] = async ({ path }) => (path === SNAPSHOT_PATH.header ? header : snapshot.content);
    members = [{ name: "a member", get }];
    for (let i = 0; i < 8; i++) await provider.request({ method: "evm_mine" });
  }

  /** Runs an explorer until it is up to date or lacks history. It repeats requests that time out. */
  function explore(): Promise<{ readonly status: IndexStatus; readonly tables: unknown[][] }> {
    return open(async ({ endpoint, mesh: { anchor } }) => {
      const [database, views] = [await Database.open(":memory:"), VIEWS];
      const onChange = ({ phase, problem }: IndexStatus): void => {
        if (phase === "live" || problem?.message.includes("lacks the history") === true) follower.close();
      };
      const follower = new Follower({
        endpoint,
        anchor,
        database,
        views,
        firstBlock: 1,
        pollMs: 50,
        servers,
        onChange,
      });
      await follower.run();
      const tables = TABLES.map((sql) => database.all(sql));
      if (follower.status.phase === "live") await askRoutes(contextOf({ database, follower, endpoint }), views);
      database.close();
      return { status: follower.status, tables };
    }, direct.url);
  }

  before(async () => {
    mesh = await use(await openMesh(await network.create()));
    served = await serve(mesh.on.provider);
    proxy = await new Proxy(served.url).start();
    direct = await serve({
      async request(call) {
        const refusal = proxy.refuse(call);
        if (refusal !== undefined) throw Object.assign(new Error("refused"), refusal);
        return proxy.lie(call, await mesh.on.provider.request(call));
      },
    });
    whole = { answers: await open(answers), tables: (await explore()).tables };
    // The explorer's first request is for 512 blocks, and Hardhat is slow to return those of `hardhat_mine`.
    for (let i = 0; i < 512; i++) await mesh.on.provider.request({ method: "evm_mine" });
    await age(2 * KEPT);
  });

  after(async () => {
    await proxy.stop();
    await direct.close();
    await served.close();
  });

  for (const [how, prune] of [
    ["refuses", refuseBefore],
    ["omits", omitBefore],
  ] as const) {
    it(`is the same for commands if the node ${how} old events`, async () => {
      prune(proxy, head - KEPT);
      expect(await open(answers)).to.deep.equal(whole.answers);
    });

    it(`is the same in an explorer, which names its first block, if the node ${how} old events`, async () => {
      prune(proxy, head - KEPT);
      const { status, tables } = await explore();
      expect(status).to.include({ phase: "live", eventsFrom: head + 1 });
      for (const [i, sql] of TABLES.entries()) expect(tables[i], sql).to.deep.equal(whole.tables[i]).and.not.be.empty;
    });

    it(`is not made up without a snapshot, and neither is the whole past, if the node ${how} old events`, async () => {
      prune(proxy, head - KEPT);
      expect((await failure(open(readRotationHistory))).advice).to.contain("full event history");
      const serving = members.splice(0);
      try {
        const { code, message } = await failure(open(readMeshState));
        expect(code).to.equal("history-missing");
        expect(message).to.contain("no member has sent").and.contain(`${proxy.url} lacks the history of block`);
        expect((await explore()).status.problem?.message).to.contain("lacks the history of block");
      } finally {
        members = serving;
      }
    });
  }

  it("comes from the node while no validator runs", async () => {
    omitBefore(proxy, 0);
    const serving = members.splice(0);
    expect(await open(answers).finally(() => (members = serving))).to.deep.equal(whole.answers);
  });

  it("takes no more requests at a hundred times the age, and has the events after the snapshot", async () => {
    const requests = async (): Promise<number> => {
      refuseBefore(proxy, head - KEPT);
      proxy.calls.length = 0;
      await open(answers);
      // The snapshot is fetched again after half a minute, so only the requests for history have a fixed number.
      expect(proxy.calls).to.have.length.below(250);
      return proxy.calls.filter(({ method }) => method === "eth_getLogs").length;
    };
    const young = await requests();
    await age(200 * KEPT);
    expect(await requests()).to.equal(young);
    await revoke(mesh, [0], [1n << 9n]);
    expect((await open((ledger) => readFleetLedger(ledger, mesh.registrar.address))).listing(9)).to.equal("revoked");
  });
});
