/**
 * Fetches the newest committee-signed snapshot for commands and the explorer. The group key that verifies the snapshot
 * is read from the JSON-RPC endpoints, which these programs trust.
 */
import { contractsAt } from "../../ledger/contracts.js";
import type { Endpoint } from "../../ledger/endpoint.js";
import { LedgerError } from "../../ledger/errors.js";
import type { Places } from "../../ledger/places.js";
import { type SnapshotFetch, fetchSnapshot } from "../../ledger/snapshot-client.js";
import type { Snapshot } from "../../ledger/snapshot.js";
import { LedgerSource } from "../../ledger/source.js";

/** A snapshot with the timestamp of its block. */
export type DatedSnapshot = Snapshot & { readonly time: number };

export interface SnapshotOptions extends Pick<SnapshotFetch, "servers" | "signal"> {
  readonly endpoint: Endpoint;
  readonly places: Places;
}

/** How long a fetch is cached. Commands read the state several times, and the explorer retries every second. */
const KEPT_MILLISECONDS = 30_000;
const fetched = new WeakMap<Endpoint, { readonly at: number; readonly snapshot: Promise<DatedSnapshot> }>();

/**
 * Returns the newest verified snapshot, which is cached briefly.
 * @throws SwarmkeepError `no-snapshot`; LedgerError, `reorganised` if the node has another block than the snapshot
 */
export function newestSnapshot(options: SnapshotOptions): Promise<DatedSnapshot> {
  const known = fetched.get(options.endpoint);
  if (known !== undefined && performance.now() - known.at < KEPT_MILLISECONDS) return known.snapshot;
  const snapshot = fetchFromSwarm(options);
  fetched.set(options.endpoint, { at: performance.now(), snapshot });
  return snapshot;
}

async function fetchFromSwarm({ endpoint, places, servers, signal }: SnapshotOptions): Promise<DatedSnapshot> {
  const { anchor } = contractsAt(places.current.addresses, endpoint.provider);
  const [meshId, { finalityBlocks }] = await Promise.all([anchor.meshId(), anchor.parameters()]);
  // This source is never closed, since that would also close the caller's endpoint.
  const source = new LedgerSource({ endpoints: [endpoint], ownNode: true, finalityBlocks: Number(finalityBlocks) });
  const first = places.first.addresses.anchor.toLowerCase();
  const scope = { chainId: endpoint.chainId, meshId, anchor: first, attestationLog: undefined };
  const { snapshot } = await fetchSnapshot({ source, places, scope, servers, signal });
  const { number, hash } = snapshot.block;
  const now = await source.block(number);
  if (now.hash === hash) return { ...snapshot, time: now.timestamp };
  const message = `the committee's snapshot has block ${number} as ${hash}, and ${endpoint.label} as ${now.hash}`;
  throw new LedgerError("reorganised", message, { number, before: hash, now: now.hash });
}
