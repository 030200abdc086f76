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

function preloading(name: string, folder: string): string {
  const library = join(folder, `${name}.so`);
  output("cc", ["-shared", "-fPIC", "-Wall", "-Werror", "-o", library, `test/embedded/${name}.c`]);
  return `LD_PRELOAD=${library}`;
}

export const POWER_CUT_EXIT = 99;

/** Compiles power-cut.c into a folder, and returns the words of `env` that run a program until its `step`-th operation. */
export function powerCut(folder: string): (step: number) => string[] {
  const library = preloading("power-cut", folder);
  return (step) => [library, `POWER_CUT_AT=${step}`];
}

/** Compiles moved-file.c into a folder, and returns the words of `env` that move a file during a program's first write. */
export function movedFile(folder: string, from: string, to: string): string[] {
  return [preloading("moved-file", folder), `MOVE_FROM=${from}`, `MOVE_TO=${to}`];
}

export const CLOCK_END_EXIT = 98;

/** Compiles quick-clock.c into a folder, and returns the words of `env` that run a program for simulated seconds. */
export function quickClock(folder: string): (seconds: number, delay?: number) => string[] {
  const library = preloading("quick-clock", folder);
  return (seconds, delay = 0) => [library, `END_SECONDS=${seconds}`, `DELAY_SECONDS=${delay}`];
}

/**
 * Compiles loopback-network.c into a folder, and returns the words of `env` that run a program for a simulated hour,
 * with all its connections ending at a port on loopback.
 */
export function loopbackNetwork(folder: string, port: number): string[] {
  const [clock = "", ...settings] = quickClock(folder)(3_600);
  return [
    clock.replace("LD_PRELOAD=", `${preloading("loopback-network", folder)}:`),
    ...settings,
    `SERVER_PORT=${port}`,
  ];
}
