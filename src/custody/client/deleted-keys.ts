/**
 * Keys that custodians are deleting or have deleted. Encrypting takes no share, so the client itself has to refuse it. In the client's folder:
 *
 * ```
 * deletions/<id>          empty: the key was being deleted, or gone, when custodians last answered
 * deleted/<name>.<id>/    the files that a deleted key had in the folder; none has a share
 * deleted/<id>            empty: the user has declared a key as gone that the folder never had
 * ```
 */
import { readdir, rename, rm } from "node:fs/promises";
import { dirname, join } from "node:path";

import { bytesToHex } from "@noble/hashes/utils.js";

import { isAmong, membersOf } from "../core/approval.js";
import type { KeyRecord } from "../core/record.js";
import { slotOf } from "../core/subkeys.js";
import { makeFolder, syncFolder, writeAtomically } from "../../base/runtime/atomic-file.js";
import { SwarmkeepError, systemCode } from "../../base/runtime/errors.js";
import { inParallel } from "../../base/runtime/in-parallel.js";
import { sharesThatEnd } from "./changes.js";
import type { CustodianClient } from "./custodian-client.js";
import type { KeyAccess } from "./custody-keys.js";
import type { KeyFolder } from "./key-folder.js";
import { namedSlots, slotsOfName, subkeysIn } from "./whole-key/names.js";

/** `unknown`: too few custodians answer, or they do not answer to this client. */
export type DeletionState = "kept" | "deleting" | "deleted" | "unknown";

const [NOTES, DELETED] = ["deletions", "deleted"];
/** How long an answer of custodians counts for encrypting. A deletion can be cancelled for an hour at least. */
const FRESH_MILLISECONDS = 10_000;
const KEYS_AT_ONCE = 16;

/** Asks the key's custodians, and notes the result in the folder. Without an answer, a noted deletion counts. */
export async function deletionState(access: KeyAccess, record: KeyRecord): Promise<DeletionState> {
  const { folder } = access;
  const isNoted = (await notedIds(folder)).has(idOf(record));
  const state = await reportedState(access, record);
  // Custodians also report nothing to a device whose certificate they no longer accept.
  const isDoubtful = state === "deleted" && !isNoted && folder.settings.device !== undefined;
  if (state === "unknown" || isDoubtful) return isNoted ? "deleting" : "unknown";
  // A folder that cannot be written to still gets the answer.
  if (isNoted === (state === "kept")) await noteDeletion(folder, record, !isNoted).catch(() => undefined);
  return state;
}

/** For a key that the folder lacks: it counts as `deleting` only if custodians with a threshold of its shares still have it. */
export function provenState(access: KeyAccess, record: KeyRecord): Promise<DeletionState> {
  return reportedState(access, record, true);
}

async function reportedState(access: KeyAccess, record: KeyRecord, needsProof = false): Promise<DeletionState> {
  const { custodians } = access;
  const { plan } = record;
  if (!isAmong(membersOf(plan), custodians.user)) return "unknown";
  const shares = { kept: 0, deleting: 0, deleted: 0 };
  await new Promise<unknown>((done) => {
    const answers = plan.custodians.map(async (custodian) => {
      const { records, deletion } = await custodians.status(custodian, plan.keyId);
      shares[records.length === 0 ? "deleted" : deletion === 0 ? "kept" : "deleting"] += custodian.shares;
      // Without waiting for a custodian that hangs.
      if (shares.kept >= plan.threshold) done(undefined);
    });
    void Promise.allSettled(answers).then(done);
  });
  if (shares.kept >= plan.threshold) return "kept";
  if (needsProof ? shares.kept + shares.deleting >= plan.threshold : shares.deleting > 0) return "deleting";
  const state = shares.deleted < sharesThatEnd(plan) ? "unknown" : "deleted";
  if (state === "unknown" && !needsProof) return state;
  // Custodians that were replaced have no share either.
  const next = await custodians.successor(record);
  return next === undefined ? state : reportedState(access, next.record, needsProof);
}

/** Lets all programs that use the folder know of a deletion, or that it was cancelled. */
export async function noteDeletion(folder: KeyFolder, record: KeyRecord, isDeleted: boolean): Promise<void> {
  const path = join(folder.path, NOTES, idOf(record));
  if (!isDeleted) return rm(path, { force: true });
  await makeFolder(dirname(path));
  await writeAtomically(path, "");
}

/** Returns whether the folder has noted a key's deletion. */
export async function notedDeletions(folder: KeyFolder): Promise<(record: KeyRecord) => boolean> {
  const noted = await notedIds(folder);
  return (record) => noted.has(idOf(record));
}

interface Answer {
  readonly state: Promise<DeletionState>;
  /** By `performance.now()`. */
  until: number;
  isUnknown: boolean;
}

/** The last answer about each key, by id. */
const answers = new WeakMap<CustodianClient, Map<string, Answer>>();

/** For everything that encrypts. @throws SwarmkeepError `key-deleted` if the key is deleted or being deleted */
export async function expectKept(access: KeyAccess, name: string, record: KeyRecord): Promise<"kept" | "unknown"> {
  const isNoted = (await notedIds(access.folder)).has(idOf(record));
  if (isNoted) answers.get(access.custodians)?.delete(idOf(record));
  const state = await (isNoted ? deletionState(access, record) : recentState(access, record));
  if (state === "kept" || state === "unknown") return state;
  const isGone = state === "deleted";
  throw new SwarmkeepError(
    `the key ${name} ${isGone ? "is deleted, or no longer this client's" : "is being deleted"}: it could not decrypt new data`,
    {
      kind: "refused",
      code: "key-deleted",
      advice: isGone ? "Use another key." : `Use another key, or keep it: swarmkeep keys delete --cancel ${name}`,
      details: { name },
    },
  );
}

