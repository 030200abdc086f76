/** Asks the holders of one object in turn until one has a valid copy. */
import type { Holder } from "../core/shard-map.js";
import { GatherError, gather } from "../../committee/core/gather.js";
import { ShardError } from "../core/errors.js";

/** Time after which another holder is asked as well. */
export const PATIENCE_MILLISECONDS = 750;

/** Marker error for a holder that lacks the object. `reasonsOf` omits it. */
const MISSING = new ShardError("too-few-shards", "no holder has it");

/**
 * Returns the first valid copy that a holder has. `ask` requests and verifies one, and returns undefined or throws if
 * it is missing or invalid.
 * @throws GatherError
 */
export async function firstGood<T>(
  holders: readonly Holder[],
  signal: AbortSignal,
  ask: (holder: Holder) => Promise<T | undefined>,
): Promise<T> {
  const { parts } = await gather({
    members: holders,
    needed: 1,
    spare: 0,
    patienceMilliseconds: PATIENCE_MILLISECONDS,
    signal,
    async ask(holder) {
      const answer = await ask(holder);
      if (answer === undefined) throw MISSING;
      return answer;
    },
  });
  return (parts[0] as { part: T }).part;
}

/** Flattens nested `GatherError`s into the holders' individual errors. */
export function reasonsOf(error: unknown): readonly unknown[] {
  if (error instanceof GatherError) return error.failures.flatMap((failure) => reasonsOf(failure.error));
  return error === MISSING ? [] : [error];
}
