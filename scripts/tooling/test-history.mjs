// What Git knows of the change that is about to land.
import { spawnSync } from "node:child_process";

import { SCHEDULE } from "./test-turns.mjs";

/** Returns undefined if Git is missing or fails. */
function git(...words) {
  const { status, stdout } = spawnSync("git", words, { encoding: "utf8" });
  return status === 0 ? stdout.trim() : undefined;
}

export const commitOf = (name) => git("rev-parse", "--verify", "--end-of-options", `${name}^{commit}`);

/** Returns the matching paths that differ from a commit, committed or not; undefined if the history lacks the commit. */
export function changedSince(commit, patterns) {
  const changed = git("diff", "--name-only", "-z", "--end-of-options", commit, "--", ...patterns);
  return changed
    ?.concat(git("ls-files", "--others", "--exclude-standard", "-z", "--", ...patterns))
    .split("\0")
    .filter(Boolean);
}

/** Returns the last commit that has landed: that of `origin/main`, or without a remote the one at which `main` was created. */
export function landedCommit() {
  return (
    git("merge-base", "HEAD", "origin/main") ?? (git("reflog", "--format=%H", "main")?.split("\n").at(-1) || undefined)
  );
}

/** Returns the number of the landing to which a commit belongs, and 0 for a commit without a schedule. */
export const landingAt = (commit) => JSON.parse(git("show", `${commit}:${SCHEDULE}`) ?? "{}").landing ?? 0;
