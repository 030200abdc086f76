/** The published vectors against the sources of the verifiers: no refusal is left without a case. */
import { readFileSync } from "node:fs";
import { posix } from "node:path";

import { expect } from "chai";

import { BUNDLES, type Case, MEMORIES, MESSAGES, PRESENTATIONS, SIGNATURES, UPDATES } from "./file.js";

/** Returns the codes that a source file refuses with, and those of the files that it imports, except for types. */
function codesFrom(path: string, seen = new Set<string>()): string[] {
  if (seen.has(path)) return [];
  seen.add(path);
  const source = readFileSync(path, "utf8").replaceAll(/\/\*\*[^]*?\*\//g, "");
  const imported = [...source.matchAll(/^import (?!type )[^;]* from "(\.[^"]+)\.js";/gm)];
  return [
    ...[...source.matchAll(/new Refusal\(\s*"([a-z-]+)"/g)].map(([, code]) => code as string),
    ...imported.flatMap(([, target]) => codesFrom(posix.join(posix.dirname(path), `${target}.ts`), seen)),
  ];
}

const resultsOf = (cases: readonly Case[]): Set<string> => new Set(cases.map((one) => one.expect));
const STEPS = MEMORIES.flat();

describe("the vectors", () => {
  const verifiers = {
    "src/ca/core/next-bundle.ts": [...BUNDLES, ...UPDATES.flat()],
    "src/ca/core/verify.ts": [...PRESENTATIONS, ...STEPS.filter((step) => "presentation" in step)],
    "src/ca/core/verify-message.ts": [...MESSAGES, ...STEPS.filter((step) => "message" in step)],
  };
  for (const [path, cases] of Object.entries(verifiers)) {
    it(`have exactly the codes of ${path}`, () => {
      expect([...resultsOf(cases)]).to.have.members([...new Set(["accepted", ...codesFrom(path)])]);
    });
  }

  it("have only codes that the pages of the protocol state", () => {
    const pages = ["verification", "certificates"]
      .map((page) => readFileSync(`docs/protocol/${page}.md`, "utf8"))
      .join();
    const codes = [...resultsOf(Object.values(verifiers).flat())].filter((code) => code !== "accepted");
    expect(codes.filter((code) => !pages.includes(`\`${code}\``))).to.deep.equal([]);
  });

  it("have unique names within each section", () => {
    for (const cases of [SIGNATURES, BUNDLES, UPDATES.flat(), PRESENTATIONS, MESSAGES, STEPS]) {
      const names = cases.map(({ name }) => name);
      expect(names.filter((name, at) => names.indexOf(name) !== at)).to.deep.equal([]);
    }
  });
});
