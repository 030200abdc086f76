import { expect } from "chai";

import { EXAMPLES } from "../../src/cli/help/examples.js";
import { EVERYDAY, commandsFrom, examplesOf, helpOf, sectionsOf, wordsOf } from "../../src/cli/help/help.js";
import { wholeProgram } from "../../src/cli/program.js";
import { swarmkeepInProcess } from "./in-process.js";
import { parsed, shellWords } from "./parsed.js";

describe("the help", () => {
  it("lists each group once, under a role", async () => {
    const { code, stdout } = await swarmkeepInProcess(["--help"]);
    expect(code).to.equal(0);
    expect(stdout)
      .to.match(/^For the founder and the operators of a mesh:\n {2}mesh /m)
      .and.not.to.match(/^Commands:/m);
    for (const group of (await wholeProgram()).commands) {
      expect(stdout.match(new RegExp(`^ {2}${group.name()} `, "gm")), group.name()).to.have.length(1);
    }
  });

  it("begins with the everyday commands, all of which exist", async () => {
    const headings = async (...words: string[]) =>
      (await swarmkeepInProcess([...words, "--help"])).stdout
        .match(/^[A-Z].*:$/gm)
        ?.filter((one) => !one.includes("Options"));
    for (const words of [[], ["mesh"], ["fleet"]])
      expect((await headings(...words))?.[0]).to.equal("Everyday commands:");
    const names = commandsFrom(await wholeProgram()).map((command) => wordsOf(command).join(" "));
    expect(names).to.include.members(EVERYDAY.map(([words]) => words));
  });

  it("lists each command of a group once, and has no empty heading", async () => {
    for (const group of commandsFrom(await wholeProgram())) {
      const sections = [...sectionsOf(group).values()];
      expect(sections.flat()).to.have.members([...group.commands]);
      expect(sections.map(({ length }) => length)).not.to.include(0);
    }
  });

  it("ends with an example for each command (src/cli/help/examples.ts)", async () => {
    const commands = commandsFrom(await wholeProgram());
    const without = commands.filter((command) => {
      const last = helpOf(command).trimEnd().split("\n").at(-1) ?? "";
      return !last.startsWith(`  ${["swarmkeep", ...wordsOf(command)].join(" ")}`);
    });
    expect(commands).to.have.length.above(114);
    expect(without.map((command) => wordsOf(command).join(" "))).to.deep.equal([]);
  });

  it("has only examples that the parser accepts", async () => {
    for (const line of EXAMPLES) {
      const words = shellWords(line);
      const { command } = await parsed(words).catch((error: unknown) => expect.fail(`${line}: ${String(error)}`));
      expect(examplesOf(command), line).to.include(`swarmkeep ${line}`);
    }
  });

  it("goes to the standard error, with a failure, if a group is called without a command", async () => {
    for (const words of [[], ["mesh"], ["mesh", "issuer"]]) {
      const { code, stdout, stderr } = await swarmkeepInProcess(words);
      expect([code, stdout]).to.deep.equal([2, ""]);
      expect(stderr).to.contain(`Usage: ${["swarmkeep", ...words].join(" ")} [options] [command]`);
    }
  });

  it("is the same however it is requested", async () => {
    const asked = await swarmkeepInProcess(["mesh", "deploy", "--help"]);
    expect(asked.stdout).to.match(/--chain-id <number> [^-]*\(required\)/);
    expect(await swarmkeepInProcess(["mesh", "help", "deploy"])).to.deep.equal(asked);
    expect(await swarmkeepInProcess(["help", "mesh", "deploy"])).to.deep.equal(asked);
  });
});
