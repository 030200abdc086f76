/** Validators whose accounts are running empty. */
import {
  type Funds,
  type RunningMesh,
  fundsOf,
  memberGas,
  postingInterval,
} from "../../../committee/client/running-costs.js";
import type { Balances } from "../../funds-reader.js";
import type { Labels } from "../../labels.js";
import { capital, membersNamed } from "../../wording.js";
import type { Finding } from "./view.js";

export interface LowFunds extends Pick<Funds, "daysLeft" | "warning"> {
  readonly account: string;
  /** 0 for a validator without a seat. */
  readonly seat: number;
}

/**
 * Returns the validators with low balances, the emptiest first.
 * @param postedEvery seconds between heads on the ledger; 0 if it has none
 */
export function lowFundsOf(
  { gasPrice, byAccount }: Balances,
  mesh: RunningMesh,
  committee: readonly string[],
  postedEvery: number,
): LowFunds[] {
  const interval = Math.round(postedEvery / Number(mesh.parameters.headSeconds));
  const gas = memberGas(mesh, interval > 1 && interval === postingInterval(mesh, "auto") ? "auto" : interval);
  return [...byAccount]
    .map(([account, balance]) => ({
      account,
      seat: committee.indexOf(account) + 1,
      ...fundsOf(balance, gasPrice, gas),
    }))
    .filter(({ warning }) => warning !== undefined)
    .toSorted((a, b) => (a.balance < b.balance ? -1 : 1));
}

export function fundsFinding(low: readonly LowFunds[], labels: Labels): Finding | undefined {
  const [first, ...others] = low;
  if (first === undefined) return undefined;
  const more = others.length === 0 ? "" : ` ${others.length} more ${others.length === 1 ? "is" : "are"} low on funds.`;
  return {
    level: "warning",
    title: "Funds",
    detail: `${capital(membersNamed([first], labels))} ${first.warning}.${more}`,
    brief: "low funds",
    path: `/validators/${first.account}`,
    remedy: "Send ether to these accounts: a validator that cannot pay misses the next handover, and is slashed.",
  };
}
