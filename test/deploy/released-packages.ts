/** The Debian packages of the last release, built from this repository's history once for all checkouts of a user. */
import { existsSync, mkdirSync, readdirSync, renameSync, rmdirSync } from "node:fs";
import { homedir } from "node:os";
import { join } from "node:path";

import { output } from "../../scripts/tooling/packages/files.js";
import { scratchFolder } from "../base/runtime/scratch.js";
import { LAST_RELEASE } from "../e2e/released-program.js";

const CACHE = join(process.env["XDG_CACHE_HOME"] || join(homedir(), ".cache"), "swarmkeep-tests");
const NAMES = { server: "swarmkeep", agent: "swarmkeep-agent", engines: "swarmkeep-engines" };

/** Returns a folder with at least these packages for amd64. */
export async function releasedPackages(wanted: readonly (keyof typeof NAMES)[] = ["server", "agent"]): Promise<string> {
  const { version, commit } = LAST_RELEASE;
  const folder = join(CACHE, `packages-${version}`);
  const missing = wanted.filter((name) => !existsSync(join(folder, `${NAMES[name]}_${version}_amd64.deb`)));
  if (missing.length === 0) return folder;
  const [sources, draft] = [await scratchFolder(), `${folder}.${process.pid}`];
  for (const path of [folder, draft]) mkdirSync(path, { recursive: true });
  output("git", ["archive", `--output=${join(sources, "release.tar")}`, commit]);
  output("tar", ["--extract", "--file", "release.tar"], sources);
  output("npm", ["ci", "--prefer-offline", "--ignore-scripts"], sources);
  output("npm", ["run", "package", "--", ...missing, "--out", draft], sources);
  for (const file of readdirSync(draft)) renameSync(join(draft, file), join(folder, file));
  rmdirSync(draft);
  return folder;
}
