/**
 * Finds keys that wait for a repair. A repair can be blocked, for example by a thief of the client, and the owner then
 * has to act before further custodians fail.
 */
import { shareCount } from "../core/plan.js";
import type { KeyRecord } from "../core/record.js";
import { type CustodianReport, type KeyAccess, inspectKey, isCustomerOf } from "./custody-keys.js";

export interface FailedCustodians {
  readonly key: string;
  /** Endpoints of the custodians that do not answer, or lack the shares of the newest version. */
  readonly custodians: readonly string[];
  /** Shares that remain above the threshold; negative if the key cannot be used. */
  readonly spareShares: number;
}

/** Checks the keys with a mandate of which this client is the customer. */
export async function failedCustodians(access: KeyAccess): Promise<FailedCustodians[]> {
  const failedIn = async (record: KeyRecord): Promise<CustodianReport[]> =>
    (await inspectKey(access, record)).filter(({ state }) => state !== "current");
  const found = await Promise.all(
    (await access.folder.all()).map(async ({ name: key, record: known }): Promise<FailedCustodians[]> => {
      if (known?.plan.mandate === undefined || !isCustomerOf(access, known)) return [];
      const before = await failedIn(known);
      const next = before.length === 0 ? undefined : (await access.custodians.successor(known))?.record;
      const failed = next === undefined ? before : await failedIn(next);
      if (failed.length === 0) return [];
      const { plan } = next ?? known;
      const spareShares = shareCount(plan) - shareCount({ custodians: failed }) - plan.threshold;
      return [{ key, custodians: failed.map(({ endpoint }) => endpoint), spareShares }];
    }),
  );
  return found.flat();
}
