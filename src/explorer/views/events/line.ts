/** Describes a stored event, for all lists of events. */
import type { Database } from "../../database.js";
import type { EventLine } from "../../lines.js";
import { type EventRow, argsOf } from "../../records.js";
import type { Sentence } from "../../sentence.js";
import { eventInWords } from "../../words.js";
import { ordererOf } from "../revocation/orderer.js";
import { changeAt, orderOf } from "../revocation/table.js";

export function eventLine(database: Database, row: EventRow): EventLine {
  const { id, block, time, place, hash, contract, name } = row;
  const words = [...eventInWords(name, argsOf(row)), ...(name === "Revoked" ? orderedBy(database, id) : [])];
  return { id, block, time, place, hash, contract, name, words };
}

/** Names who ordered a revocation, which the event's arguments do not say. */
function orderedBy(database: Database, id: number): Sentence {
  const change = changeAt(database, id);
  return change === undefined || change.isCopy === 1 ? [] : ["; ordered by ", ...ordererOf(orderOf(database, change))];
}
