/** Reads the audit record for an export. */
import type { AuditEntry, AuditFilter, AuditGap, StoredEntry } from "./entries.js";
import type { AuditFolder } from "./orders.js";
import { AuditStore, NO_DEVICE, collectedUntil } from "./store.js";

const PAGE_ENTRIES = 5_000;
/** A collection that is older is reported as a gap. Finality takes up to a quarter of an hour on public chains. */
const PENDING_SECONDS = 1_800;

/**
 * Returns the gaps that concern a filter, and the times that are not collected yet.
 * @param tolerated seconds for which a fleet's collection may lag
 */
export async function auditGaps(
  folder: AuditFolder,
  { fleet, since = 0, until = Infinity }: AuditFilter,
  now: number,
  tolerated = PENDING_SECONDS,
): Promise<AuditGap[]> {
  const { gaps, progress } = await AuditStore.use(folder, (store) => ({
    gaps: store.gaps(),
    progress: store.progress(),
  }));
  const pending = progress.flatMap((one): AuditGap | [] => {
    const time = collectedUntil(one);
    return time + tolerated <= now ? { type: "gap", time, until: now, fleet: one.fleet, reason: "pending" } : [];
  });
  return [...gaps, ...pending].filter(
    (gap) => (fleet ?? gap.fleet) === gap.fleet && gap.until >= since && gap.time < until,
  );
}

/** Yields entries by time, a page at a time. The database is free while the reader works. */
export async function* auditEntries(folder: AuditFolder, filter: AuditFilter = {}): AsyncGenerator<AuditEntry> {
  let last: StoredEntry | undefined;
  do {
    const after = last;
    const page = await AuditStore.use(folder, (store) => store.page(filter, after, PAGE_ENTRIES));
    for (const { id: _, ...entry } of page) yield entry.device === NO_DEVICE ? { ...entry, device: null } : entry;
    last = page[PAGE_ENTRIES - 1];
  } while (last !== undefined);
}
