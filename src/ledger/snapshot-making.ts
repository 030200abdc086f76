/** Turns a projection into a snapshot, and back. */
import { keepOnly, refill } from "../base/collections/maps.js";
import { fromHex0x } from "../base/encoding/hex.js";
import { Pace } from "../base/runtime/pace.js";
import { freshnessSeconds } from "../base/statements/mesh-times.js";
import { blockTime } from "./block-time.js";
import { dealingBytes, shapeOf } from "./dealing.js";
import { gridBlocks, horizonAt } from "./horizon.js";
import type { Places } from "./places.js";
import type { Projection, SavedProjection } from "./projection.js";
import { type EncodedSnapshot, type Snapshot, type SnapshotScope, encodeSnapshot } from "./snapshot.js";
import type { LedgerSource } from "./source.js";
import { decodeLedgerState, ledgerStatePieces } from "./state-codec.js";
import type { VerifiedHeader } from "./state-proof.js";

export interface SnapshotSources {
  readonly projection: Projection;
  readonly source: LedgerSource;
  readonly places: Places;
  readonly scope: SnapshotScope;
}

/**
 * Completes a snapshot by fetching missing block timestamps and dealings. Safe to retry.
 * @throws LedgerError; the signal's reason
 */
export type SnapshotCompletion = (signal?: AbortSignal) => Promise<EncodedSnapshot>;

/**
 * Prunes the projection, which has to stay at the end of `block` until this resolves, and captures its state. Later
 * events do not change the result of the returned function.
 * @returns undefined before the genesis
 * @throws LedgerError
 */
export async function beginSnapshot(
  { projection, source, places, scope }: SnapshotSources,
  block: Pick<VerifiedHeader, "number" | "hash" | "timestamp">,
): Promise<SnapshotCompletion | undefined> {
  const { genesis } = projection;
  if (genesis === undefined) return undefined;
  const timeOf = (number: number): Promise<number> => blockTime(projection, source, number);
  const takeovers = (): number[] => projection.takeovers.map(({ blockNumber }) => blockNumber);
  const inputs = {
    genesisBlock: genesis.blockNumber,
    headSeconds: Number(genesis.parameters.headSeconds),
    headLifetimeSeconds: Number(genesis.parameters.headLifetimeSeconds),
    freshnessSeconds: freshnessSeconds(genesis.parameters),
    movedIn: projection.movedIn,
    takeovers: takeovers(),
  };
  projection.times.set(block.number, block.timestamp);
  const horizon = await horizonAt(block, inputs, timeOf);
  const pace = new Pace("urgent");
  projection.prune(horizon);
  await pace.step();
  const state = Buffer.concat(await pace.collect(ledgerStatePieces(projection.save())));
  const blocks = new Set([
    genesis.blockNumber,
    projection.successorNamedIn ?? genesis.blockNumber,
    ...takeovers(),
    ...gridBlocks(horizon, genesis.blockNumber, block.number),
    ...projection.bitmap.changedIn(),
  ]);
  const dealt = [...projection.ceremonies.values()].flatMap(([started, ...events]) =>
    events.flatMap((event) =>
      event.name === "Dealt" && started?.name === "CeremonyStarted" ? [{ event, shape: shapeOf(started) }] : [],
    ),
  );
  keepOnly(projection.times, blocks);
  keepOnly(projection.dealings, new Set(dealt.map(({ event }) => event.transactionHash)));
  const mesh = { meshId: fromHex0x(scope.meshId), places };
  return async (signal) => {
    const [times, dealings] = [new Map<number, number>(), new Map<string, Uint8Array>()];
    for (const number of blocks) {
      signal?.throwIfAborted();
      times.set(number, await timeOf(number));
      await pace.step();
    }
    for (const { event, shape } of dealt) {
      signal?.throwIfAborted();
      dealings.set(event.transactionHash, await dealingBytes(projection.dealings, source, mesh, event, shape));
    }
    return encodeSnapshot({ scope, block, state, times, dealings });
  };
}

/**
 * Replaces the state of a projection.
 * @throws Refusal `malformed`; RangeError if the snapshot has no state for a feature that the projection has registered
 */
export function restoreSnapshot(projection: Projection, { state, times, dealings }: Snapshot): void {
  projection.restore(decodeLedgerState(state) as SavedProjection);
  refill(projection.times, times);
  refill(projection.dealings, dealings);
}

/** Returns the number of moves in a snapshot, which contains one validator registry per contract set. */
export function movesIn({ state }: Snapshot): number {
  return (decodeLedgerState(state) as SavedProjection).registries.values().length - 1;
}
