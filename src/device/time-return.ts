/**
 * Follows a mesh that was restored after its time had jumped ahead (docs/protocol/agent.md, section 1). What the device
 * stored during the jump would otherwise take precedence over all that the mesh signs, until that date comes.
 *
 * Nothing is dropped unless t members have just signed the earlier time, which takes the group keys.
 */
import { existsSync } from "node:fs";
import { rm } from "node:fs/promises";

import { seconds } from "../base/runtime/clock.js";
import { COSE_ALG } from "../base/statements/cose.js";
import { decodeAttestationRecord } from "../ca/core/attestation-record.js";
import { decodeSignedDrlHead, verifyDrlHead } from "../ca/core/drl.js";
import { HeadMemory } from "../ca/core/head-memory.js";
import { CA_PATH } from "../ca/core/paths.js";
import { GatherError } from "../committee/core/gather.js";
import type { IssuanceContext } from "./certificates/issuance.js";
import type { MeshClock } from "./mesh/mesh-clock.js";
import { askMembers } from "./mesh/public-data.js";
import type { RollbackMarks } from "./revocation/rollback-marks.js";
import type { DatedData } from "./store.js";

/** Seconds by which data has to be ahead to be dropped. Clocks may differ a little, and a shorter jump soon passes. */
const AHEAD_SECONDS = 600;

export interface ReturnContext extends Pick<IssuanceContext, "store" | "mesh" | "checks"> {
  readonly clock: MeshClock;
  readonly marks: RollbackMarks;
  readonly twins: () => Promise<{ dated(): Promise<readonly DatedData[]> }>;
}

/**
 * Drops what is dated after the committee's time, and returns whether that time is known and nothing is left to drop.
 * Makes no request unless something is dated ahead. Each kind is judged by its own date, so a crash needs no repair.
 * @param isAnswered whether the stored committee has just confirmed or corrected the clock
 */
export async function followReturn(
  context: ReturnContext,
  isAnswered: boolean,
  signal?: AbortSignal,
): Promise<boolean> {
  const { store, mesh, clock, marks } = context;
  if (store.isShared === true || !mesh.hasTrust) return isAnswered;
  const isAhead = (date: number): boolean => date > seconds(clock) + AHEAD_SECONDS;
  const listed = mesh.trust.committee?.issued ?? 0;
  // Members that were restored have the shares of an earlier list, so the stored one cannot verify their time.
  const hasReturned =
    listed > seconds(isAnswered ? clock : clock.machine) + AHEAD_SECONDS &&
    (await mesh.replaceCommittee(
      async (trust) => (await clock.check(trust, signal)) && isAhead(listed) && !isAhead(trust.committee?.issued ?? 0),
      signal,
    ));
  if (!isAnswered && !hasReturned) return false;

  const ahead = (await datedData(context)).filter(({ date }) => isAhead(date));
  if (ahead.length === 0 && !isAhead(marks.newest)) return true;
  const present = await presentHead(context, signal);
  if (present === undefined) return false;
  for (const data of ahead) await data.drop();
  if (!isAhead(marks.newest)) return true;
  await marks.forget();
  // Heads and CRLs from before the jump may still be valid, and lack a revocation that the device knew of.
  verifyDrlHead(present, mesh.trust, seconds(clock), marks.heads, context.checks);
  await marks.newestCrl.raise(marks.newest);
  return true;
}

/** Returns whether anything that `followReturn` would drop is stored. Makes no request. */
export async function hasDataAhead(context: ReturnContext): Promise<boolean> {
  const { store, mesh, clock, marks } = context;
  if (store.isShared === true) return false;
  const dates = (await datedData(context)).map(({ date }) => date);
  return Math.max(mesh.trust.committee?.issued ?? 0, marks.newest, ...dates) > seconds(clock) + AHEAD_SECONDS;
}

async function datedData({ store, twins }: ReturnContext): Promise<DatedData[]> {
  const { folder } = store;
  const all: DatedData[] = [];
  const record = await store.attestation().catch(() => undefined);
  if (record !== undefined) {
    all.push({ date: decodeAttestationRecord(record).issued, drop: () => rm(folder.file("attestation.cbor")) });
  }
  // Devices that use neither shards nor the P-256 issuer do not load their code.
  if (existsSync(folder.file("shard-map.cbor"))) {
    all.push(await (await import("./shards/shard-recovery.js")).datedShardMap(folder));
  }
  if (existsSync(folder.file("issuer-chain.cbor"))) all.push(...(await (await twins()).dated()));
  return all;
}

type BlsHead = Parameters<typeof verifyDrlHead>[0];

/**
 * Returns the newest of the valid heads of f + 1 members. Returns undefined while the honest members have none, as
 * when their clocks are corrected but their chain is still ahead.
 */
async function presentHead({ mesh, clock, checks }: ReturnContext, signal?: AbortSignal): Promise<BlsHead | undefined> {
  let newest: BlsHead | undefined;
  const ask = async (get: (path: string) => Promise<Uint8Array>): Promise<void> => {
    const { head, bls } = decodeSignedDrlHead(await get(CA_PATH.drlHead));
    const signed = { head, algorithm: COSE_ALG.bls, signature: bls };
    verifyDrlHead(signed, mesh.trust, seconds(clock), new HeadMemory(undefined, () => undefined), checks);
    if (head.issued > (newest?.head.issued ?? 0)) newest = signed;
  };
  try {
    await askMembers(mesh, mesh.quorum.f + 1, ask, {}, signal);
    return newest;
  } catch (error) {
    if (error instanceof GatherError) return undefined;
    throw error;
  }
}
