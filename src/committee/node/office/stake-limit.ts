/** The highest stake that a validator pays without a further decision of its operator. */
import type { Provider } from "ethers";

import { contractsAt } from "../../../base/ledger/contracts.js";
import type { Places } from "../../../base/ledger/places.js";
import type { Projection } from "../../../base/ledger/projection.js";
import type { EntrySettings } from "./membership.js";

export interface StakeLimitOptions {
  readonly settings: Pick<EntrySettings, "stakeWei">;
  readonly places: Pick<Places, "first">;
  readonly projection: Pick<Projection, "genesis">;
  readonly provider: Provider;
}

/** Without a setting, it is the minimum stake of the contracts in the mesh file. A successor can only lower it. */
export async function stakeLimit({ settings, places, projection, provider }: StakeLimitOptions): Promise<bigint> {
  if (settings.stakeWei !== undefined) return BigInt(settings.stakeWei);
  const minimum = await contractsAt(places.first.addresses, provider).anchor.minimumStake();
  // That is the answer of one node, while all endpoints have agreed on the projection.
  const inOffice = projection.genesis?.parameters.minimumStake ?? 0n;
  return minimum < inOffice ? minimum : inOffice;
}
