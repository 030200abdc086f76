/** Replaces a damaged database of certificates by an empty one that is marked as lost. `rebuilding.ts` fills it again. */
import { existsSync } from "node:fs";
import { rename, rm } from "node:fs/promises";
import { join } from "node:path";

import { makeFolder, syncFolder } from "../../../base/runtime/atomic-file.js";
import { restoredAt } from "../../../base/runtime/data-folder.js";
import { SwarmkeepError } from "../../../base/runtime/errors.js";
import type { Logger } from "../../../base/runtime/log.js";
import { isDamage } from "../../../base/runtime/sqlite-store.js";
import { IssuedStore } from "./issued-store.js";
import { hasContent, hasJournal } from "./journal-migration.js";

/**
 * Opens the database of certificates, after replacing it if it is damaged or has disappeared.
 * @param root the validator's data folder
 * @throws SwarmkeepError for faults other than damage, such as a full disk
 */
export async function openOrReplaceStore(root: string, log: Logger): Promise<IssuedStore> {
  const folder = join(root, "issued");
  const restored = (await restoredAt(root)) ?? 0;
  const found = isGone(root, folder) ? "it is missing or empty" : await openChecked(folder, restored);
  if (typeof found !== "string") return found;

  // The new folder is renamed into place only after it is marked as lost, so that a crash cannot leave an empty
  // database that looks complete.
  const [draft, aside] = [`${folder}.new`, `${folder}.damaged`];
  await rm(draft, { recursive: true, force: true });
  await makeFolder(draft);
  const empty = await IssuedStore.open(draft);
  await empty.remember({ isLost: true }).finally(() => empty.close());
  if (existsSync(folder)) {
    await rm(aside, { recursive: true, force: true });
    await rename(folder, aside);
  }
  await rename(draft, folder);
  await syncFolder(root);
  log.error({ aside }, `the database of certificates is rebuilt from the other members: ${found}`);
  return IssuedStore.open(folder);
}

/**
 * Returns whether this validator once recorded certificates, but now has neither the database nor a journal to migrate.
 * An empty database beside a journal is no loss: a full disk can interrupt the migration, which is then repeated.
 */
function isGone(root: string, folder: string): boolean {
  const hadRecords = [join(root, "inherited"), `${folder}.new`, `${folder}.damaged`].some(existsSync);
  return hadRecords && !hasJournal(folder) && !hasContent(join(folder, "issued.sqlite"));
}

/** Returns the opened store, or a description of its damage. @param restored the time of the folder's last restore */
async function openChecked(folder: string, restored: number): Promise<IssuedStore | string> {
  let opened: IssuedStore | undefined;
  try {
    await makeFolder(folder);
    opened = await IssuedStore.open(folder);
    const isRestored = restored > Math.max(opened.state.through, opened.state.begins ?? 0);
    opened.store.expectIntact(isRestored ? Infinity : undefined);
    // A restored database lacks the certificates since its backup, until a later handover has copied them.
    if (isRestored) await opened.remember({ begins: restored });
    return opened;
  } catch (error) {
    await opened?.close().catch(() => undefined);
    const isJournal = error instanceof SwarmkeepError && error.code === "journal-damaged";
    // A SyntaxError is damage too, since the store's state values are JSON.
    if (isJournal || error instanceof SyntaxError || isDamage(error)) return (error as Error).message;
    throw error;
  }
}
