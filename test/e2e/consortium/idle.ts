/**
 * Founds a consortium of four sites with the preset, leaves it alone, and counts the bytes that each site's network
 * interface sends, with all headers. `runIsolated` starts it. Its arguments are the folder for idle.json, and the seconds.
 */
import { readFile, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";

import { pause } from "../../../src/base/runtime/clock.js";
import { foundConsortium } from "../campaign/consortium.js";
import { Recorder } from "../campaign/history.js";
import type { Site } from "../campaign/site.js";
import { eventually } from "../waiting.js";

/** The founding's last transactions and its first head pass in this time. */
const SETTLING_SECONDS = 45;

const [folder = "", seconds] = process.argv.slice(2);
const { sites } = await foundConsortium(tmpdir(), new Recorder(folder), { isPlain: true });

const allSign = (): Promise<unknown> =>
  Promise.all(
    sites.map((site) =>
      eventually(`site ${site.number} signs`, async () => (await site.health()).state === "signs" || undefined, 240),
    ),
  );

async function countsOf(site: Site): Promise<{ bytes: number; blocks: number }> {
  const interfaces = await readFile(`/proc/${site.node.pids()[0]}/net/dev`, "utf8");
  // Eight columns of received data come first.
  return { bytes: Number(/e0:(?:\s*\d+\b){8}\s+(\d+)/.exec(interfaces)?.[1]), blocks: await site.votedHeight() };
}

await allSign();
await pause(1_000 * SETTLING_SECONDS);
const [start, before] = [performance.now(), await Promise.all(sites.map(countsOf))];
await pause(1_000 * Number(seconds));
const [end, after] = [performance.now(), await Promise.all(sites.map(countsOf))];
await allSign();
const rates = after.map(({ bytes, blocks }, i) => ({
  bytesPerSecond: (1_000 * (bytes - Number(before[i]?.bytes))) / (end - start),
  blocks: blocks - Number(before[i]?.blocks),
}));
await writeFile(join(folder, "idle.json"), JSON.stringify(rates));
// The kernel ends all other processes of the namespace.
process.exit();
