/** The package of the checkout's build. */
import { execFile } from "node:child_process";
import { cpSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";

import { scratchFolder } from "../base/runtime/scratch.js";

/** Packs a copy without scripts, which would rebuild `dist` while other tests use it. @returns the path of the tarball */
export async function packBuild(destination: string): Promise<string> {
  const manifest = JSON.parse(readFileSync("package.json", "utf8")) as { files: string[] };
  const copy = await scratchFolder();
  const tops = manifest.files
    .filter((pattern) => !pattern.startsWith("!"))
    .map((pattern) => pattern.replace(/\/.*/, ""));
  for (const top of new Set([...tops, "LICENSE", "README.md"])) cpSync(top, join(copy, top), { recursive: true });
  writeFileSync(join(copy, "package.json"), JSON.stringify({ ...manifest, scripts: {} }));
  const env = Object.fromEntries(Object.entries(process.env).filter(([name]) => !/^npm_/i.test(name)));
  const words = ["pack", "--silent", "--pack-destination", destination];
  const { stdout } = await promisify(execFile)("npm", words, { cwd: copy, env });
  return join(destination, stdout.trim());
}
