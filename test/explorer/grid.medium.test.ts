/** The grid of validators by epoch, and the members that joined and left. */
import { expect } from "chai";

import type { Page } from "../../src/explorer/lines.js";
import type { EpochLine, Grid } from "../../src/explorer/views/draws/view.js";
import { accountOf, largeChain } from "./large-chain.js";
import { type OpenStage, StagedMesh, openStage } from "./staged.js";

const T = 1_700_000_000;

describe("validators by epoch in the explorer", () => {
  let stage: OpenStage;
  afterEach(() => stage?.close());

  const grid = (values: Record<string, string> = {}): Promise<Grid> => stage.answer<Grid>("/epoch-grid", values);

  it("shows who had a seat, joined, left, was drawn in vain, was a candidate or was absent", async () => {
    const mesh = new StagedMesh().found(T).handOver(T + 10, [2, 1, 3, 7].map(accountOf));
    // These weights leave the draws no choice: validator 3 is the first reserve, and validator 6 comes last.
    const sure = 100_000;
    mesh.draw(T + 100, { seats: 4, weights: [sure, sure, 0, sure, 0, 1, sure] });
    mesh.handOver(T + 105, [1, 2, 4, 7].map(accountOf));
    mesh.draw(T + 200, { seats: 4, weights: [sure, 0, 300, sure, sure, 1, sure] }).handOverTo(T + 205, [4, 1, 6, 7]);
    stage = await openStage(mesh);
    const { epochs, validators, ...rest } = await grid();
    expect([epochs, rest]).to.deep.equal([[1, 2, 3], { total: 7 }]);
    const rows = validators.map(({ account, cells }) => [
      account,
      cells.map(({ state, seat = "" }) => `${state}${seat}`).join(" "),
    ]);
    expect(rows).to.deep.equal([
      [accountOf(1), "seated2 seated1 seated2"],
      [accountOf(2), "seated1 seated2 left"],
      [accountOf(3), "seated3 left missed"],
      [accountOf(4), "candidate joined3 seated1"],
      [accountOf(6), "candidate candidate joined3"],
      [accountOf(7), "seated4 seated4 seated4"],
      [accountOf(5), "candidate absent missed"],
    ]);
    const { items } = await stage.answer<Page<EpochLine>>("/epochs");
    expect(items.map(({ joined, left }) => [joined, left])).to.deep.equal([
      [[accountOf(6)], [accountOf(2)]],
      [[accountOf(4)], [accountOf(3)]],
      [undefined, undefined],
    ]);
  });

  it("leaves out validators that withdrew before its epochs, or were admitted after them", async () => {
    const mesh = new StagedMesh().found(T);
    mesh.advance(T + 2, ["registry", "StakeWithdrawn", { account: accountOf(7) }]);
    mesh.handOver(T + 10, [1, 2, 3, 4].map(accountOf));
    mesh.advance(T + 30, ["registry", "ValidatorAdmitted", { account: accountOf(8) }]);
    stage = await openStage(mesh);
    expect((await grid()).validators.map(({ account }) => account)).to.deep.equal([1, 2, 3, 4, 5, 6].map(accountOf));
  });

  it("reaches every epoch and every validator once by paging, with the committee in office first", async () => {
    const sizes = { blocks: 1_000, validators: 160, devices: 1, epochs: 45 };
    stage = await openStage({ chain: largeChain(sizes), height: sizes.blocks, time: T });
    const parts = await Promise.all([{}, { until: "25" }, { until: "5" }].map(grid));
    expect(parts.map(({ epochs, older, newer }) => [epochs[0], epochs.at(-1), older, newer])).to.deep.equal([
      [26, 45, 25, undefined],
      [6, 25, 5, "now"],
      [1, 5, undefined, 25],
    ]);
    const pages = await Promise.all([0, 1, 2, 3, 4, 5, 6].map((page) => grid({ skip: String(25 * page) })));
    const rows = pages.flatMap(({ validators }) => validators);
    expect(rows.slice(0, 7).map(({ cells }) => cells.at(-1)?.seat)).to.deep.equal([1, 2, 3, 4, 5, 6, 7]);
    expect([rows.length, new Set(rows.map(({ account }) => account)).size, pages[0]?.total]).to.deep.equal([
      160, 160, 160,
    ]);
    const refusal = await grid({ until: "46" }).catch((error: unknown) => error);
    expect(refusal).to.include({ code: "not-found", message: "there is no committee of epoch 46" });
  });
});
