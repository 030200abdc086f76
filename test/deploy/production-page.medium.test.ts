/** The size of the page "Go to production", which production.soak.ts follows. */
import { expect } from "chai";

import { COMMANDS, MACHINES, PAGE_TEXT } from "./production-page.js";

describe('the page "Go to production"', () => {
  const counted = COMMANDS.filter(({ isCheck }) => !isCheck);

  it("needs at most 30 commands on all eight machines together", () => {
    const runs = counted.flatMap(({ machines }) => machines);
    expect([...new Set(runs)]).to.have.members([...MACHINES]);
    expect(runs).to.have.length.at.most(30);
    for (const { text } of counted) expect(text).not.to.match(/[;&|`]|\$\(/);
  });

  it("marks only commands that change nothing as checks", () => {
    for (const { text } of COMMANDS.filter(({ isCheck }) => isCheck))
      expect(text).to.match(/^(curl|swarmkeep-as \w+ (doctor|(mesh|chain) status|device show))\b/);
  });

  it("has about 1,500 words", () => {
    const words = PAGE_TEXT.replaceAll(/\]\(.*?\)/g, "").match(/\S*[\p{L}\d]\S*/gu);
    expect(words).to.have.length.within(1_300, 1_650);
  });
});
