/** Lists a data folder, with the data folders inside it. */
import { type BigIntStats, readdirSync, statSync } from "node:fs";
import { join } from "node:path";

import { SwarmkeepError, fileError, systemCode } from "../../base/runtime/errors.js";

/** Depth limit that stops symbolic link loops. No role nests nearly as deep. */
export const MAXIMUM_DEPTH = 24;

export interface Found {
  /** Path relative to the root folder, with `/` as the separator. */
  readonly path: string;
  readonly name: string;
  /** File status, following symbolic links; undefined for a dangling link. */
  readonly stats: BigIntStats | undefined;
}

/**
 * Returns the entries in the order of their names, each folder before its content. Synchronous, since a backup needs a
 * whole pass between two writes of a running process.
 * @param isWanted an entry that is not wanted is neither returned nor entered
 * @throws SwarmkeepError `folder-too-deep`, and file errors
 */
export function* walk(
  root: string,
  isWanted: (found: Found) => boolean,
  below: readonly string[] = [],
): Generator<Found> {
  const folder = join(root, ...below);
  if (below.length >= MAXIMUM_DEPTH) {
    throw new SwarmkeepError(`${folder} is more than ${MAXIMUM_DEPTH} folders deep`, {
      kind: "environment",
      code: "folder-too-deep",
      advice: "Remove the symbolic link that leads back to one of its parents.",
    });
  }
  for (const name of (unlessGone(folder, () => readdirSync(folder)) ?? []).sort()) {
    const found = { path: [...below, name].join("/"), name, stats: statsOf(join(folder, name)) };
    if (!isWanted(found)) continue;
    yield found;
    if (found.stats?.isDirectory() === true) yield* walk(root, isWanted, [...below, name]);
  }
}

export function statsOf(path: string): BigIntStats | undefined {
  return unlessGone(path, () => statSync(path, { bigint: true }));
}

/** Returns undefined if a running process has removed `path` meanwhile. @throws SwarmkeepError for file errors */
export function unlessGone<T>(path: string, read: () => T): T | undefined {
  try {
    return read();
  } catch (error) {
    if (systemCode(error) === "ENOENT") return undefined;
    throw fileError(path, error);
  }
}
