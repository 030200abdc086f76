/**
 * Compatibility: exports of the package and commands of a released version remain available. Its list has one item on
 * each line: `export <path> <name> <type>`, or `command <words> [<option as in the help>]`. An option or export may go
 * only if the checklist of the coming version names it.
 */
import { readFile } from "node:fs/promises";

import type { Command } from "commander";
import { expect } from "chai";

import { wholeProgram } from "../../src/cli/program.js";
import { VERSIONS } from "../releases/archives.js";
import { swarmkeepInProcess } from "./in-process.js";

/** Removes the names of an option's arguments, which may change. Their number may not. */
function withoutNames(flags: string): string {
  return flags.replace(/([<[])[^\]>]*?((?:\.{3})?[\]>])/g, "$1$2");
}

async function exportsOf(path: string): Promise<string[]> {
  const module = (await import(`swarmkeep/${path.slice(2)}`)) as Record<string, unknown>;
  return Object.entries(module).map(([name, value]) => `export ${path} ${name} ${typeof value}`);
}

function commandsBelow(command: Command, words: readonly string[]): string[] {
  const name = `command ${words.join(" ")}`;
  return [
    name,
    ...command
      .createHelp()
      .visibleOptions(command)
      .map(({ flags }) => `${name} ${withoutNames(flags)}`),
    // Includes hidden options: a former name of an option continues to work.
    ...command.options.map(({ flags }) => `${name} ${withoutNames(flags)}`),
    ...command.commands.flatMap((one) =>
      [one.name(), ...one.aliases()].flatMap((called) => commandsBelow(one, [...words, called])),
    ),
  ];
}

const CHECKLIST = await readFile(new URL("../../docs/upgrades/checklist.md", import.meta.url), "utf8");

/** Whether one step of the checklist names the line's export, or its command and option. */
function isInChecklist(line: string): boolean {
  const [, name, command, option] = /^export \S+ (\w+)|^command (.*?) (--\S+)/.exec(line) ?? [];
  const names = name === undefined ? [command, option] : [name];
  const steps = CHECKLIST.split(/^(?:\d+\.|-) /m).map((step) => step.replace(/\s+/g, " "));
  return steps.some((step) => names.every((one) => step.includes(`\`${one}\``)));
}

for (const release of VERSIONS)
  describe(`the interface of Swarmkeep ${release}`, () => {
    let released: string[];

    before(async () => {
      released = (await readFile(new URL(`./surface-${release}.txt`, import.meta.url), "utf8")).trimEnd().split("\n");
    });

    it("keeps every package export of the released version", async () => {
      const promised = released.filter((line) => line.startsWith("export "));
      const paths = new Set(promised.map((line) => line.split(" ")[1] ?? ""));
      const found = new Set((await Promise.all([...paths].map(exportsOf))).flat());
      expect(promised).to.have.length.above(200);
      expect(promised.filter((line) => !found.has(line) && !isInChecklist(line))).to.deep.equal([]);
    });

    it("keeps every command and option of the released version", async () => {
      const promised = released.filter((line) => line.startsWith("command "));
      const found = new Set(commandsBelow(await wholeProgram(), []));
      expect(promised).to.have.length.above(200);
      expect(promised.filter((line) => !found.has(withoutNames(line)) && !isInChecklist(line))).to.deep.equal([]);
    });
  });

describe("an option that was removed", () => {
  for (const [line, advice] of Object.entries({
    "shards open file --out - --require-origin=proven": "--fleet",
    "shards open file --out - --accept-forged": "the key alone",
    "shards verify file --signature file --refuse-ended": "always refused",
  })) {
    it(`\`${line}\` fails with the way forward`, async () => {
      const { code, stderr } = await swarmkeepInProcess(line.split(" "));
      expect(stderr).to.contain(advice);
      expect(code).to.equal(2);
    });
  }
});
