/** Collects the registrar's data for the cells of the picture: names, and the states that only certificates show. */
import { type FleetAnswers, type FleetSummary, STOPPED } from "../../../fleet/answers/answers.js";
import { shownText } from "../../decoding.js";
import { type FoldedCluster, piecesOf, shortened } from "./folding.js";
import type { KnownCell, KnownSwarm } from "./view.js";

/** @param fleets the registrar's own */
export async function knownSwarm(
  answers: FleetAnswers,
  fleets: readonly FleetSummary[],
  clusters: readonly FoldedCluster[],
): Promise<KnownSwarm> {
  const own = new Map(fleets.map((fleet) => [fleet.fleet, fleet]));
  const known: KnownSwarm["clusters"][number][] = [];
  for (const cluster of clusters) {
    const { fleetId, unit } = cluster;
    const name = own.get(fleetId)?.batches[0]?.name ?? undefined;
    const cells = await (unit === 1 ? knownDevices : knownBlocks)(answers, cluster, own);
    known.push({ fleetId, ...(name !== undefined && { name: shortened(name) }), unit, cells });
  }
  return { clusters: known };
}

type OwnFleets = ReadonlyMap<number, unknown>;

async function knownDevices(answers: FleetAnswers, { runs }: FoldedCluster, own: OwnFleets): Promise<KnownCell[]> {
  const cells: KnownCell[] = [];
  for (const fleet of new Set(runs.map(({ fleetId }) => fleetId).filter((fleetId) => own.has(fleetId)))) {
    const ofFleet = runs.filter(({ fleetId }) => fleetId === fleet);
    const end = Math.max(...ofFleet.map(({ index, count }) => index + count));
    // The loop ends at the device after the last one.
    const expected = ofFleet.reduce((sum, { count }) => sum + count, 1);
    for await (const device of answers.firstDevices({ fleet, from: ofFleet[0]?.index }, expected)) {
      const { index, state, lastIssued } = device;
      if (index >= end) break;
      const name = device.name ?? device.serialNumber;
      cells.push({
        index,
        state,
        ...(name !== null && { name: shortened(shownText(name)) }),
        ...(lastIssued !== null && { issued: lastIssued }),
      });
    }
  }
  return cells;
}

async function knownBlocks(answers: FleetAnswers, cluster: FoldedCluster, own: OwnFleets): Promise<KnownCell[]> {
  const cells: { index: number; counts: [number, number, number] }[] = [];
  for (const { fleetId, cell, index, count } of piecesOf(cluster)) {
    const { counts } = (cells[cell] ??= { index, counts: [0, 0, 0] });
    if (!own.has(fleetId)) continue;
    const states = await answers.countStates(fleetId, { from: index, to: index + count });
    counts[0] += states.active;
    counts[1] += STOPPED.reduce((sum, state) => sum + states[state], 0);
    counts[2] += states["never-enrolled"];
  }
  return cells;
}
