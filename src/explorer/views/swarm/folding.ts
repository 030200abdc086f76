/** Divides the devices among a limited number of clusters and cells, so that the picture's data has a limited size. */
import type { Database } from "../../database.js";
import { type Parameters, wholeNumber } from "../../parameters.js";
import { type Query, notFound } from "../../query.js";
import { type BatchRow, type FleetRow, fleetLine } from "../fleets/table.js";
import { type Cluster, OTHER_FLEETS, type Part } from "./view.js";

/** With more fleets, the smaller ones share the last cluster. */
const CLUSTERS = 9;
const CELLS_OF_CLUSTER = 300;
/** A cell takes at most 140 bytes, with the registrar's data. */
const CELLS = 640;
/** Cells that small fleets leave for each larger one. */
const RESERVED = 30;
/** An opened block folds into blocks of at least this size, so that no click leads to a handful of devices. */
const INNER_UNIT = 100;
/** Limit of a name as JSON, in bytes. */
const TEXT_BYTES = 34;

export const PART_PARAMETERS: Parameters = {
  fleet: wholeNumber(`fleet of the block to open; ${OTHER_FLEETS} for the cluster of the smaller fleets`),
  from: wholeNumber("position of the block's first device in its cluster", { otherwise: "0" }),
  count: wholeNumber("number of devices in the block; all further ones by default", { least: 1 }),
};

/** The devices of a batch that lie in the drawn part of a cluster. */
export interface Run {
  readonly fleetId: number;
  /** The index of the first device. */
  readonly index: number;
  readonly count: number;
  /** The position of the first device in the drawn part. */
  readonly position: number;
}

export interface FoldedCluster extends Omit<Cluster, "cells"> {
  readonly runs: readonly Run[];
}

type Group = Pick<Cluster, "fleetId" | "fleets" | "place" | "count">;

/** Returns the largest fleets, and one group for all others. */
function groupsOf(database: Database): Group[] {
  const rows = database.all<FleetRow>(
    "SELECT * FROM fleets WHERE devices > 0 ORDER BY devices DESC, fleetId DESC LIMIT ?",
    CLUSTERS + 1,
  );
  const own = rows.slice(0, rows.length > CLUSTERS ? CLUSTERS - 1 : CLUSTERS).map(groupOf);
  if (rows.length <= CLUSTERS) return own;
  const all = database.get<Pick<Group, "fleets" | "count">>(
    "SELECT count(*) AS fleets, sum(devices) AS count FROM fleets WHERE devices > 0",
  );
  const count = own.reduce((left, group) => left - group.count, all?.count ?? 0);
  return [...own, { fleetId: OTHER_FLEETS, fleets: (all?.fleets ?? 0) - own.length, place: "", count }];
}

function groupOf(row: FleetRow): Group {
  const { fleetId, devices, policy } = fleetLine(row);
  return { fleetId, fleets: 1, place: shortened(policy.scopes[0]?.split(/[:/]/).at(-1) ?? ""), count: devices };
}

/** Returns a function that finds the cluster of a fleet. */
export function clusterFinder(database: Database): (fleetId: number) => number {
  const groups = groupsOf(database);
  return (fleetId) => (groups.some((group) => group.fleetId === fleetId) ? fleetId : OTHER_FLEETS);
}

/**
 * Returns all clusters, or the part of one that the query names.
 * @throws HttpError `bad-parameter`, `not-found`
 */
export function foldedClusters(database: Database, query: Query): FoldedCluster[] {
  const [fleetId, from, most] = [query.optionalNumber("fleet"), query.number("from"), query.optionalNumber("count")];
  const groups = groupsOf(database);
  const folded = (group: Group, part: Part, unit: number): FoldedCluster => ({
    ...group,
    ...part,
    unit,
    runs: runsOf(database, group.fleetId, groups, part),
  });
  if (fleetId === undefined) {
    const units = unitsOf(groups.map(({ count }) => count));
    return groups.map((group, i) => folded(group, { from: 0, count: group.count }, units[i] ?? 1));
  }
  const row = database.get<FleetRow>("SELECT * FROM fleets WHERE fleetId = ?", fleetId);
  const group = row === undefined ? groups.find((one) => one.fleetId === fleetId) : groupOf(row);
  if (group === undefined || from >= group.count) throw notFound(`block at position ${from} of fleet ${fleetId}`);
  const count = Math.min(most ?? Infinity, group.count - from);
  const unit = count <= CELLS_OF_CLUSTER ? 1 : Math.max(INNER_UNIT, commonUnit([count], CELLS));
  return [folded(group, { from, count }, unit)];
}

