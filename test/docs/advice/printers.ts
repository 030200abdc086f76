/** Finds the commands that can print the strings of a source file. */
import { posix } from "node:path";

import { Command } from "commander";

import { wholeProgram } from "../../../src/cli/program.js";

/**
 * Returns the program, and for each file the commands whose actions' files import it, directly or not. That is an upper
 * bound, since a command does not call everything that it imports.
 * @param sources the content of each file, by its path
 */
export async function programWithPrinters(
  sources: ReadonlyMap<string, string>,
): Promise<{ program: Command; printers: Map<string, Command[]> }> {
  const homes = new Map<string, Command[]>();
  const { action } = Command.prototype;
  Command.prototype.action = function (handler) {
    const [, file = ""] = /.*\/(src\/.*\.ts):/.exec(new Error().stack?.split("\n")[2] ?? "") ?? [];
    homes.set(file, [...(homes.get(file) ?? []), this]);
    return action.call(this, handler);
  };
  const program = await wholeProgram().finally(() => (Command.prototype.action = action));

  const imports = new Map([...sources].map(([file, source]) => [file, importsOf(file, source)]));
  const printers = new Map<string, Command[]>();
  for (const [home, commands] of homes) {
    const reached = new Set([home]);
    for (const file of reached) {
      for (const imported of imports.get(file) ?? []) reached.add(imported);
      if (!printers.has(file)) printers.set(file, []);
      printers.get(file)?.push(...commands);
    }
  }
  return { program, printers };
}

function importsOf(file: string, source: string): string[] {
  return [...source.matchAll(/(?:(?:import|export) (?:\{[^}]*\}|\*.*) from |import\()"(\.[^"]*)\.js"/g)].map(
    ([, path]) => posix.join(file, "..", `${path}.ts`),
  );
}
