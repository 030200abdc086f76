/** Fetches the key of each period and version for a running agent, so that offline uses and outages find a recent key. */
import { existsSync } from "node:fs";

import { equalBytes } from "../../../base/crypto/bytes.js";
import { seconds } from "../../../base/runtime/clock.js";
import { restoredAt } from "../../../base/runtime/data-folder.js";
import { fileError } from "../../../base/runtime/errors.js";
import { backoff } from "../../../base/runtime/retry.js";
import { CLOCK_SKEW_SECONDS } from "../../../base/statements/cose.js";
import type { UseOptions } from "../../../shards/client/key-user.js";
import { encodeJointTerms } from "../../../shards/core/joint/terms.js";
import { EXCLUSION_FILE, recordedExclusion } from "../shard-exclusion.js";
import type { DeviceShardsOptions } from "../shards-interface.js";
import { isOutage } from "./failures.js";
import { endsOf, jointFiles, readCopy } from "./files.js";
import { termsFrom } from "./members.js";

const RETRY = { firstMilliseconds: 10_000, longestMilliseconds: 1_800_000 } as const;

/**
 * Fetches a key if one is due, and returns the time for its next call in seconds since 1970. It reports failures as
 * warnings, and throws only the signal's reason.
 * @param heard seats of the members that have just answered a regular check. Only they are asked for a new version, which
 *   usually needs no further handshake.
 */
export type KeepKey = (heard: readonly number[], signal?: AbortSignal) => Promise<number>;

export function keyKeeper(options: DeviceShardsOptions, fetch: (options: UseOptions) => Promise<void>): KeepKey {
  const { store, mesh, clock, onWarning } = options;
  const { folder } = store;
  const files = jointFiles(folder);
  let failures = 0;
  let rest = { from: 0, until: 0 };
  let hasFetched = false;
  /** Set from one member's report of other terms until a fetch, which asks more than f, has succeeded. */
  let isDoubted = false;

  async function reportsChange(heard: readonly number[], signal: AbortSignal | undefined): Promise<boolean> {
    const key = heard.length === 0 ? undefined : await readCopy(files);
    if (key === undefined) return false;
    const members = mesh.committee.members.filter(({ seat }) => heard.includes(seat));
    const answers = await Promise.allSettled(members.map((member) => termsFrom(options, member, signal)));
    signal?.throwIfAborted();
    return answers.some((one) =>
      one.status === "rejected"
        ? !isOutage(one.reason)
        : !equalBytes(encodeJointTerms(one.value), encodeJointTerms(key.terms)),
    );
  }

  async function dueTime(): Promise<number> {
    const exclusion = await recordedExclusion(folder.file(EXCLUSION_FILE));
    if (!existsSync(files.certified) || exclusion === "revoked") return Infinity;
    const key = await readCopy(files);
    // Only members can say that a hold has ended.
    if (key === undefined || exclusion !== undefined || isDoubted || existsSync(files.ended)) return 0;
    if (!hasFetched && ((await restoredAt(folder.path)) ?? 0) >= key.claims.from) return 0;
    const { generation, from } = key.claims;
    return generation < mesh.trust.generation || from > seconds(clock) + CLOCK_SKEW_SECONDS ? 0 : endsOf(key).until;
  }

  return async (heard, signal) => {
    if (rest.from <= seconds(clock) && seconds(clock) < rest.until) return rest.until;
    try {
      let due = await dueTime();
      if (due !== Infinity && due > seconds(clock) && (await reportsChange(heard, signal)))
        [isDoubted, due] = [true, 0];
      if (due <= seconds(clock)) {
        await fetch({ ...(signal && { signal }) });
        [hasFetched, isDoubted] = [true, false];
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
