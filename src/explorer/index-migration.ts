/**
 * Migrates the index of 0.6.0, format 15, to format 16, which marks routine rows. A rebuild would lose what the node has
 * pruned, and the attestation records that validators have deleted.
 */
import type { Database } from "./database.js";
import { type EventRow, argsOf } from "./records.js";
import { isRoutineEvent } from "./routine.js";
import { readMeta, writeMeta } from "./schema.js";

const PREVIOUS = "15/";
/** Number of events that are in memory at a time. */
const PAGE = 2_000;

/** Changes the index in one transaction, and leaves any other format as it is. */
export function migrateIndex(database: Database): void {
  const identity = readMeta(database, "identity");
  if (identity?.startsWith(PREVIOUS) !== true) return;
  database.transaction(() => {
    for (const table of ["events", "transactions"])
      database.exec(`ALTER TABLE ${table} ADD COLUMN isRoutine INTEGER NOT NULL DEFAULT 0`);
    const after = (id: number): EventRow[] =>
      database.all<EventRow>("SELECT * FROM events WHERE id > ? ORDER BY id LIMIT ?", id, PAGE);
    for (let rows = after(-1); rows.length > 0; rows = after(rows.at(-1)?.id ?? Infinity)) {
      for (const row of rows.filter((one) => isRoutineEvent({ name: one.name, args: argsOf(one) })))
        database.run("UPDATE events SET isRoutine = 1 WHERE id = ?", row.id);
    }
    // The rule of `isRoutineTransaction`. A row with a contract and without a recipient is that contract's deployment.
    database.exec(
      `UPDATE transactions SET isRoutine = 1 WHERE ok = 1 AND (recipient IS NOT NULL OR contract IS NULL)
       AND NOT EXISTS (SELECT 1 FROM events WHERE events.hash = transactions.hash AND events.isRoutine = 0)`,
    );
    // The identity ends with the names of the views. The new one has no table.
    writeMeta(database, "identity", `16/${identity.slice(PREVIOUS.length).replace(",shards,", ",shards,swarm,")}`);
  });
}
