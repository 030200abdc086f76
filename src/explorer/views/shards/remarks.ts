/** Marks the fields of a shard map on the ledger that its version does not use, or uses for something else. */
import type { Args, Remarks } from "../../json.js";
import type { ViewContext } from "../../view.js";
import { hasJointSettings } from "../../words.js";
import { versionLine } from "./schedule.js";
import { versionNow } from "./table.js";

const UNUSED = "not used by joint shards";

/** @param signers who generates a key, such as "any 3 of the 4 members" */
function ofJoint(signers = "a quorum"): Remarks {
  return {
    scheme: UNUSED,
    threshold: `${UNUSED}: a key needs ${signers} of the committee`,
    shards: `${UNUSED}: each member of the committee generates one`,
    replicas: `${UNUSED}, which are not stored`,
  };
}

/** Returns the remarks on the arguments of a call or an event of `ShardMap`; undefined if they need none. */
export function remarksOnArguments(contract: string | null, args: Args): Remarks | undefined {
  if (contract !== "shards" || !hasJointSettings(args)) return undefined;
  return { ...ofJoint(), holders: "the settings of joint shards, which have no holders" };
}

/** Returns the remarks on a result of `mapOf`; undefined if it needs none. */
export function remarksOnMap(
  { database, now }: Pick<ViewContext, "database" | "now">,
  fleetId: number,
  subject: string,
  version: number,
): Remarks | undefined {
  const row = versionNow(database, fleetId, subject, version);
  if (row === undefined) return undefined;
  const { joint, threshold, shards, status } = versionLine(database, row, now());
  const overruled = "not used since the version was invalidated";
  const remarks = {
    ...(joint && ofJoint(shards === 0 ? undefined : `any ${threshold} of the ${shards} members`)),
    ...(joint && { holdersHash: "of the settings of joint shards, which have no holders" }),
    ...(status === "invalidated" && { validUntil: overruled, graceSeconds: overruled }),
  };
  return Object.keys(remarks).length === 0 ? undefined : remarks;
}
