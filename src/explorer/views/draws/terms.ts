/** Terms of office, each read from its event `OfficeTaken`. */
import type { Database } from "../../database.js";
import { type EventRow, argsOf, listOf, newest, newestAbout, numberOf, sourceOf, textOf } from "../../records.js";
import { isNobody } from "../../wording.js";
import type { EpochLine } from "./view.js";

/** Returns the newest event with this name that refers to the epoch. */
export function eventOf(database: Database, name: string, epoch: number): EventRow | undefined {
  return newestAbout(database, name, "epoch", String(epoch))[0];
}

/** Returns the terms before an event, newest first. */
export function termsBefore(database: Database, id: number, limit: number): EventRow[] {
  const sql = "SELECT * FROM events WHERE name = 'OfficeTaken' AND id < ? ORDER BY id DESC LIMIT ?";
  return database.all<EventRow>(sql, id, limit);
}

/** Returns the terms after an event, oldest first. */
export function termsAfter(database: Database, id: number, limit: number): EventRow[] {
  const sql = "SELECT * FROM events WHERE name = 'OfficeTaken' AND id > ? ORDER BY id LIMIT ?";
  return database.all<EventRow>(sql, id, limit);
}

/** Returns the seat of each member by its account; empty seats are omitted. */
export function seatsIn(office: EventRow): ReadonlyMap<string, number> {
  const seats = listOf(argsOf(office), "committee").map((account, i) => [account.toLowerCase(), i + 1] as const);
  return new Map(seats.filter(([account]) => !isNobody(account)));
}

/** Seconds from the end of the previous term until a committee took office; undefined if that term did not end regularly. */
function handoverSeconds(database: Database, office: EventRow, previous: EventRow | undefined): number | undefined {
  const term = numberOf(newest(database, "GenesisAccepted")?.args ?? {}, "parameters", "epochSeconds");
  const ended = (previous?.time ?? Infinity) + term;
  return term === 0 || office.time < ended ? undefined : office.time - ended;
}

/** Returns the members of one committee that another one lacks. */
function membersOnlyOf(office: EventRow, other: EventRow): string[] {
  const others = seatsIn(other);
  return [...seatsIn(office).keys()].filter((account) => !others.has(account));
}

export function epochLine(database: Database, row: EventRow): EpochLine {
  const args = argsOf(row);
  const epoch = numberOf(args, "epoch");
  const wentBack = database.get("SELECT 1 FROM events WHERE hash = ? AND name = 'OfficeReverted' LIMIT 1", row.hash);
  const frozen = eventOf(database, "Frozen", epoch);
  const how = wentBack !== undefined ? "went back" : frozen === undefined ? "key generation" : "drawn";
  const seats = listOf(args, "committee").length;
  const [previous] = termsBefore(database, row.id, 1);
  const took = how === "drawn" ? handoverSeconds(database, row, previous) : undefined;
  return {
    epoch,
    generation: numberOf(args, "generation"),
    seats,
    how,
    ceremony: textOf(args, "ceremony"),
    ...(took === undefined ? {} : { handoverSeconds: took }),
    source: sourceOf(row),
    ...(previous === undefined ? {} : { joined: membersOnlyOf(row, previous), left: membersOnlyOf(previous, row) }),
  };
}
