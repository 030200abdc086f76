import { readFileSync } from "node:fs";

import { expect } from "chai";

import { COSTS, costsDocument } from "../../bench/costs.js";
import { type GasRow, type OffchainRow, meetsGoal } from "../../bench/figure.js";
import { GAS } from "../../bench/gas.js";
import { METHODS, methodOf } from "../../bench/methods.js";
import { MISSES, reasonForMiss } from "../../bench/misses.js";
import { OFFCHAIN } from "../../bench/offchain.js";
import { FIGURES, figuresPage } from "../../bench/figures-page.js";
import { GAS_FILE, OFFCHAIN_FILE, readRows } from "../../bench/results.js";

const COMMIT = /\b(?!ed25519\b)[0-9a-f]{7,40}\b/;

const gas = readRows<GasRow>(GAS_FILE);
const offchain = readRows<OffchainRow>(OFFCHAIN_FILE);
const missed = offchain.filter((row) => !meetsGoal(row, row.value)).map(({ operation }) => operation);

describe("committed results", () => {
  it("cover every figure, with its goal and the goal's direction", () => {
    for (const [figures, rows] of [
      [GAS, gas],
      [OFFCHAIN, offchain],
    ] as const) {
      expect(rows.map(({ operation, goal, atLeast }) => ({ operation, goal, atLeast }))).to.deep.equal(
        figures.map(({ operation, goal, atLeast = false }) => ({ operation, goal: goal ?? null, atLeast })),
      );
    }
  });

  it("name a version of the changelog, and no commit, which a rebase could lose", () => {
    const versions = readFileSync("CHANGELOG.md", "utf8").match(/(?<=^## )\d+\.\d+\.\d+/gm) ?? [];
    for (const row of [...gas, ...offchain]) {
      expect(versions, row.operation).to.include(row.version);
      const texts = Object.values(row).filter((value) => typeof value === "string");
      expect(texts.join(" "), row.operation).not.to.match(COMMIT);
    }
    for (const page of [FIGURES, new URL("measurements.md", FIGURES)]) {
      // Links may name the commits of other projects.
      expect(readFileSync(page, "utf8").replaceAll(/https:\S+/g, "")).not.to.match(COMMIT);
    }
  });

  it("have exactly one method each, and leave no method unused", () => {
    const used = new Set([...GAS, ...OFFCHAIN].map(({ operation }) => methodOf(operation)));
    expect(METHODS.filter((method) => !used.has(method))).to.deep.equal([]);
    expect(() => methodOf("unknownFigure")).to.throw(RangeError, "exactly one method");
  });

  it("meet every goal of gas", () => {
    expect(gas.filter((row) => !meetsGoal(row, row.gas))).to.deep.equal([]);
  });

  it("have a reason for every other goal that they miss, and no other reasons", () => {
    expect(missed.filter((operation) => reasonForMiss(operation) === undefined)).to.deep.equal([]);
    expect(MISSES.filter(([operations]) => !missed.some((operation) => operations.test(operation)))).to.deep.equal([]);
  });

  it("show each miss with its reason", () => {
    const page = figuresPage(gas, offchain);
    const lines = page.slice(0, page.indexOf("## Methods")).split("\n");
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
