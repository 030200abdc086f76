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

  it("lists events without routine heads, unless they are selected", async () => {
    const newest = async (more = {}) =>
      (await stage.answer<Page<EventLine>>("/events", { without: "routine", ...more })).items[0]?.name;
    expect(await newest())
      .to.be.a("string")
      .and.not.equal("HeadPosted");
    expect(await newest({ name: "HeadPosted" })).to.equal("HeadPosted");
  });
});
