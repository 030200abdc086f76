/** Checks the commands, options, scripts, variables and pages that messages and pages name. */
import { readFileSync, readdirSync } from "node:fs";

import { expect } from "chai";
import type { Command } from "commander";

import { EXCEPTIONS } from "./exceptions.js";
import { AdviceChecker, type Fault } from "./faults.js";
import { programWithPrinters } from "./printers.js";
import { scriptHas, unknownNamesIn, variablesOf } from "./project-names.js";
import { textsOf } from "./texts.js";

/** Data, products of builds, and two pages that repeat the strings of `src`. */
const UNREAD =
  /\.(png|svg|br|xz|css|o)$|\/(node_modules|__pycache__)$|^(deploy|examples\/hardhat)\/(compiled|deployments|artifacts|cache)|^docs\/.*\.json$|reference\/(commands|errors)\.md/;
/** Programs with options of their own. */
const OTHER_PROGRAMS = /^scripts\/tooling\/(?!docs\/)|^src\/demo\/simulate/;
const FOR_CONTRIBUTORS = /^(CONTRIBUTING|docs\/internals|test\/)/;
const LISTS_OF_CHANGES = /^CHANGELOG|^docs\/upgrades/;

const read = (path: string): string => readFileSync(path, "utf8");

function filesIn(folder: string): string[] {
  return readdirSync(folder, { withFileTypes: true }).flatMap((entry) => {
    const path = `${folder}/${entry.name}`;
    if (UNREAD.test(path)) return [];
    return entry.isDirectory() ? filesIn(path) : [path];
  });
}

