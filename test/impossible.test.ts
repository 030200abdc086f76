/** The check of the threat model's promises: on this project, and on a small one with each fault that it has to find. */
import { globSync, readFileSync } from "node:fs";
import { sep } from "node:path";

import { expect } from "chai";

import { PROMISE_TESTS, SECRETS, THREAT_MODEL, promiseProblems } from "./promises.js";

const CA = "docs/security/ca.md";
const PART = "docs/security/est.md";
const TEST = "test/key.test.ts";
const SOURCE = "src/part/key.ts";
const testsOf = (label: string): string => `## Promise ${label}\n\n- \`${TEST}\`\n  - refuses a thief\n`;
const SOUND: Readonly<Record<string, string>> = {
  [THREAT_MODEL]: "| head |\n| 1 | [CA](../security/ca.md) |\n| 2 | [Part](../security/est.md) |\n",
  [CA]: "### Promise 1\n\n**1a. A thief cannot sign.**\n\n- See promise 2.\n\n**1b. A thief cannot\nrevoke.**\n",
  [PART]: "### Promise 2\n\n**2. A holder cannot read.**\n\n- See [promise 1a](ca.md#promise-1).\n",
  [SECRETS]: "| head |\n| a backup of `signer` | nothing | 1 | `part/key.ts` |\n",
  [PROMISE_TESTS]: ["1a", "1b", "2"].map(testsOf).join("\n"),
  [TEST]: 'it("refuses a thief", run);',
  [SOURCE]: 'const ROLE = "signer"; sealer.write(path);',
  "README.md": "See [promises 1b and 2](docs/security/ca.md#promise-1).",
  "src/part/other.ts": "",
};

/** Each fault is one replacement in a file, with a part of the expected report. */
const FAULTS: Readonly<Record<string, readonly [file: string, from: string, to: string, report: string]>> = {
  "a gap in the numbers": [PART, "Promise 2", "Promise 3", "promise 2 has 0 headings"],
  "a number on two pages": [PART, "Promise 2", "Promise 1", "promise 1 has 2 headings"],
  "a gap in the letters": [CA, "1b.", "1c.", "1c stands in the place of 1b"],
  "a repeated letter": [CA, "1b.", "1a.", "1a stands in the place of 1b"],
  "a letter on an only claim": [PART, "**2.", "**2a.", "2a stands in the place of 2"],
  "a promise without a claim": [PART, "**2. ", "**", "promise 2 has no claim"],
  "a claim below another heading": [CA, "**1b", "## Limits\n\n**1b", "1b is not below its heading"],
  "a claim of two sentences": [CA, "sign.", "sign.\nNor can it read.", "is not one sentence"],
  "text after a claim": [CA, "sign.**", "sign.** Mostly.", "is not one sentence"],
  "a claim that denies nothing": [CA, "cannot", "may", "does not say what"],
  "a promise that is listed with another page": [THREAT_MODEL, "est.md", "ca.md", "does not list promise 2"],
  "a claim without a test": [PROMISE_TESTS, testsOf("1b"), "", "promise 1b has no test"],
  "tests without a claim": [PROMISE_TESTS, "", testsOf("1c"), "has no claim of its own"],
  "two sections of tests for one claim": [PROMISE_TESTS, "", testsOf("2"), "has no claim of its own"],
  "a test file that does not exist": [PROMISE_TESTS, "key.test", "lock.test", "is not a test file"],
  "a test file without a title": [PROMISE_TESTS, "  - refuses a thief", "", "names no test"],
  "a renamed test": [TEST, "a thief", "a stranger", 'has no test "refuses a thief"'],
  "a test in a line comment": [TEST, "it(", "// it(", "has no test"],
  "a test in a block comment": [TEST, 'it("refuses a thief", run);', '/*\nit("refuses a thief", run);\n*/', "has no"],
  "a test without a body": [TEST, ", run", "", "has no test"],
  "a skipped test": [TEST, "it(", "it.skip(", "skips tests"],
  "a test that skips itself": [TEST, "run", "function () { this.skip(); }", "skips tests"],
  "a citation of an unknown promise": ["README.md", "and 2", "and 3", "promise 3, which does not exist"],
  "a citation of an unknown claim": ["README.md", "1b", "1c", "promise 1c, which does not exist"],
  "a link to another page": ["README.md", "ca.md", "est.md", "without a link to docs/security/ca.md#promise-1"],
  "a link to another promise": [PART, "#promise-1", "#promise-2", "without a link to ca.md#promise-1"],
  "a citation without a link": ["README.md", "See", "See promise 1, or", "without a link"],
  "a secret without a promise": [SECRETS, "| 1 |", "| |", "no valid promise covers"],
  "a new kind of secret file": ["src/part/other.ts", "", "sealer.seal(secret)", "other.ts stores a secret"],
  "a secret's source file that is gone": [SECRETS, "part/key.ts", "part/lock.ts", "does not name one source"],
  "a new role": [SOURCE, '"signer"', '"witness"', "the backup of the role witness"],
};

describe("the promises of the threat model", () => {
  it("has tests for each claim, a promise for each secret, and no citation of another", () => {
    const patterns = ["*.md", "{docs,src,examples}/**/*.md", "src/**/*.ts", "test/**/*.test.ts"];
    const paths = globSync([...patterns, PROMISE_TESTS], { exclude: ["**/node_modules"] });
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
