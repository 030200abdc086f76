/** The name swarmkeep in npm's registry is not this project's, so advice that fetches it would run a stranger's code. */
import { readFileSync, readdirSync } from "node:fs";

import { expect } from "chai";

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
});
