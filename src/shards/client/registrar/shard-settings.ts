/** Settings of a fleet's next version: those of the version in force, except where the registrar gives others. */
import { DEFAULT_ONE_TIME_KEYS } from "../../keys/one-time-keys.js";
import { SCHEME } from "../../keys/splitting.js";
import { KEY_TYPE } from "../../../base/statements/cose.js";
import type { Run, ShardOrder } from "./shard-folder.js";

/** Settings of a fleet's first version. */
export const FIRST_ORDER: Omit<ShardOrder, "fleetId"> = {
  scheme: SCHEME.shamir,
  threshold: 3,
  shards: 5,
  replicas: 3,
  oneTimeKeys: DEFAULT_ONE_TIME_KEYS,
  oneTimeType: KEY_TYPE.ed25519,
  validSeconds: 86_400,
  graceSeconds: 3_600,
};

export type OrderChanges = Pick<ShardOrder, "fleetId"> & Partial<ShardOrder>;

/** Returns the settings with which a version was created. */
export function orderOfRun(run: Run): ShardOrder {
  const { fleetId, scheme, threshold, shards, replicas, oneTimeKeys, oneTimeType, validSeconds, graceSeconds } = run;
  const times = {
    validSeconds,
    graceSeconds,
    ...(run.retainSeconds !== undefined && { retainSeconds: run.retainSeconds }),
  };
  return { fleetId, scheme, threshold, shards, replicas, oneTimeKeys, oneTimeType, ...times };
}

/** @param inForce undefined before the first version */
export function nextOrder(inForce: ShardOrder | undefined, changes: OrderChanges): ShardOrder {
  const before = inForce ?? FIRST_ORDER;
  const order = { ...before, ...changes };
  if (changes.threshold !== undefined) return order;
  if (order.scheme === SCHEME.segments) return { ...order, threshold: order.shards };
  // The threshold of segments is their number, not a choice to keep.
  return before.scheme === SCHEME.segments ? { ...order, threshold: FIRST_ORDER.threshold } : order;
}
