/** A registered batch whose devices have pre-shared keys, and whether its channel keys may be sent unasked. */
import { existsSync } from "node:fs";
import { rm } from "node:fs/promises";
import { join } from "node:path";

import { makeFolder, readIfPresent, writeAtomically } from "../../../../base/runtime/atomic-file.js";
import { JOIN_METHOD } from "../../../../base/statements/cose.js";
import { type BatchFolder, CHANNEL_KEYS_FOLDER, RECORD_LENGTH, batchNames } from "../batch-folder.js";

const RECORDS_AT_ONCE = 65_536;
const WITHHELD = "withheld";

type BatchFiles = Pick<BatchFolder, "file">;

export interface KeyedBatch {
  readonly batch: BatchFolder;
  readonly fleetId: number;
  /** Of the devices that have a pre-shared key, ascending. */
  readonly positions: readonly number[];
}

export async function keyedPositions(batch: BatchFolder): Promise<number[]> {
  const positions: number[] = [];
  for (let from = 0; from < batch.facts.count; from += RECORDS_AT_ONCE) {
    const count = Math.min(RECORDS_AT_ONCE, batch.facts.count - from);
    const records = await batch.someRecords(from, count);
    for (let i = 0; i < count; i++)
      if (records[i * RECORD_LENGTH] === JOIN_METHOD.preSharedKey) positions.push(from + i);
  }
  return positions;
}

/**
 * Each account releases a batch for itself. A registrar that replaces a stolen one has a copy of its batches, and sending
 * their keys would let the thief enrol these devices again.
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

/** Withholds the restored batches that are withheld in the folder of batches that they replace, which may be damaged. */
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
