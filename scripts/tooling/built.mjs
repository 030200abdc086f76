// Builds if a source has changed since the last build, so that commands work directly after `npm ci`.
import { execSync } from "node:child_process";
import { existsSync, readdirSync, statSync } from "node:fs";
import { join } from "node:path";

const BUILT = "dist/src/cli/main.js";
const SOURCES = ["src", "contracts", "deploy/modules", "deploy/compiled"];

function newest(folder) {
  return readdirSync(folder, { recursive: true })
    .map((name) => statSync(join(folder, name)).mtimeMs)
    .reduce((latest, time) => Math.max(latest, time), 0);
}

if (!existsSync(BUILT) || Math.max(...SOURCES.map(newest)) > statSync(BUILT).mtimeMs) {
  process.stderr.write("Building, which takes a few seconds ...\n");
  try {
    execSync("npm run --silent build", { stdio: ["ignore", "inherit", "inherit"] });
  } catch (error) {
    process.exit(error.status ?? 1); // the build has printed the error
  }
}
