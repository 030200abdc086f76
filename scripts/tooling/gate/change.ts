/** Finds the change that the gate has to check. */
import { execFileSync, spawnSync } from "node:child_process";

export interface Change {
  /** The last commit before the change. */
  readonly base: string;
  /** The files that differ from the base, committed or not. */
  readonly paths: readonly string[];
}

/** Where Git cannot tell what has landed, the commits of this time before the last one count as one change. */
const CHANGE_SECONDS = 3 * 3_600;

/** The base in a shallow clone, against which every file has changed. */
const EMPTY_TREE = "4b825dc642cb6eb9a060e54bf8d69288fbee4904";

const git = (...words: string[]): string =>
  execFileSync("git", words, { encoding: "utf8", maxBuffer: Infinity }).trim();

function baseOf(commit: string): string {
  for (const main of ["origin/main", "main"]) {
    const landed = spawnSync("git", ["merge-base", commit, main], { encoding: "utf8" }).stdout.trim();
    if (landed !== "" && landed !== commit) return landed;
  }
  const time = Number(git("log", "-1", "--format=%ct", commit));
  return git("rev-list", "-1", `--min-age=${time - CHANGE_SECONDS}`, commit) || EMPTY_TREE;
}

/** @param given the last commit before the change */
export function changeSince(given?: string): Change {
  const base = git("rev-parse", "--verify", given ?? baseOf(git("rev-parse", "HEAD")));
  const lists = [
    git("diff", "--name-only", "--no-renames", "-z", base, "--"),
    git("ls-files", "--others", "--exclude-standard", "-z"),
  ];
  return { base, paths: lists.flatMap((list) => list.split("\0")).filter(Boolean) };
}
