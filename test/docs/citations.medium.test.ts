/** The numbers of the protocol's sections, and the citations of the manual in source files. */
import { existsSync, globSync, readFileSync } from "node:fs";
import { posix, sep } from "node:path";

import { expect } from "chai";

const INDEX = "docs/protocol/README.md";
const read = (path: string): string => readFileSync(path, "utf8");
const files = (pattern: string): string[] =>
  globSync(pattern, { exclude: ["**/node_modules"] }).map((path) => path.replaceAll(sep, "/"));
const PAGES = files("docs/protocol/*.md").filter((page) => page !== INDEX);

const sectionsOf = (page: string): string[] => read(page).match(/(?<=^#{2,3} )[\d.]+(?= )/gm) ?? [];

interface Citation {
  readonly file: string;
  readonly page: string;
  readonly section: string | undefined;
}

function citationsIn(file: string): Citation[] {
  // A citation may continue on the next line of its comment.
  const text = read(file).replaceAll(/\n\s*(?:\*|\/\/+|#) /g, " ");
  const pattern = /(?<![\w/])(docs\/[\w/-]+\.md)(?:, sections? (\d+(?:(?:\.|, | and | to )\d+)*))?/g;
  return [...text.matchAll(pattern)].flatMap(([, page = "", list]) =>
    (list?.match(/[\d.]+/g) ?? [undefined]).map((section) => ({ file, page, section })),
  );
}

function isBroken({ page, section }: Citation): boolean {
  return !existsSync(page) || (section !== undefined && !sectionsOf(page).includes(section));
}

/** Applies the table "Citations in the contracts" of the index. */
function translated(citation: Citation): Citation {
  const [first, subsection] = citation.section?.split(".") ?? [];
  const start = `| \`${posix.relative("docs", citation.page)}\`${first === undefined ? "" : `, section ${first}`} |`;
  const row = read(INDEX)
    .split("\n")
    .find((line) => line.startsWith(start));
  if (row === undefined) return citation;
  const [, target = "", number] = /\]\(([^#)]+)(?:#(\d+))?/.exec(row) ?? [];
  const section = [number, subsection].filter(Boolean).join(".") || undefined;
  return { ...citation, page: posix.join("docs/protocol", target), section };
}

describe("the protocol", () => {
  it("lists every page in its index", () => {
    expect(PAGES).to.include("docs/protocol/ledger.md");
    expect(PAGES.filter((page) => !read(INDEX).includes(`](${posix.basename(page)}`))).to.deep.equal([]);
  });

  it("numbers the sections of each page from 1, without gaps", () => {
    for (const page of PAGES) {
      let [section, subsection] = [0, 0];
      for (const number of sectionsOf(page)) {
        [section, subsection] = number.includes(".") ? [section, subsection + 1] : [section + 1, 0];
        expect(number, page).to.equal(subsection === 0 ? `${section}` : `${section}.${subsection}`);
      }
    }
  });
});

describe("the manual", () => {
  it("has every page and section that a source file cites", () => {
    const sources = files("{bench,deploy,examples,native,scripts,src,test}/**/*.{ts,tsx,mjs,py,c,sol,yml,service}");
    const citations = sources.flatMap(citationsIn);
    expect(citations).to.have.length.above(400);
    expect(citations.filter(isBroken)).to.deep.equal([]);
  });

  it("leads from each citation in a published contract to its section", () => {
    const citations = files("contracts/**/*.sol").flatMap(citationsIn);
    expect(citations).to.have.length.above(20);
    expect(citations.map(translated).filter(isBroken)).to.deep.equal([]);
  });
});
