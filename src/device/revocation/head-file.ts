/**
 * Stores the newest revocation head in a file, so that a verifier refuses older lists also after a restart. Written
 * synchronously, since a head counts as seen only when it is on disk (`HeadMemory`).
 */
import { closeSync, fsyncSync, openSync, renameSync, writeSync } from "node:fs";
import { dirname } from "node:path";

import * as v from "../../base/encoding/schema.js";
import { HeadMemory, type HeadMark } from "../../ca/core/head-memory.js";
import { PRIVATE_FILE, readIfPresent, syncPathBlocking } from "../../base/runtime/atomic-file.js";
import { SwarmkeepError, fileError } from "../../base/runtime/errors.js";

/**
 * Opens a `HeadMemory` that is persisted in the file at `path`.
 * @throws SwarmkeepError `head-file-damaged`, and those of files; its `store` throws those of files as well
 * @example
 * ```ts
 * const memory = await openHeadMemory(`${folder}/head.json`);
 * memory.mark; // => undefined
 * ```
 */
export async function openHeadMemory(path: string): Promise<HeadMemory> {
  const content = await readIfPresent(path, 4_096);
  return new HeadMemory(content === undefined ? undefined : parseMark(path, content), (mark) => storeMark(path, mark));
}

/**
 * Replaces the file atomically. A fixed temporary name is safe, because only the process that holds the data folder's
 * lock writes here.
 */
function storeMark(path: string, { number, issued }: HeadMark): void {
  const temporary = `${path}.new`;
  try {
    const file = openSync(temporary, "w", PRIVATE_FILE);
    try {
      writeSync(file, `${JSON.stringify({ number, issued })}\n`);
      fsyncSync(file);
    } finally {
      closeSync(file);
    }
    renameSync(temporary, path);
    syncPathBlocking(dirname(path));
  } catch (error) {
    throw fileError(path, error);
  }
}

function parseMark(path: string, content: Uint8Array): HeadMark {
  const damaged: v.Refuse = (problem) =>
    new SwarmkeepError(`${path} does not contain a valid revocation head: ${problem}`, {
      kind: "environment",
      code: "head-file-damaged",
      advice: "Restore it from a backup. If that is impossible, remove it; an older list could then be accepted once.",
      details: { path },
    });
  return v.readJson(v.object({ number: v.safeInteger, issued: v.safeInteger }), content, damaged);
}
