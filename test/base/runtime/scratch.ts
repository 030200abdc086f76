/** A separate folder for each test, removed afterwards, with its journals closed. */
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";

import { type Journal, openJournal } from "../../../src/base/runtime/journal.js";

const made: string[] = [];
const opened: { close(): Promise<void> }[] = [];

export async function scratchFolder(): Promise<string> {
  const path = await mkdtemp(join(tmpdir(), "swarmkeep-test-"));
  made.push(path);
  return path;
}

/** Opens a journal that is closed with the removal of the folders, if the test has not closed it. */
export async function scratchJournal(...given: Parameters<typeof openJournal>): Promise<Journal> {
  const journal = await openJournal(...given);
  opened.push(journal);
  return journal;
}

/** Has a store closed with the removal of the folders. */
export function closedLater<Store extends { close(): Promise<void> }>(store: Store): Store {
  opened.push(store);
  return store;
}

export async function removeScratchFolders(): Promise<void> {
  for (const store of opened.splice(0)) await store.close();
  for (const path of made.splice(0)) await rm(path, { recursive: true, force: true });
}
