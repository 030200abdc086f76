/** The program swarmkeep-lite: built for this machine, or for MIPS if SWARMKEEP_SOAK_LITE is `mips`. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";

import { output } from "../../scripts/tooling/packages/files.js";
import { staticAgent } from "../../scripts/tooling/packages/lite-programs.js";
import { shellWord } from "../../src/base/statements/shell.js";
import { builtTarget } from "./build.js";

export const IS_EMULATED: boolean = process.env["SWARMKEEP_SOAK_LITE"] === "mips";
/** Caps the stack at 128 kB, and the whole address space at 18 MB: QEMU demands 16 MB beyond the program's end. */
const EMULATOR = "qemu-mips-static -R 18M -s 128k";

/** Builds the program for this machine, and returns its path. */
export const hostAgent = (): string => builtTarget("swarmkeep-lite");

/** Returns the path of a command `swarmkeep-lite` for the processor under test. @param folder may get a script */
export function agentUnderTest(folder: string): string {
  if (!IS_EMULATED) return hostAgent();
  const script = join(folder, "swarmkeep-lite");
  writeFileSync(script, `#!/bin/sh\nexec ${EMULATOR} ${shellWord(staticAgent("mips"))} "$@"\n`, { mode: 0o755 });
  return script;
}

export const POWER_CUT_EXIT = 99;

/** Compiles power-cut.c into a folder, and returns the words that run a program until its `step`-th operation. */
export function powerCut(folder: string): (step: number) => string[] {
  const library = join(folder, "power-cut.so");
  output("cc", ["-shared", "-fPIC", "-Wall", "-Werror", "-o", library, "test/embedded/power-cut.c"]);
  return (step) => [`LD_PRELOAD=${library}`, `POWER_CUT_AT=${step}`];
}