/**
 * Returns the devices per cell of each cluster. Small clusters get a cell for each device while there is room. All others
 * share one size of block, so that their areas can be compared.
 */
function unitsOf(counts: readonly number[]): number[] {
  const folded = [...counts.entries()].toSorted(([, a], [, b]) => a - b);
  const units = counts.map(() => 1);
  let room = CELLS;
  for (const [, count] of folded.slice()) {
    if (count > Math.min(CELLS_OF_CLUSTER, room - RESERVED * (folded.length - 1))) break;
    room -= count;
    folded.shift();
  }
  const unit = commonUnit(
    folded.map(([, count]) => count),
    room,
  );
  for (const [i] of folded) units[i] = unit;
  return units;
}

/** Returns the smallest of 10, 25, 50, 100, 250 and so on with which the clusters fit into `room` cells. */
function commonUnit(counts: readonly number[], room: number): number {
  for (let power = 10; ; power *= 10) {
    for (const unit of [power, 2.5 * power, 5 * power]) {
      const cells = counts.map((count) => Math.ceil(count / unit));
      if (Math.max(0, ...cells) <= CELLS_OF_CLUSTER && cells.reduce((sum, one) => sum + one, 0) <= room) return unit;
    }
  }
}

type Batch = Pick<BatchRow, "fleetId" | "base" | "count">;

interface Batches {
  /** Hash of the block with the newest batch, which changes with an addition or a reorganisation. */
  readonly stamp: string | undefined;
  readonly all: readonly Batch[];
  readonly byFleet: ReadonlyMap<number, readonly Batch[]>;
}

const keptBatches = new WeakMap<Database, Batches>();

/** Returns the batches in the order of their indexes. They are cached, since anybody can request any part of them. */
function batchesOf(database: Database): Batches {
  const stamp = database.get<{ hash: string }>(
    "SELECT hash FROM blocks WHERE number = (SELECT block FROM batches ORDER BY id DESC LIMIT 1)",
  )?.hash;
  const kept = keptBatches.get(database);
  if (kept !== undefined && kept.stamp === stamp) return kept;
  const all = database.all<Batch>("SELECT fleetId, base, count FROM batches ORDER BY base");
  const batches = { stamp, all, byFleet: Map.groupBy(all, ({ fleetId }) => fleetId) };
  keptBatches.set(database, batches);
  return batches;
}

function runsOf(database: Database, fleetId: number, groups: readonly Group[], { from, count }: Part): Run[] {
  const { all, byFleet } = batchesOf(database);
  const own = new Set(groups.map((group) => group.fleetId));
  const batches = fleetId === OTHER_FLEETS ? all.filter((one) => !own.has(one.fleetId)) : (byFleet.get(fleetId) ?? []);
  const runs: Run[] = [];
  let start = -from;
  for (const batch of batches) {
    if (start >= count) break;
    const [position, end] = [Math.max(0, start), Math.min(count, start + batch.count)];
    const index = batch.base + position - start;
    if (position < end) runs.push({ fleetId: batch.fleetId, index, count: end - position, position });
    start += batch.count;
  }
  return runs;
}

/** Yields the pieces into which the borders of cells cut a cluster's runs, with the number of each piece's cell. */
export function* piecesOf({ runs, unit }: FoldedCluster): Generator<Omit<Run, "position"> & { readonly cell: number }> {
  for (const { fleetId, index, count, position } of runs) {
    for (let done = 0; done < count;) {
      const length = Math.min(count - done, unit - ((position + done) % unit));
      yield { fleetId, index: index + done, count: length, cell: Math.floor((position + done) / unit) };
      done += length;
    }
  }
}

/** Cuts a text by its size in an answer, which a number of characters would not limit closely. */
export function shortened(text: string): string {
  const fits = (part: string): boolean => Buffer.byteLength(JSON.stringify(part)) <= TEXT_BYTES;
  if (fits(text)) return text;
  const characters = [...text].slice(0, TEXT_BYTES);
  while (!fits(`${characters.join("")}…`)) characters.pop();
  return `${characters.join("")}…`;
}
