/** Hides the user's programs, settings and home from `npm test`, so that it runs alike on every machine. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";

/** Variables that Node itself may need, and those that test/setup.ts sets or reads. */
const INHERITED = /^(TMPDIR|TEMP|TMP|SYSTEMROOT|LD_LIBRARY_PATH|NODE_\w+|SWARMKEEP_SEED)$/i;

export function mochaGlobalSetup(): void {
  const empty = mkdtempSync(join(tmpdir(), "swarmkeep-home-"));
  process.once("exit", () => rmSync(empty, { recursive: true, force: true }));
  for (const name of Object.keys(process.env)) if (!INHERITED.test(name)) delete process.env[name];
  Object.assign(process.env, { PATH: empty, HOME: empty, USERPROFILE: empty });
}
