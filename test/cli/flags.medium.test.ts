/** The rules for names on the command line. */
import type { Command } from "commander";
import { expect } from "chai";

import { commandsFrom, wordsOf } from "../../src/cli/help/help.js";
import { wholeProgram } from "../../src/cli/program.js";
import { parsed } from "./parsed.js";

/** Names of values that are cases of one type: a device is named by its index too, and `--out` is a path. */
const SAME_TYPE: Readonly<Record<string, string>> = {
  "--device index": "device",
  "--out folder": "file",
  "--name text": "name",
  // An invited registrar has no account yet.
  "--registrar name": "address",
};

describe("names on the command line", () => {
  let commands: Command[];
  const nameOf = (command: Command): string => wordsOf(command).join(" ");

  before(async () => {
    commands = commandsFrom(await wholeProgram());
  });

  it("gives each flag one type", () => {
    const types = new Map<string, Set<string>>();
    for (const { long = "", flags } of commands.flatMap(({ options }) => options)) {
      const value = /[<[](.*?)(?:\.{3})?[\]>]/.exec(flags)?.[1] ?? "no value";
      types.set(long, (types.get(long) ?? new Set<string>()).add(SAME_TYPE[`${long} ${value}`] ?? value));
    }
    expect(types.size).to.be.above(100);
    const mixed = [...types].filter(([, { size }]) => size > 1);
    expect(mixed.map(([flag, names]) => `${flag}: ${[...names].join(", ")}`)).to.deep.equal([]);
  });

  it("uses no synonyms for the flags and value names of validity, device, duration and number", () => {
    const second = /^--(valid|validity|expires|expires-in|expiry|age|ttl|index) |<(duration|n)>/;
    const found = commands.flatMap((command) => command.options.map(({ flags }) => [nameOf(command), flags]));
    expect(found.filter(([, flags = ""]) => second.test(flags))).to.deep.equal([]);
  });

  it("starts each daemon with `run`", async () => {
    const daemons = commands.filter((command) => /until stopped/.test(command.description()));
    expect(daemons).to.have.length.above(5);
    // A command that prints what happens, like `tail -f`, serves nothing.
    expect(daemons.map(nameOf).filter((name) => !/ (run|follow)$/.test(name))).to.deep.equal([]);
    expect((await parsed(["explorer", "run"])).name).to.equal("explorer");
  });

  it("each command and option has one name, which the help shows", () => {
    const others = commands.flatMap((command) => [
      ...command.aliases(),
      ...command.options.filter(({ hidden }) => hidden).map(({ flags }) => flags),
    ]);
    expect(others).to.deep.equal([]);
  });
});
