/**
 * Batches whose devices have pre-shared keys, and the marker files that decide whether the registrar's daemon sends
 * their channel keys to validators automatically.
 */
import { existsSync } from "node:fs";
import { rm } from "node:fs/promises";
import { join } from "node:path";

import { makeFolder, readIfPresent, writeAtomically } from "../../base/runtime/atomic-file.js";
import { JOIN_METHOD } from "../../base/statements/cose.js";
import { type BatchFolder, CHANNEL_KEYS_FOLDER, batchNames, positionsJoiningBy } from "../batch-folder.js";

const WITHHELD = "withheld";

type BatchFiles = Pick<BatchFolder, "file">;

export interface KeyedBatch {
  readonly batch: BatchFolder;
  readonly fleetId: number;
  /** Positions in the batch of the devices that have a pre-shared key, ascending. */
  readonly positions: readonly number[];
}

export const keyedPositions = (batch: BatchFolder): Promise<number[]> =>
  positionsJoiningBy(batch, JOIN_METHOD.preSharedKey);

/**
 * Names the marker file that "releases" a batch: it allows one account to send the batch's keys. The marker is per
 * account because, after a registrar's folder was stolen, a new account takes over with copies of its batches. If it
 * sent their keys automatically, the thief could enrol these devices again.
 */
const releaseOf = (registrar: string): string => `released-by-${registrar.toLowerCase()}`;

/** Whether this account may send the keys: it has released the batch, and the batch is not withheld. */
export const isReleased = async (batch: BatchFolder, registrar: string): Promise<boolean> =>
  (await hasMark(batch, releaseOf(registrar))) && !(await isWithheld(batch));

export const release = (batch: BatchFolder, registrar: string): Promise<void> =>
  mark(batch, releaseOf(registrar), "The daemon of this account sends the channel keys of this batch.");

/** Whether the batch's keys are neither sent nor reported, even if it is released. */
export const isWithheld = (batch: BatchFolder): Promise<boolean> => hasMark(batch, WITHHELD);

export const withhold = (batch: BatchFiles): Promise<void> =>
  mark(batch, WITHHELD, "The channel keys of this batch are not sent.");

export const endWithholding = (batch: BatchFolder): Promise<void> =>
  rm(batch.file(CHANNEL_KEYS_FOLDER, WITHHELD), { force: true });

/**
 * Copies the `withheld` markers from the replaced folder, which may be damaged, to the batches of a restored backup.
 */
export async function carryWithholding(replaced: string, restored: string): Promise<void> {
  for (const name of await batchNames(restored)) {
    if (existsSync(join(replaced, name, CHANNEL_KEYS_FOLDER, WITHHELD)))
      await withhold({ file: (...names) => join(restored, name, ...names) });
  }
}

async function hasMark(batch: BatchFolder, name: string): Promise<boolean> {
  return (await readIfPresent(batch.file(CHANNEL_KEYS_FOLDER, name))) !== undefined;
}

async function mark(batch: BatchFiles, name: string, meaning: string): Promise<void> {
  await makeFolder(batch.file(CHANNEL_KEYS_FOLDER));
  await writeAtomically(batch.file(CHANNEL_KEYS_FOLDER, name), `${meaning}\n`);
}
