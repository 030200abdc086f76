/**
 * Atomically replaces all secrets in a data folder when its passphrase changes. The re-encrypted files are written to a
 * draft folder, and renaming that folder commits the change. They are then copied over the old files. If that is
 * interrupted, the next process that takes the data folder's lock finishes it, without a passphrase. Until then, no
 * process may open the folder's secrets. A draft is erased after use or a crash, or its copies would outlast the
 * erasure of the secrets.
 */
import { existsSync } from "node:fs";
import { lstat, readFile, readdir, realpath, rename, rm } from "node:fs/promises";
import { join } from "node:path";

import { shellWord } from "../statements/shell.js";
import { eraseTemporary, replaceErasing, syncFolder } from "./atomic-file.js";
import { SwarmkeepError, fileError } from "./errors.js";
import { failpoint } from "./failpoint.js";
import { inParallel } from "./in-parallel.js";
import { takeLock } from "./lock.js";

/**
 * The subfolder names before and after the commit. Each contains `files`, which holds the new files at their relative
 * paths.
 */
export const RESEALED = { draft: "resealed.draft", decided: "resealed", files: "files" } as const;

const IN_PARALLEL = 32;

/** Commits and completes the change. The caller must hold the folder's lock, and have flushed the draft to disk. */
export async function commitResealed(folder: string): Promise<void> {
  failpoint("reseal.before-commit");
  await rename(join(folder, RESEALED.draft), join(folder, RESEALED.decided));
  await syncFolder(folder);
  await completeResealed(folder);
}

/** Completes a committed change, and erases any draft. The caller must hold the folder's lock. */
export async function completeResealed(folder: string): Promise<void> {
  const decided = join(folder, RESEALED.decided);
  if (existsSync(decided)) {
    await replaceAll(join(decided, RESEALED.files), folder);
    await rename(decided, join(folder, RESEALED.draft));
    failpoint("reseal.before-erase");
  }
  await eraseDraft(folder);
}

/** Overwrites and removes the draft, if there is one. The caller must hold the folder's lock. */
export async function eraseDraft(folder: string): Promise<void> {
  const draft = join(folder, RESEALED.draft);
  if (!existsSync(draft)) return;
  // If a power failure undid the rename to a draft, the zeros would be copied over the secrets.
  await syncFolder(folder);
  if ((await lstat(draft)).isDirectory()) await eraseAll(draft);
  await rm(draft, { recursive: true, force: true });
}

/**
 * Same as `eraseDraft`, for a process without the folder's lock. Does nothing while another process has the lock: that
 * one erases an earlier draft itself, and may be writing a new one.
 */
export async function eraseAbandonedDraft(folder: string): Promise<void> {
  if (!existsSync(join(folder, RESEALED.draft))) return;
  try {
    const lock = await takeLock(folder);
    await eraseDraft(folder).finally(() => lock.release());
  } catch (error) {
    if (!(error instanceof SwarmkeepError && error.code === "folder-locked")) throw fileError(folder, error);
  }
}

/** Follows no symbolic link, and overwrites no file that has another name. */
async function eraseAll(folder: string): Promise<void> {
  const entries = await readdir(folder, { withFileTypes: true });
  const files = entries.filter((entry) => entry.isFile());
  await inParallel(files, IN_PARALLEL, ({ name }) => eraseTemporary(join(folder, name)));
  for (const entry of entries) if (entry.isDirectory()) await eraseAll(join(folder, entry.name));
}

async function replaceAll(from: string, to: string): Promise<void> {
  const entries = await readdir(from, { withFileTypes: true });
  await inParallel(entries, IN_PARALLEL, async (entry) => {
    if (entry.isDirectory()) return;
    // Overwrite the old content, even behind a symbolic link, because the old passphrase still decrypts it.
    const target = await realpath(join(to, entry.name)).catch(() => join(to, entry.name));
    await replaceErasing(target, await readFile(join(from, entry.name)));
    failpoint("reseal.after-file");
  });
  for (const entry of entries) if (entry.isDirectory()) await replaceAll(join(from, entry.name), join(to, entry.name));
}

/**
 * @throws SwarmkeepError `passphrase-change-unfinished` while some secrets of the folder have the old passphrase and
 * some the new one
 */
export function expectResealed(folder: string): void {
  if (!existsSync(join(folder, RESEALED.decided))) return;
  throw new SwarmkeepError(`the change of the passphrase of ${folder} is not complete`, {
    kind: "environment",
    code: "passphrase-change-unfinished",
    advice: `Wait for it, or complete it: swarmkeep passphrase change --data ${shellWord(folder)}`,
    details: { folder },
  });
}
