/** The highest stake that a validator pays without a further decision of its operator. */
import type { Provider } from "ethers";

import { contractsAt } from "../../../ledger/contracts.js";
import type { Places } from "../../../ledger/places.js";
import type { Projection } from "../../../ledger/projection.js";
import type { EntrySettings } from "./membership.js";

export interface StakeLimitOptions {
  readonly settings: Pick<EntrySettings, "stakeWei">;
  readonly places: Pick<Places, "first">;
  readonly projection: Pick<Projection, "genesis">;
  readonly provider: Provider;
}

/** Returns `stakeWei`, or by default the original contracts' minimum stake. A successor can only lower the default. */
export async function stakeLimit({ settings, places, projection, provider }: StakeLimitOptions): Promise<bigint> {
  if (settings.stakeWei !== undefined) return BigInt(settings.stakeWei);
  const minimum = await contractsAt(places.first.addresses, provider).anchor.minimumStake();
  // Cap `minimum`, which comes from a single node, by the projection's value, on which the endpoints have agreed.
  const inOffice = projection.genesis?.parameters.minimumStake ?? 0n;
  return minimum < inOffice ? minimum : inOffice;
}
