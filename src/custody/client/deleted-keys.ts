/**
 * Tracks keys that custodians are deleting or have deleted. Encrypting needs no custodian, so the client itself must
 * refuse to encrypt to such a key. Files in the client's folder:
 *
 * ```
 * deletions/<id>          marker: the key was being deleted, or gone, when custodians last answered
 * deleted/<name>.<id>/    the files that a deleted key had in the folder; none has a share
 * deleted/<id>            marker: the user declared this key gone, and the folder never contained it
 * ```
 */
import { readdir, rename, rm } from "node:fs/promises";
import { dirname, join } from "node:path";

import { bytesToHex } from "@noble/hashes/utils.js";

import { isAmong, membersOf } from "../core/approval.js";
import { expectUnexpired } from "../core/policy.js";
import type { KeyRecord } from "../core/record.js";
import { slotOf } from "../core/subkeys.js";
import { makeFolder, syncFolder, writeAtomically } from "../../base/runtime/atomic-file.js";
import { seconds } from "../../base/runtime/clock.js";
import { SwarmkeepError, systemCode } from "../../base/runtime/errors.js";
import { inParallel } from "../../base/runtime/in-parallel.js";
import { sharesThatEnd } from "./changes.js";
import type { CustodianClient } from "./custodian-client.js";
import type { KeyAccess } from "./custody-keys.js";
import type { KeyFolder } from "./key-folder.js";
import { namedSlots, slotsOfName, subkeysIn } from "./whole-key/names.js";

/** `unknown` means that too few custodians answered, or that this client is not authorised to ask. */
export type DeletionState = "kept" | "deleting" | "deleted" | "unknown";

const [NOTES, DELETED] = ["deletions", "deleted"];
/**
 * How long encryption relies on a cached deletion state. This is safe because a deletion is delayed by at least an
 * hour.
 */
const FRESH_MILLISECONDS = 10_000;
const KEYS_AT_ONCE = 16;

/**
 * Asks custodians whether a key is being deleted, and records the result in the folder. If their answers are
 * inconclusive, a previously recorded deletion still applies.
 */
export async function deletionState(access: KeyAccess, record: KeyRecord): Promise<DeletionState> {
  const { folder } = access;
  const isNoted = (await notedIds(folder)).has(idOf(record));
  const state = await reportedState(access, record);
  // Custodians give a device with a rejected certificate the same empty answer as for a deleted key. So a client that
  // acts as a device believes "deleted" only if it already had a deletion marker.
  const isDoubtful = state === "deleted" && !isNoted && folder.settings.device !== undefined;
  if (state === "unknown" || isDoubtful) return isNoted ? "deleting" : "unknown";
  // Ignore write errors, so that this also works with a read-only folder.
  if (isNoted === (state === "kept")) await noteDeletion(folder, record, !isNoted).catch(() => undefined);
  return state;
}

/**
 * Returns the deletion state of a key that is not in the folder. Stricter than `deletionState`: the key counts as
 * `deleting` only if custodians still hold a threshold of its shares.
 */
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
      // Stop as soon as the result is certain, so that a hanging custodian causes no delay.
      if (shares.kept >= plan.threshold) done(undefined);
    });
    void Promise.allSettled(answers).then(done);
  });
  if (shares.kept >= plan.threshold) return "kept";
  if (needsProof ? shares.kept + shares.deleting >= plan.threshold : shares.deleting > 0) return "deleting";
  const state = shares.deleted < sharesThatEnd(plan) ? "unknown" : "deleted";
  if (state === "unknown" && !needsProof) return state;
  // The shares may be gone only because these custodians were replaced, so check for a newer version.
  const next = await custodians.successor(record);
  return next === undefined ? state : reportedState(access, next.record, needsProof);
}

