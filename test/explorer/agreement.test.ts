/** Pages that show one fact agree, and follow all the evidence that the explorer has. */
import { expect } from "chai";
import { ZeroHash, getAddress, toBeHex } from "ethers";

import { startSideServer } from "../../src/base/net/side-server.js";
import { createMetrics } from "../../src/base/runtime/metrics.js";
import { scopeOfNameSpace } from "../../src/ca/core/names/name-grants.js";
import { conditionOf } from "../../src/committee/core/condition.js";
import { cellsOf } from "../../src/explorer/cells.js";
import { HealthReader, type Report } from "../../src/explorer/health-reader.js";
import type { EventLine, Page } from "../../src/explorer/lines.js";
import type { DeviceDetail, GrantLine } from "../../src/explorer/views/fleets/view.js";
import { factsOf } from "../../src/explorer/views/overview/facts.js";
import { healthOf } from "../../src/explorer/views/overview/health.js";
import type { Health, Overview } from "../../src/explorer/views/overview/view.js";
import type { Trends } from "../../src/explorer/views/trends/view.js";
import { REGISTRAR, accountOf } from "./large-chain.js";
import { type OpenStage, type StagedEvent, StagedMesh, openStage } from "./staged.js";

const T = 1_700_002_800;
const entryOf = (index: number): string => `${toBeHex(0, 4)}${toBeHex(1n << BigInt(index), 32).slice(2)}`;
const revoked = (index: number, digest = toBeHex(index, 32)): StagedEvent => [
  "revocations",
  "Revoked",
  { digest, reason: 1, entries: entryOf(index) },
];

