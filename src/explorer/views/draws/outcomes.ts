/** Compares a draw with the committee that took office. All pages take a candidate's result from here. */
import type { Database } from "../../database.js";
import { type EventRow, argsOf, numberOf } from "../../records.js";
import { ceremonyOf } from "../ceremonies/story.js";
import { obstacleAt } from "../validators/table.js";
import type { Draw } from "./table.js";
import { epochLine, eventOf, seatsIn } from "./terms.js";
import type { Outcome } from "./view.js";

/** Returns the validators that let an invitation to the ceremony expire. */
function lateIn(database: Database, ceremony: string): ReadonlySet<string> {
  const rows = ceremonyOf(database, ceremony)?.list.flatMap(({ timeline }) => timeline.rows) ?? [];
  const late = rows.filter(({ bars }) => bars.some(({ duty, state }) => duty === "accept" && state === "missed"));
  return new Set(late.map(({ account }) => account));
}

/**
 * Returns the function that gives each validator's result in a draw.
 * @param frozen the event that locked the weights
 */
export function outcomesOf(database: Database, frozen: EventRow, draw: Draw | undefined): (account: string) => Outcome {
  const office = eventOf(database, "OfficeTaken", numberOf(argsOf(frozen), "epoch"));
  if (office === undefined) return () => ({ outcome: "pending" });
  const { how, ceremony } = epochLine(database, office);
  if (how !== "drawn") return () => ({ outcome: "unused" });
  const [seats, size] = [seatsIn(office), numberOf(argsOf(frozen), "seats")];
  const order = draw?.places.map(({ account }) => account) ?? [];
  // Reserves are invited in their order, so the turn of all before the last seated one has come.
  const reached = order.slice(0, Math.max(size, order.findLastIndex((account) => seats.has(account)) + 1));
  const late = reached.every((account) => seats.has(account)) ? undefined : lateIn(database, ceremony);
  return (account) => {
    const seat = seats.get(account);
    if (seat !== undefined) return { outcome: "seated", seat };
    if (late?.has(account) && order.includes(account))
      return { outcome: "missed", reason: "it did not accept in time" };
    if (!reached.includes(account)) return { outcome: "not drawn" };
    const reason = obstacleAt(database, account, office.block);
    return { outcome: "missed", ...(reason !== undefined && { reason }) };
  };
}
