/** Bundles of other programs than the command line, for a test that starts one many times (program.ts has the reason). */
import { execFile } from "node:child_process";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";

import { scratchFolder } from "../base/runtime/scratch.js";

const BUNDLER = fileURLToPath(new URL("./bundle-program.mjs", import.meta.url));

/** Bundles a program into a scratch folder, and returns the path to run. */
export async function bundle(entry: string): Promise<string> {
  const folder = await scratchFolder();
  await promisify(execFile)(process.execPath, [BUNDLER, folder, entry]);
  return join(folder, "cli", "main.js");
}
