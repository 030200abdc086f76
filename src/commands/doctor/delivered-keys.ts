/** Counts the secrets of devices that a thief of the registrar's folder and passphrase would get. */
import { join } from "node:path";

import { shellWord } from "../../base/statements/shell.js";
import { batchNames, openBatchFolder } from "../../fleet/batch-folder.js";
import { isWithheld } from "../../fleet/channel-keys/keyed-batch.js";
import { keptKeys } from "../../fleet/delivered-keys.js";
import { type Finding, limit, ok, warning } from "./finding.js";

const has = (count: number, kind: string): string =>
  `the folder has ${count} ${kind} ${count === 1 ? "key" : "keys"} of devices`;

export async function checkDeliveredKeys(path: string): Promise<Finding[]> {
  const erase = (options = ""): string => `\`swarmkeep fleet erase-keys${options} --data ${shellWord(path)}\``;
  const findings: Finding[] = [];
  let [generated, needed] = [0, 0];
  for (const name of await batchNames(join(path, "batches"))) {
    const batch = await openBatchFolder(join(path, "batches", name));
    const keys = await keptKeys(batch);
    const preShared = keys.filter(({ isPreShared }) => isPreShared).length;
    generated += keys.length - preShared;
    if (preShared === 0 || !(await isWithheld(batch))) needed += preShared;
    else {
      const remedy = `Run ${erase(` --batch ${name} --include-pre-shared --include-unenrolled`)}.`;
      findings.push(warning("device-keys", `${has(preShared, "pre-shared")} of the withheld batch ${name}`, remedy));
    }
  }
  if (generated > 0) {
    const remedy = `Run ${erase()}. It keeps those of devices that have not enrolled, and names the option for them.`;
    findings.push(warning("device-keys", has(generated, "private"), remedy));
  }
  if (needed > 0) {
    const reason = "Later validators and gateways need them, so that cannot be changed while these devices may enrol";
    findings.push(limit("device-keys", `${has(needed, "pre-shared")}. ${reason}`));
  }
  return findings.length > 0 ? findings : [ok("device-keys", "the folder has no private keys of devices")];
}
