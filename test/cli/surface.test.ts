/**
 * Exports of the package and commands of the last release remain available, unless the checklist names them. The list
 * has one item on each line: `export <path> <name> <type>`, or `command <words> [<option as in the help>]`.
 */
import { readFile } from "node:fs/promises";

import type { Command } from "commander";
import { expect } from "chai";

import { wholeProgram } from "../../src/cli/program.js";
import { checklistNames } from "../releases/checklist.js";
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
    ...command.commands.flatMap((one) => commandsBelow(one, [...words, one.name()])),
  ];
}

/** Whether one step of the checklist names the line's export, or its command and option. */
function isInChecklist(line: string): boolean {
  const item = line.replace(/ -h, --help$/, "");
  const [, name, command = item.slice("command ".length), option] =
    /^export \S+ (\w+)|^command (.*?) (--\S+)/.exec(item) ?? [];
  return checklistNames(name === undefined ? [command, ...(option === undefined ? [] : [option])] : [name]);
}

describe("the interface of the last release", () => {
  let released: string[];

  before(async () => {
    released = (await readFile(new URL("surface.txt", import.meta.url), "utf8")).trimEnd().split("\n");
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

describe("a former spelling", () => {
  for (const [line, error] of Object.entries({
    "device enrol": "unknown-command",
    "keys agent": "unknown-command",
    "mesh object": "unknown-command",
    "mesh rekey --expires-in 1d": "unknown-option",
  })) {
    it(`\`${line}\` fails like any unknown word`, async () => {
      const { code, stderr } = await swarmkeepInProcess(line.split(" "));
      expect(stderr).to.contain(`(${error})`);
      expect(code).to.equal(2);
    });
  }
});

describe("an option that was removed", () => {
  for (const [line, advice] of Object.entries({
    "shards open file --out - --require-origin=proven": "--fleet",
    "validator init --scope geo:u33 --listen 127.0.0.1:7000 --tighten": "automatic",
    "validator tighten": "automatic",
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
