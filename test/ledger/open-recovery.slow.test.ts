/** Reports of the root key's request for a recovery, on the real contracts. */
import { expect } from "chai";
import { id } from "ethers";

import { silentLogger } from "../../src/base/runtime/log.js";
import { createMetrics } from "../../src/base/runtime/metrics.js";
import { when } from "../../src/base/statements/time.js";
import { RecoveryWatch } from "../../src/daemon/recovery-watch.js";
import { conditionsOf } from "../../src/explorer/alerts/rules.js";
import { Database } from "../../src/explorer/database.js";
import { Follower } from "../../src/explorer/follower.js";
import { storeRecovery, storedRecovery } from "../../src/explorer/stored-recovery.js";
import { factsOf } from "../../src/explorer/views/overview/facts.js";
import { healthOf } from "../../src/explorer/views/overview/health.js";
import { REQUEST_LIFETIME } from "../../src/ledger/release.js";
import { type OpenRecovery, describeRecovery, readOpenRecovery } from "../../src/ledger/open-recovery.js";
import type { GenesisMember } from "../../src/operator/mesh/genesis.js";
import { continueRecovery, requestRecovery } from "../../src/operator/mesh/recovery.js";
import { CANCELLATION } from "../../src/operator/proposals/kinds/cancellation.js";
import { walletOf } from "../committee/client/mesh-ledger.js";
import { PARAMETERS, officeOf, secretOf } from "../contracts/mesh.js";
import { install } from "../contracts/move-fixture.js";
import { eventually } from "../e2e/waiting.js";
import { StagedMesh, openStage } from "../explorer/staged.js";
import { RootedWorld } from "../operator/proposals/rooted-world.js";

describe("an open request for a recovery", () => {
  const world = new RootedWorld();
  before(() => world.found());
  beforeEach(() => world.reset());
  after(() => world.close());

  const read = () => readOpenRecovery(world.ledger);
  const pass = (seconds: number) => world.mesh.on.networkHelpers.time.increase(seconds);
  function request(isCompromised = false): Promise<unknown> {
    const members = [0, 1, 2, 3].map((i) => ({ account: walletOf(i).address, operator: id(`${i}`) }) as GenesisMember);
    return world.as(10, (sender) => requestRecovery(world.ledger, world.root, sender, { members, isCompromised }));
  }

  it("reports a request for a recovery beyond its deadline, until new keys are in office", async () => {
    expect(await read()).to.equal(undefined);
    await request();
    const deadline = (await world.mesh.on.networkHelpers.time.latest()) + PARAMETERS.recoverySeconds;
    await pass(PARAMETERS.recoverySeconds + 1);
    expect(await read()).to.deep.equal({ number: 1, deadline, hasBegun: false, cancelsLate: true });
    await world.as(10, (sender) => continueRecovery(world.ledger, sender));
    expect(await read()).to.include({ hasBegun: true });
    await install(world.current, officeOf(world.current, 3n, 2n, secretOf(8n)));
    expect(await read()).to.equal(undefined);
  });

  it("reports a request about compromised keys without a deadline, until it expires", async () => {
    await request(true);
    expect(await read()).to.include({ deadline: null, cancelsLate: false });
    await pass(REQUEST_LIFETIME + 1);
    expect(await read()).to.equal(undefined);
  });

  it("reaches an explorer whose index starts after the request, until it is cancelled", async () => {
    await request();
    await pass(1);
    const [{ endpoint, mesh }, database] = [world.ledger, await Database.open(":memory:")];
    const firstBlock = await world.mesh.on.networkHelpers.time.latestBlock();
    const follower = new Follower({
      endpoint,
      database,
      views: [],
      anchor: mesh.anchor,
      firstBlock,
      pollMs: 20,
      onChange() {},
    });
    const running = follower.run();
    const shows = (number?: number) =>
      eventually(
        `the index has request ${number}`,
        async () => storedRecovery(database)?.number === number || undefined,
      );
    try {
      await shows(1);
      await world.decide(CANCELLATION, {});
      await shows(undefined);
      await request();
      await shows(2);
    } finally {
      follower.close();
      await running;
      database.close();
    }
  });
});

describe("the warning about a recovery", () => {
  const T = 1_700_000_000;
  const OPEN: OpenRecovery = { number: 1, deadline: T, hasBegun: false, cancelsLate: true };
  const CANCEL = "swarmkeep mesh cancel-recovery";

  it("names the command that cancels a request only while the contracts accept it", () => {
    const remedy = (now: number, changes = {}) =>
      describeRecovery({ ...OPEN, cancelsLate: false, ...changes }, now).remedy;
    expect(remedy(T)).to.contain(CANCEL);
    expect(remedy(T + 1)).to.contain("no longer");
    expect(remedy(T + 1, { cancelsLate: true, hasBegun: true })).to.contain(CANCEL);
    expect(remedy(T, { deadline: null })).to.contain("declare no compromise");
  });

  it("stays in a validator's health and metrics while the ledger fails, and ends with the request", async () => {
    const answers = [async () => OPEN, () => Promise.reject(new Error("no answer")), async () => undefined];
    const metrics = createMetrics(false);
    let now = T;
    const watch = new RecoveryWatch({
      read: () => answers.shift()!(),
      nowSeconds: () => now,
      metrics,
      log: silentLogger,
    });
    for (const [seconds, isShown] of [
      [0, true],
      [15, true],
      [14, true],
      [1, false],
    ] as const) {
      now += seconds;
      await watch.advance();
      expect(watch.report()?.message.includes(when(T)) ?? false).to.equal(isShown);
      expect((await metrics.text()).includes(`{request="1"} ${T}`)).to.equal(isShown);
    }
  });

  it("leads the explorer's overview, and raises its alert", async () => {
    const { context, database, close } = await openStage(new StagedMesh().found(T).handOver(T + 10));
    storeRecovery(database, OPEN);
    const { words, remedy } = healthOf(factsOf(context));
    const found = conditionsOf({ now: T, status: context.status(), context }, new Map([["recovery-requested", {}]]));
    close();
    for (const text of [`${words} ${remedy}`, found.get("recovery-requested")?.[0]?.summary])
      expect(text)
        .to.match(/^The root key has requested/)
        .and.contain(when(T))
        .and.contain(CANCEL);
  });
});
