import { readFileSync } from "node:fs";

import { expect } from "chai";

import { COSTS, costsDocument } from "../../bench/costs.js";
import { type GasRow, type OffchainRow, meetsGoal } from "../../bench/figure.js";
import { GAS } from "../../bench/gas.js";
import { MISSES, reasonForMiss } from "../../bench/misses.js";
import { OFFCHAIN } from "../../bench/offchain.js";
import { FIGURES, figuresPage } from "../../bench/figures-page.js";
import { GAS_FILE, OFFCHAIN_FILE, readRows } from "../../bench/results.js";

const gas = readRows<GasRow>(GAS_FILE);
const offchain = readRows<OffchainRow>(OFFCHAIN_FILE);
const missed = offchain.filter((row) => !meetsGoal(row, row.value)).map(({ operation }) => operation);

describe("committed results", () => {
  it("cover every figure, with its goal, the goal's direction, and the version and commit of the measurement", () => {
    for (const [figures, rows] of [
      [GAS, gas],
      [OFFCHAIN, offchain],
    ] as const) {
      expect(rows.map(({ operation, goal, atLeast }) => ({ operation, goal, atLeast }))).to.deep.equal(
        figures.map(({ operation, goal, atLeast = false }) => ({ operation, goal: goal ?? null, atLeast })),
      );
      for (const { operation, version, commit } of rows) {
        expect(version, operation).to.match(/^\d+\.\d+\.\d+$/);
        expect(commit, operation).to.match(/^[0-9a-f]{8,}$/);
      }
    }
  });

  it("meet every goal of gas", () => {
    expect(gas.filter((row) => !meetsGoal(row, row.gas))).to.deep.equal([]);
  });

  it("have a reason for every other goal that they miss, and no other reasons", () => {
    expect(missed.filter((operation) => reasonForMiss(operation) === undefined)).to.deep.equal([]);
    expect(MISSES.filter(([operations]) => !missed.some((operation) => operations.test(operation)))).to.deep.equal([]);
  });

  it("show each miss with its reason", () => {
    const lines = figuresPage(gas, offchain).split("\n");
    const marked = lines.flatMap((line) => /^\| `(\w+)` .* \*\*missed\*\*: \w/.exec(line)?.[1] ?? []);
    expect(marked).to.have.members(missed);
    expect(lines.filter((line) => line.startsWith("| `"))).to.have.length(gas.length + offchain.length);
  });

  it("match docs/design/costs.md", () => {
    expect(readFileSync(COSTS, "utf8")).to.equal(costsDocument(gas, offchain));
  });

  it("match docs/design/figures.md", () => {
    expect(readFileSync(FIGURES, "utf8")).to.equal(figuresPage(gas, offchain));
  });
});
