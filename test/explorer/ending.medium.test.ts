/** The explorer after a move, a theft of the group keys, and a dissolution. */
import { expect } from "chai";

import { Database } from "../../src/explorer/database.js";
import { Follower } from "../../src/explorer/follower.js";
import { VIEWS } from "../../src/explorer/views/index.js";
import { type Facts, factsOf } from "../../src/explorer/views/overview/facts.js";
import { findingsOf } from "../../src/explorer/views/overview/findings.js";
import { deadlinesOf, healthOf } from "../../src/explorer/views/overview/health.js";
import { poolNow, ratingOf } from "../../src/explorer/views/service/table.js";
import { validatorNow } from "../../src/explorer/views/validators/table.js";
import { FIRST_BATCH, adoptAll, register } from "../contracts/move-fixture.js";
import { release4 } from "../contracts/releases.js";
import { endpointOf } from "../ledger/support/chain.js";
import { movingMesh, walletOf } from "../ledger/support/moving-mesh.js";
import { type OpenStage, type StagedEvent, StagedMesh, openStage } from "./staged.js";

const T = 1_700_000_000;

describe("the explorer of a mesh that has moved", () => {
  it("indexes no event that the former contracts emit after the move", async () => {
    const { from, next, file, close } = await movingMesh(release4);
    const hold = (bit: bigint) => from.revocations.connect(from.registrar).hold(FIRST_BATCH, [0], [1n << bit]);
    await adoptAll(from, next);
    for (const i of [0, 1, 2]) await register(next, i);
    await hold(5n);
    const { blockNumber: moved } = await next.groupKeys.takeOver();
    await hold(6n);
    await from.registry.connect(from.members[0]).exit();

    const [endpoint, database, views] = [endpointOf(file.rpc[0] as string), await Database.open(":memory:"), VIEWS];
    const options = { endpoint, database, views, anchor: file.anchor, firstBlock: 1, pollMs: 20 };
    const follower: Follower = new Follower({
      ...options,
      onChange: ({ phase }) => phase === "live" && follower.close(),
    });
    try {
      await follower.run();
      const newest = database.get<{ block: number }>("SELECT max(block) AS block FROM events WHERE name = 'Held'");
      expect(newest?.block).to.equal(Number(moved) - 1);
      expect(validatorNow(database, walletOf(0).address.toLowerCase())?.state).to.equal("active");
    } finally {
      database.close();
      endpoint.close();
      await close();
    }
  });
});

describe("the explorer of a mesh whose keys are disabled", () => {
  let mesh: StagedMesh;
  let stage: OpenStage;
  beforeEach(async () => {
    mesh = new StagedMesh().found(T).handOver(T + 10);
    stage = await openStage(mesh);
  });
  afterEach(() => stage.close());

  async function emit(...events: StagedEvent[]): Promise<void> {
    mesh.at(mesh.time + 1, { from: mesh.operator, contract: "registry", method: "exit", events });
    await stage.index();
  }
  const briefs = () => findingsOf(factsOf(stage.context)).map(({ brief }) => brief);

  it("reports stolen keys only for the generation in office, and a dissolution instead of all else", async () => {
    await emit(["groupKeys", "KeysDisabled", { generation: 7 }]);
    expect(briefs()).not.to.include("keys declared stolen");
    await emit(["groupKeys", "KeysDisabled", { generation: 1 }]);
    expect(briefs()).to.include("keys declared stolen");
    await emit(["anchor", "Dissolved", { beneficiary: mesh.operator }]);
    expect(briefs().filter(Boolean)).to.deep.equal(["dissolved"]);
  });

  it("says that a mesh is dissolved, and expects no further head", async () => {
    const facts = () => ({ ...factsOf(stage.context), head: { number: 1, issued: T, expires: T + 60 } }) as Facts;
    expect(deadlinesOf(facts()).map(({ title }) => title)).to.include("next scheduled revocation head");
    await emit(["anchor", "Dissolved", { beneficiary: mesh.operator }]);
    expect(deadlinesOf(facts())).to.deep.equal([]);
    expect(healthOf(facts()).title).to.equal("The mesh is dissolved");
  });

  it("follows reinstated validators, reset scores and a closed pool", async () => {
    const [account, other] = mesh.members as [string, string];
    await emit(
      ["registry", "ExitStarted", { account, withdrawable: T }],
      ["registry", "ValidatorReinstated", { account }],
      ["reputation", "Credited", { account, score: 12 }],
      ["reputation", "Credited", { account: other, score: 12 }],
      ["reputation", "ScoresReset"],
      ["reputation", "ScoreAdopted", { account, score: 12 }],
      ["rewards", "PaidIn", { amount: 5 }],
      ["rewards", "PoolClosed", { heir: other, amount: 5 }],
    );
    const { database } = stage;
    expect(validatorNow(database, account)).to.include({ state: "active", withdrawable: 0 });
    expect([account, other].map((one) => ratingOf(database, one).reputation)).to.deep.equal([12, 8]);
    expect(poolNow(database)).to.deep.equal({ paidIn: 5n, owed: 5n, claimed: 0n });
  });
});
