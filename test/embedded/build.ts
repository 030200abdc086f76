/** The one build of embedded/ for this machine. All test files share it, and so compile the dependencies once. */
import { mkdirSync } from "node:fs";
import { join } from "node:path";

import { CHECKOUT, output } from "../../scripts/tooling/packages/files.js";

export const BUILD: string = join(CHECKOUT, "cache/lite/host");

/** Builds a target of CMake, while no other test file does, and returns the path of its `file`. */
export function builtTarget(target: string, file = target): string {
  mkdirSync(BUILD, { recursive: true });
  const commands = 'cmake -S embedded -B "$0" -DSWARMKEEP_TESTS=ON && cmake --build "$0" --parallel 2 --target "$1"';
  output("flock", [BUILD, "sh", "-c", commands, BUILD, target]);
  return join(BUILD, file);
}
