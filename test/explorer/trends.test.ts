/** Sums over time, of a mesh with a known history. */
import { expect } from "chai";

import type { EpochTrend, MissedLine, TrendLine, Trends } from "../../src/explorer/views/trends/view.js";
import { accountOf } from "./large-chain.js";
import { type OpenStage, StagedMesh, openStage } from "./staged.js";

const HOUR = 3_600;
/** A full hour. */
const T = 1_700_002_800;

describe("the trends of a mesh", () => {
  let stage: OpenStage;

  before(async () => {
    const mesh = new StagedMesh();
    mesh
      .found(T)
      .handOver(T + 10)
      .certify(T + 21)
      .registerFleets(T + 22, 2, 100)
      .heads(T + 30, T + 320)
      .draw(T + 325);
    // Seats 4 and 6 accept too late.
    const { ceremony } = mesh.startCeremony(T + 330, mesh.members);
    for (const seat of [1, 2, 3, 5, 7]) mesh.accept(T + 332, accountOf(seat), ceremony, 1);
    mesh.failAccept(T + 340, ceremony, 1).heads(T + 350, T + 400);
    mesh.revoke(T + HOUR + 5, [3, 4, 5]).heads(T + 2 * HOUR + 10, T + 2 * HOUR + 40);
    mesh.handOver(T + 2 * HOUR + 50);
    stage = await openStage(mesh);
  });
  after(() => stage.close());

  it("sums up costs, ceremonies, missed duties, revocations and heads by hour", async () => {
    const { items, epoch } = await stage.answer<Trends>("/trends", { period: "day" });
    expect(epoch).to.equal(2);
    expect(items).to.have.length(24);
    const [first, second, third] = items.slice(-3) as [TrendLine, TrendLine, TrendLine];
    expect(first.time).to.equal(T);
    const counts = stage.database.get<{ all: number; gas: number }>(
      'SELECT count(*) AS "all", sum(gasUsed) AS gas FROM transactions WHERE time < ?',
      T + HOUR,
    );
    expect(first).to.include({
      transactions: counts?.all,
      gas: counts?.gas,
      ceremonies: 1,
      missedDuties: 2,
      revoked: 0,
    });
    // The founding, seven registrations, the certification, a grant and two fleets, with 100,000 gas of 1 gwei each.
    expect(first).to.include({ oneOffGas: 1_200_000, oneOffWei: String(12n * 10n ** 14n), ceremonySeconds: 10 });
    // The last head was posted at T + 402.
    expect(first.headSeconds).to.equal(HOUR - 402);
    expect(second).to.include({ transactions: 1, revoked: 3, ceremonies: 0, headSeconds: 2 * HOUR - 402 });
    expect(second).not.to.have.property("ceremonySeconds");
    expect(third).to.include({ ceremonies: 1, headSeconds: 2 * HOUR + 12 - 402 });
    expect(items[0]).to.deep.equal({
      time: T - 21 * HOUR,
      transactions: 0,
      gas: 0,
      wei: "0",
      oneOffGas: 0,
      oneOffWei: "0",
      ceremonies: 0,
      missedDuties: 0,
      registered: 0,
      revoked: 0,
    });
  });

  it("compares a period's totals with those of the previous period", async () => {
    const { items, sums } = await stage.answer<Trends>("/trends", { period: "day" });
    const total = (key: "gas" | "registered" | "revoked" | "missedDuties"): number =>
      items.reduce((sum, line) => sum + line[key], 0);
    expect(sums.now).to.include({ gas: total("gas"), registered: 200, revoked: 3, missedDuties: 2, ceremonies: 2 });
    expect(total("registered")).to.equal(200);
    expect(sums.before).to.include({ time: sums.now.time - 24 * HOUR, gas: 0, registered: 0 });
    stage.set({ now: T + 25 * HOUR });
    const next = await stage.answer<Trends>("/trends", { period: "day" });
    expect(next.sums.before).to.include({ registered: 200, revoked: 3, missedDuties: 2, ceremonies: 1 });
    expect(next.sums.now).to.include({ registered: 0, revoked: 0, ceremonies: 1 });
    stage.set({ now: stage.context.status().blockTime });
  });

  it("names the validators that missed duties", async () => {
    const { items } = await stage.answer<{ items: MissedLine[] }>("/missed-duties", { period: "month" });
    expect(items.map(({ account, missed, duty }) => [account, missed, duty])).to.deep.equal(
      [4, 6].map((seat) => [accountOf(seat), 1, "did not accept in time"]),
    );
  });

  it("sums up each epoch from the time at which its committee took office", async () => {
    const [first, second] = await Promise.all(
      ["1", "2"].map((epoch) => stage.answer<EpochTrend>("/trends/epochs/:epoch", { epoch })),
    );
    expect(first).to.include({ time: T + 20, until: T + 2 * HOUR + 60, seats: 7, revoked: 3, missedDuties: 2 });
    expect(first).to.include({ ceremonies: 1, ceremonySeconds: 10 });
    expect(second).to.include({ time: T + 2 * HOUR + 60, revoked: 0, missedDuties: 0, ceremonies: 1 });
    expect(second).not.to.have.property("until");
  });

  it("forgets missed duties of blocks that a reorganisation removed", () => {
    const { database, views } = stage;
    const rows = (): unknown => database.get("SELECT count(*) AS duties FROM missedDuties");
    expect(rows()).to.deep.include({ duties: 2 });
    for (const view of views) view.forgetAbove?.(database, 10);
    expect(rows()).to.deep.include({ duties: 0 });
  });
});
