/** Decides which grant the local mesh gives to its registrar without being asked. */
import { ZeroAddress } from "ethers";

import type { Grant } from "../ledger/projection.js";
import { DEADLINES, renewalSeconds } from "../base/statements/deadlines.js";
import { nameSpaceOfScope } from "../ca/core/names/name-grants.js";

export const BUDGET = { indexes: 1_000_000n, candidates: 2n } as const;

/** Time before its end at which a grant is given again. */
export const GRANT_RENEWAL_SECONDS = renewalSeconds(DEADLINES.grant);

export interface GrantPlan {
  /** `withheld` means that a grant is due but is not given, because the operators have cancelled a grant. */
  readonly action: "none" | "give" | "withheld";
  /** Ids of the registrar's expired and valid default grants. Grants with other terms are left to the operators. */
  readonly expired: readonly bigint[];
  readonly valid: bigint | undefined;
}

export interface LocalRegistrar {
  readonly address: string;
  readonly scopes: readonly string[];
  /** Whether this start created the registrar's key, in which case no cancelled grant can have been its own. */
  readonly isNew: boolean;
}

/**
 * Decides whether the registrar's default grant has to be given or renewed.
 * @param grants all grants of the mesh, in order
 * @param now chain time
 * @param ahead a default grant that expires within this many seconds is treated as expired
 */
export function planGrant(
  grants: readonly Grant[],
  { address, scopes, isNew }: LocalRegistrar,
  now: number,
  ahead = 0,
): GrantPlan {
  const own = grants.filter(({ registrar }) => registrar.toLowerCase() === address.toLowerCase());
  const usual = own.filter(
    (one) =>
      one.indexes === BUDGET.indexes &&
      one.candidates === BUDGET.candidates &&
      [...one.scopes].toSorted().join() === scopes.toSorted().join(),
  );
  const expired = usual.filter(({ expiry }) => expiry < now + ahead).map(({ grantId }) => grantId);
  const valid = usual.findLast(({ expiry }) => expiry >= now + ahead)?.grantId;
  const forDevices = own.filter((one) => !one.scopes.every(nameSpaceOfScope));
  // Avoid a second valid device grant: commands could no longer choose a grant by default.
  const isServed = forDevices.some(({ grantId, expiry }) => expiry >= now && !expired.includes(grantId));
  // A later grant with other terms replaces the default one, even after it has expired.
  const isUsual = usual.some((one) => one === forDevices.at(-1));
  const isDue = own.length === 0 || (isUsual && !isServed);
  // The ledger erases the registrar of a cancelled grant, so any cancelled grant may have been this registrar's. Its
  // key may have been stolen, so do not give it a new grant automatically.
  const isDoubted = !isNew && grants.some(({ registrar }) => registrar === ZeroAddress);
  if (!isDue) return { action: "none", expired, valid };
  return { action: isDoubted ? "withheld" : "give", expired, valid };
}
