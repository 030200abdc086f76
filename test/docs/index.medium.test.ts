/** The pages that lead to the rest of the manual: its index, the README's table and the changelog. */
import { globSync, readFileSync } from "node:fs";
import { posix, sep } from "node:path";

import { expect } from "chai";

const read = (path: string): string => readFileSync(path, "utf8");

describe("the manual's index", () => {
  // The protocol and the library have indexes of their own.
  const pages = globSync("*/*.md", { cwd: "docs" })
    .map((page) => page.replaceAll(sep, "/"))
    .filter((page) => !page.startsWith("protocol/"));

  it("is the only page outside a folder", () => {
    expect(globSync("*.md", { cwd: "docs" })).to.deep.equal(["README.md"]);
  });

  it("lists every page under the heading of its folder", () => {
    const sections = read("docs/README.md").toLowerCase().split(/^## /m);
    expect(pages).to.include("begin/tutorial.md");
    for (const page of pages) {
      const heading = `${posix.dirname(page).replaceAll("-", " ")}\n`;
      expect(sections.find((section) => section.startsWith(heading)) ?? "", page).to.contain(`](${page})`);
    }
  });

  it("has the same folders as the README's table", () => {
    const rows = read("README.md").match(/(?<=^\| )[a-z ]+(?= \| \[)/gm) ?? [];
    expect(rows.map((row) => row.replaceAll(" ", "-"))).to.have.members([...new Set(pages.map(posix.dirname))]);
  });
});

describe("the changelog", () => {
  const versions = read("CHANGELOG.md").match(/(?<=^## )[\d.]+/gm) ?? [];

  it("opens with the package's version", () => {
    expect(versions[0]).to.equal(JSON.parse(read("package.json")).version);
  });

  it("describes every version that the upgrade guide lists", () => {
    expect(versions.toReversed()).to.deep.equal(read("docs/operate/upgrade.md").match(/(?<=^\| )[\d.]+(?= \| `)/gm));
  });
});
