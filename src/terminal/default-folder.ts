/** Location of a data folder that no option, variable or context selects. */
import { homedir } from "node:os";
import { join } from "node:path";

export function defaultFolder(role: string): string {
  return join(homedir(), ".swarmkeep", role);
}
