/**
 * Weights of the candidates with their history, and the order of each draw, replayed with the frozen weights by the
 * same code as on validators. A candidate's rank here is its position in the contract's list of weights, and its place
 * is its position in the drawn order.
 */
import { fromHex0x } from "../../../base/encoding/hex.js";
import * as v from "../../../base/encoding/schema.js";
import { type DrawStep, permutation } from "../../../committee/core/sortition.js";
import type { Database } from "../../database.js";
import { type EventRow, argsOf, numberOf, textOf } from "../../records.js";
import { storedJson } from "../../stored-json.js";
import type { IndexedEvent } from "../../view.js";

export const TABLES = `
CREATE TABLE IF NOT EXISTS weights (
  rank INTEGER NOT NULL, id INTEGER NOT NULL, block INTEGER NOT NULL, until INTEGER, account TEXT NOT NULL, weight INTEGER NOT NULL,
  PRIMARY KEY (rank, id)
) WITHOUT ROWID;
CREATE INDEX IF NOT EXISTS weightsByAccount ON weights (account, id);
CREATE INDEX IF NOT EXISTS weightsNow ON weights (weight) WHERE until IS NULL;
CREATE TABLE IF NOT EXISTS draws (
  frozen INTEGER PRIMARY KEY, block INTEGER NOT NULL, total INTEGER NOT NULL, places TEXT NOT NULL
);
`;

/** Number of places of a draw that are stored. */
export const PLACES = 256;

/** A candidate in the order of a draw. */
export interface DrawnCandidate {
  readonly account: string;
  readonly weight: number;
  /** Total weight of the candidates that had not been drawn yet when this one was. */
  readonly left: number;
}

export interface Draw {
  /** Weight of all candidates. */
  readonly total: number;
  /** The first places in order. */
  readonly places: readonly DrawnCandidate[];
}

const STORED_PLACES = v.array(v.object({ account: v.string(), weight: v.number(), left: v.number() }));

/** Returns a draw, or undefined before its beacon is posted. @param frozen id of the event that locked the weights */
export function drawOf(database: Database, frozen: number): Draw | undefined {
  const row = database.get<{ total: number; places: string }>("SELECT * FROM draws WHERE frozen = ?", frozen);
  return row === undefined ? undefined : { total: row.total, places: storedJson(STORED_PLACES, row.places) };
}

function storeDraw(database: Database, { id, block, args }: IndexedEvent): void {
  const frozen = database.get<EventRow>(
    "SELECT * FROM events WHERE name = 'Frozen' AND id < ? ORDER BY id DESC LIMIT 1",
    id,
  );
  if (frozen === undefined) return;
  const candidates = numberOf(argsOf(frozen), "candidates");
  const weights = weightsAt(database, frozen.id, candidates);
  const steps: DrawStep[] = [];
  for (const step of permutation(weights, fromHex0x(textOf(args, "beacon")))) if (steps.push(step) === PLACES) break;
  const accounts = accountsAt(
    database,
    frozen.id,
    steps.map(({ leaf }) => leaf),
  );
  const places = steps.map(({ leaf, weight, sum }): DrawnCandidate => ({
    account: accounts.get(leaf) ?? "",
    weight,
    left: sum,
  }));
  const total = weights.reduce((sum, weight) => sum + weight, 0);
  database.run("INSERT OR REPLACE INTO draws VALUES (?, ?, ?, ?)", frozen.id, block, total, JSON.stringify(places));
}

export function applyToDraws(database: Database, event: IndexedEvent): void {
  const { name, contract, args, block, id } = event;
  if (contract === "rotation" && name === "BeaconPosted") return storeDraw(database, event);
  if (contract !== "rotation" || name !== "WeightChanged") return;
  const rank = numberOf(args, "rank");
  // Version weights by event id instead of block, since the weights may be frozen for a draw later in the same block.
  database.run("UPDATE weights SET until = ? WHERE rank = ? AND until IS NULL", id, rank);
  const account = textOf(args, "account").toLowerCase();
  database.run("INSERT INTO weights VALUES (?, ?, ?, NULL, ?, ?)", rank, id, block, account, numberOf(args, "weight"));
}

export function forgetDrawsAbove(database: Database, block: number): void {
  database.run("DELETE FROM draws WHERE block > ?", block);
  const gone = database.get<{ id: number | null }>("SELECT min(id) AS id FROM weights WHERE block > ?", block)?.id;
  database.run("DELETE FROM weights WHERE block > ?", block);
  if (gone !== null && gone !== undefined) database.run("UPDATE weights SET until = NULL WHERE until >= ?", gone);
}

/** Weight of a candidate at the time of an event; 0 if it had none. */
export function weightAt(database: Database, account: string, id: number): number {
  const sql =
    "SELECT weight FROM weights WHERE account = ? AND id < ? AND (until IS NULL OR until > ?) ORDER BY id DESC LIMIT 1";
  return database.get<{ weight: number }>(sql, account, id, id)?.weight ?? 0;
}

/** Current weight of all candidates. */
export function totalNow(database: Database): number {
  return (
    database.get<{ total: number | null }>("SELECT sum(weight) AS total FROM weights WHERE until IS NULL")?.total ?? 0
  );
}

/** SQL condition for the rows that were current at an event. Bind the event's id to both parameters. */
const AT_EVENT = "id < ? AND (until IS NULL OR until > ?)";

/**
 * Weights at the time of an event, by rank. They are read as JSON arrays in a single row, since creating an object for
 * each row would take longer than replaying the draw.
 */
function weightsAt(database: Database, id: number, candidates: number): number[] {
  const sql = `SELECT json_group_array(rank) AS ranks, json_group_array(weight) AS weights FROM weights WHERE rank < ? AND ${AT_EVENT}`;
  const row = database.get<{ ranks: string; weights: string }>(sql, candidates, id, id);
  const numbers = (text = "[]"): number[] => storedJson(v.array(v.number()), text);
  const [ranks, weights] = [numbers(row?.ranks), numbers(row?.weights)];
  const byRank = Array<number>(candidates).fill(0);
  ranks.forEach((rank, i) => (byRank[rank] = weights[i] ?? 0));
  return byRank;
}

/** Accounts of some ranks at the time of an event. */
function accountsAt(database: Database, id: number, ranks: readonly number[]): ReadonlyMap<number, string> {
  const sql = `SELECT rank, account FROM weights WHERE rank IN (SELECT value FROM json_each(?)) AND ${AT_EVENT}`;
  const rows = database.all<{ rank: number; account: string }>(sql, JSON.stringify(ranks), id, id);
  return new Map(rows.map(({ rank, account }) => [rank, account]));
}
