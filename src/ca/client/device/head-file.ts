/**
 * Stores the newest revocation head in a file, so that a verifier refuses older lists also after a restart. Written
 * synchronously, since a head counts as seen only when it is on disk (`HeadMemory`).
 */
import { closeSync, fsyncSync, openSync, renameSync, writeSync } from "node:fs";
import { dirname } from "node:path";

import { HeadMemory, type HeadMark } from "../../core/head-memory.js";
import { PRIVATE_FILE, readIfPresent, syncPathBlocking } from "../../../base/runtime/atomic-file.js";
import { SwarmkeepError, fileError } from "../../../base/runtime/errors.js";

/**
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

/** Only the holder of the data folder's lock writes the file. */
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
  try {
    const { number, issued } = JSON.parse(new TextDecoder().decode(content)) as HeadMark;
    if (Number.isSafeInteger(number) && Number.isSafeInteger(issued)) return { number, issued };
  } catch {
    // Both cases have the same error below.
  }
  throw new SwarmkeepError(`${path} does not contain a valid revocation head`, {
    kind: "environment",
    code: "head-file-damaged",
    advice: "Restore it from a backup. If that is impossible, remove it; an older list could then be accepted once.",
    details: { path },
  });
}
