/** Determines how this program is called from another terminal, so that printed commands work when they are pasted. */
import { basename, delimiter, dirname } from "node:path";

import { shellWord } from "../base/statements/shell.js";
import { MAIN } from "./daemon-process.js";

const PACKAGE = "swarmkeep";
/** Without `--no`, npx would offer the registry's package of this name outside the project, and that one is not ours. */
const NPX = `npx --no -- ${PACKAGE}`;

/**
 * Returns the command with which this process was called: a script of the checkout, npx, a command of the PATH, or its
 * file.
 */
export function programWords(
  environment: Readonly<NodeJS.ProcessEnv> = process.env,
  script: string = process.argv[1] ?? "",
): string {
  // Set by npm for its scripts (docs.npmjs.com/cli/using-npm/scripts), and inherited by their child processes.
  const { npm_command: command, npm_package_name: name, PATH = "" } = environment;
  // Another program, such as Hardhat, runs this one as a library.
  const isLibrary = ![PACKAGE, "main.js"].includes(basename(script));
  if (command) return (command !== "exec" || isLibrary) && name === PACKAGE ? `npm run --silent ${PACKAGE} --` : NPX;
  const isCommand = basename(script) === PACKAGE && PATH.split(delimiter).includes(dirname(script));
  return isCommand ? PACKAGE : `node ${shellWord(isLibrary ? MAIN : script)}`;
}
