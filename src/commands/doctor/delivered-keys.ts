/** Counts the secrets of devices that a thief of the registrar's folder and passphrase would get. */
import { join } from "node:path";

import { shellWord } from "../../base/statements/shell.js";
import { batchNames, openBatchFolder } from "../../fleet/batch-folder.js";
import { keptKeys } from "../../fleet/delivered-keys.js";
import { type Finding, advised, ok } from "./finding.js";

export async function checkDeliveredKeys(path: string): Promise<Finding[]> {
  let [all, preShared] = [0, 0];
  for (const name of await batchNames(join(path, "batches"))) {
    const keys = await keptKeys(await openBatchFolder(join(path, "batches", name)));
    all += keys.length;
    preShared += keys.filter(({ isPreShared }) => isPreShared).length;
  }
  if (all === 0) return [ok("device-keys", "the folder has no private keys of devices")];
  const finding = (count: number, kind: string, advice: string): Finding[] =>
    count === 0
      ? []
      : [advised("device-keys", `the folder has ${count} ${kind} ${count === 1 ? "key" : "keys"} of devices`, advice)];
  return [
    ...finding(
      all - preShared,
      "private",
      `Once the devices have enrolled, run \`swarmkeep fleet erase-keys --data ${shellWord(path)}\`.`,
    ),
    ...finding(
      preShared,
      "pre-shared",
      "Later validators need them. Read docs/devices/audit-and-clones.md before you erase them.",
    ),
  ];
}
