/** The file of `--external-root`. */
import { seconds, systemClock } from "../../base/runtime/clock.js";
import { rootInFile } from "../../operator/mesh/root-ca.js";
import { readInput } from "../../terminal/command.js";

const MAXIMUM_BYTES = 1 << 20;

/** Returns the root in PEM, if a file is named. @throws SwarmkeepError `bad-root`, and file errors */
export async function readExternalRoot(path: string | undefined): Promise<string | undefined> {
  return path === undefined ? undefined : rootInFile(await readInput(path, MAXIMUM_BYTES), path, seconds(systemClock));
}
