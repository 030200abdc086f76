/** Snapshots as a function of the events: their bytes, their size, and the answers of a pruned projection. */
import { expect } from "chai";
import * as fc from "fast-check";

import { AttestationLogState } from "../../src/attestation/ledger/attestation-log-state.js";
import { toHex0x } from "../../src/base/encoding/hex.js";
import { RevocationBitmap } from "../../src/ledger/bitmap.js";
import type { LedgerEvent } from "../../src/ledger/events.js";
import { MeshRecords } from "../../src/ledger/mesh-records.js";
import { Projection } from "../../src/ledger/projection.js";
import { type SnapshotSources, beginSnapshot, restoreSnapshot } from "../../src/ledger/snapshot-making.js";
import { type EncodedSnapshot, SNAPSHOT_FORMAT, decodeSnapshot } from "../../src/ledger/snapshot.js";
import { decodeLedgerState, ledgerStatePieces } from "../../src/ledger/state-codec.js";
import { ShardMapState } from "../../src/shards/ledger/shard-map-state.js";
import { ledgerEvent, registerFleet } from "./support/events.js";
import {
  BLOCK_SECONDS,
  DAY_BLOCKS,
  MADE_UP_ACCOUNTS,
  applyMadeUp,
  madeUpDay,
  madeUpWord,
} from "./support/made-up-history.js";

const RATES = { words: 2, revocationsADay: 2, holdsADay: 12, start: 1_000_000 };
const SCOPE = { chainId: 1n, meshId: madeUpWord("mesh"), anchor: MADE_UP_ACCOUNTS[0] ?? "", attestationLog: undefined };
const [ACCOUNT = ""] = MADE_UP_ACCOUNTS;
const timeOf = (block: number): number => RATES.start + BLOCK_SECONDS * block;
const fresh = (): Projection => new Projection().register(ShardMapState).register(AttestationLogState);

function founded(projection = fresh()): Projection {
  const parameters = { headSeconds: 600n, headLifetimeSeconds: 3_600n, minimumStake: 1n };
  projection.apply(ledgerEvent("anchor", "GenesisAccepted", { meshId: SCOPE.meshId, parameters }));
  registerFleet(projection, { fleetId: 1, base: 0, count: 512 });
  for (const account of MADE_UP_ACCOUNTS) {
    const contact = { blsKey: {}, tlsPin: "0x01", endpoint: "", scope: "" };
    projection.apply(ledgerEvent("registry", "ValidatorRegistered", { account, ...contact, stake: 1n }));
  }
  const update = { account: ACCOUNT, tlsPin: "0x02", endpoint: "", scope: "" };
  projection.apply(ledgerEvent("registry", "ValidatorUpdated", update, { blockNumber: 2 }));
  return projection;
}

/** @param firstBlock the oldest one that the node has */
async function snapshotOf(projection: Projection, number: number, firstBlock = 0): Promise<EncodedSnapshot> {
  const block = (asked: number) => {
    expect(asked, "a block that the node has").to.be.within(firstBlock, number);
    return Promise.resolve({ timestamp: timeOf(asked) });
  };
  const sources = { projection, scope: SCOPE, source: { block } } as unknown as SnapshotSources;
  const complete = await beginSnapshot(sources, { number, hash: madeUpWord(`${number}`), timestamp: timeOf(number) });
  return (complete ?? expect.fail("no genesis"))();
}

function* eventsOf(days: number, rates = RATES): Generator<LedgerEvent> {
  for (let day = 1; day <= days; day++) yield* madeUpDay(day, rates);
}

function replayed(days: number, rates = RATES): Projection {
  const projection = founded();
  for (const event of eventsOf(days, rates)) applyMadeUp(projection, event);
  return projection;
}

const endOf = (day: number): number => (day + 1) * DAY_BLOCKS - 1;

