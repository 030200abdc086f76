/** The pages against the package and the program. test/package/install.scenario.test.ts repeats the first check on an installation. */
import { readFileSync, readdirSync, statSync } from "node:fs";
import { posix, sep } from "node:path";

import { expect } from "chai";

import { parsed, shellWords } from "../cli/parsed.js";
import { missingTargets } from "../package/targets.js";

/** Returns the committed files that `files` of package.json selects; the last pattern that matches decides. */
function packagedFiles(): string[] {
  const { files: patterns } = JSON.parse(readFileSync("package.json", "utf8")) as { files: string[] };
  const selects = (pattern: string, file: string): boolean =>
    posix.matchesGlob(file, pattern) || file.startsWith(`${pattern}/`);
  const inFolders = ["contracts", "deploy", "docs", "examples", "native", "scripts", "src"].flatMap((top) =>
    readdirSync(top, { recursive: true, encoding: "utf8" }).map((name) => `${top}/${name.replaceAll(sep, "/")}`),
  );
  const relevant = ["README.md", "LICENSE", ...patterns.filter((pattern) => !/^!?dist\//.test(pattern))];
  return [...readdirSync("."), ...inFolders].filter((file) => {
    const last = relevant.findLast((pattern) => selects(pattern.replace(/^!/, ""), file));
    return last !== undefined && !last.startsWith("!") && statSync(file).isFile();
  });
}

/** Returns the command lines in a page's blocks of code, without comments and what a shell does with their output. */
function commandLines(page: string): string[] {
  const text = readFileSync(page, "utf8").replace(/\\\n\s*/g, "");
  return [...text.matchAll(/^ *swarmkeep ([a-z].*)$/gm)].map(([, line = ""]) =>
    line.replace(/ +(#|\||&|>|2>).*$/, "").replace(/<[a-z][^>]*>/g, "VALUE"),
  );
}

describe("the pages", () => {
  it("point only to files that the package has", () => {
    const files = packagedFiles();
    expect(files).to.include.members(["deploy/Containerfile", "docs/options/custody.md", "examples/nginx.conf"]);
    expect(missingTargets(".", files)).to.deep.equal([]);
    const without = files.filter((file) => file !== "docs/reference/errors.md");
    expect(missingTargets(".", without)).to.include("docs/reference/commands.md -> docs/reference/errors.md");
  });

  it("have only command lines that the program's parser accepts", async () => {
    const pages = readdirSync("docs", { recursive: true, encoding: "utf8" }).filter(
      (name) => name.endsWith(".md") && !name.endsWith("commands.md"),
    );
    const lines = pages.flatMap((page) => commandLines(`docs/${page}`).map((line) => [page, line] as const));
    expect(lines).to.have.length.above(100);
    const wrong: string[] = [];
    for (const [page, line] of lines) {
      // `...` stands for further options, and a context has the mesh file.
      const words = shellWords(line.replace(/--context \S+/, "")).filter((word) => word !== "...");
      const isPartial = / \.\.\.( |$)|--context/.test(line);
      const problem = await parsed(words).then(
        () => undefined,
        (error: unknown) => (isPartial && /required|missing/.test(String(error)) ? undefined : String(error)),
      );
      if (problem !== undefined) wrong.push(`${page}: ${line}: ${problem}`);
    }
    expect(wrong).to.deep.equal([]);
  });
});