describe("facts that several pages of the explorer show", () => {
  let stage: OpenStage;

  before(async () => {
    const mesh = new StagedMesh()
      .found(T)
      .handOver(T + 10)
      .certify(T + 21)
      .registerFleets(T + 22, 1, 25)
      // Its event has another position in its block than that of the first batch.
      .appendBatch(T + 25, 1, 1)
      .revoke(T + 26, [3]);
    const call = { contract: "revocations", method: "revoke" } as const;
    mesh.at(T + 27, { from: accountOf(2), ...call, events: [revoked(4)] });
    mesh.at(T + 28, { from: mesh.operator, ...call, events: [revoked(5)] });
    mesh.at(T + 29, { from: mesh.operator, ...call, events: [revoked(3, ZeroHash)] });
    const scopes = ["example.com", "10.20.0.0/16"].map(scopeOfNameSpace);
    const grant = {
      grantId: 2,
      registrar: getAddress(REGISTRAR),
      scopes,
      indexes: 1,
      candidates: 0,
      expiry: T + 365 * 86_400,
    };
    const events: StagedEvent[] = [["fleets", "GrantGiven", grant]];
    mesh.at(T + 30, { from: mesh.operator, contract: "fleets", method: "giveGrant", events });
    const resized: StagedEvent[] = [["rotation", "CommitteeResized", { seats: 4 }]];
    mesh.at(T + 31, { from: mesh.operator, contract: "rotation", method: "resize", events: resized });
    stage = await openStage(mesh.heads(T + 40, T + 200));
    stage.set({ now: T + 205 });
  });
  after(() => stage.close());

  it("shows the same totals in the overview and the trends, even if the chain is ahead of the clock", async () => {
    stage.set({ now: T + 100 });
    const { totals } = await stage.answer<Overview>("/overview");
    expect(totals).to.include({ devices: 26, revoked: 3 });
    for (const period of ["day", "week", "month"]) {
      const { sums, items } = await stage.answer<Trends>("/trends", { period });
      for (const line of [sums.now, items.at(-1)]) {
        expect(line, period).to.include({ registered: 26, revoked: 3, gas: totals.gasToday });
      }
    }
    stage.set({ now: T + 205 });
  });

  it("distinguishes who ordered a revocation from who submitted it", async () => {
    const origins = async (index: number) =>
      (await stage.answer<DeviceDetail>("/devices/:index", { index: String(index) })).changes.map(
        ({ origin, registrar }) => [origin, registrar],
      );
    expect(await origins(3)).to.deep.equal([
      ["registrar", REGISTRAR],
      ["move", undefined],
    ]);
    expect(await origins(4)).to.deep.equal([["device", undefined]]);
    expect(await origins(5)).to.deep.equal([["either", undefined]]);
  });

  it("names who ordered and who signed a revocation in its event, except for a copy", async () => {
    const { items } = await stage.answer<Page<EventLine>>("/events", { name: "Revoked", order: "asc" });
    expect(items.map((item) => cellsOf(item).get("words")?.split("; ")[1])).to.deep.equal([
      `ordered by the registrar ${REGISTRAR}, signed by the committee`,
      "ordered by the device itself, signed by the committee",
      "ordered by the device, its registrar or the validators' operators, signed by the committee",
      undefined,
    ]);
  });

  it("takes the next committee's size from the last decision to resize it", () => {
    expect(factsOf(stage.context).candidates).to.deep.equal({ eligible: 7, seats: 4 });
  });

  it("shows the names of a grant as they were typed", async () => {
    const grant = await stage.answer<GrantLine>("/grants/:grant", { grant: "2" });
    expect(grant).to.deep.include({ deviceScopes: [], names: ["example.com", "10.20.0.0/16"] });
    const { items } = await stage.answer<Page<EventLine>>("/events", { name: "GrantGiven" });
    expect(JSON.stringify(items[0]?.words)).to.contain("names within example.com, 10.20.0.0/16");
  });

  describe("with the side ports of seven members", () => {
    const address = (seat: number): string => `http://127.0.0.1:${9_000 + seat}`;
    const downIn = ({ seats }: Health): number[] => seats.filter(({ isDown }) => isDown).map(({ seat }) => seat);

    function judged(changes: Readonly<Record<number, Partial<Report>>>, seats = [1, 2, 3, 4, 5, 6, 7]): Health {
      const reports = seats.map((seat) => ({ address: address(seat), account: accountOf(seat), ...changes[seat] }));
      const health = { reports: () => reports, issuer: () => ({ deadlines: [], warnings: [] }) };
      return healthOf(factsOf({ ...stage.context, health }));
    }
    const away = { awaySince: T + 203 };

    it("shows an unreachable member as down before it has missed a duty", () => {
      expect(judged({}), judged({}).words).to.include({ level: "good", spare: 2 });
      const health = judged({ 4: away });
      expect(health).to.include({ level: "warning", spare: 1, brief: "Seat 4 down" });
      expect(health.words).to.contain("Seat 4 does not answer: 1 more may fail.");
    });

    it("shows the margin of the ledger's nodes if it is smaller, and more than f members report it", () => {
      const nodes = { total: 4, needed: 3, voting: 3, isHalted: false, missing: ["west"] };
      const by = (count: typeof nodes) => ({ 1: { nodes: count }, 2: { nodes: count }, 3: { nodes: count } });
      const health = judged(by(nodes));
      expect(health).to.include({ level: "warning", spare: 0, brief: "3 of 4 ledger nodes vote" });
      expect(health.words).to.contain('missing: "west"');
      expect(JSON.stringify(health)).not.to.contain("2 may fail");
      expect(judged({ ...by(nodes), 4: away }).words).to.contain("Seat 4 does not answer: no other may fail.");
      expect(judged(by({ ...nodes, voting: 0, isHalted: true }))).to.include({ level: "bad", problem: "Ledger nodes" });
      expect(judged(by(nodes), [1, 1, 2, 2, 4]), "two members, each at two addresses").to.include({ spare: 2 });
    });

    it("reports that the committee cannot sign if too few members are up, despite a recent signature", () => {
      const [slow, full] = [conditionOf("clock", "its clock is slow"), conditionOf("disk", "its disk is full")];
      const health = judged({ 2: away, 4: { condition: slow }, 6: { condition: full } });
      expect(health).to.include({ level: "bad", spare: -1 });
      expect(downIn(health)).to.deep.equal([2, 4, 6]);
      expect(health.words).to.match(/^The committee cannot sign: only 4 of 7 members are up, and 5 are needed/);
    });

    it("shows members that are waiting for a quorum as up", () => {
      const waits = { condition: conditionOf("quorum", "three seats are unreachable") };
      const health = judged({ 1: waits, 2: away, 3: waits, 4: away, 5: waits, 6: away, 7: waits });
      expect(downIn(health)).to.deep.equal([2, 4, 6]);
      expect(health.words).to.match(/^The committee cannot sign: only 4 of 7 members are up/);
      expect(health.seats.slice(0, 2).map(({ condition }) => condition?.state)).to.deep.equal(["waits", "unreachable"]);
      expect(judged({ 1: waits }, [1]).words).to.match(/^The committee cannot sign: seat 1 waits \(quorum\)/);
    });

    it("reports only a metrics problem if a validator with an unreachable health port still posts", () => {
      const long = { awaySince: T + 30 };
      const health = judged({ 1: long, 2: long, 3: long });
      expect(health).to.include({ level: "warning", problem: "Metrics", spare: 2 });
      expect(downIn(health)).to.deep.equal([]);
    });

    it("attributes a health port that never answered to a validator only if that is unambiguous", () => {
      const nameless = { ...away, account: undefined };
      expect(downIn(judged({ 3: nameless, 5: nameless }))).to.deep.equal([3, 5]);
      const health = judged({ 3: nameless }, [1, 2, 3]);
      expect(downIn(health)).to.deep.equal([]);
      expect(health.words).to.contain(`There is no answer from ${address(3)}`);
    });
  });

  it("remembers which validator a health port belongs to after it stops answering", async () => {
    const account = accountOf(1);
    const ledgerNodes = { total: 4, needed: 3, voting: 3, isHalted: false, missing: ["west"] };
    const health = () => ({ ok: false, account: getAddress(account), seat: 1, ledgerNodes });
    const side = await startSideServer({ port: 0, metrics: createMetrics(false), health });
    let time = 9;
    const reader = new HealthReader([`http://127.0.0.1:${side.port}/metrics`], () => time++);
    await reader.read().finally(() => side.close());
    expect(reader.reports()[0]).to.deep.include({
      account,
      condition: conditionOf("network", "it reports no state"),
      nodes: ledgerNodes,
    });
    await reader.read();
    await reader.read();
    expect(reader.reports()[0]).to.include({ account, awaySince: 10 });
  });
});
