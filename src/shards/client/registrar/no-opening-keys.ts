/**
 * Reads stored versions of shards that were generated without opening keys, the per-device keys with which the registrar
 * decrypts sealed data. Their runs have no `retainSeconds`.
 */
import { randomBytes } from "node:crypto";
import { existsSync } from "node:fs";

import { writeAtomically } from "../../../base/runtime/atomic-file.js";
import { KEY_LENGTH, type KeySource, nextChain } from "../../keys/derivation.js";
import { MAXIMUM_RETAINED, type Retained, type RetainedVersion } from "../../keys/fleet-key.js";
import { retainedUntil } from "../../keys/retention.js";
import type { Run } from "./shard-folder.js";

/**
 * Returns the secret and the end of retention of such a version. The registrar set no retention, so its 90 days
 * count only once somebody confirms them. They start when it is first retained, or at its `end` if that is later.
 * @param known what the fleet's key already has of the version
 */
export function adoptedVersion(
  known: RetainedVersion | undefined,
  end: number,
  now: number,
): Pick<RetainedVersion, "until" | "secret"> {
  return { until: known?.until ?? retainedUntil(Math.max(now, end)), secret: known?.secret ?? randomBytes(KEY_LENGTH) };
}

/**
 * Writes the wrapped per-device keys ("rows") of such versions, since their sealed data does not contain them.
 * @param stored the content of the fleet's key file; rows of a version that it lacks are rewritten
 */
export async function writeMissingRows(
  runs: readonly Run[],
  stored: Retained | undefined,
  rows: { pathOf(run: Run): string; compute(run: Run): Promise<Uint8Array> },
): Promise<void> {
  for (const run of runs.filter(({ retainSeconds }) => retainSeconds === undefined)) {
    const path = rows.pathOf(run);
    const isStored = existsSync(path) && stored?.versions.some(({ version }) => version === run.version) === true;
    if (!isStored) await writeAtomically(path, await rows.compute(run));
  }
}

/**
 * Recomputes the ratchet state of such a version from the master secret. Returns undefined for other versions, whose
 * ratchet uses randomness, and for a number so high that only a thief's map has it: each number costs one step.
 */
export async function recomputedChain(
  source: KeySource,
  meshId: Uint8Array,
  run: Run,
): Promise<Uint8Array | undefined> {
  if (run.retainSeconds !== undefined || run.version > MAXIMUM_RETAINED) return undefined;
  let chain: Uint8Array = new Uint8Array(KEY_LENGTH);
  for (let period = 1; period <= run.version; period++) chain = await nextChain(source, meshId, period, chain);
  return chain;
}
