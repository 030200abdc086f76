/** Reads the files of a vendor's tools, also from the folders that these write. */
import { readdir, stat } from "node:fs/promises";
import { join } from "node:path";

import { readLimited } from "../../base/runtime/atomic-file.js";
import { fileError } from "../../base/runtime/errors.js";
import { MAXIMUM_EVIDENCE_FILE } from "../evidence/evidence-file.js";
import { notEvidence } from "../evidence/vendor-objects.js";

const MAXIMUM_FILES = 32;
/** snpguest's certificates are in a folder beside its report. */
const MAXIMUM_DEPTH = 2;
const READABLE = 0o444;

async function filesIn(folder: string, depth: number): Promise<readonly string[]> {
  const names = await readdir(folder).catch((error: unknown) => Promise.reject(fileError(folder, error)));
  if (names.length > MAXIMUM_FILES) {
    throw notEvidence(`${folder} has ${names.length} entries, above the limit of ${MAXIMUM_FILES}`);
  }
  const found: string[] = [];
  for (const path of names.toSorted().map((name) => join(folder, name))) {
    const entry = await stat(path).catch((error: unknown) => Promise.reject(fileError(path, error)));
    if (entry.isDirectory() && depth < MAXIMUM_DEPTH) found.push(...(await filesIn(path, depth + 1)));
    // Skip unreadable files, such as the write-only inputs of configfs-tsm.
    else if (entry.isFile() && (entry.mode & READABLE) !== 0) found.push(path);
  }
  return found;
}

/**
 * Returns the contents for `evidenceFromFiles`.
 * @param paths of files and folders
 * @param read reads one file up to a number of bytes
 * @throws SwarmkeepError `evidence-files`, and those of files
 */
export async function readVendorFiles(paths: readonly string[], read = readLimited): Promise<readonly Uint8Array[]> {
  const files: string[] = [];
  for (const path of paths) {
    // Ignore errors here: reading the file below reports an invalid path.
    const entry = await stat(path).catch(() => undefined);
    files.push(...(entry?.isDirectory() === true ? await filesIn(path, 1) : [path]));
  }
  if (files.length > MAXIMUM_FILES) throw notEvidence(`they are ${files.length}, above the limit of ${MAXIMUM_FILES}`);
  return Promise.all(files.map((file) => read(file, MAXIMUM_EVIDENCE_FILE)));
}
