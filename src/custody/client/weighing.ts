/** Gives custodians their numbers of shares by the client's trust in them, and keeps the inputs for `keys explain`. */
import { bytesToHex } from "@noble/hashes/utils.js";

import { type Custodian, type KeyPlan, shareCount } from "../core/plan.js";
import { type WeightInputs, weighCustodians } from "../core/weights.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import type { CustodianClient } from "./custodian-client.js";
import type { KeyFolder } from "./key-folder.js";
import type { TrustBook } from "./trust-book.js";

type Sharing = Pick<KeyPlan, "custodians" | "threshold">;

/** The stored inputs that give the shares of a plan; undefined if its numbers were not derived from trust. */
export async function weighingOf(folder: KeyFolder, name: string, plan: Sharing): Promise<WeightInputs | undefined> {
  // By place, since custodians on standby take over places with their numbers of shares.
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
  /** Plans that are begun or requested. One with the same custodians keeps its numbers, although trust has changed since. */
  readonly begun?: readonly KeyPlan[];
  /** The plan in force, whose inputs are kept as well. */
  readonly before?: KeyPlan;
}

/** The custodians with their numbers of shares, once the inputs are on disk. @throws SwarmkeepError `custody-weights` */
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
    // Custodians report requests, and could invent numbers.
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
    trust: await (access.custodians.trust as TrustBook).inputs(),
  };
  const weights = weighCustodians(inputs);
  const inForce = before && (await weighingOf(folder, name, before));
  await folder.writeWeighings(name, [...(inForce ? [inForce] : []), inputs]);
  return withNumbers(weights);
}

/** @throws SwarmkeepError `which-shares` if a custodian has a number of its own */
export function expectUnweighted(custodians: readonly Custodian[]): void {
  const weighted = custodians.find(({ shares }) => shares !== 1);
  if (weighted === undefined) return;
  throw new SwarmkeepError(`the shares are to be divided by trust, but ${weighted.endpoint} has a number of its own`, {
    kind: "usage",
    code: "which-shares",
    advice: "Leave out either --shares or the numbers after the custodians.",
  });
}
