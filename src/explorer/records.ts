/** Reads the stored events and transactions, for several views. */
import * as v from "../base/encoding/schema.js";
import { isJsonObject } from "../base/statements/json.js";
import type { Args, Json } from "./json.js";
import type { Database } from "./database.js";
import type { Seen, Source, TransactionLine } from "./lines.js";
import { storedJson } from "./stored-json.js";
import { callInWords } from "./words.js";

export interface EventRow {
  readonly id: number;
  readonly block: number;
  readonly time: number;
  readonly place: number;
  readonly hash: string;
  readonly contract: string;
  readonly name: string;
  readonly args: string;
  readonly isRoutine: number;
}

export interface TransactionRow {
  readonly id: number;
  readonly hash: string;
  readonly block: number;
  readonly time: number;
  readonly sender: string;
  readonly recipient: string | null;
  readonly contract: string | null;
  readonly method: string | null;
  readonly args: string;
  readonly value: string;
  readonly ok: number;
  readonly gasUsed: number;
  readonly gasPrice: string;
  readonly purpose: string;
  readonly isRoutine: number;
}

/** The fields of an event may have any JSON values. */
const ARGS = v.custom<Args>(isJsonObject, "an object");

/** Parses the stored arguments of an event or call. */
export function argsOf(row: { readonly args: string }): Args {
  return storedJson(ARGS, row.args);
}

/** The transaction of a row. */
export function sourceOf({ hash, block, time }: Source): Source {
  return { hash, block, time };
}

export function transactionLine(row: TransactionRow): TransactionLine {
  const { id, hash, block, time, sender, recipient, contract, method, value, ok, gasUsed, gasPrice, purpose } = row;
  return {
    id,
    hash,
    block,
    time,
    sender,
    recipient,
    contract,
    method,
    value,
    ok: ok === 1,
    gasUsed,
    gasPrice,
    purpose,
    words: callInWords(contract, method, argsOf(row), value),
  };
}

export function seenIn(row: TransactionRow): Seen {
  return { words: callInWords(row.contract, row.method, argsOf(row), row.value), source: sourceOf(row) };
}

/** The account that sent a transaction, if the index has it. */
export function senderOf(database: Database, { hash }: Pick<Source, "hash">): { readonly by?: string } {
  const found = database.get<{ sender: string }>("SELECT sender FROM transactions WHERE hash = ?", hash);
  return found === undefined ? {} : { by: found.sender };
}

/** The newest transaction that an account sent to the mesh, also a failed one. */
export function newestBy(database: Database, account: string): TransactionRow | undefined {
  return database.get<TransactionRow>("SELECT * FROM transactions WHERE sender = ? ORDER BY id DESC LIMIT 1", account);
}

/** The newest event with a name, and its arguments. */
export function newest(database: Database, name: string): { readonly row: EventRow; readonly args: Args } | undefined {
  const row = database.get<EventRow>("SELECT * FROM events WHERE name = ? ORDER BY id DESC LIMIT 1", name);
  return row === undefined ? undefined : { row, args: argsOf(row) };
}

/**
 * The newest events with a name that mention an entity, newest first.
 * @param before considers only events with a lower row id
 */
export function newestAbout(
  database: Database,
  name: string,
  kind: string,
  key: string,
  limit = 1,
  before: number = Number.MAX_SAFE_INTEGER,
): EventRow[] {
  return database.all<EventRow>(
    "SELECT e.* FROM mentions m JOIN events e ON e.id = m.id WHERE m.kind = ? AND m.key = ? AND m.source = 'event' AND m.id < ? AND e.name = ? ORDER BY m.id DESC LIMIT ?",
    kind,
    key,
    before,
    name,
    limit,
  );
}

/** Events that mention an entity, in the order of the chain. */
export function eventsAbout(database: Database, kind: string, key: string, limit: number): EventRow[] {
  return database.all<EventRow>(
    "SELECT e.* FROM mentions m JOIN events e ON e.id = m.id WHERE m.kind = ? AND m.key = ? AND m.source = 'event' ORDER BY m.id LIMIT ?",
    kind,
    key,
    limit,
  );
}

export function field(args: Args, ...path: string[]): Json | undefined {
  let value: Json | undefined = args;
  for (const name of path) {
    if (!isJsonObject(value)) return undefined;
    value = (value as Args)[name];
  }
  return value;
}

export function textOf(args: Args, ...path: string[]): string {
  const value = field(args, ...path);
  return typeof value === "string" ? value : "";
}

export function numberOf(args: Args, ...path: string[]): number {
  return Number(field(args, ...path) ?? 0);
}

export function listOf(args: Args, ...path: string[]): readonly string[] {
  const value = field(args, ...path);
  return Array.isArray(value) ? value.map(String) : [];
}
