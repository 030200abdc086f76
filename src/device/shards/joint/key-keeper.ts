/** Fetches the key of each period for a running agent, so that the device begins an outage with a recent key. */
import { existsSync } from "node:fs";

import { seconds } from "../../../base/runtime/clock.js";
import { restoredAt } from "../../../base/runtime/data-folder.js";
import { fileError } from "../../../base/runtime/errors.js";
import { backoff } from "../../../base/runtime/retry.js";
import { CLOCK_SKEW_SECONDS } from "../../../base/statements/cose.js";
import type { UseOptions } from "../../../shards/client/key-user.js";
import { EXCLUSION_FILE, recordedExclusion } from "../shard-exclusion.js";
import type { DeviceShardsOptions } from "../shards-interface.js";
import { endsOf, jointFiles, readCopy } from "./files.js";

const RETRY = { firstMilliseconds: 10_000, longestMilliseconds: 1_800_000 } as const;

/**
 * Returns a function that fetches a key if one is due, and returns the time for its next call in seconds since 1970. It
 * reports failures as warnings, and throws only the signal's reason.
 */
export function keyKeeper(
  { store: { folder }, mesh, clock, onWarning }: DeviceShardsOptions,
  fetch: (options: UseOptions) => Promise<void>,
): (signal?: AbortSignal) => Promise<number> {
  const files = jointFiles(folder);
  let failures = 0;
  let rest = { from: 0, until: 0 };
  let hasFetched = false;

  async function dueTime(): Promise<number> {
    const exclusion = await recordedExclusion(folder.file(EXCLUSION_FILE));
    if (!existsSync(files.certified) || exclusion === "revoked") return Infinity;
    const key = await readCopy(files);
    // Only members can say that a hold has ended.
    if (key === undefined || exclusion !== undefined) return 0;
    if (!hasFetched && ((await restoredAt(folder.path)) ?? 0) >= key.claims.from) return 0;
    const { generation, from } = key.claims;
    return generation < mesh.trust.generation || from > seconds(clock) + CLOCK_SKEW_SECONDS ? 0 : endsOf(key).until;
  }

  return async (signal) => {
    if (rest.from <= seconds(clock) && seconds(clock) < rest.until) return rest.until;
    try {
      let due = await dueTime();
      if (due <= seconds(clock)) {
        await fetch({ ...(signal && { signal }) });
        hasFetched = true;
        due = await dueTime();
      }
      if (due > seconds(clock)) {
        failures = 0;
        return due;
      }
    } catch (error) {
      signal?.throwIfAborted();
      onWarning?.(fileError(files.folder, error));
    }
    rest = { from: seconds(clock), until: seconds(clock) + Math.ceil(backoff(failures++, RETRY) / 1_000) };
    return rest.until;
  };
}
