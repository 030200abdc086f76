/**
 * Builds an index's initial state from a snapshot, for a node that has pruned the mesh's history. The index is the
 * explorer's SQLite database of the mesh's blocks, transactions and events.
 */
import { Projection } from "../ledger/projection.js";
import { restoreSnapshot } from "../ledger/snapshot-making.js";
import type { MeshContracts } from "./decoding.js";
import type { IndexStart } from "./indexer.js";
import { SHOWN_PARTS, logsOfState } from "./snapshot-events.js";
import type { DatedSnapshot } from "../committee/client/mesh-snapshot.js";

/**
 * Converts a snapshot to the synthetic logs and block times with which the index starts.
 * @throws Refusal `malformed`; RangeError if the snapshot lacks a part
 */
export function startOf(snapshot: DatedSnapshot, addresses: MeshContracts): IndexStart {
  const projection = new Projection();
  for (const part of SHOWN_PARTS) projection.register(part);
  restoreSnapshot(projection, snapshot);
  const { number } = snapshot.block;
  const times = [...projection.times, [number, snapshot.time] as const].toSorted(([a], [b]) => a - b);
  return { block: number, logs: logsOfState(projection, addresses, number), timeOf: (block) => timeAt(times, block) };
}

/** Returns a block's time, interpolated between the nearest known ones. @param times ascending */
function timeAt(times: readonly (readonly [block: number, time: number])[], block: number): number {
  let [low, high] = [0, times.length - 1];
  while (low < high) {
    const middle = (low + high) >> 1;
    if ((times[middle]?.[0] ?? 0) < block) low = middle + 1;
    else high = middle;
  }
  const [after, end] = times[low] ?? [block, 0];
  const [before, start] = times[low - 1] ?? [after, end];
  return after === before ? end : Math.round(start + ((end - start) * (block - before)) / (after - before));
}
