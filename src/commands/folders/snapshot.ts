/**
 * Copies a folder that a running process changes. Passes over the folder are repeated until one finds nothing changed
 * since the previous one. The copy is then a state that a crash could have left, from which every role recovers.
 *
 * The last segment of a journal and the log of an SQLite database only grow, and their readers drop a torn end. So
 * growth does not count as a change; a new segment or a checkpoint does. A database's own lock is exclusive, which rules
 * out SQLite's interface for backups; its process postpones checkpoints instead while it is copied.
 */
import {
  type BigIntStats,
  chmodSync,
  closeSync,
  copyFileSync,
  mkdirSync,
  openSync,
  readSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { dirname, join } from "node:path";

import { bytesToHex } from "@noble/hashes/utils.js";

import { PRIVATE_FILE, PRIVATE_FOLDER } from "../../base/runtime/atomic-file.js";
import { pause } from "../../base/runtime/clock.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { COPYING_SUFFIX } from "../../base/runtime/sqlite-store.js";
import { type Found, statsOf, unlessGone, walk } from "./walk.js";

/**
 * After this many passes, files that are valid independently (`areIndependent`) need no longer be from the same moment.
 */
const STRICT_PASSES = 20;
const MAXIMUM_PASSES = 200;
const PAUSE_MILLISECONDS = 15;
/** Size of the SQLite WAL header, whose salts change whenever the log restarts (sqlite.org/fileformat2.html, 4.1). */
const LOG_HEADER_BYTES = 32;
const STORES = /\.(sqlite|sqlite-wal|journal)$/;

export interface SnapshotOptions {
  readonly isWanted: (found: Found) => boolean;
  /** Whether files other than journals and databases are valid each by itself, as those of a daemon are. */
  readonly areIndependent: boolean;
  /** Copies one file, in place of a plain copy. */
  readonly copyFile?: (from: string, to: string, path: string) => void;
  /** Called after each file is copied. */
  readonly onCopied?: (path: string) => void;
}

interface Version {
  /** A fingerprint of the file. The copy stays valid as long as it is unchanged. */
  readonly identity: string;
  readonly size: bigint;
}

/**
 * @param copy an empty folder
 * @returns the files that kept changing; each copy is intact, but they were taken at different times
 * @throws SwarmkeepError `folder-busy`, and file errors
 */
export async function takeSnapshot(root: string, copy: string, options: SnapshotOptions): Promise<string[]> {
  const copied = new Map<string, Version>();
  const marks = new Set<string>();
  try {
    for (let passes = 1; ; passes++) {
      const { changed, isWhole } = pass(root, copy, copied, marks, options);
      if (changed.length === 0) return [];
      const mayDiffer = options.areIndependent && isWhole && !changed.some((path) => STORES.test(path));
      if (passes >= STRICT_PASSES && mayDiffer) return changed;
      if (passes >= MAXIMUM_PASSES) {
        throw new SwarmkeepError(
          `${join(root, changed[0] ?? "")} changed during each of ${passes} attempts to copy its folder`,
          {
            kind: "environment",
            code: "folder-busy",
            advice:
              "Repeat the backup when the running command has ended or the load is lower, or stop the process first.",
            details: { root, changed: changed.slice(0, 10) },
          },
        );
      }
      // Run passes in back-to-back pairs, since a copy and its check have to fit between two writes.
      if (passes % 2 === 0) await pause(PAUSE_MILLISECONDS);
    }
  } finally {
    for (const mark of marks) rmSync(mark, { force: true });
  }
}

function pass(
  root: string,
  copy: string,
  copied: Map<string, Version>,
  marks: Set<string>,
  { isWanted, copyFile = (from, to) => copyFileSync(from, to), onCopied }: SnapshotOptions,
): { changed: string[]; isWhole: boolean } {
  // A mesh's chain comes last, so that it has every block that the copies of its validators refer to.
  const rank = ({ path }: Found): number => Number(/^chain\b/.test(path));
  const entries = [...walk(root, isWanted)].sort((a, b) => rank(a) - rank(b));
  const present = new Set(entries.map(({ path }) => path));
  const changed = [...copied.keys()].filter((path) => !present.has(path));
  for (const path of changed) {
    rmSync(join(copy, path), { recursive: true, force: true });
    copied.delete(path);
  }
  const lastSegments = new Map(
    entries.filter(({ name }) => name.endsWith(".journal")).map(({ path }) => [dirname(path), path]),
  );
  let isWhole = true;
  for (const { path, stats: listed } of entries) {
    const [from, to] = [join(root, path), join(copy, path)];
    const stats = STORES.test(path) ? statsOf(from) : listed;
    if (path.endsWith(".sqlite")) markAsCopied(from, marks);
    const isLastSegment = lastSegments.get(dirname(path)) === path;
    const [before, known] = [versionOf(from, stats, isLastSegment), copied.get(path)];
    if (before.identity === known?.identity && before.size === known.size) continue;
    const isCopied =
      stats !== undefined && unlessGone(from, () => copyEntry(to, stats, () => copyFile(from, to, path)));
    onCopied?.(path);
    // Copy the WAL again: a reused WAL changes without growing, and replaying a stale copy would overwrite newer pages
    // of the database.
    const log = copied.get(`${path}-wal`);
    if (log !== undefined) copied.set(`${path}-wal`, { ...log, size: -1n });
    // Discard the copy if the file was replaced meanwhile, because replaced secrets are overwritten with zeros.
    const isValid = isCopied === true && versionOf(from, statsOf(from), isLastSegment).identity === before.identity;
    copied.set(path, isValid ? before : { identity: "torn", size: 0n });
    isWhole &&= isValid;
    if (!isValid || before.identity !== known?.identity) changed.push(path);
  }
  return { changed, isWhole };
}

function versionOf(path: string, stats: BigIntStats | undefined, isLastSegment: boolean): Version {
  if (stats === undefined) return { identity: "gone", size: 0n };
  if (stats.isDirectory()) return { identity: "folder", size: 0n };
  const { ino, size, ctimeNs } = stats;
  if (path.endsWith(".sqlite-wal")) return { identity: `${ino} ${unlessGone(path, () => logHeader(path))}`, size };
  return { identity: isLastSegment ? `${ino}` : `${ino} ${ctimeNs} ${size}`, size };
}

function logHeader(path: string): string {
  const descriptor = openSync(path, "r");
  try {
    const header = new Uint8Array(LOG_HEADER_BYTES);
    readSync(descriptor, header);
    return bytesToHex(header);
  } finally {
    closeSync(descriptor);
  }
}

function copyEntry(to: string, stats: BigIntStats, copyFile: () => void): true {
  rmSync(to, { recursive: true, force: true });
  if (stats.isDirectory()) mkdirSync(to);
  else copyFile();
  // Preserve only the read and search bits for group and others. The copy's parent folder is private anyway.
  const shared = Number(stats.mode) & 0o055;
  chmodSync(to, (stats.isDirectory() ? PRIVATE_FOLDER : PRIVATE_FILE) | shared);
  return true;
}

function markAsCopied(database: string, marks: Set<string>): void {
  const mark = database + COPYING_SUFFIX;
  try {
    writeFileSync(mark, "", { mode: PRIVATE_FILE });
    marks.add(mark);
  } catch {
    // The file that asks the daemon to postpone SQLite checkpoints cannot be written on a read-only mount. The copy
    // then has to fit between two checkpoints.
  }
}
