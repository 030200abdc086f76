/** Brings the audit record up to date, and deletes what has passed its retention. */
import { MAXIMUM_CODE_LIFETIME } from "../../ca/core/enrolment-codes.js";
import type { Collection } from "./collection.js";
import { collectIssuances } from "./issuances.js";
import { collectListings, firstBlockOf } from "./listings.js";
import type { AuditFolder } from "./orders.js";
import { noteGrowth } from "./size.js";
import type { AuditSources, AuditedFleet } from "./sources.js";
import { AuditStore, type Progress } from "./store.js";

const DELETED_PER_TURN = 8_192;

/**
 * Collects each fleet once. A fleet that fails keeps its progress, and does not hold up the others.
 * @param only the one fleet to collect
 * @throws the first error: SwarmkeepError of `FleetRecord` and `AuditStore`, LedgerError; the signal's reason
 */
export async function collectAudit(
  folder: AuditFolder,
  sources: AuditSources,
  {
    signal = new AbortController().signal,
    only,
  }: { readonly signal?: AbortSignal; readonly only?: number | undefined } = {},
): Promise<void> {
  const withStore: Collection["withStore"] = (work) => AuditStore.use(folder, work, signal);
  const { retention, known } = await withStore((store) => ({ retention: store.retention, known: store.progress() }));
  // One wrong clock, that of this machine or that of the ledger, must not delete entries early.
  const cutoff = Math.min(sources.now(), sources.final.timestamp) - retention;
  for (const progress of known.filter((one) => !sources.fleets.some(({ fleetId }) => Number(fleetId) === one.fleet))) {
    // A node that lags may not know a new fleet yet.
    if (sources.final.number >= progress.block) await withStore((store) => store.end(progress, sources.now()));
  }
  const errors: unknown[] = [];
  for (const fleet of sources.fleets) {
    if (fleet.batches.length === 0 || (only !== undefined && only !== Number(fleet.fleetId))) continue;
    const record = sources.record(Number(fleet.fleetId));
    const collection = { sources, fleet, record, cutoff, signal, withStore };
    try {
      const progress = known.find((one) => one.fleet === Number(fleet.fleetId)) ?? (await begin(collection));
      // Certificates come first, since the other entries take their names from them.
      await collectListings(collection, await collectIssuances(collection, progress));
    } catch (error) {
      signal.throwIfAborted();
      errors.push(error);
    } finally {
      record.close();
    }
  }
  if (errors.length > 0) throw errors[0];
  // A gap or a code matters for as long as a certificate from it would be kept.
  const ordersBefore = cutoff - MAXIMUM_CODE_LIFETIME - longestLifetime(sources.fleets);
  while (await withStore((store) => store.forget(cutoff, ordersBefore, DELETED_PER_TURN))) signal.throwIfAborted();
  await withStore((store) => noteGrowth(folder, store));
}

const longestLifetime = (fleets: readonly AuditedFleet[]): number =>
  fleets.reduce((longest, { policy }) => Math.max(longest, Number(policy.maximumLifetime)), 0);

/** Starts a fleet at its registration, so that all that is missing since then counts as a gap. */
async function begin({ sources, fleet, withStore }: Collection): Promise<Progress> {
  const block = firstBlockOf(fleet);
  const time = (await sources.timeOf(block)) ?? 0;
  const progress = { fleet: Number(fleet.fleetId), certificates: time, swept: 0, block: block - 1, blockTime: time };
  await withStore((store) => store.advance(progress));
  return progress;
}
