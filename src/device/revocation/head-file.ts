/**
 * Stores a `HeadMemory` on disk, for any number of processes and without a lock. Written synchronously, since a head
 * counts as seen only when it is on disk.
 *
 * The memory is the merger of all marks in the folder `PATH.d`. A process adds a file with what it knows, and then
 * removes the files that it has merged into it, so neither a crash nor a concurrent writer loses a mark. The file `PATH`
 * has the newest head's number and time, which is all that versions up to 0.4.0 stored.
 */
import { randomBytes } from "node:crypto";
import fs from "node:fs";
import { dirname, join } from "node:path";

import { bytesToHex } from "@noble/hashes/utils.js";

import * as v from "../../base/encoding/schema.js";
import { PRIVATE_FILE, PRIVATE_FOLDER, syncPathBlocking } from "../../base/runtime/atomic-file.js";
import { SwarmkeepError, fileError, systemCode } from "../../base/runtime/errors.js";
import { failpoint } from "../../base/runtime/failpoint.js";
import { isWindows } from "../../base/runtime/windows-files.js";
import { MAXIMUM_KNOWN_PROOFS, MAXIMUM_LISTINGS, compareHeads, listOf, mergeMarks } from "../../ca/core/head-mark.js";
import { type HeadMark, HeadMemory } from "../../ca/core/head-memory.js";

/** A mark with the most proofs and listings has 220,000 bytes. */
const MAXIMUM_BYTES = 300_000;
const ENTRY = /^[0-9a-f]{24}\.(json|new)$/;

const HASH = v.text("32 bytes in hexadecimal", /^[0-9a-f]{64}$/);
const WORD = { position: v.count, word: HASH };
const PATH = v.text("a Merkle path in hexadecimal", /^(?:[0-9a-f]{64}){0,32}$/);
const MARK = v.object({
  number: v.safeInteger,
  issued: v.safeInteger,
  list: v.exactOptional(
    v.object({
      root: v.optional(HASH),
      proofs: v.list(v.object({ ...WORD, path: PATH, issued: v.count }), MAXIMUM_KNOWN_PROOFS),
      listings: v.list(v.object({ ...WORD, first: v.count, last: v.count }), MAXIMUM_LISTINGS),
      obtained: v.count,
      dropped: v.count,
    }),
  ),
});

/**
 * Opens a `HeadMemory` that is persisted in the file at `path` and the folder `${path}.d`. Processes that open the same
 * path share one memory.
 * @throws SwarmkeepError `memory-missing`, `head-file-damaged`, and those of files; so does a verification that uses the memory
 * @example
 * ```ts
 * const memory = await openHeadMemory(`${folder}/head.json`);
 * memory.mark; // => undefined
 * ```
 */
export async function openHeadMemory(path: string): Promise<HeadMemory> {
  return joinHeadMemories([path], []);
}

/**
 * Opens one memory that knows what all of the given ones know.
 * @param paths memories that are kept up to date
 * @param former memories that are only read
 * @param isGuest for a signer beside the agent, which may be unable to write: it stores only revocations, if it can
 * @param onUnstored gets the error of a failed write, which is otherwise thrown. The next write includes that mark
 * @throws as `openHeadMemory`
 */
export function joinHeadMemories(
  paths: readonly string[],
  former: readonly string[],
  isGuest = false,
  onUnstored?: (error: unknown) => void,
): HeadMemory {
  const files = paths.map((path) => new MarkFiles(path));
  const sources = [...files, ...former.map((path) => new MarkFiles(path))];
  const load = (): HeadMark | undefined => merged(sources.map((source) => source.news()));
  const store = (mark: HeadMark): void => {
    if (isGuest && listOf(mark).listings.length === 0) return;
    try {
      for (const file of files) file.store(mark);
    } catch (error) {
      if (isGuest) return;
      if (onUnstored === undefined) throw error;
      onUnstored(error);
    }
  };
  const mark = load();
  if (mark !== undefined && sources.length > 1) store(mark);
  return new HeadMemory(mark, store, load);
}

/**
 * Empties a stored memory durably. Processes that have it open still know its marks, and have to open it again.
 * @throws as `openHeadMemory`, so that a file of another kind is never removed
 */
export function forgetHeads(path: string): void {
  new MarkFiles(path).clear();
}

/** @throws SwarmkeepError `memory-missing` for an empty path, such as that of an unset variable */
export function checkedMemoryPath(path: string): string {
  if (typeof path === "string" && path !== "") return path;
  throw new SwarmkeepError("the memory of revocation heads has no path", {
    kind: "usage",
    code: "memory-missing",
    advice: "Give --memory, or openHeadMemory, the path of a file.",
  });
}

/** Returns the name of a mesh's memory in the folder of a verifier. Older versions also used it in a device's. */
export function verifierHeadFile(meshId: Uint8Array): string {
  return `heads-${bytesToHex(meshId.subarray(0, 8))}.json`;
}

function merged(marks: readonly (HeadMark | undefined)[]): HeadMark | undefined {
  return marks.reduce((all, mark) => (mark === undefined ? all : mergeMarks(all, mark)), undefined);
}

class MarkFiles {
  readonly #path: string;
  readonly #folder: string;
  /** The folder's entries at the last reading, and what is known to be on disk. */
  #names: readonly string[] = [];
  #mark: HeadMark | undefined;
  #reported: HeadMark | undefined;

  constructor(path: string) {
    this.#path = checkedMemoryPath(path);
    this.#folder = `${path}.d`;
  }

