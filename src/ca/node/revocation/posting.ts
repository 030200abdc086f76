/** Decides which heads and checkpoints a member with `postEvery: "auto"` posts to the ledger. */
import { equalBytes } from "../../../base/crypto/bytes.js";
import { type RunningMesh, postingDelay } from "../../../committee/client/running-costs.js";
import type { DrlHead } from "../../core/drl.js";
import { freshnessSeconds } from "../../../base/statements/mesh-times.js";

const CHECKPOINT_SECONDS = 86_400;

/**
 * Returns whether the ledger needs a head: if the list has changed, or if the head there would pass the freshness
 * limit before the next scheduled one arrives. The comparison with the ledger also makes up for a head that was
 * replaced before it was posted.
 * @param posted the head in the newest block, final or not: by final blocks, each change would be posted several times
 * @param age seconds from the head's tick until it was signed, which exceed the usual delay while finality is slow
 */
export function isHeadNeeded(
  head: Pick<DrlHead, "root" | "words" | "issued">,
  posted: Pick<DrlHead, "root" | "words" | "expires">,
  mesh: RunningMesh & { readonly start: number },
  age: number,
): boolean {
  if (head.words !== posted.words || !equalBytes(head.root, posted.root)) return true;
  const headSeconds = Number(mesh.parameters.headSeconds);
  const next = head.issued + headSeconds - ((head.issued - mesh.start) % headSeconds);
  const freshUntil = posted.expires - Number(mesh.parameters.headLifetimeSeconds) + freshnessSeconds(mesh.parameters);
  return freshUntil < next + Math.max(postingDelay(mesh), age + Number(mesh.parameters.tickSeconds));
}

/** Returns whether a checkpoint is the first of its day. Checkpoints never expire. */
export function isDailyCheckpoint(
  tick: number,
  { tickSeconds, headSeconds }: { tickSeconds: number; headSeconds: number },
): boolean {
  return (tick * tickSeconds) % CHECKPOINT_SECONDS < headSeconds;
}
