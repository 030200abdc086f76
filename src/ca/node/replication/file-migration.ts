/** Migrates to the database the files in which versions up to 0.6.0 kept each upload of codes and each use of a code. */
import { readFileSync, rmSync } from "node:fs";
import { opendir } from "node:fs/promises";
import { join } from "node:path";

import { fileError } from "../../../base/runtime/errors.js";
import { SLICE } from "./record-files.js";
import { damagedFile } from "./replicated-store.js";

/** Lists files without holding all names in memory. */
export async function* filesIn(folder: string, suffix: string): AsyncIterable<string> {
  for await (const { name } of await opendir(folder, { bufferSize: SLICE.records })) {
    if (name.endsWith(suffix)) yield join(folder, name);
  }
}

interface Target<Entry> {
  decode(encoded: Uint8Array): Entry;
  /** Stores records durably. It gets some of them again after a crash. */
  write(entries: readonly Entry[]): Promise<void>;
}

/**
 * Moves the records of files to a database, a slice at a time. A file is deleted only once its record is on disk.
 * @throws SwarmkeepError `record-damaged`, and the errors of `target`
 */
export async function migrateFiles<Entry>(
  folder: string,
  suffix: string,
  kind: string,
  target: Target<Entry>,
): Promise<void> {
  const slice = new Map<string, Entry>();
  let bytes = 0;
  async function move(): Promise<void> {
    await target.write([...slice.values()]);
    for (const path of slice.keys()) rmSync(path);
    slice.clear();
    bytes = 0;
  }
  for await (const path of filesIn(folder, suffix)) {
    try {
      const encoded = read(path);
      slice.set(path, target.decode(encoded));
      bytes += encoded.length;
    } catch (cause) {
      throw damagedFile(path, kind, cause);
    }
    if (bytes >= SLICE.bytes) await move();
  }
  await move();
}

/** Synchronous, since the validator serves nothing yet, and the thread pool would take several times as long. */
function read(path: string): Uint8Array {
  try {
    return readFileSync(path);
  } catch (error) {
    throw fileError(path, error);
  }
}
