/** The one build of embedded/ for this machine. All test files share it, and so compile the dependencies once. */
import { mkdirSync } from "node:fs";
import { join } from "node:path";

import { CHECKOUT, output } from "../../scripts/tooling/packages/files.js";

export const BUILD: string = join(CHECKOUT, "cache/lite/host");

/** Runs commands of a shell in which $0 is the build's folder, while no other test file does. */
function exclusively(commands: string, ...words: string[]): void {
  mkdirSync(BUILD, { recursive: true });
  const configure = 'cmake -S embedded -B "$0" -DSWARMKEEP_TESTS=ON';
  output("flock", [BUILD, "sh", "-c", `${configure} && ${commands}`, BUILD, ...words]);
}

/** Builds a target of CMake, and returns the path of its `file`. */
export function builtTarget(target: string, file = target): string {
  exclusively('cmake --build "$0" --parallel 2 --target "$1"', target);
  return join(BUILD, file);
}

/** Copies the flags of each C file into a folder, for Clang's tools. */
export function copyCompileCommands(folder: string): void {
  exclusively('cp "$0/compile_commands.json" "$1"', folder);
}
