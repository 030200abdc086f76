/** Migration of the journal in which releases recorded their certificates. */
import { access } from "node:fs/promises";

import { SwarmkeepError } from "../../../base/runtime/errors.js";
import { type Journal, openJournal } from "../../../base/runtime/journal.js";
import { ENTRY_BYTES, type Entry, hexOf } from "../../record/entries.js";
import { SLICE } from "../record/entry-table.js";

/**
 * The only record of a migrated journal. Its length is that of no other record, so a version before 0.3.0 refuses to start on the
 * folder, where it would otherwise sign used serials again.
 */
const MOVED = new TextEncoder().encode("moved to the database");

/** A record is an entry of claims, with one more byte if it was taken over. */
export type JournalSlice = readonly { readonly entry: Entry; readonly isOwn: boolean }[];

/**
 * Opens the database and copies the journal's records to it. The journal is emptied only afterwards, so that the next
 * start repeats an interrupted migration.
 * @param copy stores records durably, and ignores those that it has
 * @throws SwarmkeepError `journal-damaged`
 */
export async function migrateJournal<Book extends { close(): Promise<void> }>(
  folder: string,
  database: string,
  open: () => Promise<Book>,
  copy: (book: Book, records: JournalSlice) => Promise<void>,
): Promise<Book> {
  // With this size the mark begins a segment, and all earlier ones can be removed.
  const journal = await openJournal(folder, { segmentBytes: 1 });
  let book: Book | undefined;
  try {
    const isThere = await access(database).then(
      () => true,
      () => false,
    );
    let mark: number | undefined;
    for await (const slice of slicesOf(journal)) {
      mark = slice.mark;
      if (mark !== undefined && !isThere) throw damaged(`the records were moved to ${database}, which is missing`);
      book ??= await open();
      if (slice.records.length > 0) await copy(book, slice.records);
    }
    book ??= await open();
    await journal.prune(mark ?? (await journal.append(MOVED)));
    return book;
  } catch (error) {
    await book?.close();
    throw error;
  } finally {
    await journal.close();
  }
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
