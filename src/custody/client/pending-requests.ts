/** Lists requests that a user of a key may want to cancel. The delay before they take effect protects a key only if they are noticed. */
import { type KeyAccess, inspectKey } from "./custody-keys.js";

export interface PendingRequest {
  readonly key: string;
  readonly request: "deletion" | "new custodians or policy";
  /** When it can take effect at the first custodian, in seconds since 1970. */
  readonly from: number;
  /** Arguments of `swarmkeep` that cancel it. */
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

/** Returns the earliest time, since a single custodian could postpone the latest one; 0 if all are 0. */
function earliest(times: readonly number[]): number {
  const given = times.filter((time) => time !== 0);
  return given.length === 0 ? 0 : Math.min(...given);
}
