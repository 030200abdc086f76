/**
 * Replaces the secrets of a data folder in one step, for a change of its passphrase. Their new versions are written into
 * a draft, whose rename decides the change. From then on, any process that takes the folder's lock completes it, which
 * needs no passphrase; and nothing is unsealed until it is complete.
 */
import { existsSync } from "node:fs";
import { readFile, readdir, realpath, rename, rm } from "node:fs/promises";
import { join } from "node:path";

import { shellWord } from "../statements/shell.js";
import { replaceErasing, syncFolder } from "./atomic-file.js";
import { SwarmkeepError } from "./errors.js";
import { failpoint } from "./failpoint.js";
import { inParallel } from "./in-parallel.js";

/** Folders in the data folder; `files` is in both, and has the new versions under their own paths. */
export const RESEALED = { draft: "resealed.draft", decided: "resealed", files: "files" } as const;

const IN_PARALLEL = 32;

/** Decides and completes the change. The caller has the folder's lock, and the draft is on disk. */
export async function commitResealed(folder: string): Promise<void> {
  failpoint("reseal.before-commit");
  await rename(join(folder, RESEALED.draft), join(folder, RESEALED.decided));
  await syncFolder(folder);
  await completeResealed(folder);
}

/** Completes a change that was decided, if there is one. The caller has the folder's lock. */
export async function completeResealed(folder: string): Promise<void> {
  const [decided, draft] = [join(folder, RESEALED.decided), join(folder, RESEALED.draft)];
  if (!existsSync(decided)) return;
  await replaceAll(join(decided, RESEALED.files), folder);
  await rename(decided, draft);
  await syncFolder(folder);
  await rm(draft, { recursive: true, force: true });
}

async function replaceAll(from: string, to: string): Promise<void> {
  const entries = await readdir(from, { withFileTypes: true });
  await inParallel(entries, IN_PARALLEL, async (entry) => {
    if (entry.isDirectory()) return;
    // The old content opens with the old passphrase, so it is overwritten, also behind a link.
    const target = await realpath(join(to, entry.name)).catch(() => join(to, entry.name));
    await replaceErasing(target, await readFile(join(from, entry.name)));
    failpoint("reseal.after-file");
  });
  for (const entry of entries) if (entry.isDirectory()) await replaceAll(join(from, entry.name), join(to, entry.name));
}

/** @throws SwarmkeepError `passphrase-change-unfinished` while some secrets of the folder have the old passphrase and some the new one */
export function expectResealed(folder: string): void {
  if (!existsSync(join(folder, RESEALED.decided))) return;
  throw new SwarmkeepError(`the change of the passphrase of ${folder} is not complete`, {
    kind: "environment",
    code: "passphrase-change-unfinished",
    advice: `Wait for it, or complete it: swarmkeep passphrase change --data ${shellWord(folder)}`,
    details: { folder },
  });
}
