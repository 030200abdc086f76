/**
 * The last choice of `fleet factory-keys` for a batch, which validators do not return. A replacement inherits it, and must
 * not bring the same key. `factory-keys.bin` has one byte of flags, and then for each device the hash of the last key that
 * was listed for it, or 32 zeros.
 */
import { readIfPresent, writeAtomically } from "../base/runtime/atomic-file.js";
import { SwarmkeepError } from "../base/runtime/errors.js";
import { type BatchFolder, MAXIMUM_BATCH } from "./batch-folder.js";
import type { FactoryKeyOptions } from "./factory-keys.js";

const FILE = "factory-keys.bin";
const HASH_LENGTH = 32;
const FLAG = { anyKey: 1, needsLabel: 2, isWithdrawn: 4 } as const;

export interface FactoryChoice extends Readonly<Record<keyof typeof FLAG, boolean>> {
  /** Also set if the key was withdrawn since. */
  readonly keyHash: Uint8Array | undefined;
}

const lengthOf = ({ facts }: BatchFolder): number => 1 + HASH_LENGTH * facts.count;
const read = (batch: BatchFolder): Promise<Uint8Array | undefined> =>
  readIfPresent(batch.file(FILE), 1 + HASH_LENGTH * MAXIMUM_BATCH);

/** The caller holds the folder's lock. A damaged file is replaced. */
export async function storeFactoryChoice({ batch, keyOf, anyKey, needsLabel }: FactoryKeyOptions): Promise<void> {
  const earlier = await read(batch);
  const content = earlier?.length === lengthOf(batch) ? earlier : new Uint8Array(lengthOf(batch));
  let isWithdrawn = true;
  for (let position = 0; position < batch.facts.count; position++) {
    const keyHash = keyOf(batch.facts.base + position);
    if (keyHash === undefined) continue;
    content.set(keyHash, 1 + HASH_LENGTH * position);
    isWithdrawn = false;
  }
  content[0] = (anyKey ? FLAG.anyKey : 0) | (needsLabel ? FLAG.needsLabel : 0) | (isWithdrawn ? FLAG.isWithdrawn : 0);
  await writeAtomically(batch.file(FILE), content);
}

/** Returns the choice for a device, or the defaults if the batch has none. @throws SwarmkeepError `batch-damaged` */
export async function factoryChoiceOf(batch: BatchFolder, index: number): Promise<FactoryChoice> {
  const content = await read(batch);
  if (content !== undefined && content.length !== lengthOf(batch)) {
    throw new SwarmkeepError(`${batch.file(FILE)} has ${content.length} bytes, not ${lengthOf(batch)}`, {
      kind: "environment",
      code: "batch-damaged",
      advice: "Restore the file from a backup, or repeat `swarmkeep fleet factory-keys` for this batch.",
      details: { file: FILE },
    });
  }
  const has = (flag: number): boolean => ((content?.[0] ?? 0) & flag) !== 0;
  const start = 1 + HASH_LENGTH * (index - batch.facts.base);
  const keyHash = content?.slice(start, start + HASH_LENGTH);
  return {
    anyKey: has(FLAG.anyKey),
    needsLabel: has(FLAG.needsLabel),
    isWithdrawn: has(FLAG.isWithdrawn),
    keyHash: keyHash?.some((byte) => byte !== 0) === true ? keyHash : undefined,
  };
}
