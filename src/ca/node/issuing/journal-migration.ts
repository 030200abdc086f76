/** Migrates the journal in which versions before 0.3.0 recorded their certificates to the database. */
import { existsSync, readdirSync, statSync } from "node:fs";

import { SwarmkeepError } from "../../../base/runtime/errors.js";
import { type Journal, openJournal } from "../../../base/runtime/journal.js";
import { ENTRY_BYTES, type Entry, hexOf } from "../../record/entries.js";
import { SLICE } from "../record/entry-table.js";

/**
 * The marker that remains as the only record of a migrated journal. No valid record has this length, so a version
 * before 0.3.0 refuses to start on the folder. With an empty journal it would sign used serials again.
 */
const MOVED = new TextEncoder().encode("moved to the database");

/**
 * Claims (entries that mark a serial as used) read from the journal. A journal record has one extra byte if the claim
 * came from a previous committee.
 */
export type JournalSlice = readonly { readonly entry: Entry; readonly isOwn: boolean }[];

/**
 * Opens the database and copies the journal's records to it. The journal is emptied only afterwards, so that the next
 * start repeats an interrupted migration.
 * @param copy stores records durably, and skips records that are already stored
 * @throws SwarmkeepError `journal-damaged`
 */
export async function migrateJournal<Store extends { close(): Promise<void> }>(
  folder: string,
  database: string,
  open: () => Promise<Store>,
  copy: (opened: Store, records: JournalSlice) => Promise<void>,
): Promise<Store> {
  // This segment size makes the marker start a new segment, so that all earlier segments can be removed.
  const journal = await openJournal(folder, { segmentBytes: 1 });
  let opened: Store | undefined;
  try {
    const isThere = hasContent(database);
    let mark: number | undefined;
    for await (const slice of slicesOf(journal)) {
      mark = slice.mark;
      if (mark !== undefined && !isThere)
        throw damaged(`the records were moved to ${database}, which is missing or empty`);
      opened ??= await open();
      if (slice.records.length > 0) await copy(opened, slice.records);
    }
    opened ??= await open();
    await journal.prune(mark ?? (await journal.append(MOVED)));
    return opened;
  } catch (error) {
    await opened?.close();
    throw error;
  } finally {
    await journal.close();
  }
}

/** Returns whether the file exists and is not empty. SQLite would treat an empty file as a new database. */
export function hasContent(database: string): boolean {
  return (statSync(database, { throwIfNoEntry: false })?.size ?? 0) > 0;
}

async function* slicesOf(journal: Journal): AsyncGenerator<{ records: JournalSlice; mark?: number }> {
  let records: JournalSlice[number][] = [];
  for await (const { sequence, payload } of journal.replay()) {
    const length = ENTRY_BYTES.claims;
    if (Buffer.compare(payload, MOVED) === 0) {
      yield { records, mark: sequence };
      records = [];
    } else if (payload.length !== length && payload.length !== length + 1) {
      throw damaged(`a record of an issued certificate has ${payload.length} bytes instead of ${length}`);
    } else if (
      records.push({ entry: hexOf(payload.subarray(0, length)), isOwn: payload.length === length }) === SLICE
    ) {
      yield { records };
      records = [];
    }
  }
  if (records.length > 0) yield { records };
}

function damaged(problem: string): SwarmkeepError {
  return new SwarmkeepError(problem, {
    kind: "environment",
    code: "journal-damaged",
    advice:
      "Restore the folder `issued` from a backup of this validator, or stop it until the next period and remove that folder.",
  });
}

export function hasJournal(folder: string): boolean {
  return existsSync(folder) && readdirSync(folder).some((name) => name.endsWith(".journal"));
}

/**
 * Returns the state of the record of certificates in a migrated folder. The journal had the serials of only the last
 * two periods, so the record begins there.
 * @param known the last term of office whose handover was completed
 * @param period the first period for which certificates can be signed now
 */
export function stateAfterJournal(
  known: string,
  period: number,
  periodSeconds: number,
): { known: string; begins: number } {
  return { known, begins: Math.max(0, period - 1) * periodSeconds };
}
