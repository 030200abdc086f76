/** Distributes a key's shares among custodians by trust score, and saves the inputs for `keys explain`. */
import { bytesToHex } from "@noble/hashes/utils.js";

import { type Custodian, type KeyPlan, shareCount } from "../core/plan.js";
import { type WeightInputs, weighCustodians } from "../core/weights.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import type { CustodianClient } from "./custodian-client.js";
import type { KeyFolder } from "./key-folder.js";
import type { ReputationStore } from "./reputation-store.js";

type Sharing = Pick<KeyPlan, "custodians" | "threshold">;

/**
 * Returns the saved inputs that reproduce a plan's share counts, or undefined if the counts were not derived from
 * trust.
 */
export async function weighingOf(folder: KeyFolder, name: string, plan: Sharing): Promise<WeightInputs | undefined> {
  // Compare by position, not by pin: a standby custodian inherits the position and share count of the one that it
  // replaces.
  const numbers = plan.custodians.map(({ shares }) => shares).join();
  return (await folder.readWeighings(name)).findLast(
    (inputs) =>
      inputs.threshold === plan.threshold &&
      weighCustodians(inputs)
        .map(({ shares }) => shares)
        .join() === numbers,
  );
}

export interface Weighing extends Sharing {
  readonly shares: number;
  /**
   * Plans already started or requested. If one has the same custodians, its share counts are reused even if trust has
   * changed.
   */
  readonly begun?: readonly KeyPlan[];
  /** The plan in force, whose inputs are kept as well. */
  readonly before?: KeyPlan;
}

/**
 * Assigns each custodian its share count, and saves the inputs before returning. @throws SwarmkeepError
 * `custody-weights`
 */
export async function weighed(
  access: { readonly folder: KeyFolder; readonly custodians: CustodianClient },
  name: string,
  weighing: Weighing,
): Promise<readonly Custodian[]> {
  const { folder } = access;
  const { shares, threshold, custodians, begun = [], before } = weighing;
  const pinsOf = (all: readonly Custodian[]): string => all.map(({ pin }) => bytesToHex(pin)).join();
  const withNumbers = (of: readonly { readonly shares: number }[]): Custodian[] =>
    custodians.map((one, i) => ({ ...one, shares: of[i]?.shares ?? 1 }));
  for (const plan of begun) {
    const isSame = pinsOf(plan.custodians) === pinsOf(custodians) && plan.threshold === threshold;
    // Requested plans are reported by custodians, which could invent share counts. Accept only counts that saved inputs
    // reproduce.
    const stored = isSame && shareCount(plan) === shares ? await weighingOf(folder, name, plan) : undefined;
    if (stored?.custodians.map(({ pin }) => pin).join() === pinsOf(custodians)) return withNumbers(plan.custodians);
  }
  const { candidates = [] } = (await folder.readChoice(name)) ?? {};
  const inputs: WeightInputs = {
    shares,
    threshold,
    custodians: custodians.map(({ pin: key, endpoint }) => {
      const pin = bytesToHex(key);
      return { pin, endpoint, operator: candidates.find((one) => one.pin === pin)?.operator };
    }),
    trust: await (access.custodians.trust as ReputationStore).inputs(),
  };
  const weights = weighCustodians(inputs);
  const inForce = before && (await weighingOf(folder, name, before));
  await folder.writeWeighings(name, [...(inForce ? [inForce] : []), inputs]);
  return withNumbers(weights);
}

/**
 * Checks that no custodian has an explicit number of shares, which would conflict with distributing them by trust.
 * @throws SwarmkeepError `which-shares` if any custodian was given an explicit share count
 */
export function expectUnweighted(custodians: readonly Custodian[]): void {
  const weighted = custodians.find(({ shares }) => shares !== 1);
  if (weighted === undefined) return;
  throw new SwarmkeepError(
    `the shares are to be divided by trust, but ${weighted.endpoint} has an explicit number of shares`,
    {
      kind: "usage",
      code: "which-shares",
      advice: "Leave out either --shares or the numbers after the custodians.",
    },
  );
}
