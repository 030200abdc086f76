/** Finds the differences between the entries of two CRLs. */
import { Pace } from "../../base/runtime/pace.js";
import type { Edit } from "../core/x509/list-changes.js";

const ENTRIES_PER_STEP = 1_024;

async function forEachEntry(entries: Buffer, visit: (start: number, end: number) => void): Promise<void> {
  const pace = new Pace("urgent");
  for (let [start, count] = [0, 1]; start < entries.length; count++) {
    // The length of an entry has one byte (`crlEntryPieces`).
    const end = start + 2 + entries.readUInt8(start + 1);
    visit(start, end);
    start = end;
    if (count % ENTRIES_PER_STEP === 0) await pace.step();
  }
}

const asBuffer = (bytes: Uint8Array): Buffer => Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
/**
 * Returns 30 bits of an entry's serial as its lookup key. Serials are hashes, so collisions are rare, and they only
 * make the encoded changes longer.
 */
const keyAt = (entries: Buffer, start: number): number => entries.readUInt32BE(start + 8) >>> 2;

/** Returns the edits that turn the first entries into the second. Both have to be well formed. */
export async function editsBetween(previousEntries: Uint8Array, nextEntries: Uint8Array): Promise<Edit[]> {
  const [previous, next] = [asBuffer(previousEntries), asBuffer(nextEntries)];
  const offsets = new Map<number, number>();
  await forEachEntry(previous, (start) => offsets.set(keyAt(previous, start), start));
  const edits: { inserted: Uint8Array; offset: number; length: number }[] = [];
  let covered = 0;
  await forEachEntry(next, (start, end) => {
    const isAt = (offset: number): boolean =>
      offset + end - start <= previous.length && next.compare(previous, offset, offset + end - start, start, end) === 0;
    const last = edits.at(-1);
    if (last !== undefined && covered === start && isAt(last.offset + last.length)) last.length += end - start;
    else {
      const offset = offsets.get(keyAt(next, start));
      if (offset === undefined || !isAt(offset)) return;
      edits.push({ inserted: nextEntries.subarray(covered, start), offset, length: end - start });
    }
    covered = end;
  });
  return [...edits, { inserted: nextEntries.subarray(covered), offset: 0, length: 0 }];
}
