/** A registered batch whose devices have pre-shared keys, and whether its channel keys may be sent unasked. */
import { rm } from "node:fs/promises";

import { makeFolder, readIfPresent, writeAtomically } from "../../../../base/runtime/atomic-file.js";
import { JOIN_METHOD } from "../../../../base/statements/cose.js";
import { type BatchFolder, CHANNEL_KEYS_FOLDER, RECORD_LENGTH } from "../batch-folder.js";

const RECORDS_AT_ONCE = 65_536;
const WITHHELD = "withheld";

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

export const isReleased = (batch: BatchFolder, registrar: string): Promise<boolean> =>
  hasMark(batch, releaseOf(registrar));

export const release = (batch: BatchFolder, registrar: string): Promise<void> =>
  mark(batch, releaseOf(registrar), "The daemon of this account sends the channel keys of this batch.");

/** Whether the batch's keys are neither sent nor reported, even if it is released. */
export const isWithheld = (batch: BatchFolder): Promise<boolean> => hasMark(batch, WITHHELD);

export const withhold = (batch: BatchFolder): Promise<void> =>
  mark(batch, WITHHELD, "The channel keys of this batch are not sent.");

export const endWithholding = (batch: BatchFolder): Promise<void> =>
  rm(batch.file(CHANNEL_KEYS_FOLDER, WITHHELD), { force: true });

async function hasMark(batch: BatchFolder, name: string): Promise<boolean> {
  return (await readIfPresent(batch.file(CHANNEL_KEYS_FOLDER, name))) !== undefined;
}

async function mark(batch: BatchFolder, name: string, meaning: string): Promise<void> {
  await makeFolder(batch.file(CHANNEL_KEYS_FOLDER));
  await writeAtomically(batch.file(CHANNEL_KEYS_FOLDER, name), `${meaning}\n`);
}