describe("advice", () => {
  let contents: Map<string, string>;
  let printers: Map<string, Command[]>;
  let checker: AdviceChecker;
  let wanted: RegExp;
  let variables: { readonly ofProgram: Set<string>; readonly ofTests: Set<string> };

  before(async () => {
    const tests = filesIn("test");
    const pages = [...readdirSync("."), ...tests, ...filesIn("native")].filter((file) => file.endsWith(".md"));
    const files = [...["deploy", "docs", "examples", "scripts", "src"].flatMap(filesIn), ...pages];
    contents = new Map(files.map((file) => [file, read(file)]));
    const sources = new Map([...contents].filter(([file]) => /\.(ts|mjs)$/.test(file)));
    const loaded = await programWithPrinters(sources);
    printers = loaded.printers;
    checker = new AdviceChecker(loaded.program);
    const groups = loaded.program.commands.map((group) => group.name()).join("|");
    wanted = new RegExp(`--[a-z]|swarmkeep |SWARMKEEP_|npm |docs/|context\\.next|(\`|<code>)(${groups}) [a-z<A-Z]`);
    variables = {
      ofProgram: new Set([...sources.values(), read("hardhat.config.ts")].flatMap(variablesOf)),
      ofTests: new Set(tests.filter((file) => file.endsWith(".ts")).flatMap((file) => variablesOf(read(file)))),
    };
  });

  function faultsOf(file: string, content: string): Fault[] {
    const isPage = file.endsWith(".md");
    const origin = { printedBy: printers.get(file), isPage, isHistory: LISTS_OF_CHANGES.test(file) };
    const isVariable = (name: string): boolean =>
      variables.ofProgram.has(name) || (isPage && variables.ofTests.has(name));
    const isOfRunner = ({ word }: Fault): boolean =>
      FOR_CONTRIBUTORS.test(file) &&
      word.startsWith("--") &&
      ["test", "test:gate", "soak"].some((script) => scriptHas(script, word));
    return textsOf(file, content, wanted).flatMap((text) => [
      ...(OTHER_PROGRAMS.test(file) ? [] : checker.faultsIn(text, origin).filter((fault) => !isOfRunner(fault))),
      ...unknownNamesIn(text, isVariable),
    ]);
  }

  it("names only what the program has, in all messages, pages and files for operators", () => {
    expect([...contents.keys()]).to.include.members(Object.keys(EXCEPTIONS));
    const wrong = [...contents].flatMap(([file, content]) => {
      const [faults, excused] = [faultsOf(file, content), EXCEPTIONS[file]?.split(" ") ?? []];
      const unused = excused.filter((one) => !faults.some(({ word }) => word === one));
      return [
        ...faults.filter(({ word }) => !excused.includes(word)).map(({ problem }) => `${file}: ${problem}`),
        ...unused.map((word) => `${file}: remove ${word} from test/docs/advice/exceptions.ts`),
      ];
    });
    if (wrong.length > 0) expect.fail(`\n${[...new Set(wrong)].join("\n")}`);
    expect(checker.seen.commands).to.be.above(2_500);
    expect(checker.seen.options).to.be.above(2_500);
    expect(checker.seen.choices).to.be.above(60);
    expect(checker.seen.steps).to.be.above(100);
  });

  // In one piece, test/docs/citations.medium.test.ts would take it for a citation.
  const NO_PAGE = ["docs", "none.md"].join("/");
  /** Wrong texts by the file that they are tried in, each with the word that is reported. */
  const WRONG: Record<string, [text: string, word: string][]> = {
    "src/commands/fleet/token.ts": [
      ['"Use `swarmkeep fleet register --fleet`."', "--fleet"],
      ['"Use fleet register --fleet 1."', "--fleet"],
      ['"Use `fleet register " + name + " --fleet`."', "--fleet"],
      ['`Use \\`fleet register ${name} ${old ? "--rebase" : "--fleet"}\\`.`', "--fleet"],
      ['`${context.next("fleet list")} --fleet 1`', "--fleet"],
      ['["fleet", "register", name, "--fleet"]', "--fleet"],
      ['"See `device status`."', "status"],
      ['"next: swarmkeep flet list"', "flet"],
      ['"Use swarmkeep mesh root rotate, or wait."', "rotate"],
      ['"Use `swarmkeep drl proof <index>`."', "<index>"],
      ['"Add --stolen."', "--stolen"],
      ['"Run `swarmkeep fleet append BATCH`."', "--fleet"],
      ['"Run `fleet append --fleet 1`."', "<name>"],
      ['"Set SWARMKEEP_PASSWORD."', "SWARMKEEP_PASSWORD"],
      [`"See ${NO_PAGE}."`, NO_PAGE],
      ['"See docs/README.md#none."', "docs/README.md#none"],
    ],
    "page.tsx": [["<p>Use <code>fleet register {name} --fleet</code></p>", "--fleet"]],
    "page.md": [
      ["Use `fleet register\n  --fleet`.", "--fleet"],
      ["Use `register --fleet`.", "--fleet"],
      ["Use `fleet register` with `--fleet`.", "--fleet"],
      ["Add `--no-such-option`.", "--no-such-option"],
      ["Use `keys agent`.", "agent"],
      ["Use `revoke --index 1`.", "--index"],
      ["Use `fleet list --format=xml`.", "xml"],
      ["Use `revoke --reason stolen`.", "stolen"],
      ["Use `device renew --watch --new-key p256`.", "--new-key"],
      ["```sh\nA=$(sudo swarmkeep --data a fleet list \\\n  --fleet 1 | jq --raw-output .)\n```", "--fleet"],
      ["Use `npm start -- --twice`.", "--twice"],
      ["Use `npm run swarmkeep -- mesh stats`.", "stats"],
      ["Use `npm run compile`.", "compile"],
      ["Use `npm run soak -- --weeks 1`.", "--weeks"],
    ],
    "unit.service": [
      ["ExecStart=/usr/bin/env swarmkeep validator run --data a", "--mesh"],
      ["#   swarmkeep-as registrar fleet list --all", "--all"],
    ],
    "alerts.yml": [["  description: Run swarmkeep mesh renew.", "renew"]],
  };
  for (const [file, examples] of Object.entries(WRONG)) {
    it(`finds each kind of wrong advice in ${file}`, () => {
      const found = examples.map(([text]) => [text, ...faultsOf(file, text).map(({ word }) => word)]);
      expect(found).to.deep.equal(examples);
    });
  }
});
