/** The free space that a role needs, and its metrics; deploy/monitoring/alerts.yml has their alerts. */
import { statfs } from "node:fs/promises";
import { join } from "node:path";

import { gauge } from "./metric-text.js";

const MEGABYTE = 1 << 20;

/**
 * Returns the free bytes below which `doctor` and the alerts warn. A device writes only a few kilobytes, and its whole
 * file system may be smaller than any fixed limit.
 */
export function wantedBytes(role: string, { blocks, bsize }: { blocks: number; bsize: number }): number {
  return role === "device" ? Math.min(8 * MEGABYTE, Math.floor((blocks * bsize) / 10)) : 1_024 * MEGABYTE;
}

/** Returns a server's folders by their labels. Its ledger node, if it has one, may have a disk of its own. */
export function serverFolders(data: string): Record<string, string> {
  return { data, chain: join(data, "chain") };
}

/**
 * Returns the metrics of the file systems on which a role writes, in Prometheus' text format. It omits folders that cannot
 * be examined, and file systems that report no size.
 * @param folders paths by the label `folder`
 */
async function freeSpaceMetrics(role: string, folders: Readonly<Record<string, string>>): Promise<string> {
  const [free, wanted] = [new Map<string, number>(), new Map<string, number>()];
  for (const [folder, path] of Object.entries(folders)) {
    const space = await statfs(path).catch(() => undefined);
    if (space === undefined || space.blocks === 0) continue;
    const labels = `role="${role}",folder="${folder}"`;
    free.set(labels, space.bavail * space.bsize);
    wanted.set(labels, wantedBytes(role, space));
  }
  return (
    gauge("swarmkeep_disk_free_bytes", "Space that the role can still use on the disk of this folder", free) +
    gauge("swarmkeep_disk_wanted_bytes", "Free space below which the disk of this folder is low", wanted)
  );
}

/** Returns `metrics`, whose text also has the free space at each scrape. */
export function withFreeSpace<M extends { text(): Promise<string> }>(
  metrics: M,
  role: string,
  folders: Readonly<Record<string, string>>,
): M {
  return { ...metrics, text: async () => (await metrics.text()) + (await freeSpaceMetrics(role, folders)) };
}
