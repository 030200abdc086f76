/** Lists that leave out routine events, routine transactions and empty blocks. */
import { expect } from "chai";

import type { EventLine, Page, TransactionLine } from "../../src/explorer/lines.js";
import { trimIndex } from "../../src/explorer/retention.js";
import type { BlockItem } from "../../src/explorer/views/blocks/view.js";
import type { Overview } from "../../src/explorer/views/overview/view.js";
import { accountOf } from "./large-chain.js";
import { type OpenStage, StagedMesh, openStage } from "./staged.js";

const T = 1_700_000_000;

describe("routine in the explorer", () => {
  let stage: OpenStage;

  before(async () => {
    const mesh = new StagedMesh().found(T).registerFleets(T + 2, 1, 9);
    mesh.revoke(T + 5, [3]);
    for (let time = T + 60; mesh.epoch < 13; time += 60) {
      mesh.draw(time, { weights: [930] }).handOver(time + 3);
      mesh.measure(time + 20, mesh.epoch, [15]).credit(time + 21, accountOf(1), 9);
      mesh.heads(time + 30, time + 30);
    }
    const from = accountOf(1);
    mesh.at(
      T + 900,
      { from, contract: "measurement", method: "settle", events: [["measurement", "RoundSettled"]] },
      { from, contract: "rotation", method: "freeze", failed: true },
      { from, contract: "rotation", method: "refresh" },
    );
    mesh.advance(T + 901, ["ceremony", "Dealings"], ["registry", "Slashed", { account: from }]);
    stage = await openStage(mesh);
  });
  after(() => stage?.close());

  const events = async (values: Record<string, string>): Promise<string[]> =>
    (await stage.answer<Page<EventLine>>("/events", values)).items.map(({ name }) => name);

  it("keeps a revocation and faults on the overview after thirteen rotations, as in the list of events", async () => {
    const names = (await stage.answer<Overview>("/overview")).recent.map(({ name }) => name);
    expect(names.slice(0, 4)).to.deep.equal(["Slashed", "RoundSettled", "Revoked", "BatchAppended"]);
    expect(await events({ show: "notable", limit: "12" })).to.deep.equal(names);
  });

  it("lists routine events unless a request leaves them out, and combines that with other filters", async () => {
    const account = accountOf(1);
    expect(await events({ limit: "2" })).to.deep.equal(["Slashed", "Dealings"]);
    expect(await events({ without: "routine", limit: "2" })).to.deep.equal(["Slashed", "Dealings"]);
    expect(await events({ show: "notable", without: "routine", limit: "2" })).not.to.include("Dealings");
    expect(await events({ show: "notable", name: "RoundSettled" })).to.have.length(1);
    expect(await events({ show: "notable", account, contract: "reputation" })).to.deep.equal([]);
    expect(await events({ show: "notable", account })).to.deep.equal([
      "Slashed",
      "ValidatorRegistered",
      "ValidatorAdmitted",
    ]);
  });

  it("counts a transaction as routine unless it failed or emitted another event", async () => {
    const methods = async (values: Record<string, string>) =>
      (await stage.answer<Page<TransactionLine>>("/transactions", { limit: "4", ...values })).items.map(
        ({ method }) => method,
      );
    expect(await methods({})).to.deep.equal(["advance", "refresh", "freeze", "settle"]);
    for (const order of [{}, { sort: "gas" }])
      expect(await methods({ show: "notable", ...order })).to.deep.equal(["advance", "freeze", "settle", "revoke"]);
  });

  it("keeps a handover in view that leaves seats empty", async () => {
    const other = await openStage(
      new StagedMesh()
        .found(T)
        .handOver(T + 10)
        .handOverTo(T + 60, [1, 2, 3, 4, 5]),
    );
    try {
      const { recent } = await other.answer<Overview>("/overview");
      expect(recent.filter(({ name }) => name === "OfficeTaken").map(({ time }) => time)).to.deep.equal([T + 80]);
    } finally {
      other.close();
    }
  });

  it("counts the empty blocks after each used one, except where the index has deleted blocks", async () => {
    const mesh = new StagedMesh().found(T).at(T + 2);
    mesh.at(T + 3).certify(T + 4);
    for (const time of [5, 6, 7]) mesh.at(T + time);
    const other = await openStage(mesh);
    const runs = async () =>
      (await other.answer<Page<BlockItem>>("/blocks", { show: "used" })).items.map(
        ({ number, emptyAfter }) => `${number}+${emptyAfter}`,
      );
    try {
      expect(await runs()).to.deep.equal(["5+3", "2+2", "1+0"]);
      trimIndex(other.database, mesh.height, 4);
      expect(await runs()).to.deep.equal(["5+3", "2+0", "1+0"]);
    } finally {
      other.close();
    }
  });
});
