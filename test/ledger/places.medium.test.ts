/**
 * A mesh that moves to other contracts, for readers of its ledger: one history, and proofs from the contracts that were
 * current.
 */
import { expect } from "chai";
import { getBytes, hexlify } from "ethers";
import { network } from "hardhat";

import { CONTRACT_NAMES } from "../../src/ledger/contracts.js";
import type { Endpoint } from "../../src/ledger/endpoint.js";
import type { LedgerEvent } from "../../src/ledger/events.js";
import { MeshHistory } from "../../src/ledger/mesh-history.js";
import { MeshReader } from "../../src/ledger/mesh-reader.js";
import { addressesOf, placesOf } from "../../src/ledger/places.js";
import { Projection } from "../../src/ledger/projection.js";
import { provenPlaces } from "../../src/ledger/proven-places.js";
import { RELEASES, releaseOf } from "../../src/ledger/release.js";
import { LedgerSource } from "../../src/ledger/source.js";
import { type Mesh, openMesh, word } from "../contracts/mesh.js";
import { move, prepare, register, revoke, use } from "../contracts/move-fixture.js";
import { release1 } from "../contracts/releases.js";
import { endpointOf } from "./support/chain.js";
import { type Served, serve } from "./support/serve.js";
import { ShardMapState } from "../../src/shards/ledger/shard-map-state.js";
import { proveShardMaps } from "../../src/shards/ledger/map-proof.js";

