/** Requests of a device to the holders of its shards. */
import type { Holder } from "../../shards/core/shard-map.js";
import { MAXIMUM_IDS } from "../../shards/core/messages.js";
import type { FetchShard } from "../../shards/keys/reconstruct.js";

/** Requests objects by id from one holder; the answer has them in the same order, null for missing ones. */
export type RequestShards = (holder: Holder, ids: readonly Uint8Array[]) => Promise<readonly (Uint8Array | null)[]>;

interface Group {
  readonly ids: Uint8Array[];
  readonly answer: Promise<readonly (Uint8Array | null)[]>;
}

/** Combines all ids for one holder within a turn of the event loop into one request. */
export function combinedFetch(request: RequestShards): FetchShard {
  const open = new Map<Holder, Group>();
  return async (holder, id) => {
    let group = open.get(holder);
    if (group === undefined || group.ids.length === MAXIMUM_IDS) {
      const ids: Uint8Array[] = [];
      const answer = Promise.resolve().then(() => {
        if (open.get(holder)?.ids === ids) open.delete(holder);
        return request(holder, ids);
      });
      group = { ids, answer };
      open.set(holder, group);
    }
    const place = group.ids.push(id) - 1;
    return (await group.answer)[place] ?? undefined;
  };
}
