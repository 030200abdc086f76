/**
 * The last verified revocation list, from which a device writes its TLS files while no validator answers. To spare flash
 * memory, a large list is stored as an earlier list and two layers of changes. A new list replaces only the uppermost
 * file that has room for it.
 */
import { rm } from "node:fs/promises";

import { equalBytes } from "../../base/crypto/bytes.js";
import { Refusal } from "../../base/encoding/refusal.js";
import { readIfPresent, writeAtomically } from "../../base/runtime/atomic-file.js";
import type { DataFolder } from "../../base/runtime/data-folder.js";
import { editsBetween } from "../../ca/client/list-edits.js";
import { applyListChanges, encodeListChanges, encodeStep, splitList } from "../../ca/core/x509/list-changes.js";
import { MAXIMUM_CRL_LENGTH, readCrlFrame } from "../../ca/core/x509/x509-crl.js";

/**
 * The whole list, and the layers above it. A layer has the end of the signature of the list below it, and the changes
 * in the encoding of a validator's answer.
 */
export const CRL_FILES = ["crl.der", "crl-changes.cbor", "crl-latest.cbor"] as const;
const NAME_BYTES = 32;
/** The uppermost layer takes one block of flash at most, and no layer more than this part of the list. */
const ROOM = { latestBytes: 4_096, part: 1 / 16 } as const;

type Folder = Pick<DataFolder, "file">;

/** Returns the list, also if it has expired, unless the device has seen a later one. A damaged file is replaced like a missing one. */
export async function storedCrl(
  { folder }: { readonly folder: Folder },
  newestSeen = 0,
): Promise<Uint8Array | undefined> {
  const list = (await readLevels(folder, unlessRefused)).at(-1);
  return list && unlessRefused(() => (readCrlFrame(list).thisUpdate >= newestSeen ? list : undefined));
}

/** Stores a verified CRL if it has changed. One atomic write replaces the previous list. */
export async function keepCrl({ folder }: { readonly folder: Folder }, list: Uint8Array): Promise<void> {
  const [base, middle, top] = await readLevels(folder).catch(() => []);
  if (top !== undefined && Buffer.compare(top, list) === 0) return;
  const room = ROOM.part * list.length;
  const latest = await changesWithin(Math.min(room, ROOM.latestBytes), middle, list);
  const changes = latest ?? (await changesWithin(room, base, list));
  const level = latest ? 2 : changes ? 1 : 0;
  await writeAtomically(folder.file(CRL_FILES[level]), changes ?? list);
  for (const name of CRL_FILES.slice(level + 1)) await rm(folder.file(name), { force: true });
}

/** Returns the content of a layer, unless it is longer than `room` or the list below is damaged. */
async function changesWithin(room: number, below: Uint8Array | undefined, list: Uint8Array) {
  if (below === undefined) return undefined;
  const [previous, next] = [unlessRefused(() => splitList(below)), splitList(list)];
  const edits = previous && (await editsBetween(previous.entries, next.entries).catch(() => undefined));
  if (edits === undefined) return undefined;
  const changes = encodeListChanges({ ...next, steps: [encodeStep(edits)] });
  return NAME_BYTES + changes.length <= room ? Buffer.concat([below.subarray(-NAME_BYTES), changes]) : undefined;
}

/**
 * Returns the list that results after each file; none without a whole list. Ignores a layer of another list, which a
 * crash or an older version can leave behind.
 * @param applied runs the application of a layer; by default, a damaged layer throws a Refusal
 */
export async function readLevels(
  folder: Folder,
  applied: (apply: () => Uint8Array | undefined) => Uint8Array | undefined = (apply) => apply(),
): Promise<Uint8Array[]> {
  const files: (Uint8Array | undefined)[] = [];
  // From the top, so that a reader in another process cannot get a replaced file without the layers that it had.
  for (const name of CRL_FILES.toReversed()) files.unshift(await readIfPresent(folder.file(name), MAXIMUM_CRL_LENGTH));
  const [base, ...layers] = files;
  if (base === undefined) return [];
  const levels = [base];
  for (const layer of layers) {
    const below = levels.at(-1) as Uint8Array;
    const fits = layer !== undefined && equalBytes(layer.subarray(0, NAME_BYTES), below.subarray(-NAME_BYTES));
    const changed = fits && applied(() => applyListChanges(splitList(below).entries, layer.subarray(NAME_BYTES)));
    levels.push(changed || below);
  }
  return levels;
}

function unlessRefused<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch (error) {
    if (error instanceof Refusal) return undefined;
    throw error;
  }
}