describe("snapshot", function () {
  this.timeout(120_000);
  const DAYS = 43;
  let whole: Projection;
  let snapshot: EncodedSnapshot;
  let restored: Projection;

  before(async () => {
    whole = replayed(DAYS);
    snapshot = await snapshotOf(replayed(DAYS), endOf(DAYS));
    restored = fresh();
    restoreSnapshot(restored, decodeSnapshot(snapshot.content));
  });

  it("has the same bytes at a member that began from a snapshot again and again, at a node without older blocks", async () => {
    let [projection, last] = [founded(), 0];
    for (const event of eventsOf(DAYS)) {
      // At all times of the day, and in the middle of each seventh ceremony.
      const isDue = event.blockNumber > last + 30_011 || (event.name === "Closed" && event.args.ceremony % 7n === 0n);
      if (isDue) {
        const { content } = await snapshotOf(projection, event.blockNumber - 1, last);
        [projection, last] = [fresh(), event.blockNumber - 1];
        restoreSnapshot(projection, decodeSnapshot(content));
      }
      applyMadeUp(projection, event);
    }
    expect((await snapshotOf(projection, endOf(DAYS), last)).hash).to.deep.equal(snapshot.hash);
  });

  it("has the same bytes after a move to an outage budget, needs no older blocks, and grows to that budget", async () => {
    const parameters = { phaseSeconds: 300n, headSeconds: 600n, headLifetimeSeconds: 88_201n, minimumStake: 1n };
    const blockNumber = endOf(3) + 1;
    const move = ledgerEvent("anchor", "GenesisAccepted", { meshId: SCOPE.meshId, parameters }, { blockNumber });
    const running = replayed(3);
    await snapshotOf(running, endOf(3));
    running.apply(move);
    for (const block of [blockNumber, endOf(4), endOf(5), endOf(7)]) {
      const replaying = replayed(3);
      replaying.apply(move);
      const { hash } = await snapshotOf(running, block, blockNumber);
      expect((await snapshotOf(replaying, block)).hash).to.deep.equal(hash);
    }
    expect(Math.min(...[...running.times.keys()].filter((block) => block > blockNumber))).to.be.within(
      endOf(4),
      endOf(5),
    );
  });

  it("keeps the bytes of its format, which members of different versions sign together", async () => {
    const projection = founded(fresh().register(MeshRecords));
    for (const event of eventsOf(20)) applyMadeUp(projection, event);
    const { hash } = await snapshotOf(projection, endOf(20));
    expect([SNAPSHOT_FORMAT, toHex0x(hash)], "other bytes need another SNAPSHOT_FORMAT").to.deep.equal([
      1,
      "0xef9ee517313d381de46577141228c803e1e273ff32f476e26deee6e3f232d5e2",
    ]);
  });

  it("does not grow with time", async () => {
    const rates = { ...RATES, revocationsADay: 0 };
    const sizeAfter = async (days: number) => (await snapshotOf(replayed(days, rates), endOf(days))).content.length;
    // Numbers get longer.
    expect(await sizeAfter(85)).to.be.below(1.01 * (await sizeAfter(45)));
  });

  it("keeps the committees of eight days with their numbers, and the ceremonies to which office can return", () => {
    const office = restored.office ?? expect.fail("no office");
    expect(restored.offices()).to.deep.equal(whole.offices().slice(-16));
    expect(restored.termOf(office)).to.equal(whole.offices().length);
    expect(restored.takeoverOf(office)?.before, "by identity").to.equal(restored.offices().at(-2));
    expect([...restored.ceremonies.keys()]).to.deep.equal([43n, 44n]);
    expect(restored.dealings.size).to.equal(14);
    for (const [id, events] of restored.ceremonies) {
      expect(events).to.deep.equal(whole.ceremonies.get(id));
      expect(restored.officeAt(events[0]?.blockNumber ?? 0)).to.deep.equal(whole.officeAt(events[0]?.blockNumber ?? 0));
    }
  });

  it("keeps members with all their TLS keys, weights, reputation, earnings and fleets", () => {
    const takenIn = whole.takeovers.at(-1)?.blockNumber ?? 0;
    const factsOf = (projection: Projection) => [
      projection.members(),
      projection.membersAt(takenIn - 1),
      new Set(projection.tlsPins(ACCOUNT)),
      projection.members().map((member, rank) => projection.weightInputsOf(rank, member)),
      [projection.rotation.latest, projection.rotation.lastBeacon, projection.rewards.earningsOf(ACCOUNT)],
      [projection.measurement.rounds.get(43n), projection.batchOf(300n), projection.grants, projection.latestHead],
    ];
    expect(factsOf(restored)).to.deep.equal(factsOf(whole));
    expect(restored.tlsPins(ACCOUNT)).to.include("0x01");
  });

  it("has the reason and the time of each revocation, and the times of the genesis and of the committee", () => {
    const listed = whole.bitmap.listedSince(0, endOf(DAYS));
    expect(listed).to.have.length.above(20);
    expect(restored.bitmap.listedSince(0, endOf(DAYS))).to.deep.equal(listed);
    for (const block of [1, restored.takeovers[0]?.blockNumber ?? 0, ...listed.map(({ since }) => since)]) {
      expect(restored.times.get(block)).to.equal(timeOf(block));
    }
    expect(new Set(listed.map(({ bit }) => restored.bitmap.reasonOf(bit)))).to.deep.equal(new Set([1, 2]));
  });

  it("drops versions of a shard map a month after their end, and numbers the others as before", () => {
    const [book, all] = [restored.stateOf(ShardMapState), whole.stateOf(ShardMapState)];
    expect(book.versions(1n, 0n)).to.deep.equal(all.versions(1n, 0n).slice(12));
    expect(book.version(1n, 0n, 40)).to.deep.equal(all.version(1n, 0n, 40));
    expect([12, 13, 44].map((version) => book.isDropped(1n, 0n, version))).to.deep.equal([true, false, false]);
    expect(book.newest(1n, 0n)).to.equal(DAYS);
  });

  it("serves a reader with fewer parts, and not one with more", async () => {
    const holder = new Projection().register(ShardMapState);
    restoreSnapshot(holder, decodeSnapshot(snapshot.content));
    const { content } = await snapshotOf(holder, endOf(DAYS), endOf(DAYS));
    expect(() => restoreSnapshot(fresh(), decodeSnapshot(content))).to.throw("no state of the part attestation");
  });

  it("encodes fields in any order alike, keeps the types of values, and refuses others", () => {
    const encodeLedgerState = (state: unknown) => Buffer.concat([...ledgerStatePieces(state)]);
    // The decoder accepts only the one encoding of a value. Heads of arrays grow at 24 and 256 items.
    for (const length of [22, 23, 63, 64, 87, 127, 255, 1_000]) {
      const list = Array.from({ length }, (_, i) => ({ long: [BigInt(i)], z: i }));
      const long = { list, z: new Map(list.entries()), aa: new Set(list.keys()) };
      expect(decodeLedgerState(encodeLedgerState(long))).to.deep.equal(long);
      expect(Math.max(...[...ledgerStatePieces(long)].map((piece) => piece.length))).to.be.below(1_200);
    }
    expect(encodeLedgerState({ a: 1, b: 2 })).to.deep.equal(encodeLedgerState({ b: 2, a: 1 }));
    const state = [0, 0n, 2n ** 255n, "\uFEFF\u00e4", undefined, new Map([[1n, new Set([1])]]), { list: [] }];
    expect(decodeLedgerState(encodeLedgerState(state))).to.deep.equal(state);
    for (const value of [0.5, -1n, null, new Date(0)]) expect(() => encodeLedgerState(value)).to.throw(TypeError);
  });

  it("answers for all blocks from the horizon on like a list that was never pruned", async () => {
    const change = fc.record({ kind: fc.nat(4), mask: fc.bigInt(1n, 15n), prunesBack: fc.option(fc.nat(5)) });
    await fc.assert(
      fc.property(fc.array(change, { maxLength: 24 }), fc.nat(6), (changes, back) => {
        const [never, once, often] = [new RevocationBitmap(), new RevocationBitmap(), new RevocationBitmap()];
        const [last, horizon] = [changes.length, changes.length - back];
        for (const [i, { kind, mask, prunesBack }] of changes.entries()) {
          const entries = `0x${mask.toString(16).padStart(72, "0")}`;
          for (const bitmap of [never, once, often]) {
            if (kind > 2) bitmap.changeUnattested(i + 1, entries, kind === 3);
            else {
              bitmap.change(i + 1, entries, ({ revoked, held }) =>
                kind === 0
                  ? { revoked: revoked | mask, held }
                  : { revoked, held: kind === 1 ? held | mask : held & ~mask },
              );
            }
          }
          if (prunesBack !== null) often.prune(Math.min(horizon, i + 1 - prunesBack));
        }
        for (const bitmap of [once, often]) bitmap.prune(horizon);
        expect(often.save()).to.deep.equal(once.save());
        for (let from = horizon; from <= last; from++) {
          const answersOf = (bitmap: RevocationBitmap) => [
            [bitmap.at(0, from), bitmap.effective(0, from), bitmap.listedSince(0, from)],
            [bitmap.releasedBetween(0, from, last), bitmap.differs(from, last)],
          ];
          expect(answersOf(often)).to.deep.equal(answersOf(never));
        }
      }),
      { numRuns: 150 },
    );
  });
});
