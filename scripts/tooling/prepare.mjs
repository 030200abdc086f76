// Builds the program. npm runs this in a checkout after its packages are installed, and if the package is installed
// from a git address. A package file is built in advance and runs no script.
import { existsSync } from "node:fs";
import { createRequire } from "node:module";

const require = createRequire(import.meta.url);
const isGlobal = process.env.npm_config_global === "true" || process.env.npm_config_location === "global";

/** Returns the commands that build the package before they install it globally. */
function globalInstallation() {
  // npm lists the git addresses that it is preparing here, the current one last.
  const address = process.env._PACOTE_NO_PREPARE_?.split("\n").at(-1);
  if (!address) return `cd "${process.cwd()}" && npm ci && npm install --global .`;
  const { name, version } = require("../../package.json");
  return `npm pack --allow-git=all "${address}" && npm install --global ./${name}-${version}.tgz`;
}

// Without development dependencies the program cannot be built.
if (existsSync("node_modules/hardhat")) {
  await import("./built.mjs");
} else if (isGlobal && !existsSync("dist/src/cli/main.js")) {
  // npm would report success without a command. Building here would not help with a git address: npm has linked the
  // global package to its temporary clone, which it deletes afterwards.
  process.stderr.write(
    `error: npm cannot build Swarmkeep during a global installation. Run this instead:\n\n  ${globalInstallation()}\n\n`,
  );
  process.exitCode = 1;
}
