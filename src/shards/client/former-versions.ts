/**
 * Finds versions of a shard map that only a mesh's former contracts store, as they were at the move. Those contracts
 * stay writable, also for registrars that have lost their grant since.
 */
import type { ContractRunner } from "ethers";

import { BlockRanges } from "../../ledger/block-ranges.js";
import { type MeshContracts, contractsAt } from "../../ledger/contracts.js";
import type { LedgerEvent } from "../../ledger/events.js";
import type { Place } from "../../ledger/places.js";
import {
  type MapFields,
  type MapStatus,
  type MapVersion,
  type ShardMapState,
  mapStatus,
} from "../ledger/shard-map-state.js";

export interface FleetHistory {
  readonly fleetId: number;
  readonly runner: ContractRunner;
  /** Every set of contracts at which the fleet has existed, oldest first. */
  readonly places: readonly Place[];
  readonly book: ShardMapState;
  /** The events from which `book` was built, without those of a snapshot. */
  readonly events: readonly LedgerEvent[];
}

/**
 * Returns a version that `book` no longer has, because it ended long ago or its number was used again after a move.
 * @param isWanted recognises the version by its terms
 */
export async function formerVersion(
  fleet: FleetHistory,
  subject: bigint,
  version: number,
  isWanted: (terms: MapFields) => boolean,
): Promise<MapVersion | undefined> {
  const { places, runner, book, events } = fleet;
  const fleetId = BigInt(fleet.fleetId);
  const isPosted = events.some(
    ({ name, args }) =>
      name === "MapRotated" &&
      args.fleetId === fleetId &&
      args.subject === subject &&
      Number(args.terms.version) === version &&
      isWanted(args.terms),
  );
  // Without this check, a node that silently drops old events would hide that a version was posted after the move.
  if (!isPosted && !book.isDropped(fleetId, subject, version)) return undefined;
  let found: MapVersion | undefined;
  for (const [i, next] of places.slice(1).entries()) {
    const { shards } = contractsAt((places[i] as Place).addresses, runner);
    const { terms, invalidated } = await shards.mapOf(fleetId, subject, version);
    if (!isWanted(terms)) continue;
    const late = await changesSince(shards, next, { fleetId, subject, version: BigInt(version) }, runner);
    if (late.isPosted) continue;
    const isInvalid = found?.invalidated === true || (invalidated && !late.isInvalidated);
    found = { fleetId, subject, map: terms, holders: "", invalidated: isInvalid, isLeft: true };
  }
  return found;
}

/**
 * Returns the status at `time` of a version that a move has left behind. It ended with that move at the latest.
 * @param time seconds since 1970
 */
export async function statusBeforeMove(
  { places, runner }: FleetHistory,
  { fleetId, subject, map }: MapVersion,
  time: number,
): Promise<MapStatus> {
  // An earlier move may have copied the version, so the newest contracts that have it decide.
  for (const [i, { move }] of [...places.slice(1).entries()].toReversed()) {
    const { shards } = contractsAt((places[i] as Place).addresses, runner);
    const { terms } = await shards.mapOf(fleetId, subject, map.version);
    if (terms.root !== map.root || Number(terms.validFrom) !== Number(map.validFrom)) continue;
    const moved = move && (await runner.provider?.getBlock(move.blockNumber));
    if (!moved || time >= moved.timestamp) break;
    const next = await shards.mapOf(fleetId, subject, Number(map.version) + 1);
    const end = Math.min(Number(map.validUntil), Number(next.terms.validFrom) || Infinity);
    const times = { validFrom: Number(map.validFrom), end, graceSeconds: Number(map.graceSeconds) };
    return mapStatus({ ...times, invalidated: false }, time);
  }
  return "ended";
}

/** Returns whether a version was posted or invalidated at a former contract after the move to `next`. */
async function changesSince(
  shards: MeshContracts["shards"],
  { addresses, move }: Place,
  { fleetId, subject, version }: Readonly<Record<"fleetId" | "subject" | "version", bigint>>,
  runner: ContractRunner,
): Promise<{ readonly isPosted: boolean; readonly isInvalidated: boolean }> {
  const moved = move?.blockNumber ?? 0;
  const { fleets } = contractsAt(addresses, runner);
  const [closing] = await fleets.queryFilter(fleets.filters.AdoptionClosed, moved, moved);
  const isLate = ({ blockNumber, index }: { readonly blockNumber: number; readonly index: number }): boolean =>
    blockNumber > moved || index > (closing?.index ?? Infinity);
  const newest = (await runner.provider?.getBlockNumber()) ?? moved;
  const ask = (from: number, to: number) =>
    Promise.all([
      shards.queryFilter(shards.filters.MapRotated(fleetId, subject), from, to),
      shards.queryFilter(shards.filters.MapInvalidated(fleetId, subject), from, to),
    ]);
  let [isPosted, isInvalidated] = [false, false];
  for await (const [posted, invalidated] of new BlockRanges(newest + 1).read(moved, newest, ask)) {
    isPosted ||= posted.some((log) => isLate(log) && log.args.terms.version === version);
    isInvalidated ||= invalidated.some((log) => isLate(log) && log.args.version === version);
  }
  return { isPosted, isInvalidated };
}
