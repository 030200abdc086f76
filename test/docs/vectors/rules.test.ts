/** The published vectors against the pages of the protocol: rules.md accounts for every rule. */
import { readFileSync } from "node:fs";

import { expect } from "chai";

import { TEXT } from "./file.js";
import { PAGES, rulesOf } from "./page-rules.js";

const LIST = "test/docs/vectors/rules.md";

/** Returns the entries below a page's heading: the first words of a rule, and its cases or the reason for none. */
function entriesOf(page: string): { opening: string; cases: string[] }[] {
  const section =
    readFileSync(LIST, "utf8")
      .split(/^## /m)
      .find((text) => text.startsWith(page)) ?? "";
  return section
    .split(/^- /m)
    .slice(1)
    .map((entry) => {
      const [opening = "", ...cases] = entry.trim().split("\n  - ");
      return { opening, cases };
    });
}

const sections = Object.entries(JSON.parse(TEXT) as Record<string, { cases?: { name: string }[] }>);
const NAMES = new Set(sections.flatMap(([section, { cases = [] }]) => cases.map(({ name }) => `${section}: ${name}`)));

describe("the list of rules and their vectors", () => {
  for (const page of Object.keys(PAGES) as (keyof typeof PAGES)[]) {
    it(`has an entry for each rule of ${page}, in the page's order`, () => {
      const [rules, openings] = [rulesOf(page), entriesOf(page).map(({ opening }) => opening)];
      for (const [at, rule] of rules.entries()) {
        const opening = openings[at] || "nothing";
        if (!rule.startsWith(opening))
          expect.fail(
            `${page} has "${rule}" where ${LIST} has "${opening}": update that list, and add a vector for a new rule`,
          );
      }
      expect(openings.slice(rules.length), `entries of ${LIST} without a rule`).to.deep.equal([]);
    });

    it(`names existing vectors for each rule of ${page}, or the reason for none`, () => {
      for (const { opening, cases } of entriesOf(page)) {
        expect(cases, `the vectors of "${opening}"`).not.to.be.empty;
        const unknown = cases.filter((name) => !NAMES.has(name) && !/^none: \S/.test(name));
        expect(unknown, `unknown vectors of "${opening}"`).to.deep.equal([]);
      }
    });
  }
});
