/**
 * Warns before the registrar erases its last key for a version's sealed data, and records the warnings in
 * `shards/notices-FLEET.json`. Keys are erased during a rotation, the generation of the fleet's next version, or by
 * `eraseDue`, but never in the step that first warns about them. If the file is lost, the notice period starts again.
 */
import { join } from "node:path";

import * as v from "../../../base/encoding/schema.js";
import type { Endpoint } from "../../../ledger/endpoint.js";
import { readIfPresent, writeAtomically } from "../../../base/runtime/atomic-file.js";
import { DEADLINES } from "../../../base/statements/deadlines.js";
import { blockTime } from "../../../committee/client/ledger.js";
import { MAXIMUM_KEY_BYTES, type RetainedVersion } from "../../keys/fleet-key.js";
import { WHILE_IN_FORCE } from "../../keys/retention.js";
import type { Run } from "./shard-folder.js";

/**
 * Cap on the time credited for each block. Notice periods are also measured in blocks, because a wrong clock can shift
 * timestamps but cannot add blocks. On slower chains, notices last longer.
 */
const MAXIMUM_BLOCK_SECONDS = 15;
const SAMPLE_BLOCKS = 8;
const NOTICE_SECONDS = DEADLINES["sealed-data"].warningSeconds;

/** A position on the chain. */
export interface ChainMoment {
  /** Seconds since 1970. */
  readonly time: number;
  readonly block: number;
  /** The recent time between blocks. */
  readonly blockSeconds: number;
}

export async function readChainMoment(endpoint: Endpoint): Promise<ChainMoment> {
  const block = Number(await endpoint.send("eth_blockNumber"));
  const before = (samples: number): Promise<number> =>
    blockTime(endpoint, Math.max(0, block - samples * SAMPLE_BLOCKS));
  const [time, middle, first] = await Promise.all([blockTime(endpoint), before(1), before(2)]);
  // Take the smaller of two samples, because a clock jump or a pause inflates only one of them.
  const blockSeconds = Math.min(time - middle, middle - first) / SAMPLE_BLOCKS;
  return { time, block, blockSeconds: Math.min(blockSeconds, MAXIMUM_BLOCK_SECONDS) };
}

/**
 * A warning that has been given. The version may be erased once the chain's time reaches `time`, and enough blocks have
 * been added since the first warning to show that this much time has really passed.
 */
const NOTICE = v.looseObject({
  version: v.safeInteger,
  time: v.safeInteger,
  /** The time and the block of the first warning. */
  since: v.safeInteger,
  block: v.safeInteger,
});
type Notice = v.InferOutput<typeof NOTICE>;

/**
 * Versions whose sealed data the registrar can no longer decrypt from now on (`erasedNow`), or soon (`erasedNext`).
 */
export interface RetentionEnding {
  readonly fleetId: number;
  readonly erasedNow: readonly number[];
  readonly erasedNext: readonly number[];
  /**
   * Seconds since 1970 before which none of `erasedNext` is erased. Absent if the next rotation will erase one, however
   * soon it runs.
   */
  readonly notBefore?: number;
  /** The first version that keys delegated so far do not open. A warning with this field erases nothing. */
  readonly freshChainAt?: number;
}

const pathOf = (folder: string, fleetId: number): string => join(folder, `notices-${fleetId}.json`);

async function readNotices(path: string): Promise<readonly Notice[]> {
  const content = await readIfPresent(path, MAXIMUM_KEY_BYTES);
  const notices = v.tryJson(v.object({ notices: v.array(v.unknown()) }), content)?.notices ?? [];
  return notices.flatMap((notice) => v.tryRead(NOTICE, notice) ?? []);
}

/**
 * Warns of the versions whose retention ends soon, and then records that. The caller holds the fleet's lock.
 * @param run the version that is about to be generated
 * @param options `isOnlyNews`: repeats no warning, for a caller that runs every few seconds
 * @returns the versions that may be erased
 */
export async function giveNotice(
  folder: string,
  run: Pick<Run, "fleetId" | "version" | "validSeconds" | "graceSeconds">,
  versions: readonly Pick<RetainedVersion, "version" | "until">[],
  now: ChainMoment,
  warn: (ending: RetentionEnding) => void,
  { isOnlyNews = false } = {},
): Promise<readonly number[]> {
  const path = pathOf(folder, run.fleetId);
  const given = new Map((await readNotices(path)).map((notice) => [notice.version, notice]));
  const nextRotation = now.time + run.validSeconds + run.graceSeconds;
  const notices = versions
    .filter(({ until }) => until <= nextRotation + NOTICE_SECONDS)
    .map(({ version, until }): Notice => {
      const earlier = given.get(version);
      // Keep a notice that began with the version's expiry, in case this rotation fails.
      if (until === WHILE_IN_FORCE && earlier !== undefined && version < run.version) return earlier;
      if (until === WHILE_IN_FORCE) return { version, time: 0, since: 0, block: 0 };
      // Extend an existing notice if necessary: the exact end of retention is known only after the version has started.
      if (earlier !== undefined && earlier.time > 0) return { ...earlier, time: Math.max(earlier.time, until) };
      // A new version has no data yet, so its retention may be shorter than the notice period.
      const time = version === run.version ? until : Math.max(until, now.time + NOTICE_SECONDS);
      return { version, time, since: now.time, block: now.block };
    });
  if (notices.length === 0) return [];
  // With `--retain 0` the user has agreed to erasure with the version, so no notice period applies.
  const agreed = new Set(versions.filter(({ until }) => until === WHILE_IN_FORCE).map(({ version }) => version));
  const isOver = ({ version, time, since, block }: Notice): boolean =>
    version < run.version &&
    (agreed.has(version) || (time <= now.time && time - since <= (now.block - block) * now.blockSeconds));
  const waiting = notices.filter((notice) => !isOver(notice));
  const erasedNow = notices.filter(isOver).map(({ version }) => version);
  const isKnown = ({ version, since }: Notice): boolean => given.get(version)?.since === since;
  if (isOnlyNews && erasedNow.length === 0 && notices.every(isKnown)) return [];
  const notBefore = waiting.toSorted((a, b) => a.time - b.time)[0]?.time ?? 0;
  warn({
    fleetId: run.fleetId,
    erasedNow,
    erasedNext: waiting.map(({ version }) => version),
    ...(notBefore > 0 && { notBefore }),
  });
  await writeAtomically(path, `${JSON.stringify({ notices })}\n`);
  return erasedNow;
}
