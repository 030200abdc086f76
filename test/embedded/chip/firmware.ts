/** Builds embedded/sample for the Cortex-M4, together with the tests' own images. */
import { mkdirSync } from "node:fs";
import { join } from "node:path";

import { run } from "../../tools.js";

/** Relative to the checkout, in which tests and benchmarks run. */
const BUILD = "cache/lite/chip";

/** Returns the path of an image. Test files that run at the same time share the build. */
export async function firmware(name: "sample" | "probe" | "probe-all" | "share"): Promise<string> {
  mkdirSync(BUILD, { recursive: true });
  const steps =
    'cmake -S embedded/sample -B "$0" -DSWARMKEEP_TESTS=ON && cmake --build "$0" --parallel 2 --target "$1"';
  const target = name === "share" ? name : `${name}.elf`;
  const { code, stdout, stderr } = await run("flock", [BUILD, "sh", "-c", steps, BUILD, target], "", 900);
  if (code !== 0) throw new Error(`the firmware does not build:\n${stdout}${stderr}`);
  return join(BUILD, `${name}.elf`);
}
