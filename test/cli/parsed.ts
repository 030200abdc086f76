/** Parses command lines with the program's parser, without running their commands. */
import type { Command, OptionValues } from "commander";

import { wordsOf } from "../../src/cli/help/help.js";
import { createProgram } from "../../src/cli/program.js";

export interface Parsed {
  /** The command's words, such as `mesh deploy`. */
  readonly name: string;
  readonly command: Command;
  readonly options: OptionValues;
}

/** Splits a line like a shell, for words that are plain or quoted as a whole. A redirection is left out. */
export function shellWords(line: string): string[] {
  return [...line.replace(/ > \S+$/, "").matchAll(/"([^"]*)"|'([^']*)'|(\S+)/g)].map(
    ([, double, single, plain]) => double ?? single ?? plain ?? "",
  );
}

/** @throws the parser's errors */
export async function parsed(words: readonly string[]): Promise<Parsed> {
  let found: Parsed | undefined;
  const program = createProgram().hook("preAction", (_, command) => {
    found = { name: wordsOf(command).join(" "), command, options: command.opts() };
    throw new Error("the action is not run");
  });
  await program.parseAsync(words, { from: "user" }).catch((error: unknown) => {
    if (found === undefined) throw error;
  });
  if (found === undefined) throw new Error(`no command: ${words.join(" ")}`);
  return found;
}
