/** The explorer while the committee has no quorum. */
import { expect } from "chai";
import { id } from "ethers";

import { type Condition, SIGNS, conditionOf } from "../../src/committee/core/condition.js";
import { conditionsOf } from "../../src/explorer/alerts/rules.js";
import { learnOperators } from "../../src/explorer/labels.js";
import type { EventLine, Page } from "../../src/explorer/lines.js";
import type { ViewContext } from "../../src/explorer/view.js";
import { type Facts, type OfficeFacts, factsOf } from "../../src/explorer/views/overview/facts.js";
import { healthOf } from "../../src/explorer/views/overview/health.js";
import type { Health } from "../../src/explorer/views/overview/view.js";
import { accountOf } from "./large-chain.js";
import { type OpenStage, StagedMesh, openStage } from "./staged.js";
import { startSideServer } from "../../src/base/net/side-server.js";
import { createMetrics } from "../../src/base/runtime/metrics.js";
import { HealthReader, type Report } from "../../src/explorer/health-reader.js";
import { NAMED_SUCCESSOR, writeMeta } from "../../src/explorer/schema.js";

const T = 1_700_000_000;

describe("the explorer in an outage", () => {
  let stage: OpenStage;
  before(async () => {
    stage = await openStage(
      new StagedMesh()
        .found(T)
        .handOver(T + 10)
        .certify(T + 21)
        .heads(T + 30, T + 100),
    );
    stage.set({ now: T + 105 });
  });
  after(() => stage.close());

  it("does not call a mesh healthy whose validators it has not asked", () => {
    const health = healthOf(factsOf(stage.context));
    expect(health).to.include({ validatorsAsked: false, title: "The ledger shows no problem" });
    expect(health.timeLeft).to.include({ subject: "revocation-head", ends: T + 140 });
  });

  it("names the missing operators in the alert, also after a restart", () => {
    const validators = ["West", "East"].map((name, i) => ({ account: accountOf(i + 1), operator: id(name) }));
    learnOperators(new Map(), stage.database, validators, ["West", "False"]);
    const labels = new Map<string, string>();
    learnOperators(labels, stage.database, validators, []);
    const reports = [1, 2, 3].map((seat) => ({
      address: "",
      account: accountOf(seat),
      awaySince: T + 104,
      isRegistered: true as const,
    }));
    const health = { reports: () => reports, issuer: () => ({ deadlines: [], warnings: [] }) };
    const context = { ...stage.context, labels, health };
    expect(healthOf(factsOf(context))).to.include({ level: "bad", validatorsAsked: true });
    const found = conditionsOf(
      { now: T + 105, status: context.status(), context },
      new Map([["signatures-missing", {}]]),
    );
    expect(JSON.stringify([...found])).to.contain("Down: seats 1 (0x000000…0001 West), 2 and 3.");
  });

  /** The mesh as seen through the registered addresses of its members. @param away since when, by seat */
  function asked(away: Readonly<Record<number, number>>, seats = [1, 2, 3, 4, 5, 6, 7]): ViewContext {
    const reports = seats.map((seat): Report => {
      const state = away[seat] === undefined ? { condition: SIGNS } : { awaySince: away[seat] };
      return { address: `v${seat}`, account: accountOf(seat), isRegistered: true, ...state };
    });
    return { ...stage.context, health: { reports: () => reports, issuer: () => ({ deadlines: [], warnings: [] }) } };
  }

  it("the health is bad, with an alert, as soon as the last needed member is down, whenever the others failed", () => {
    const times = [T + 25, T + 71, T + 104];
    for (const away of times.flatMap((a) => times.flatMap((b) => times.map((c) => ({ 1: a, 2: b, 3: c }))))) {
      const context = asked(away);
      const health = healthOf(factsOf(context));
      expect(health, JSON.stringify(away)).to.include({ level: "bad", spare: -1, title: "The mesh is not healthy" });
      expect(health.words).to.match(/^The committee cannot sign: only 4 of 7 members are up/);
      expect(health.brief).to.match(/^Cannot sign/);
      expect(health.obstacle).to.deep.equal({
        reason: "only 4 of 7 members are up, and 5 are needed",
        isCertain: true,
      });
      const rules = new Map([["signatures-missing", {}] as const]);
      const alerts = conditionsOf({ now: T + 105, status: context.status(), context }, rules);
      expect(alerts.get("signatures-missing")).to.have.length(1);
    }
    expect(healthOf(factsOf(asked({ 1: T + 25, 2: T + 71 }))).words).to.match(/^Signing works/);
  });

  it("the health does not say that the mesh works while members, ledger or keys leave a doubt", () => {
    const facts = factsOf(asked({ 1: T + 25, 2: T + 71 }, [1, 2, 4]));
    const { office, status } = facts as Facts & { readonly office: OfficeFacts };
    const seats = office.seats.map((one) => (one.seat === 3 ? { ...one, missedPosts: 2 } : one));
    const doubts: Readonly<Record<string, Partial<Facts>>> = {
      "a third member, which is not asked, is silent": { office: { ...office, seats } },
      "too few are eligible": { office: { ...office, margin: 1 } },
      "the ledger has halted": { nodes: { total: 4, needed: 3, voting: 2, isHalted: true, missing: [] } },
      "the node is away": { status: { ...status, phase: "rpc-gone", problem: { message: "away", advice: "" } } },
      "the index lags": { status: { ...status, phase: "indexing", head: status.block + 50 } },
      "the keys are stolen": { areKeysDisabled: true },
    };
    expect(JSON.stringify(healthOf(facts))).to.match(/works/);
    for (const [name, doubt] of Object.entries(doubts))
      expect(JSON.stringify(healthOf({ ...facts, ...doubt })), name).not.to.match(/works|is healthy/);
  });

  it("names whatever keeps the mesh from signing, and nothing while it signs", () => {
    const facts = factsOf(asked({ 1: T + 25, 2: T + 71 }));
    const office = facts.office as OfficeFacts;
    const obstacles: readonly (readonly [Partial<Facts>, RegExp, isCertain: boolean])[] = [
      [{ now: T + 200 }, /no signature for 98 s/, true],
      [{ isDissolved: true }, /dissolved/, true],
      [{ areKeysDisabled: true }, /declared stolen/, true],
      [{ nodes: { total: 4, needed: 3, voting: 2, isHalted: true, missing: [] } }, /halted/, true],
      [{ office: { ...office, margin: 1 } }, /too few members are known to be up/, false],
      [{ now: T + 400 }, /no new block for 5 min/, false],
    ];
    expect(healthOf(facts)).not.to.have.property("obstacle");
    for (const [change, reason, isCertain] of obstacles) {
      const { obstacle } = healthOf({ ...facts, ...change });
      expect(obstacle?.reason).to.match(reason);
      expect(obstacle?.isCertain, String(reason)).to.equal(isCertain);
    }
  });

  describe("with members whose states change", () => {
    const [lease, noSeat, quorum] = [conditionOf("lease", ""), conditionOf("no-seat", ""), conditionOf("quorum", "")];

    /** Returns the health after each poll, 5 s apart. A poll has the states of the first seats; the others sign. */
    async function after(...polls: (readonly (Condition | "away")[])[]): Promise<Health[]> {
      const found: Health[] = [];
      let polled = 0;
      const ask = async (now: number): Promise<Report[]> => {
        if (polled > 0) found.push(healthOf(factsOf({ ...stage.context, health })));
        const states = polls[polled++];
        if (states === undefined) health.close();
        return [1, 2, 3, 4, 5, 6, 7].map((seat): Report => {
          const state = states?.[seat - 1] ?? SIGNS;
          const answer = state === "away" ? { awaySince: now } : { condition: state };
          return { address: `v${seat}`, account: accountOf(seat), isRegistered: true, ...answer };
        });
      };
      const health: HealthReader = new HealthReader([], () => T + 80 + 5 * polled, ask);
      await health.run(0);
      return found;
    }
    const levels = (all: readonly Health[]): string[] => all.map(({ level }) => level);

    it("shows the short waits of a handover as members that take office, and a longer one as a problem", async () => {
      const waits = [lease, lease, quorum, quorum];
      const all = await after([noSeat, noSeat], waits, waits, waits, waits, []);
      expect(levels(all)).to.deep.equal(["good", "good", "good", "good", "bad", "good"]);
      expect(all.map(({ seats }) => seats.filter(({ isPreparing }) => isPreparing).length)).to.deep.equal([
        2, 4, 4, 4, 0, 0,
      ]);
    });

    it("does not excuse a wait for members that are down, and recovers only when they sign", async () => {
      const down = ["away", "away", "away", quorum, quorum, quorum, quorum] as const;
      const all = await after([], down, [lease, lease, lease], [lease, lease, lease], []);
      expect(levels(all)).to.deep.equal(["good", "bad", "bad", "bad", "good"]);
      expect(all.flatMap(({ seats }) => seats).filter(({ isPreparing }) => isPreparing)).to.deep.equal([]);
    });

    it("does not call a candidate silent that has missed its seat, and answers again", async () => {
      const other = await openStage(
        new StagedMesh()
          .found(T)
          .handOver(T + 10)
          .handOverTo(T + 30, [1, 2, 3, 4, 5, 6]),
      );
      try {
        const silent = (health?: ViewContext["health"]) =>
          healthOf(factsOf({ ...other.context, health })).silentCandidates;
        expect(silent()).to.have.length(1);
        const reports = () => [{ address: "v7", account: accountOf(7), condition: noSeat }];
        expect(silent({ reports, issuer: () => ({ deadlines: [], warnings: [] }) })).to.deep.equal([]);
      } finally {
        other.close();
      }
    });
  });

  it("reads names and the first end from a side port, and keeps that end while nobody answers", async () => {
    const fields = {
      operatorName: "West",
      missingMembers: [{ operatorName: "East" }, 7],
      firstEnd: `p256-crl ${T + 120}`,
    };
    const side = await startSideServer({
      port: 0,
      metrics: createMetrics(false),
      health: () => ({ ok: true, account: accountOf(1), ...fields }),
    });
    const names: string[] = [];
    const health = new HealthReader(
      [`http://127.0.0.1:${side.port}`],
      () => T + 105,
      undefined,
      (more) => names.push(...more),
    );
    await health.read().finally(() => side.close());
    await health.read();
    expect(names).to.deep.equal(["West", "East"]);
    expect(healthOf(factsOf({ ...stage.context, health })).timeLeft).to.include({
      name: "the P-256 issuer's CRL",
      ends: T + 120,
    });
  });

  it("stops warning of a successor once the mesh has moved there", async () => {
    const anchor = accountOf(9);
    const moved = await openStage(
      new StagedMesh().found(T).at(T + 5, {
        from: anchor,
        contract: "anchor",
        method: "nameSuccessor",
        events: [["anchor", "SuccessorNamed", { chainId: 1, anchor, meshId: id("mesh") }]],
      }),
    );
    try {
      expect(factsOf(moved.context).successor).to.equal(anchor);
      writeMeta(moved.database, NAMED_SUCCESSOR, JSON.stringify({ movedTo: anchor }));
      expect(factsOf(moved.context).successor).to.equal(undefined);
    } finally {
      await moved.close();
    }
  });

  it("lists events without heads, unless they are selected", async () => {
    const newest = async (more = {}) =>
      (await stage.answer<Page<EventLine>>("/events", { without: "routine", ...more })).items[0]?.name;
    expect(await newest())
      .to.be.a("string")
      .and.not.equal("HeadPosted");
    expect(await newest({ name: "HeadPosted" })).to.equal("HeadPosted");
  });
});
