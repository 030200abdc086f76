/** How pages, messages and examples name the package and its versions. */
import { readFileSync, readdirSync } from "node:fs";

import { expect } from "chai";

import { packageVersion } from "../../src/base/runtime/version.js";

const UPGRADE = "docs/operate/upgrade.md";
const LEFT_OUT = /^(node_modules|artifacts|cache|compiled|deployments)$|\.(png|br)$/;
/** Commands and dependencies that ask a registry for the name, which is not this project's there. */
const FROM_REGISTRY = [
  /\b(npm|pnpm|yarn|bun)( +(-\S+|global))* +(i|install|add|update|pack)( +[^\s`#&;|]+)*? +swarmkeep(?![\w/-])/,
  // With `--no`, npx installs nothing.
  /\b(npx(?! --no -- )|bunx|npm +(exec|x)|dlx)( +-\S+)*[ =]+(swarmkeep|\$\{PACKAGE\})(?![\w/-])/,
  /"swarmkeep": *"([\d^~*>"]|latest)|\bnpm:swarmkeep/,
];

const fetchesName = (line: string): boolean => FROM_REGISTRY.some((pattern) => pattern.test(line));

function filesIn(folder: string): string[] {
  return readdirSync(folder, { withFileTypes: true })
    .filter(({ name }) => !LEFT_OUT.test(name))
    .flatMap((entry) => (entry.isDirectory() ? filesIn(`${folder}/${entry.name}`) : `${folder}/${entry.name}`));
}

describe("pages, messages and examples", () => {
  /** Each begins with the name of its file. */
  let lines: string[];

  before(() => {
    const pages = readdirSync(".").filter((name) => name.endsWith(".md"));
    const files = [
      ...pages,
      ...["contracts", "deploy", "docs", "examples", "native", "scripts", "src"].flatMap(filesIn),
    ];
    lines = files.flatMap((file) =>
      readFileSync(file, "utf8")
        .split(/(?<!\\)\n/)
        .map((line) => `${file}: ${line.replaceAll("\\\n", "")}`),
    );
  });

  it("never fetch the name swarmkeep from a registry", () => {
    const fetching = [
      "`npm install swarmkeep`",
      "npm i -D hardhat swarmkeep@1",
      "npx -y swarmkeep up",
      '"swarmkeep": "^0.4.0"',
    ];
    const local = [
      "npm install ./swarmkeep-0.4.0.tgz",
      "npm install ../swarmkeep",
      "npm run swarmkeep",
      '"swarmkeep": "file:.."',
    ];
    expect([...fetching, ...local].filter(fetchesName)).to.deep.equal(fetching);
    expect(lines.filter(fetchesName)).to.deep.equal([]);
  });

  it("name released versions by their numbers, which the upgrade guide lists with this one", () => {
    const guide = readFileSync(UPGRADE, "utf8");
    expect(guide).to.contain(`\n| ${packageVersion()} |`);
    const commits = guide.match(/(?<=^\| [\d.]+ \| `)[\da-f]{7}/gm) ?? [];
    expect(commits).to.have.length.above(2);
    const naming = lines.filter((line) => commits.some((commit) => line.includes(commit)));
    expect(naming.filter((line) => !line.startsWith(`${UPGRADE}: |`))).to.deep.equal([]);
  });
});
