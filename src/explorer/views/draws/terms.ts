/** Terms of office, each read from its event `OfficeTaken`. */
import type { Database } from "../../database.js";
import { type EventRow, argsOf, listOf, newestAbout, numberOf, sourceOf, textOf } from "../../records.js";
import { isNobody } from "../../wording.js";
import type { EpochLine, Reversion } from "./view.js";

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

/** Returns how a committee came into office. */
function howOf(database: Database, office: EventRow, previous: EventRow | undefined): EpochLine["how"] {
  const args = argsOf(office);
  if (previous === undefined) return numberOf(args, "epoch") <= 1 ? "key generation" : "drawn";
  const [ceremony, before] = [numberOf(args, "ceremony"), argsOf(previous)];
  // A term without a ceremony of its own has that of the committee which it continues.
  if (ceremony < numberOf(before, "ceremony")) return "went back";
  if (ceremony === numberOf(before, "ceremony")) return "move";
  if (numberOf(args, "generation") === numberOf(before, "generation")) return "drawn";
  return newestAbout(database, "RecoveryStarted", "ceremony", String(ceremony)).length > 0 ? "recovery" : "re-key";
}

/** Returns the reversion by which a term began; undefined if it began otherwise. */
export function reversionOf(database: Database, office: EventRow): Reversion | undefined {
  if (howOf(database, office, termsBefore(database, office.id, 1)[0]) !== "went back") return undefined;
  const failed = numberOf(argsOf(office), "epoch") - 1;
  const began = eventOf(database, "ProbationBegan", failed);
  const probation = began && { head: numberOf(argsOf(began), "head"), until: numberOf(argsOf(began), "until") };
  return { failed, restored: failed - 1, ...(probation && { probation }) };
}

/** Returns the members of one committee that another one lacks. */
function membersOnlyOf(office: EventRow, other: EventRow): string[] {
  const others = seatsIn(other);
  return [...seatsIn(office).keys()].filter((account) => !others.has(account));
}

export function epochLine(database: Database, row: EventRow): EpochLine {
  const args = argsOf(row);
  const epoch = numberOf(args, "epoch");
  const seats = listOf(args, "committee").length;
  const [previous] = termsBefore(database, row.id, 1);
  const how = howOf(database, row, previous);
  // Validators may postpone the lock of the weights, so the end of the previous term says little.
  const frozen = how === "drawn" ? eventOf(database, "Frozen", epoch) : undefined;
  return {
    epoch,
    generation: numberOf(args, "generation"),
    seats,
    emptySeats: seats - seatsIn(row).size,
    how,
    ceremony: textOf(args, "ceremony"),
    ...(frozen === undefined ? {} : { handoverSeconds: row.time - frozen.time }),
    source: sourceOf(row),
    ...(previous === undefined ? {} : { joined: membersOnlyOf(row, previous), left: membersOnlyOf(previous, row) }),
  };
}
