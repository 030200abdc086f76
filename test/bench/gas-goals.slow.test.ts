import { expect } from "chai";

import { type GasRow, meetsGoal } from "../../bench/figure.js";
import { GAS } from "../../bench/gas.js";
import { GAS_FILE, readRows } from "../../bench/results.js";

describe("the committed results", () => {
  it("each operation on the ledger was measured, and meets its goal of gas", () => {
    const measured = new Map(readRows<GasRow>(GAS_FILE).map(({ operation, gas }) => [operation, gas]));
    const missed = GAS.filter((figure) => {
      const gas = measured.get(figure.operation);
      return gas === undefined || !meetsGoal(figure, gas);
    });
    expect(missed.map(({ operation }) => operation)).to.deep.equal([]);
  });
});
