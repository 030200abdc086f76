/** Finds the change that the gate has to check. */
import { execFileSync, spawnSync } from "node:child_process";

export interface Change {
  readonly commit: string;
  /** The files that differ from the base, committed or not. */
  readonly paths: readonly string[];
}

/** Where Git cannot tell what has landed, the commits of this time before the last one count as one change. */
const CHANGE_SECONDS = 3 * 3_600;

const git = (...words: string[]): string =>
  execFileSync("git", words, { encoding: "utf8", maxBuffer: Infinity }).trim();

function baseOf(commit: string): string {
  const landed = spawnSync("git", ["merge-base", commit, "origin/main"], { encoding: "utf8" }).stdout.trim();
  if (landed !== "" && landed !== commit) return landed;
  const time = Number(git("log", "-1", "--format=%ct", commit));
  return git("rev-list", "-1", `--min-age=${time - CHANGE_SECONDS}`, commit) || commit;
}

/** @param base the last commit before the change */
export function changeSince(base?: string): Change {
  const commit = git("rev-parse", "HEAD");
  const lists = [
    git("diff", "--name-only", "--no-renames", "-z", base ?? baseOf(commit), "--"),
    git("ls-files", "--others", "--exclude-standard", "-z"),
  ];
  return { commit, paths: lists.flatMap((list) => list.split("\0")).filter(Boolean) };
}
