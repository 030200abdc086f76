import { expect } from "chai";

import { programWords } from "../../src/local/program-words.js";

describe("the program's name in printed commands", () => {
  const called: readonly [string, NodeJS.ProcessEnv, string, string][] = [
    [
      "by a script of the checkout",
      { npm_command: "start", npm_package_name: "swarmkeep" },
      "/a/main.js",
      "npm run --silent swarmkeep --",
    ],
    ["by npx", { npm_command: "exec", npm_package_name: "swarmkeep" }, "/a/swarmkeep", "npx --no -- swarmkeep"],
    [
      "by a script of a project that uses it",
      { npm_command: "run", npm_package_name: "plant" },
      "/a/swarmkeep",
      "npx --no -- swarmkeep",
    ],
    [
      "by Hardhat in the checkout",
      { npm_command: "exec", npm_package_name: "swarmkeep" },
      "/a/hardhat",
      "npm run --silent swarmkeep --",
    ],
    ["as a command of the PATH", { PATH: "/bin:/opt/node/bin" }, "/opt/node/bin/swarmkeep", "swarmkeep"],
    ["as a link that is not in the PATH", { PATH: "/bin" }, "/opt/node/bin/swarmkeep", "node /opt/node/bin/swarmkeep"],
    ["by its file", { PATH: "/bin" }, "/our tools/main.js", "node '/our tools/main.js'"],
  ];
  it("is the package's own file if another program runs it as a library", () => {
    expect(programWords({}, "/a/deploy.js")).to.match(/^node .*main\.js'?$/);
  });

  for (const [how, environment, script, words] of called) {
    it(`is ${words} if it was called ${how}`, () => {
      expect(programWords(environment, script)).to.equal(words);
    });
  }
});
