/** No command ignores an option silently. The functions that run commands in other tests fail on `option-unread`. */
import { expect } from "chai";
import { Command, type Option } from "commander";

import { wordsOf } from "../../src/cli/help/help.js";
import { rulesOf } from "../../src/cli/option-check.js";
import { ARGUMENT, OPTION_RULES, SECOND_ARGUMENT } from "../../src/cli/option-rules.js";
import { createProgram, wholeProgram } from "../../src/cli/program.js";
import { evidenceSettings } from "../../src/commands/attestation/evidence-options.js";
import { action } from "../../src/terminal/command.js";
import { codeOf } from "../errors.js";

const leavesOf = (command: Command): Command[] =>
  command.commands.length === 0 ? [command] : command.commands.flatMap(leavesOf);

/** Returns the warnings of a command line, and then `ran` or the error's message. */
async function outcomeOf(program: Command, words: readonly string[]): Promise<string> {
  const { write } = process.stderr;
  let printed = "";
  process.stderr.write = (text) => ((printed += text), true);
  const ending = await program.parseAsync(words, { from: "user" }).then(
    () => "ran",
    (error: Error) => error.message,
  );
  process.stderr.write = write;
  return printed + ending;
}

/** Runs the real parser and checks, without the command's work. */
function checked(words: readonly string[]): Promise<string> {
  const program = createProgram().hook("preSubcommand", (_, group) => {
    for (const leaf of leavesOf(group)) leaf.action(() => undefined);
  });
  return outcomeOf(program, words);
}

function sampleOf({ long = "", required, argChoices }: Option): string {
  return required ? `${long}=${argChoices?.[0] ?? "127.0.0.1:1"}` : long;
}

describe("options without effect", () => {
  let commands: Map<string, Command>;
  before(async () => {
    commands = new Map(leavesOf(await wholeProgram()).map((one) => [wordsOf(one).join(" "), one]));
  });

  it("names only existing commands and options in its rules", () => {
    for (const [name, rules] of Object.entries(OPTION_RULES)) {
      const known = [...(commands.get(name)?.options.map(({ long }) => long) ?? []), ARGUMENT, SECOND_ARGUMENT];
      for (const { options, beside = [], without = [] } of rules)
        expect(known, name).to.include.members([...options, ...beside, ...without]);
    }
  });

  it("refuses or warns of each option of each rule, before the command does anything", async () => {
    for (const [name, command] of commands) {
      const operands = command.registeredArguments
        .filter(({ required }) => required)
        .map(({ argChoices }) => argChoices?.[0] ?? "x");
      const needed = [
        ...name.split(" "),
        ...operands,
        ...command.options.filter(({ mandatory }) => mandatory).map(sampleOf),
      ];
      const wordOf = (flag: string): string =>
        flag === ARGUMENT ? "x" : sampleOf(command.options.find(({ long }) => long === flag) as Option);
      expect(await checked(needed), name).to.equal("ran");
      for (const { options, beside, isHarmless = false } of rulesOf(command, name)) {
        for (const option of options) {
          for (const rival of beside?.map((flag) => [wordOf(flag)]) ?? [[]]) {
            const words = [...needed, ...rival, wordOf(option)];
            const outcome = await checked(words);
            expect(outcome, words.join(" ")).to.contain(`${option} has no effect`);
            expect(outcome.endsWith("ran"), words.join(" ")).to.equal(isHarmless);
          }
        }
      }
    }
  });

  it("refuses the terms of a proposal beside --statement", async () => {
    const refusal = (line: string): Promise<string> => checked(`mesh ${line} --statement file`.split(" "));
    expect(await refusal("resize --seats 7")).to.equal("--seats has no effect beside --statement");
    expect(await refusal("grant --lifetime 1d")).to.equal("--lifetime has no effect beside --statement");
    expect(await refusal("revoke --yes")).to.equal("ran");
  });

  it("warns of a value that a later one replaces, but not of values that are collected", async () => {
    const outcome = (line: string): Promise<string> => checked(line.split(" "));
    expect(await outcome("shards check --fleet 1 --fleet 2")).to.match(/the first --fleet has no effect[^]*ran$/);
    expect(await outcome("fleet host-names 1 --pattern a --no-pattern")).to.contain("beside a later --no-pattern");
    expect(await outcome("shards check --fleet 1 --fleet 1")).to.equal("ran");
    expect(await outcome("drl show --validator a:1 --validator b:1")).to.equal("ran");
  });

  it("warns of an option that a command has not read", async () => {
    const work = action<{ read?: true }>(async (_, options) => void options.read);
    const program = () => new Command().option("--read").option("--stolen").option("--yes").action(work);
    expect(await outcomeOf(program(), ["--read", "--yes"])).to.equal("ran");
    expect(await outcomeOf(program(), ["--read", "--stolen"])).to.contain("without using --stolen (option-unread)");
  });

  it("refuses the options of another kind of evidence", async () => {
    for (const options of [
      { file: ["a"], pcr: ["7"] },
      { evidence: "tpm2", file: ["a"] },
      { collect: "a", evidence: "tpm2" },
    ])
      expect(await codeOf(evidenceSettings(options))).to.equal("option-unused");
  });
});