describe("the ledger of a mesh that moves", () => {
  let from: Mesh;
  let next: Mesh;
  let anchor: string;
  let served: Served;
  let endpoint: Endpoint;
  let source: LedgerSource;
  /** The history of a validator that ran all the time. */
  let history: MeshHistory;
  const projection = new Projection().register(ShardMapState);
  let read = 0;

  /** Reads the history like a new validator. */
  async function open(): Promise<MeshHistory> {
    const mesh = { meshId: getBytes(from.meshId), chainId: from.chainId };
    const first = (await placesOf(anchor, endpoint.provider)).first;
    const name = { meshId: from.meshId, chainId: from.chainId };
    const places = await provenPlaces([first], name, source, await source.finalised());
    return new MeshHistory({ source, places, mesh });
  }

  async function takeNew(): Promise<readonly LedgerEvent[]> {
    const { number } = await source.finalised();
    const events = (await history.logs(read + 1, number)).map(history.decode);
    for (const event of events) projection.apply(event);
    read = number;
    return events;
  }

  before(async () => {
    const connection = await network.create();
    from = await use(await openMesh(connection, 1n, { deploy: release1(connection) }));
    anchor = await from.anchor.getAddress();
    served = await serve(connection.provider);
    endpoint = endpointOf(served.url);
    source = new LedgerSource({ endpoints: [endpoint], ownNode: true, finalityBlocks: 0 });
    history = await open();
  });

  after(async () => {
    source.close();
    await served.close();
  });

  it("is the old place until the new one takes over, and names the next one in advance", async () => {
    await takeNew();
    expect(history.places.next).to.equal(undefined);
    expect(await releaseOf(anchor, endpoint.provider)).to.equal(1);
    next = await prepare(from);
    await takeNew();
    expect(history.places.next?.addresses?.anchor).to.equal(await next.anchor.getAddress());
    expect(history.places.current.addresses.anchor).to.equal(anchor);
    expect(await addressesOf(anchor, endpoint.provider)).to.deep.equal(history.places.first.addresses);
    expect(projection.members().filter(({ state }) => state === "active")).to.have.length(6);
  });

  it("continues at the next contracts with the copied records, in one history", async () => {
    const before = {
      office: projection.office,
      policy: projection.fleets.get(1n)?.policy,
      batches: [...projection.fleets.values()].flatMap(({ batches }) => batches),
      words: projection.bitmap.touchedWords().map((word) => projection.bitmap.effective(word, read)),
      members: projection.members().map(({ account }) => account),
      start: projection.genesis?.blockNumber,
    };
    const last = read;
    await next.groupKeys.takeOver();
    // Events of the old contracts after the migration are not part of the history.
    await revoke(from, [1], [1n]);
    await takeNew();

    const { places } = history;
    expect(places.next).to.equal(undefined);
    expect(places.all).to.have.length(2);
    expect(places.current.addresses.anchor).to.equal(await next.anchor.getAddress());
    expect(await addressesOf(anchor, endpoint.provider)).to.deep.equal(places.current.addresses);
    expect(await releaseOf(places.current.addresses.anchor, endpoint.provider)).to.equal(5);

    expect(projection.office).to.deep.equal({ ...before.office, epoch: (before.office?.epoch ?? 0n) + 1n });
    expect(projection.genesis?.blockNumber).to.equal(before.start);
    expect(projection.fleets.get(1n)?.policy).to.deep.equal(before.policy);
    expect([...projection.fleets.values()].flatMap(({ batches }) => batches)).to.deep.equal(before.batches);
    expect(projection.nextIndexAt(read)).to.equal(769n);
    const words = projection.bitmap.touchedWords();
    expect(words.map((word) => projection.bitmap.effective(word, read))).to.deep.equal(before.words);
    expect(projection.listDiffers(last, read)).to.equal(false);
    expect(projection.members().map(({ account }) => account)).to.deep.equal(before.members);
    expect(projection.members().filter(({ state }) => state === "active")).to.have.length(3);
    expect(projection.membersAt(last).filter(({ state }) => state === "active")).to.have.length(6);
  });

  it("proves devices and shard maps at the place that was current at the block", async () => {
    const reader = new MeshReader(source, history.places);
    const now = await source.finalised();
    const flags = async (index: bigint): Promise<unknown> => {
      const device = await reader.device(projection, index, now);
      return device && [device.revoked, device.held];
    };
    expect([await flags(1n), await flags(2n), await flags(3n)]).to.deep.equal([
      [true, false],
      [false, true],
      [false, false],
    ]);
    const versions = projection.stateOf(ShardMapState).versions(1n, 0n);
    const time = now.timestamp;
    expect(versions.map((version) => projection.stateOf(ShardMapState).statusAt(version, time))).to.deep.equal([
      "invalidated",
      "invalidated",
      "active",
    ]);
    await proveShardMaps(reader, versions, now);
    await proveShardMaps(reader, versions, await source.block((history.places.current.move?.blockNumber ?? 0) - 1));
  });

  it("is the same for a validator that was stopped during the move", async () => {
    await register(next, 3);
    await takeNew();
    history = await open();
    const late = new Projection().register(ShardMapState);
    for (const log of await history.logs(0, read)) late.apply(history.decode(log));
    expect(late.members()).to.deep.equal(projection.members());
    expect(late.office).to.deep.equal(projection.office);
    expect([...late.fleets]).to.deep.equal([...projection.fleets]);
    const words = late.bitmap.touchedWords();
    const listOf = ({ bitmap }: Projection): readonly bigint[] => words.map((word) => bitmap.effective(word, read));
    expect(listOf(late)).to.deep.equal(listOf(projection));
  });

  it("charges a grant like the contracts of each release", async () => {
    const left = async ({ fleets }: Mesh): Promise<bigint> => (await fleets.grantOf(1)).remaining;
    const base = 1_024n;
    const before = await left(next);
    await next.fleets.connect(next.registrar).appendBatch(1, word(12), base, 300);
    expect(before - (await left(next))).to.equal(RELEASES[3].charge(300n, before));
    expect(RELEASES[2].charge(300n, before)).to.equal(512n);
    expect(RELEASES[2].charge(300n, 400n)).to.equal(400n);
    expect(RELEASES[1].charge(300n, before)).to.equal(300n);
    expect(2_000_000n - (await left(from))).to.equal(RELEASES[1].charge(302n, 2_000_000n));
  });

  it("can change again, also from the newest release", async () => {
    const third = await move(next);
    await takeNew();
    expect(history.places.all).to.have.length(3);
    const { addresses } = history.places.current;
    expect(addresses.anchor).to.equal(await third.anchor.getAddress());
    expect(Object.keys(addresses).sort()).to.deep.equal([...CONTRACT_NAMES].sort());
    expect(hexlify(getBytes(await third.anchor.domainSeparator()))).to.equal(await from.anchor.domainSeparator());
  });
});
