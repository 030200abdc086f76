/**
 * Lists requested deletions and changes that a user of a key may want to cancel. The delay before they take effect
 * protects a key only if they are noticed.
 */
import { type KeyAccess, inspectKey } from "./custody-keys.js";

export interface PendingRequest {
  readonly key: string;
  readonly request: "deletion" | "new custodians or policy";
  /** The earliest time at which the request takes effect at any custodian, in seconds since 1970. */
  readonly from: number;
  /** The `swarmkeep` arguments that cancel the request. */
  readonly cancel: string;
}

/** Requests the state of all keys in the folder. Omits custodians that cannot be reached. */
export async function pendingRequests(access: KeyAccess): Promise<PendingRequest[]> {
  const keys = await access.folder.all();
  const found = await Promise.all(
    keys.map(async ({ name: key, record }): Promise<PendingRequest[]> => {
      const reports = record === undefined ? [] : await inspectKey(access, record);
      const deletion = earliest(reports.map((report) => report.deletion));
      const change = earliest(reports.flatMap((report) => report.changes.map(({ due }) => due)));
      return [
        { key, request: "deletion" as const, from: deletion, cancel: `keys delete --cancel ${key}` },
        { key, request: "new custodians or policy" as const, from: change, cancel: `keys rotate --cancel ${key}` },
      ].filter(({ from }) => from !== 0);
    }),
  );
  return found.flat();
}

/**
 * Returns the earliest non-zero time, or 0 if there is none. The latest time would be unsafe: one dishonest custodian
 * could make the user believe that there is more time to cancel.
 */
function earliest(times: readonly number[]): number {
  const given = times.filter((time) => time !== 0);
  return given.length === 0 ? 0 : Math.min(...given);
}
