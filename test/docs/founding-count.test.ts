/** Counts the effort of a founding among four organisations from its guide, whose commands another test runs. */
import { readFileSync } from "node:fs";

import { expect } from "chai";

const VALIDATORS = 4;

describe("the guide to a founding", () => {
  const [, steps = ""] = /^## Steps\n(.*?)^## /ms.exec(readFileSync("docs/operate/found-a-mesh.md", "utf8")) ?? [];
  const lines = [...steps.matchAll(/```sh\n(.*?)```/gs)]
    .flatMap(([, block = ""]) => block.replace(/\\\n/g, "").split("\n"))
    .map((line) => line.trim())
    .filter((line) => line !== "" && !line.startsWith("#"));
  const times = (line: string): number => (line.includes("# each validator") ? VALIDATORS : 1);
  const sum = (numbers: readonly number[]): number => numbers.reduce((total, one) => total + one, 0);

  it("needs at most 12 commands of all participants, with transfers and the first registrar's grant", () => {
    const text = lines.join("\n");
    expect(text).to.match(/mesh init[^]*validator init[^]*fleet init[^]*mesh found.*--initial-grant[^]*validator run/);
    expect(text).not.to.match(/# repeat|;|&&/);
    // Without --fund, each validator and the registrar need a transfer besides the founder's.
    const transfers = text.includes("--fund") ? 1 : 2 + VALIDATORS;
    expect(sum(lines.map(times)) + transfers).to.be.at.most(12);
  });

  it("passes 8 files around if the founder runs no validator", () => {
    // A file outside the participant's own home folder has come from another one.
    const received = lines.flatMap((line) =>
      (line.match(/(?<= )[^~\s]\S*\.\w+(?= |$)/g) ?? [])
        .filter((word) => !/^[\d.]+ETH$/.test(word))
        .map((file) => times(line) * (file.includes("*") ? VALIDATORS : 1)),
    );
    expect(sum(received)).to.equal(8);
  });
});
