/** Decides which grant a start of the local mesh gives to its registrar without being asked. */
import { ZeroAddress } from "ethers";

import type { Grant } from "../base/ledger/projection.js";
import { nameSpaceOfScope } from "../ca/core/names/name-grants.js";

export const BUDGET = { indexes: 1_000_000n, candidates: 2n } as const;

export interface GrantPlan {
  /** `withheld`: one is due, but the operators have cancelled a grant. */
  readonly action: "none" | "give" | "withheld";
  /** Both fields count only the registrar's grants with the default terms. The operators decided all others. */
  readonly expired: readonly bigint[];
  readonly valid: bigint | undefined;
}

export interface LocalRegistrar {
  readonly address: string;
  readonly scopes: readonly string[];
  /** Its key was created by this start, so that no cancellation can have meant it. */
  readonly isNew: boolean;
}

/** @param grants all of the mesh, in their order @param now time of the chain */
export function planGrant(
  grants: readonly Grant[],
  { address, scopes, isNew }: LocalRegistrar,
  now: number,
): GrantPlan {
  const own = grants.filter(({ registrar }) => registrar.toLowerCase() === address.toLowerCase());
  const usual = own.filter(
    (one) =>
      one.indexes === BUDGET.indexes &&
      one.candidates === BUDGET.candidates &&
      [...one.scopes].toSorted().join() === scopes.toSorted().join(),
  );
  const expired = usual.filter(({ expiry }) => expiry < now).map(({ grantId }) => grantId);
  const valid = usual.findLast(({ expiry }) => expiry >= now)?.grantId;
  const forDevices = own.filter((one) => !one.scopes.every(nameSpaceOfScope));
  // Beside a second valid grant for devices, commands would have no default one.
  const isServed = forDevices.some(({ expiry }) => expiry >= now);
  // A later grant with other terms replaces the default one, even after it has expired.
  const isUsual = usual.some((one) => one === forDevices.at(-1));
  const isDue = own.length === 0 || (isUsual && !isServed);
  // A cancelled grant no longer names its registrar, whose key may have been stolen.
  const isDoubted = !isNew && grants.some(({ registrar }) => registrar === ZeroAddress);
  if (!isDue) return { action: "none", expired, valid };
  return { action: isDoubted ? "withheld" : "give", expired, valid };
}
