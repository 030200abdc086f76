/** Connects a starting validator to the ledger, or lets it start from its folder and connects it later. */
import type { MeshAddresses } from "../ledger/contracts.js";
import type { Endpoint } from "../ledger/endpoint.js";
import { Places } from "../ledger/places.js";
import { LedgerSource } from "../ledger/source.js";
import { pause, untilAborted } from "../base/runtime/clock.js";
import type { MeshFile } from "../base/runtime/mesh-file.js";
import type { HistoryMark } from "../committee/node/chain/history-mark.js";
import { type FollowOptions, type MeshSource, openFollowedMesh } from "../committee/node/chain/mesh-source.js";

/**
 * How long startup waits for the ledger before opening ports. A hung node would only fail after the request timeout.
 */
const PATIENCE_MS = 5_000;

export interface ReachingOptions extends FollowOptions {
  readonly mesh: MeshFile;
  readonly endpoint: Endpoint;
  readonly mark: HistoryMark;
  /** The addresses of the mesh's original contracts, if an earlier run stored them in the data folder. */
  readonly remembered: MeshAddresses | undefined;
  /** Opens the ports that need no knowledge of the mesh. They are closed when the ledger answers. */
  readonly meanwhile: () => Promise<{ close(): Promise<void> } | undefined>;
}

export interface ReachedMesh extends MeshSource {
  /** Present if the ledger has not answered yet. It resolves when `source` and `places` are complete. */
  readonly pending?: Promise<void>;
}

/**
 * Connects to the ledger. If it does not answer soon and the mesh's addresses are remembered, returns early with
 * `pending`.
 * @throws the errors of `openFollowedMesh`, with which `pending` rejects too
 */
export async function reachMesh(options: ReachingOptions): Promise<ReachedMesh> {
  const { mesh, endpoint, mark, remembered, signal } = options;
  const patience = new AbortController();
  const onWait = (error: unknown): void => {
    options.onWait?.(error);
    patience.abort();
  };
  const opening = untilAborted(openFollowedMesh(mesh, [endpoint], mark, { ...options, onWait }), signal);
  const prompt = await Promise.race([opening, pause(PATIENCE_MS, patience.signal)]).finally(() => patience.abort());
  if (prompt) return prompt;
  if (remembered === undefined) {
    const ports = await options.meanwhile();
    return opening.finally(() => ports?.close());
  }
  const source = new LedgerSource({ endpoints: [endpoint], ownNode: mesh.ownNode, finalityBlocks: 0 });
  const places = Places.of(remembered);
  const complete = (opened: MeshSource): void => {
    source.finalityBlocks = opened.source.finalityBlocks;
    for (const place of opened.places.all.slice(1)) places.add(place);
    places.next = opened.places.next;
  };
  const pending = opening.then(complete);
  // Suppress an unhandled rejection: the caller awaits `pending` only once the ports are open.
  pending.catch(() => undefined);
  return { source, places, pending };
}
