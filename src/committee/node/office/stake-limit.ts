/** The highest stake that a validator pays without a further decision of its operator. */
import type { Provider } from "ethers";

import { contractsAt } from "../../../base/ledger/contracts.js";
import type { Places } from "../../../base/ledger/places.js";
import type { Projection } from "../../../base/ledger/projection.js";
import type { EntrySettings } from "./membership.js";

/** The registry's number for a member that has not staked; the later states have higher ones. */
const ADMITTED = 1n;

export interface StakeLimitOptions {
  readonly settings: Pick<EntrySettings, "stakeWei">;
  readonly account: string;
  readonly places: Pick<Places, "all" | "first">;
  readonly projection: Pick<Projection, "genesis">;
  readonly provider: Provider;
}

/**
 * Without a setting, it is the minimum stake that the operator has accepted: that of the newest contracts at which the
 * validator has registered, or else of those in its mesh file. A successor cannot raise it, even once it is in office.
 */
export async function stakeLimit({
  settings,
  account,
  places,
  projection,
  provider,
}: StakeLimitOptions): Promise<bigint> {
  if (settings.stakeWei !== undefined) return BigInt(settings.stakeWei);
  let accepted = places.first;
  for (const place of places.all.slice(1)) {
    if ((await contractsAt(place.addresses, provider).registry.validator(account)).state > ADMITTED) accepted = place;
  }
  const minimum = await contractsAt(accepted.addresses, provider).anchor.minimumStake();
  // Those are the answers of one node, while all endpoints have agreed on the projection.
  const inOffice = projection.genesis?.parameters.minimumStake ?? 0n;
  return minimum < inOffice ? minimum : inOffice;
}