async function recentState(access: KeyAccess, record: KeyRecord): Promise<DeletionState> {
  const known = answers.get(access.custodians) ?? new Map<string, Answer>();
  answers.set(access.custodians, known);
  let answer = known.get(idOf(record));
  if (answer === undefined || answer.until < performance.now()) {
    const state = deletionState(access, record).catch((): DeletionState => "unknown");
    const next: Answer = { state, until: Infinity, isUnknown: answer?.isUnknown ?? false };
    void state.then((result) => {
      // A deletion is noted in the folder, where another program may cancel it.
      next.until = result === "kept" || result === "unknown" ? performance.now() + FRESH_MILLISECONDS : 0;
      next.isUnknown = result === "unknown";
    });
    known.set(idOf(record), (answer = next));
  }
  // While custodians are away, only the first encryption waits for them.
  return answer.isUnknown ? "unknown" : answer.state;
}

/**
 * Moves deleted keys out of the folder, and returns the other entries.
 * @param asked `noted` asks custodians only about keys whose deletion is known here, for lists that programs read often
 */
export async function presentKeys(access: KeyAccess, asked: "all" | "noted"): ReturnType<KeyFolder["all"]> {
  const { folder } = access;
  const [keys, noted] = await Promise.all([folder.all(), notedIds(folder)]);
  const isGone = await inParallel(keys, KEYS_AT_ONCE, async ({ record }) => {
    if (record === undefined || (asked === "noted" && !noted.has(idOf(record)))) return false;
    return (await deletionState(access, record)) === "deleted";
  });
  if (!isGone.includes(true)) return keys;
  for (const { name } of keys.filter((_, i) => isGone[i])) {
    // Fails while a command changes the folder: the next list tries again.
    await folder.alone(() => releaseName(access, name), 0).catch(() => undefined);
  }
  const left = new Set(await folder.names());
  return keys.filter(({ name }, i) => !isGone[i] && left.has(name));
}

/**
 * Moves the key with a name out of the folder, if it is deleted with all its subkeys. The caller has the folder's lock. A deleted subkey stays
 * as long as its main key, so that its number is not given again.
 */
export async function releaseName(access: KeyAccess, name: string): Promise<void> {
  const { folder } = access;
  const record = (await folder.find(name))?.record;
  if (record === undefined || (await isSubkeyName(folder, name))) return;
  const all = [{ name, record }, ...(await subkeysIn(folder, name))];
  for (const one of all) if ((await deletionState(access, one.record)) !== "deleted") return;
  const target = join(folder.path, DELETED, `${name}.${idOf(record)}`);
  // Versions whose creation was interrupted were never used.
  for (const slot of namedSlots(await folder.names(), name)) {
    const { record: finished, pending } = await folder.read(slot.name);
    if (finished !== undefined || pending === undefined) continue;
    if (slotOf(pending.record.plan.keyId, record.plan.keyId)) all.push({ name: slot.name, record: pending.record });
  }
  // The main key last, and each record after its other files, so that an interrupted move is completed.
  for (const one of all.toReversed()) {
    const recovery = (await entriesOf(folder.recovery)).filter(
      (file) => file.startsWith(one.name) && /^\.[0-9]+\.recovery(\.age)?$/.test(file.slice(one.name.length)),
    );
    const files = [`choices/${one.name}.json`, `weights/${one.name}.json`, `keys/${one.name}.cbor`];
    for (const file of [...recovery.map((entry) => `recovery/${entry}`), ...files]) {
      await moveIfPresent(join(folder.path, file), join(target, file));
    }
    await noteDeletion(folder, one.record, false);
    await rm(join(folder.path, "created", idOf(one.record)), { force: true });
  }
}

/** Ends the wait for a key or version that the folder lacks. A search still adds it if its custodians return with its label. */
export async function releaseId(folder: KeyFolder, keyId: Uint8Array): Promise<void> {
  await makeFolder(join(folder.path, DELETED));
  await writeAtomically(join(folder.path, DELETED, bytesToHex(keyId)), "");
}

/** Ids of the keys of `releaseName` and `releaseId`, in hexadecimal. */
export async function releasedIds(folder: KeyFolder): Promise<ReadonlySet<string>> {
  return new Set((await entriesOf(join(folder.path, DELETED))).flatMap((entry) => /[0-9a-f]{32}$/.exec(entry) ?? []));
}

async function isSubkeyName(folder: KeyFolder, name: string): Promise<boolean> {
  for (const { main } of slotsOfName(name)) {
    if ((await subkeysIn(folder, main)).some((one) => one.name === name)) return true;
  }
  return false;
}

async function moveIfPresent(from: string, to: string): Promise<void> {
  await makeFolder(dirname(to));
  try {
    await rename(from, to);
  } catch (error) {
    if (systemCode(error) === "ENOENT") return;
    throw error;
  }
  for (const path of [to, from]) await syncFolder(dirname(path));
}

async function notedIds(folder: KeyFolder): Promise<ReadonlySet<string>> {
  return new Set(await entriesOf(join(folder.path, NOTES)));
}

function entriesOf(path: string): Promise<string[]> {
  return readdir(path).catch((error: unknown) => {
    if (systemCode(error) === "ENOENT") return [];
    throw error;
  });
}

function idOf({ plan }: KeyRecord): string {
  return bytesToHex(plan.keyId);
}
