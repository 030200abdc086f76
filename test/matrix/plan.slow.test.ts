import { readFileSync } from "node:fs";

import { expect } from "chai";

import { CHOICES, type Case, type Choice, REFUSALS, appliesTo } from "./choices.js";
import { casesOf, planOf } from "./plan.js";

const ROWS: readonly (readonly Choice[])[] = Object.values(CHOICES);
const PAIRS = ROWS.flatMap((row, i) =>
  row.flatMap((one) =>
    ROWS.slice(i + 1)
      .flat()
      .map((other) => [one, other]),
  ),
);

describe("the plan of the matrix", () => {
  it("names no choice twice", () => {
    expect([...new Set(ROWS.flat())]).to.deep.equal(ROWS.flat());
  });

  it("has every pair in a device's life, unless that pair itself is refused", () => {
    for (const seed of [0, 1]) {
      const { events, lives, refused } = planOf(seed);
      const casesFor = (pair: Choice[]): readonly Case[] =>
        REFUSALS.some((listed) => appliesTo(listed, pair)) ? refused : lives.flatMap(casesOf);
      const has = (one: Case, pair: Choice[]): boolean => pair.every((choice) => Object.values(one).includes(choice));
      expect(PAIRS.filter((pair) => !casesFor(pair).some((one) => has(one, pair)))).to.deep.equal([]);
      expect(events).to.have.members([...CHOICES.event]);
      for (const listed of REFUSALS)
        expect([...refused, ...lives.flatMap(casesOf)].some((one) => appliesTo(listed, Object.values(one)))).to.equal(
          true,
        );
    }
  });

  it("refuses exactly what the manual's table lists", () => {
    const page = readFileSync(new URL("../../docs/options/combinations.md", import.meta.url), "utf8");
    const rows = [...page.matchAll(/^\| (.+?) \| (.+?) \| `(.+?)` \| `(.+?)` \| .+ \|$/gm)].map((row) => row.slice(1));
    expect(rows).to.deep.equal(
      REFUSALS.map(({ these, those, only, command, code }) => [
        these.join(", ") + (only === undefined ? "" : `, with a ${only}`),
        those.join(", "),
        command,
        code,
      ]),
    );
  });
});
