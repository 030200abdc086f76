/** Checks that the ledger has the shards that a registrar's folder has chosen. */
import { join } from "node:path";

import type { MeshLedger } from "../../committee/client/ledger.js";
import { shardDifferences } from "../../shards/client/registrar/own-shards.js";
import { type Finding, failure } from "./finding.js";

/** Reports warnings, since devices keep their certificates. @param path of the registrar's folder */
export async function checkShards(ledger: MeshLedger, account: string, path: string): Promise<Finding[]> {
  const differences = await shardDifferences(ledger, account, join(path, "shards"));
  return differences.map((one) => ({ ...failure("shards", one), level: "warning" }));
}