  /** Returns the stored mark if it has changed since the last call. */
  news(): HeadMark | undefined {
    this.#read();
    return this.#mark === this.#reported ? undefined : (this.#reported = this.#mark);
  }

  store(mark: HeadMark): void {
    try {
      this.#read();
      const next = mergeMarks(this.#mark, mark);
      if (next === this.#mark) return;
      const isNewHead = this.#mark === undefined || compareHeads(next, this.#mark) > 0;
      this.#makeFolder();
      const name = randomName("json");
      this.#write(join(this.#folder, name), next);
      failpoint("head-file.after-mark");
      const superseded = this.#names;
      [this.#names, this.#mark] = [[name], next];
      if (isNewHead) this.#writeSummary(next);
      for (const old of superseded) removeIfPossible(join(this.#folder, old));
    } catch (error) {
      throw fileError(this.#path, error);
    }
  }

  clear(): void {
    this.#read();
    try {
      for (const file of [this.#path, ...this.#names.map((name) => join(this.#folder, name))]) {
        if (!fs.existsSync(file)) continue;
        fs.rmSync(file, { force: true });
        syncPathBlocking(dirname(file));
      }
    } catch (error) {
      throw fileError(this.#path, error);
    }
  }

  #read(): void {
    // Read the summary first, since writers store it last: it is ahead of the folder only if an older version wrote it.
    const summary = readMark(this.#path);
    // A listing that overlaps a writer's work may show a removed file, or neither file, so repeat it until it is stable.
    for (let names = this.#list(); names.join() !== this.#names.join(); names = this.#list()) {
      const added = names.filter((name) => name.endsWith(".json") && !this.#names.includes(name));
      this.#mark = merged([this.#mark, ...added.map((name) => readMark(join(this.#folder, name)))]);
      this.#names = names;
    }
    const isAhead = summary !== undefined && (this.#mark === undefined || compareHeads(summary, this.#mark) > 0);
    if (isAhead) this.#mark = mergeMarks(this.#mark, summary);
  }

  #list(): string[] {
    const names = unlessMissing(this.#folder, () => fs.readdirSync(this.#folder)) ?? [];
    return names.filter((name) => ENTRY.test(name)).toSorted();
  }

  #makeFolder(): void {
    try {
      fs.mkdirSync(this.#folder, PRIVATE_FOLDER);
      this.#handOver((uid, gid) => fs.lchownSync(this.#folder, uid, gid));
    } catch (error) {
      // Refuse a link, through which the folder's owner could make root write elsewhere.
      if (systemCode(error) !== "EEXIST" || !fs.lstatSync(this.#folder).isDirectory()) throw error;
    }
    // Also if the folder exists: its creator may have been killed before this step.
    syncPathBlocking(dirname(this.#path));
  }

  #writeSummary({ number, issued }: HeadMark): void {
    try {
      this.#write(this.#path, { number, issued });
    } catch (error) {
      // Windows cannot replace a file that another process is reading. The folder has the mark.
      if (!isWindows() || !["EPERM", "EBUSY"].includes(systemCode(error) ?? "")) throw error;
    }
  }

  #write(path: string, mark: HeadMark): void {
    for (;;) {
      const temporary = join(this.#folder, randomName("new"));
      const file = fs.openSync(temporary, "wx", PRIVATE_FILE);
      try {
        try {
          this.#handOver((uid, gid) => fs.fchownSync(file, uid, gid));
          fs.writeFileSync(file, `${JSON.stringify(mark)}\n`);
          fs.fsyncSync(file);
        } finally {
          fs.closeSync(file);
        }
        failpoint("head-file.before-rename");
        fs.renameSync(temporary, path);
        return syncPathBlocking(dirname(path));
      } catch (error) {
        removeIfPossible(temporary);
        // Another writer has removed the temporary file, which it cannot tell from that of a killed process.
        if (systemCode(error) !== "ENOENT") throw error;
      }
    }
  }

  /** Gives what root creates in a device's folder to the folder's owner, whose agent has to read it. */
  #handOver(change: (uid: number, gid: number) => void): void {
    if (process.geteuid?.() !== 0) return;
    const { uid, gid } = fs.statSync(dirname(this.#path));
    if (uid !== 0) change(uid, gid);
  }
}

const randomName = (ending: "json" | "new"): string => `${bytesToHex(randomBytes(12))}.${ending}`;

function removeIfPossible(path: string): void {
  try {
    fs.unlinkSync(path);
  } catch {
    // Another writer was faster, or the next one removes the file.
  }
}

function unlessMissing<T>(path: string, read: () => T): T | undefined {
  try {
    return read();
  } catch (error) {
    if (systemCode(error) === "ENOENT") return undefined;
    throw fileError(path, error);
  }
}

function readMark(path: string): HeadMark | undefined {
  const damaged: v.Refuse = (problem) =>
    new SwarmkeepError(`${path} does not contain a valid revocation head: ${problem}`, {
      kind: "environment",
      code: "head-file-damaged",
      advice: "Restore it from a backup. If that is impossible, remove it; an older list could then be accepted once.",
      details: { path },
    });
  const stats = unlessMissing(path, () => fs.statSync(path));
  if (stats?.isFile() === false && !stats.isDirectory()) throw damaged("it is a pipe or a device");
  const size = stats?.size ?? 0;
  if (size > MAXIMUM_BYTES) throw damaged(`it has ${size} bytes, above the limit of ${MAXIMUM_BYTES}`);
  const content = unlessMissing(path, () => fs.readFileSync(path));
  return content && v.readJson(MARK, content, damaged);
}
