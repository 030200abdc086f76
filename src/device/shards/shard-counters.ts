/**
 * Persistent counters of used one-time keys and sealed messages, for each shard version. A counter is written before
 * its numbers are used. An unreadable file is an error, because restarting at zero could reuse a key.
 *
 * Counters belong to a device root. Those of a replaced root get a file of their own, and continue there if the device
 * returns to that root. So the versions of a false root can neither block nor reset the real counters.
 */
import { existsSync } from "node:fs";
import { readdir, rename } from "node:fs/promises";
import { dirname } from "node:path";

import { bytesToHex } from "@noble/hashes/utils.js";

import { BoundedMap } from "../../base/collections/bounded-map.js";
import { hmac } from "../../base/runtime/kdf.js";
import { TAG } from "../../base/statements/tags.js";
import * as v from "../../base/encoding/schema.js";
import { readIfPresent, syncFolder, writeAtomically } from "../../base/runtime/atomic-file.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { KeyedQueues } from "../../base/runtime/work-queue.js";
import { ShardError } from "../../shards/core/errors.js";
import { MAXIMUM_MESSAGES, type MessageBudget, budgetSpent } from "../../shards/keys/deterministic-aead.js";

/** Number of messages reserved at once; at most this many are skipped when a process exits. */
const RESERVED_MESSAGES = 1_024;
/** Number of versions whose counters are kept. Older versions are refused, since their counts are unknown. */
const KEPT_VERSIONS = 64;

const files = new KeyedQueues();

/** Returns a name for a root that does not reveal it. */
export function rootName(root: Uint8Array): string {
  return bytesToHex(hmac(root, TAG.rootName).subarray(0, 8));
}

function pathOfRoot(path: string, root: Uint8Array): string {
  return path.replace(/\.json$/, `-${rootName(root)}.json`);
}

/** Whether the device has ever replaced this root. */
export function hasCountersAside(path: string, root: Uint8Array): boolean {
  return existsSync(pathOfRoot(path, root));
}

/** Returns the names of all roots that the device with this folder has ever replaced. */
export async function rootsAside(folder: string): Promise<string[]> {
  return (await readdir(folder)).flatMap((name) => /^one-time-([0-9a-f]{16})\.json$/.exec(name)?.[1] ?? []);
}

/** Moves the counters at `path` to the file of their root, before that root is replaced. */
export function setCountersAside(path: string, root: Uint8Array): Promise<void> {
  const own = pathOfRoot(path, root);
  return files.run(path, async () => {
    if (existsSync(own)) return;
    if (!existsSync(path)) return writeAtomically(own, "{}\n");
    await rename(path, own);
    await syncFolder(dirname(path));
  });
}

/**
 * Reserves `count` numbers of a version in the file at `path`, which no other process writes. Returns the first.
 * @throws SwarmkeepError `device-folder-damaged`; ShardError `budget-spent`
 */
export function takeNumbers(path: string, root: Uint8Array, version: number, count: number): Promise<number> {
  const own = pathOfRoot(path, root);
  return files.run(path, () => takeNow(existsSync(own) ? own : path, version, count));
}

/** @throws SwarmkeepError `device-folder-damaged` */
export async function readCounts(path: string): Promise<Map<number, number>> {
  const content = await readIfPresent(path, 65_536);
  return content === undefined ? new Map() : parseCounts(path, content);
}

export function writeCounts(path: string, counts: Iterable<readonly [number, number]>): Promise<void> {
  return writeAtomically(path, `${JSON.stringify(Object.fromEntries(counts))}\n`);
}

async function takeNow(path: string, version: number, count: number): Promise<number> {
  const taken = await readCounts(path);
  const oldest = Math.min(...taken.keys());
  if (taken.size >= KEPT_VERSIONS && version < oldest) {
    const message = `version ${version} may be used up: this device has counters only from version ${oldest} on`;
    throw new ShardError("budget-spent", message, { version, oldest });
  }
  const first = taken.get(version) ?? 0;
  taken.set(version, first + count);
  const kept = [...taken].sort(([a], [b]) => a - b).slice(-KEPT_VERSIONS);
  await writeCounts(path, kept);
  return first;
}

const COUNTS = v.pipe(
  v.record(v.count),
  v.check((counts) => Object.keys(counts).every((version) => /^\d{1,15}$/.test(version)), "counts by version"),
);

function parseCounts(path: string, content: Uint8Array): Map<number, number> {
  const damaged: v.Refuse = (problem) =>
    new SwarmkeepError(`${path} has invalid content: ${problem}`, {
      kind: "environment",
      code: "device-folder-damaged",
      advice: "Ask the registrar for the next version of the shards, and remove the file when that is available.",
      details: { path },
    });
  const counts = v.readJson(COUNTS, content, damaged);
  return new Map(Object.entries(counts).map(([version, count]) => [Number(version), count]));
}

/** Returns a limit on sealed messages. @param reserve takes numbers of an epoch as `takeNumbers` does */
export function durableBudget(reserve: (epoch: number, count: number) => Promise<number>): MessageBudget {
  const left = new BoundedMap<number, number>(KEPT_VERSIONS);
  return {
    async take(epoch) {
      const spare = left.get(epoch) ?? 0;
      if (spare > 0) {
        left.set(epoch, spare - 1);
        return;
      }
      const first = await reserve(epoch, RESERVED_MESSAGES);
      if (first + RESERVED_MESSAGES > MAXIMUM_MESSAGES) throw budgetSpent(epoch, MAXIMUM_MESSAGES);
      left.set(epoch, RESERVED_MESSAGES - 1);
    },
  };
}
