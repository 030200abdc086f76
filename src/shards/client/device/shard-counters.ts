/**
 * Counters for a version of the device's shards, stored before use: one-time keys that were used, and messages that may
 * be sealed. An unreadable counter is an error and never restarts at zero, since a key could then be used twice.
 */
import { readIfPresent, writeAtomically } from "../../../base/runtime/atomic-file.js";
import { SwarmkeepError } from "../../../base/runtime/errors.js";
import { KeyedQueues } from "../../../base/runtime/work-queue.js";
import { isJsonObject } from "../../../base/statements/json.js";
import { MAXIMUM_MESSAGES, type MessageBudget, budgetSpent } from "../../keys/deterministic-aead.js";

/** Number of messages reserved at once; at most this many are skipped when a process exits. */
const RESERVED_MESSAGES = 1_024;
/** Number of stored versions: more than can be valid at once, and versions never return. */
const KEPT_VERSIONS = 64;

const files = new KeyedQueues();

/**
 * Reserves `count` numbers of a version in the file at `path`, which no other process writes. Returns the first.
 * @throws SwarmkeepError `device-folder-damaged`
 */
export function takeNumbers(path: string, version: number, count: number): Promise<number> {
  return files.run(path, () => takeNow(path, version, count));
}

async function takeNow(path: string, version: number, count: number): Promise<number> {
  const content = await readIfPresent(path, 65_536);
  const taken = content === undefined ? new Map<number, number>() : parseCounts(path, content);
  const first = taken.get(version) ?? 0;
  taken.set(version, first + count);
  const kept = [...taken].sort(([a], [b]) => a - b).slice(-KEPT_VERSIONS);
  await writeAtomically(path, `${JSON.stringify(Object.fromEntries(kept))}\n`);
  return first;
}

function parseCounts(path: string, content: Uint8Array): Map<number, number> {
  try {
    const counts: unknown = JSON.parse(new TextDecoder().decode(content));
    const isCount = (value: unknown): boolean => Number.isSafeInteger(value) && (value as number) >= 0;
    if (isJsonObject(counts)) {
      const entries = Object.entries(counts).map(([version, count]) => [Number(version), count as number] as const);
      if (entries.flat().every(isCount)) return new Map(entries);
    }
  } catch {
    // Reported below, like all other invalid content.
  }
  throw new SwarmkeepError(`${path} has invalid content`, {
    kind: "environment",
    code: "device-folder-damaged",
    advice: "Ask the registrar for the next version of the shards, and remove the file when that is available.",
    details: { path },
  });
}

/** The budget of sealed messages in the file at `path`; an epoch is a version. */
export function durableBudget(path: string): MessageBudget {
  const left = new Map<number, number>();
  return {
    async take(epoch) {
      const spare = left.get(epoch) ?? 0;
      if (spare > 0) {
        left.set(epoch, spare - 1);
        return;
      }
      const first = await takeNumbers(path, epoch, RESERVED_MESSAGES);
      if (first + RESERVED_MESSAGES > MAXIMUM_MESSAGES) throw budgetSpent(epoch, MAXIMUM_MESSAGES);
      left.set(epoch, RESERVED_MESSAGES - 1);
    },
  };
}
