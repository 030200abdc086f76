/** The explorer while the committee has no quorum. */
import { expect } from "chai";
import { id } from "ethers";

import { conditionsOf } from "../../src/explorer/alerts/rules.js";
import { learnOperators } from "../../src/explorer/labels.js";
import type { EventLine, Page } from "../../src/explorer/lines.js";
import { factsOf } from "../../src/explorer/views/overview/facts.js";
import { healthOf } from "../../src/explorer/views/overview/health.js";
import { accountOf } from "./large-chain.js";
import { type OpenStage, StagedMesh, openStage } from "./staged.js";
import { startSideServer } from "../../src/base/net/side-server.js";
import { createMetrics } from "../../src/base/runtime/metrics.js";
import { HealthReader } from "../../src/explorer/health-reader.js";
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
