/** Decides which grant the local mesh gives to its registrar without being asked. */
import { ZeroAddress } from "ethers";

import type { Grant } from "../ledger/projection.js";
import { isLasting } from "../base/statements/grant-term.js";
import { nameSpaceOfScope } from "../ca/core/names/name-grants.js";

export const BUDGET = { indexes: 1_000_000n, candidates: 2n } as const;

export interface GrantPlan {
  /** `withheld` means that a grant is due but is not given, because the operators have cancelled a grant. */
  readonly action: "none" | "give" | "withheld";
  /** Ids of the registrar's default grants with and without a date. Grants with other terms are left to the operators. */
  readonly dated: readonly bigint[];
  readonly lasting: bigint | undefined;
}

export interface LocalRegistrar {
  readonly address: string;
  readonly scopes: readonly string[];
  /** Whether this start created the registrar's key, in which case no cancelled grant can have been its own. */
  readonly isNew: boolean;
}

/**
 * Decides whether the registrar's default grant has to be given, or replaced by one that lasts as long as the root.
 * @param grants all grants of the mesh, in order
 * @param now chain time
 */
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
  const dated = usual.filter(({ expiry }) => !isLasting(expiry)).map(({ grantId }) => grantId);
  const lasting = usual.findLast(({ expiry }) => isLasting(expiry))?.grantId;
  const forDevices = own.filter((one) => !one.scopes.every(nameSpaceOfScope));
  // Avoid a second valid device grant: commands could no longer choose a grant by default.
  const isServed = forDevices.some(({ grantId, expiry }) => expiry >= now && !dated.includes(grantId));
  // A later grant with other terms replaces the default one, even after it has expired.
  const isUsual = usual.some((one) => one === forDevices.at(-1));
  const isDue = own.length === 0 || (isUsual && !isServed);
  // The ledger erases the registrar of a cancelled grant, so any cancelled grant may have been this registrar's. Its
  // key may have been stolen, so do not give it a new grant automatically.
  const isDoubted = !isNew && grants.some(({ registrar }) => registrar === ZeroAddress);
  if (!isDue) return { action: "none", dated, lasting };
  return { action: isDoubted ? "withheld" : "give", dated, lasting };
}
