/** Opens ciphertexts of version 0.2.0, which ignored the top-level parameters when it encrypted a batch. */
import { isDeepStrictEqual } from "node:util";

import { describeFailure } from "./route.js";

/**
 * Performs an item of a batch, and repeats it as `own` if it is refused.
 * @param own the item without the top-level parameters
 */
export function withOwnParametersToo<Item, Result>(
  perform: (item: Item) => Promise<Result>,
  item: Item,
  own: Item | undefined,
): Promise<Result> {
  return perform(item).catch((error: unknown) => {
    if (own === undefined || isDeepStrictEqual(own, item) || describeFailure(error).status !== 400) throw error;
    return perform(own).catch(() => Promise.reject(error));
  });
}
