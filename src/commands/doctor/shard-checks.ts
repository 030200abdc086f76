/** Checks that the ledger has the shards that a registrar's folder has chosen, and names keys that outlast their date. */
import { existsSync } from "node:fs";
import { join } from "node:path";

import type { MeshLedger } from "../../committee/client/ledger.js";
import { readOwnOrder } from "../../shards/client/registrar/joint/order.js";
import { shardDifferences } from "../../shards/client/registrar/own-shards.js";
import { fleetsIn } from "../../shards/client/registrar/shard-retention.js";
import { keepsUnchosen } from "../../shards/client/registrar/unchosen-ends.js";
import { type Finding, failure, ok } from "./finding.js";

/** Reports warnings, since devices keep their certificates. @param path of the registrar's folder */
export async function checkShards(ledger: MeshLedger, account: string, path: string): Promise<Finding[]> {
  const folder = join(path, "shards");
  const differences = await shardDifferences(ledger, account, folder);
  const findings = differences.map((one): Finding => ({ ...failure("shards", one), level: "warning" }));
  for (const fleetId of existsSync(folder) ? await fleetsIn(folder) : []) {
    if (!(await keepsUnchosen(folder, fleetId))) continue;
    const kept = `the keys to earlier sealed data of fleet ${fleetId} are kept, since nobody is known to have chosen their retention`;
    const isJoint = (await readOwnOrder(folder, fleetId)) !== undefined;
    const choice = `; to erase them at their dates, run \`swarmkeep shards generate --fleet ${fleetId} --retain 90d\``;
    findings.push(ok("shards", kept + (isJoint ? "" : choice)));
  }
  return findings;
}
