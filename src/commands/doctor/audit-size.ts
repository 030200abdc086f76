/** Compares the size that a registrar's audit record will reach with the free space. */
import { stat, statfs } from "node:fs/promises";
import { join } from "node:path";

import { durationText } from "../../base/statements/time.js";
import { openInventory } from "../../fleet/inventory/inventory.js";
import { finalAuditBytes, readGrowth } from "../../registrar/audit/size.js";
import { type Finding, ok, warning } from "./finding.js";

const sizeText = (bytes: number): string =>
  bytes < 1e9 ? `${Math.ceil(bytes / 1e6)} MB` : `${(bytes / 1e9).toFixed(1)} GB`;

/** A folder without an audit record gets no finding. @param spaceOf is replaced by tests */
export async function checkAuditSize(
  path: string,
  spaceOf: (folder: string) => Promise<{ bavail: number; blocks: number; bsize: number }> = statfs,
): Promise<Finding[]> {
  const folder = { file: (...names: string[]) => join(path, ...names) };
  const present = (await stat(folder.file("audit", "audit.sqlite")).catch(() => undefined))?.size;
  if (present === undefined) return [];
  const [growth, { bavail, blocks, bsize }] = [await readGrowth(folder), await spaceOf(folder.file("audit"))];
  const final = (await openInventory(path)).batches
    .filter(({ facts }) => facts.registered !== undefined)
    .reduce((sum, { facts }) => sum + finalAuditBytes(facts.count, facts.lifetimeSeconds, growth), 0);
  const size = `the audit record has ${sizeText(present)}, and reaches about ${sizeText(Math.max(final, present))} with a retention of ${durationText(growth.retention)}`;
  const lacking = final - present - bavail * bsize;
  // Some file systems report no size.
  if (lacking <= 0 || blocks === 0) return [ok("disk", size)];
  return [
    warning(
      "disk",
      `${size}, but only ${sizeText(bavail * bsize)} are free`,
      `Enlarge the disk by at least ${sizeText(lacking)}, or give \`swarmkeep fleet run\` a shorter --audit-retention. \`swarmkeep fleet audit\` exports the entries first.`,
    ),
  ];
}
