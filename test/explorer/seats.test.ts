/** The explorer's account of an epoch agrees with the committee that took office. */
import { expect } from "chai";

import type { Page } from "../../src/explorer/lines.js";
import type { DrawsOf, EpochDetail, EpochLine, Grid } from "../../src/explorer/views/draws/view.js";
import type { Overview } from "../../src/explorer/views/overview/view.js";
import type { Trends } from "../../src/explorer/views/trends/view.js";
import type { ValidatorDetail } from "../../src/explorer/views/validators/view.js";
import { accountOf } from "./large-chain.js";
import { GROUP_KEY, type OpenStage, StagedMesh, openStage } from "./staged.js";

const T = 1_700_000_000;
/** These weights leave the draw no choice: validators 1 to 4 get the seats, and 5 and 6 are the reserves. */
const DRAW = { seats: 4, weights: [100_000, 100_000, 100_000, 100_000, 300, 1, 0] };

describe("epochs and their seats in the explorer", () => {
  let stage: OpenStage;
  afterEach(() => stage?.close());

  const founded = (): StagedMesh => new StagedMesh().found(T).handOver(T + 10, [1, 2, 3, 4].map(accountOf));
  const epoch = (number: number): Promise<EpochDetail> => stage.answer("/epochs/:epoch", { epoch: String(number) });
  const drawsOf = (number: number): Promise<DrawsOf> =>
    stage.answer("/draws-of/:account", { account: accountOf(number) });

  /** Returns a validator's result in epoch 2: on its own page, on the epoch's page, and in the grid. */
  async function resultsOf(number: number): Promise<unknown[]> {
    const isIt = ({ account }: { account: string }): boolean => account === accountOf(number);
    return [
      (await drawsOf(number)).items[0]?.words.replace(/; it had .*/, "").replace(/place [1-4] of/, "place N of"),
      (await epoch(2)).turn?.drawn.find(isIt)?.outcome,
      (await stage.answer<Grid>("/epoch-grid")).validators.find(isIt)?.cells[1]?.state,
    ];
  }

  /** Starts the handover to epoch 2, in which `late` does not accept, and validator 5 is invited in its place. */
  function withLate(late: number): StagedMesh {
    const mesh = founded().draw(T + 325, DRAW);
    const attempt = mesh.startCeremony(T + 330, [1, 2, 3, 4].map(accountOf));
    const others = [1, 2, 3, 4].filter((number) => number !== late).map(accountOf);
    for (const account of others) mesh.accept(T + 331, account, attempt.ceremony, 1);
    return mesh.advance(T + 340, ["ceremony", "Invited", { ...attempt, accounts: [...others, accountOf(5)] }]);
  }

  it("says that a reserve took the seat of a member that did not accept", async () => {
    stage = await openStage(withLate(2).takeOffice(T + 350, [1, 5, 3, 4], { ceremony: 2 }));
    expect(await Promise.all([1, 2, 5, 6].map(resultsOf))).to.deep.equal([
      ["drawn in place N of 4, and took seat 1", "seated", "seated"],
      ["drawn in place N of 4, but took no seat: it did not accept in time", "missed", "missed"],
      [
        "drawn in place 5, as a reserve for 4 seats, and took seat 2, since a candidate before it took none",
        "seated",
        "joined",
      ],
      ["not drawn: it was in place 6, and there are 4 seats", "not drawn", "candidate"],
    ]);
  });

  it("names a reserve that did not accept either, and a candidate without a weight that took the seat", async () => {
    const accounts = [1, 3, 4, 7].map(accountOf);
    const mesh = withLate(2).advance(T + 350, ["ceremony", "Invited", { ceremony: 2, attempt: 1, accounts }]);
    stage = await openStage(mesh.takeOffice(T + 360, [1, 7, 3, 4], { ceremony: 2 }));
    expect(await Promise.all([5, 7].map(resultsOf))).to.deep.equal([
      ["drawn in place 5, as a reserve for 4 seats, but took no seat: it did not accept in time", "missed", "missed"],
      [
        "took seat 2, which no drawn candidate filled, although it had no weight when the weights were locked",
        undefined,
        "joined",
      ],
    ]);
  });

  it("gives the reason why a drawn candidate was skipped", async () => {
    const mesh = founded().draw(T + 325, DRAW);
    mesh.advance(T + 328, ["registry", "ExitStarted", { account: accountOf(3) }]);
    stage = await openStage(mesh.handOver(T + 330, [1, 2, 4, 5].map(accountOf)));
    expect(await resultsOf(3)).to.deep.equal([
      "drawn in place N of 4, but took no seat: it was leaving",
      "missed",
      "missed",
    ]);
  });

  it("decides nothing before the committee is in office, nor by a draw that a re-key has displaced", async () => {
    const mesh = withLate(2);
    stage = await openStage(mesh);
    expect(await resultsOf(5)).to.deep.equal([
      "drawn in place 5, as a reserve for 4 seats; the committee is not in office yet",
      "pending",
      undefined,
    ]);
    mesh.takeOffice(T + 400, [1, 2, 3, 4], { ceremony: 3, generation: 2 });
    await stage.index();
    const [words, ...states] = await resultsOf(2);
    expect(words).to.match(/^the draw was not used/);
    expect(states).to.deep.equal(["unused", "seated"]);
  });

  it("counts a rotation from the lock of the weights, and does not say earlier that it has begun", async () => {
    const mesh = founded().heads(T + 30, T + 400);
    stage = await openStage(mesh);
    const overview = (): Promise<Overview> => stage.answer("/overview");
    expect((await overview()).office)
      .to.include({ until: T + 320 })
      .and.not.have.property("rotationBegan");
    expect(JSON.stringify((await overview()).findings)).to.contain("The handover to epoch 2 is due:");
    mesh.draw(T + 405, DRAW);
    await stage.index();
    expect((await overview()).office).to.include({ rotationBegan: T + 405 });
    mesh.handOver(T + 407);
    await stage.index();
    expect((await epoch(2)).office).to.include({ handoverSeconds: 12, edKey: GROUP_KEY });
  });

  it("says how each committee came into office, and counts all of them in the trends", async () => {
    const mesh = founded()
      .draw(T + 325, DRAW)
      .handOver(T + 330)
      .advance(T + 340, ["groupKeys", "ProbationBegan", { epoch: 2, head: 175, until: T + 400 }])
      .takeOffice(T + 401, [1, 2, 3, 4], { ceremony: 1 }, ["groupKeys", "OfficeReverted", { failed: 2 }])
      .takeOffice(T + 500, [1, 2, 3, 4], { ceremony: 3, generation: 2 })
      .takeOffice(T + 600, [4, 5, 6, 7], { ceremony: 4, generation: 3 }, [
        "generations",
        "RecoveryStarted",
        { ceremony: 4 },
      ])
      .takeOffice(T + 700, [4, 5, 6, 7], { ceremony: 4, generation: 3 });
    stage = await openStage(mesh);
    const { items } = await stage.answer<Page<EpochLine>>("/epochs", { order: "asc" });
    expect(items.map(({ how }) => how)).to.deep.equal([
      "key generation",
      "drawn",
      "went back",
      "re-key",
      "recovery",
      "move",
    ]);
    const reversion = { failed: 2, restored: 1, probation: { head: 175, until: T + 400 } };
    expect((await epoch(2)).office)
      .to.deep.include({ endedBy: reversion })
      .and.not.have.property("beganBy");
    expect((await epoch(3)).office)
      .to.deep.include({ beganBy: reversion })
      .and.not.have.property("endedBy");
    const { sums } = await stage.answer<Trends>("/trends", { period: "day" });
    expect(sums.now.ceremonies).to.equal(items.length);
  });

  it("derives a weight from stake, quality and reputation", async () => {
    const mesh = founded()
      .measure(T + 30, 1, [12])
      .credit(T + 31, accountOf(1), 10);
    stage = await openStage(mesh.advance(T + 32, ["registry", "ExitStarted", { account: accountOf(2) }]));
    const factors = { units: 1_000, qualityFactor: 230, reputationFactor: 234 };
    expect((await drawsOf(1)).calculation).to.include({ quality: 12, reputation: 10, ...factors, weight: 821 });
    expect(await drawsOf(2)).not.to.have.property("calculation");
  });

  it("counts a validator's failures in one attempt in the singular", async () => {
    const accounts = [1, 3, 4, 5].map(accountOf);
    const attempt = { ceremony: 2, attempt: 1 };
    const mesh = withLate(2).advance(T + 345, ["ceremony", "Seated", { ...attempt, accounts }]);
    stage = await openStage(mesh.advance(T + 355, ["ceremony", "Dealings", attempt]));
    const { parts } = await stage.answer<ValidatorDetail>("/validators/:account", { account: accountOf(2) });
    expect(parts[0]?.words).to.match(/, 2 failures in 1 attempt$/);
    expect(parts[0]?.seat, "it only had to deal").to.equal(0);
  });
});
