/** The Debian packages of a released version, built from this repository's history once for all checkouts of a user. */
import { existsSync, mkdirSync, renameSync } from "node:fs";
import { homedir } from "node:os";
import { join } from "node:path";

import { output } from "../../scripts/tooling/packages/files.js";
import { scratchFolder } from "../base/runtime/scratch.js";
import { releasedVersion } from "../e2e/released-program.js";

const CACHE = join(process.env["XDG_CACHE_HOME"] || join(homedir(), ".cache"), "swarmkeep-tests");

/** Returns a folder with the server and the agent for amd64. */
export async function releasedPackages(version: string): Promise<string> {
  const folder = join(CACHE, `packages-${version}`);
  if (existsSync(folder)) return folder;
  const [sources, draft] = [await scratchFolder(), `${folder}.${process.pid}`];
  mkdirSync(draft, { recursive: true });
  output("git", ["archive", `--output=${join(sources, "release.tar")}`, releasedVersion(version).commit]);
  output("tar", ["--extract", "--file", "release.tar"], sources);
  output("npm", ["ci", "--prefer-offline", "--ignore-scripts"], sources);
  output("npm", ["run", "package", "--", "server", "agent", "--out", draft], sources);
  renameSync(draft, folder);
  return folder;
}
