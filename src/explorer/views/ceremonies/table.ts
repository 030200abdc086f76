/** Totals for each ceremony (seats, attempts, failures, duration), by which the list of ceremonies can be sorted. */
import type { Database } from "../../database.js";
import { newestAbout, textOf } from "../../records.js";
import type { IndexedEvent } from "../../view.js";
import { ceremonyOf } from "./story.js";

export const TABLES = `
CREATE TABLE IF NOT EXISTS ceremonies (
  id INTEGER PRIMARY KEY, ceremony TEXT NOT NULL, time INTEGER NOT NULL, updated INTEGER NOT NULL,
  seats INTEGER NOT NULL, attempts INTEGER NOT NULL, failures INTEGER NOT NULL, seconds INTEGER NOT NULL
);
CREATE INDEX IF NOT EXISTS ceremoniesByUpdate ON ceremonies (updated);
CREATE INDEX IF NOT EXISTS ceremoniesBySeats ON ceremonies (seats, id);
CREATE INDEX IF NOT EXISTS ceremoniesByAttempts ON ceremonies (attempts, id);
CREATE INDEX IF NOT EXISTS ceremoniesByFailures ON ceremonies (failures, id);
CREATE INDEX IF NOT EXISTS ceremoniesBySeconds ON ceremonies (seconds, id);
`;

export interface CeremonyRow {
  /** The id of the event that started the ceremony. */
  readonly id: number;
  readonly ceremony: string;
  readonly time: number;
}

/** Events of individual members, which do not change a ceremony's totals. */
const STEPS: ReadonlySet<string> = new Set(["Accepted", "Dealt", "Acknowledged"]);

const LATER_CHANGE = `SELECT 1 FROM mentions m CROSS JOIN events e ON e.id = m.id
  WHERE m.kind = 'ceremony' AND m.key = ? AND m.id > ? AND m.source = 'event' AND e.contract = 'ceremony'
  AND e.name NOT IN ('${[...STEPS].join("', '")}') AND e.args ->> 'ceremony' = m.key LIMIT 1`;

type Place = Pick<IndexedEvent, "id" | "block">;

function store(database: Database, ceremony: string, { id, block }: Place): void {
  const story = ceremonyOf(database, ceremony, id);
  const [first] = newestAbout(database, "CeremonyStarted", "ceremony", ceremony);
  if (story === undefined || first === undefined) return;
  const { seats, attempts, failures, started, ended } = story;
  const seconds = ended === undefined ? 0 : ended.time - started.time;
  const values = [first.id, ceremony, started.time, block, seats, attempts, failures, seconds];
  database.run("INSERT OR REPLACE INTO ceremonies VALUES (?, ?, ?, ?, ?, ?, ?, ?)", ...values);
}

export function applyToCeremonies(database: Database, event: IndexedEvent): void {
  const { contract, name, args } = event;
  if (contract !== "ceremony" || STEPS.has(name)) return;
  const ceremony = textOf(args, "ceremony");
  // Skip the computation if a later event is already stored, since that event will recompute the totals.
  if (database.get(LATER_CHANGE, ceremony, event.id) === undefined) store(database, ceremony, event);
}

export function forgetCeremoniesAbove(database: Database, block: number): void {
  const changed = database.all<CeremonyRow>("SELECT * FROM ceremonies WHERE updated > ?", block);
  database.run("DELETE FROM ceremonies WHERE updated > ?", block);
  for (const { ceremony } of changed) store(database, ceremony, { id: Number.MAX_SAFE_INTEGER, block });
}
