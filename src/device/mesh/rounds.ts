/**
 * Repeats a request to the members while too few answer correctly: with a newer committee list if there is one,
 * otherwise after a delay.
 */
import { retry } from "../../base/runtime/retry.js";
import { GatherError } from "../../committee/core/gather.js";
import type { IssuanceContext } from "../certificates/issuance.js";
import { Patience } from "./patience.js";
import { judgeFailures } from "./refusals.js";

export interface RoundsOptions {
  readonly attempts: number;
  readonly signal: AbortSignal | undefined;
}

/**
 * Calls `ask` until enough members have answered correctly.
 * @param ask one round; any error except a GatherError ends the loop
 * @throws SwarmkeepError of kind `refused` with the validators' reason, or `too-few-validators`; errors of `ask`; the
 *   signal's reason
 */
export function askInRounds<T>(
  { mesh, clock, random }: Pick<IssuanceContext, "mesh" | "clock" | "random">,
  { attempts, signal }: RoundsOptions,
  ask: () => Promise<T>,
): Promise<T> {
  const patience = new Patience(attempts, random);
  const delayAfter = async (error: unknown): Promise<number | undefined> => {
    if (!(error instanceof GatherError)) return undefined;
    const verdict = judgeFailures(error, mesh.quorum, 0);
    if (verdict.next === "give-up") throw verdict.error;
    return patience.after(error, await mesh.refresh([], signal));
  };
  // `patience` counts the rounds, and throws after the last one.
  return retry(ask, { attempts: Infinity, signal, clock, delayAfter });
}