/** Writes or removes a key's deletion marker, which all programs that share the folder read. */
export async function noteDeletion(folder: KeyFolder, record: KeyRecord, isDeleted: boolean): Promise<void> {
  const path = join(folder.path, NOTES, idOf(record));
  if (!isDeleted) return rm(path, { force: true });
  await makeFolder(dirname(path));
  await writeAtomically(path, "");
}

/** Returns a predicate that tests whether the folder has a deletion marker for a key. */
export async function notedDeletions(folder: KeyFolder): Promise<(record: KeyRecord) => boolean> {
  const noted = await notedIds(folder);
  return (record) => noted.has(idOf(record));
}

interface Answer {
  readonly state: Promise<DeletionState>;
  /** Expiry of this cache entry, on the `performance.now()` clock. */
  until: number;
  isUnknown: boolean;
}

/** Each client's cached deletion states, by key id. */
const answers = new WeakMap<CustodianClient, Map<string, Answer>>();

/**
 * Must be called before encrypting to a key.
 * @throws SwarmkeepError `key-deleted` if it is deleted or being deleted, `custody-expired`
 */
export async function expectKept(access: KeyAccess, name: string, record: KeyRecord): Promise<"kept" | "unknown"> {
  const isNoted = (await notedIds(access.folder)).has(idOf(record));
  if (isNoted) answers.get(access.custodians)?.delete(idOf(record));
  const state = await (isNoted ? deletionState(access, record) : recentState(access, record));
  if (state === "kept" || state === "unknown") {
    expectUnexpired(record.plan.policy, seconds(access.folder.clock));
    return state;
  }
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
      // Do not cache a deletion: it has a marker in the folder, and another program may cancel it.
      next.until = result === "kept" || result === "unknown" ? performance.now() + FRESH_MILLISECONDS : 0;
      next.isUnknown = result === "unknown";
    });
    known.set(idOf(record), (answer = next));
  }
  // While custodians are unreachable, only the first encryption waits for them.
  return answer.isUnknown ? "unknown" : answer.state;
}

/**
 * Archives deleted keys, and returns the remaining entries.
 * @param asked `noted` queries custodians only about keys with a deletion marker, which suits frequent callers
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
    // This fails while another command holds the lock. The next listing retries.
    await folder.alone(() => releaseName(access, name), 0).catch(() => undefined);
  }
  const left = new Set(await folder.names());
  return keys.filter(({ name }, i) => !isGone[i] && left.has(name));
}

/**
 * Frees a name by moving its key to `deleted/`, if the key and all its subkeys are deleted. A deleted subkey stays as
 * long as its main key, so that its version number is not reused. The caller must hold the folder's lock.
 */
export async function releaseName(access: KeyAccess, name: string): Promise<void> {
  const { folder } = access;
  const record = (await folder.find(name))?.record;
  if (record === undefined || (await isSubkeyName(folder, name))) return;
  const all = [{ name, record }, ...(await subkeysIn(folder, name))];
  for (const one of all) if ((await deletionState(access, one.record)) !== "deleted") return;
  const target = join(folder.path, DELETED, `${name}.${idOf(record)}`);
  // Also archive subkeys whose creation was interrupted: they were never used.
  for (const slot of namedSlots(await folder.names(), name)) {
    const { record: finished, pending } = await folder.read(slot.name);
    if (finished !== undefined || pending === undefined) continue;
    if (slotOf(pending.record.plan.keyId, record.plan.keyId)) all.push({ name: slot.name, record: pending.record });
  }
  // Move the main key last, and each record after its other files, so that an interrupted move can be resumed.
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

/**
 * Marks a key or version that is missing from the folder as gone, so that commands no longer wait for it. It is still
 * restored if its custodians come back with its label (its encrypted name and record).
 */
export async function releaseId(folder: KeyFolder, keyId: Uint8Array): Promise<void> {
  await makeFolder(join(folder.path, DELETED));
  await writeAtomically(join(folder.path, DELETED, bytesToHex(keyId)), "");
}

/** Returns the hexadecimal ids of the keys that `releaseName` and `releaseId` have marked as gone. */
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
