/** The check of the threat model's promises: on this project, and on a small one with each fault that it has to find. */
import { globSync, readFileSync } from "node:fs";
import { sep } from "node:path";

import { expect } from "chai";

import { ALLOWED_SKIPS, PROMISE_TESTS, THREAT_MODEL, promiseProblems } from "./promises.js";

/** The suite refuses a file whose text has such a call, even in a string. */
const SKIP = "skip";
const item = (number: number): string =>
  `${number}. A thief cannot sign. ([tests](promise-tests.md#promise-${number}))\n`;
const TEST = "test/key.test.ts";
const SOURCE = "src/part/key.ts";
const SOUND: Readonly<Record<string, string>> = {
  [THREAT_MODEL]: `## Promises\n\n${item(1)}\n## Secrets\n\n| head |\n| a backup of \`signer\` | nothing | 1 | \`part/key.ts\` |\n`,
  [PROMISE_TESTS]: `## Promise 1\n\n- \`${TEST}\`\n  - refuses a thief\n`,
  [TEST]: 'it("refuses a thief", run);',
  [SOURCE]: 'const ROLE = "signer"; sealer.write(path);',
  [ALLOWED_SKIPS]: "[]",
  "README.md": "See [promise 1](docs/design/threat-model.md#promises).",
  "src/part/other.ts": "",
};
const FORTY_MORE = Array.from({ length: 40 }, (_, i) => item(i + 2)).join("");

/** Each fault is one replacement in a file, with a part of the expected report. */
const FAULTS: Readonly<Record<string, readonly [file: string, from: string, to: string, report: string]>> = {
  "a promise without a test": [THREAT_MODEL, item(1), item(1) + item(2), "promise 2 has no test"],
  "more than 40 promises": [THREAT_MODEL, item(1), item(1) + FORTY_MORE, "there are 41 promises"],
  "a gap in the numbers": [THREAT_MODEL, item(1), item(2), "has another number"],
  "a promise of two sentences": [THREAT_MODEL, "sign.", "sign.\n   Nor can it read.", "is not one sentence"],
  "a promise that denies nothing": [THREAT_MODEL, "cannot", "may", "does not say what"],
  "a link to another promise's tests": [THREAT_MODEL, "#promise-1", "#promise-2", "does not link to its tests"],
  "a test file that does not exist": [PROMISE_TESTS, "key.test", "lock.test", "is not a test file"],
  "a test file without a title": [PROMISE_TESTS, "  - refuses a thief", "", "names no test"],
  "a renamed test": [TEST, "a thief", "a stranger", 'has no test "refuses a thief"'],
  "a test in a line comment": [TEST, "it(", "// it(", "has no test"],
  "a test in a block comment": [TEST, 'it("refuses a thief", run);', '/*\nit("refuses a thief", run);\n*/', "has no"],
  "a test without a body": [TEST, ", run", "", "has no test"],
  "a skipped test": [TEST, "it(", `it.${SKIP}(`, "skips tests"],
  "a test that skips itself": [TEST, "run", `function () { this.${SKIP}(); }`, "skips tests"],
  "a test file that is allowed to skip": [ALLOWED_SKIPS, "[]", `[{ "file": "${TEST}" }]`, "skips tests"],
  "a citation of an unknown promise": ["README.md", "promise 1", "promises 1 and 2", "promise 2, which does not exist"],
  "a citation without a link": ["README.md", "See", "See promise 1, or", "without a link"],
  "a secret without a promise": [THREAT_MODEL, "| 1 |", "| |", "no valid promise covers"],
  "a new kind of secret file": ["src/part/other.ts", "", "sealer.seal(secret)", "other.ts stores a secret"],
  "a secret's source file that is gone": [THREAT_MODEL, "part/key.ts", "part/lock.ts", "does not name one source"],
  "a new role": [SOURCE, '"signer"', '"witness"', "the backup of the role witness"],
};

describe("the promises of the threat model", () => {
  it("has tests for each promise, a promise for each secret, and no citation of another", () => {
    const paths = globSync(["*.md", "{docs,src,examples}/**/*.md", "src/**/*.ts", "test/**/*.test.ts", ALLOWED_SKIPS], {
      exclude: ["**/node_modules"],
    });
    const files = new Map(paths.map((path) => [path.replaceAll(sep, "/"), readFileSync(path, "utf8")]));
    expect(promiseProblems(files)).to.deep.equal([]);
  });

  for (const [fault, [file, from, to, report]] of Object.entries(FAULTS)) {
    it(`reports ${fault}`, () => {
      const files = new Map(Object.entries(SOUND));
      expect(promiseProblems(files)).to.deep.equal([]);
      files.set(file, (SOUND[file] ?? "").replace(from, to));
      expect(promiseProblems(files).join("\n")).to.contain(report);
    });
  }
});
