// Builds if a source has changed since the last build, so that commands work directly after `npm ci`.
import { execSync } from "node:child_process";
import { readdirSync, statSync } from "node:fs";
import { join } from "node:path";

import "./node-version.mjs";

/** The build writes these in this order, so one that was interrupted leaves the pages missing or older. */
const [PROGRAM, PAGES] = ["dist/src/cli/main.js", "dist/pages/index.html"];
const FOLDERS = ["src", "contracts", "deploy/modules", "deploy/compiled"];
/** These determine the bundle too. */
const FILES = ["package-lock.json", "scripts/tooling/program.config.ts", "scripts/tooling/program-chunks.ts"];

const timeOf = (path) => statSync(path, { throwIfNoEntry: false })?.mtimeMs ?? -1;
const sources = FOLDERS.flatMap((folder) => readdirSync(folder, { recursive: true }).map((name) => join(folder, name)));

if (Math.max(...[...sources, ...FILES].map(timeOf)) > timeOf(PROGRAM) || timeOf(PROGRAM) > timeOf(PAGES)) {
  process.stderr.write("Building, which takes a few seconds ...\n");
  try {
    execSync("npm run --silent build", { stdio: ["ignore", "inherit", "inherit"] });
  } catch (error) {
    process.exit(error.status ?? 1); // the build has printed the error
  }
}
