/**
 * Adds the keys that another copy of this client has created to the folder (docs/protocol.md, section 21.17). A folder cannot know that it
 * was restored, so every client does this before it creates a key, and when it does not know a name.
 */
import { hexToBytes } from "@noble/hashes/utils.js";

import { equalBytes } from "../../../base/crypto/bytes.js";
import { seconds } from "../../../base/runtime/clock.js";
import { SwarmkeepError } from "../../../base/runtime/errors.js";
import { inParallel } from "../../../base/runtime/in-parallel.js";
import { positionOf } from "../../core/plan.js";
import type { Target } from "../../core/mandate.js";
import type { KeyRecord } from "../../core/record.js";
import { roleOf, slotOf } from "../../core/subkeys.js";
import { type KeyAccess, isCustomerOf, newestRecord, usableRecord } from "../custody-keys.js";
import { deletionState, expectKept, releaseName } from "../deleted-keys.js";
import { MAXIMUM_NAME_LENGTH, type Turn } from "../key-folder.js";
import { findSubkeys } from "../whole-key/finding.js";
import { expectNotInferred } from "../whole-key/inferred.js";
import { type Label, fetchLabel, isIdForName, storeFound, storeLabel } from "./labels.js";
import { type Report, type Survey, confirmedRecord, idOf, isGone, surveyKeys } from "./survey.js";

export interface Learning {
  /** The name that the caller needs. The ledger shows a key of this name even if no custodian has its label. */
  readonly name?: string;
  /** Custodians to ask besides those of the folder's keys. */
  readonly custodians?: readonly Target[];
  /** Whether the caller has the folder's lock. Otherwise the lock is taken if there is something to write. */
  readonly isLocked?: boolean;
}

/** For all labels that are stored at one custodian in one call. The next call continues. */
const STORING_MILLISECONDS = 5_000;
/** Hashes for matching the ids of subkeys to main keys. Beyond that, asking custodians about every main key costs less. */
const MAXIMUM_COMPARISONS = 100_000;
const KEYS_AT_ONCE = 16;

/**
 * Adds missing keys and their versions, and stores the labels that custodians lack.
 * @throws SwarmkeepError `key-out-of-reach`, and those of files; LedgerError
 */
export async function learnKeys(access: KeyAccess, { name, custodians, isLocked }: Learning = {}): Promise<void> {
  const { folder } = access;
  // A device or an account is no key's customer.
  if (!equalBytes(access.custodians.user, folder.identity.pin)) return;
  const inTurn: Turn = isLocked ? (work) => work() : (work) => folder.alone(work);
  const first = await surveyKeys(access, custodians);
  let survey = first;
  // A key that is added can lead to further custodians.
  while (await adoptAll(access, survey, name, inTurn)) survey = await surveyKeys(access, custodians);
  // Custodians of other keys must not hold up a caller that needs one name.
  const isWanted = (id: string, own: string): boolean =>
    name === undefined || `${name}@`.startsWith(`${own}@`) || !first.known.has(id);
  const wanted = [...survey.known].flatMap(([id, key]) =>
    isWanted(id, key.name) && isCustomerOf(access, key.record) ? key : [],
  );
  await inParallel(withUnknownSubkeys(survey, wanted), KEYS_AT_ONCE, async (main) =>
    findSubkeys(access, main, await newestRecord(access, main), undefined, inTurn),
  );
  await Promise.allSettled(survey.reports.map((report) => supplyLabels(access, survey, report)));
}

/** Calls `learnKeys` unless the folder has a finished key of this name. */
export async function learnName(access: KeyAccess, name: string): Promise<void> {
  if ((await access.folder.find(name))?.record === undefined) await learnKeys(access, { name });
}

/**
 * Returns the record to which data for a name is encrypted. If that key is deleted, a later key may have its name.
 * @throws SwarmkeepError `key-deleted`, `version-inherited`, and as `usableRecord`
 */
export async function recipientRecord(access: KeyAccess, name: string): Promise<KeyRecord> {
  const checked = async (): Promise<KeyRecord> => {
    const record = await usableRecord(access.folder, name);
    await expectKept(access, name, record);
    await expectNotInferred(access.folder, name, record);
    return record;
  };
  return checked().catch(async (error: unknown) => {
    const codes = ["key-unknown", "key-unfinished", "key-deleted", "record-outdated"];
    if (!(error instanceof SwarmkeepError) || !codes.includes(error.code)) throw error;
    await learnKeys(access, { name });
    return checked();
  });
}

/** Returns whether the folder has changed. */
async function adoptAll(access: KeyAccess, survey: Survey, name: string | undefined, inTurn: Turn): Promise<boolean> {
  let isAdded = false;
  for (const label of await newerLabels(access, survey)) if (await adopt(access, survey, label, inTurn)) isAdded = true;
  return isAdded || (name !== undefined && adoptListed(access, survey, name, inTurn));
}

/** The newest label of each key that the folder lacks or has an older record of; the oldest key first. */
async function newerLabels(access: KeyAccess, { known, reports }: Survey): Promise<Label[]> {
  const newest = new Map<string, Label>();
  const versionOf = (id: string): number => (newest.get(id) ?? known.get(id))?.record.plan.version ?? 0;
  const readFrom = async ({ target, held }: Report): Promise<void> => {
    for (const [id, labelled] of held) {
      const keyId = hexToBytes(id);
      // A new subkey takes the word of its main key's custodians, who have checked its terms.
      if (labelled <= versionOf(id) || (roleOf(keyId) === "subkey" && !known.has(id))) continue;
      const label = await fetchLabel(access, target, keyId);
      // A list of invented keys costs one request.
      if (label === undefined || idOf(label.record) !== id || label.record.plan.version < labelled) return;
      if (label.record.plan.version > versionOf(id)) newest.set(id, label);
    }
  };
  await Promise.all(reports.map(readFrom));
  return [...newest.values()].toSorted((a, b) => a.created - b.created);
}

/** Returns whether the folder has changed. */
async function adopt(access: KeyAccess, survey: Survey, label: Label, inTurn: Turn): Promise<boolean> {
  const { folder } = access;
  const id = idOf(label.record);
  const known = survey.known.get(id);
  if (known !== undefined) {
    // The rules of succession lead on from a known record, unless too few of its custodians are left.
    const isOwn = isCustomerOf(access, known.record);
    if (isOwn && ["kept", "deleting"].includes(await deletionState(access, known.record))) return false;
  }
  // A dishonest custodian can keep the label of a deleted key.
  const state = await deletionState(access, label.record);
  if (state === "deleted" || (state !== "kept" && (known !== undefined || survey.released.has(id)))) return false;
  return inTurn(async () => {
    const suffix = `-${id.slice(0, 8)}`;
    const second = label.name.slice(0, MAXIMUM_NAME_LENGTH - suffix.length) + suffix;
    for (const name of known === undefined ? [label.name, second] : [known.name]) {
      const stored = await folder.find(name).catch(() => "damaged" as const);
      if (stored === "damaged") return false;
      if (stored?.record !== undefined && idOf(stored.record) === id) {
        if (stored.record.plan.version >= label.record.plan.version) return false;
      } else {
        await releaseName(access, name);
        if ((await folder.find(name))?.record !== undefined) continue;
      }
      await storeFound(folder, { ...label, name });
      return true;
    }
    return false;
  });
}

/** Finds a name among the ids on the ledger. @throws SwarmkeepError `key-out-of-reach` */
async function adoptListed(access: KeyAccess, survey: Survey, name: string, inTurn: Turn): Promise<boolean> {
  const { folder } = access;
  for (const [id, entry] of survey.listed) {
    if (!isIdForName(folder.identity, name, entry.keyId)) continue;
    const record = await confirmedRecord(access, survey, id);
    if (record !== undefined) {
      const label = { name, record, created: seconds(folder.clock), isInherited: false };
      if (await adopt(access, survey, label, inTurn)) return true;
    } else if ((await folder.find(name)) === undefined && !(await isGone(access, survey, entry))) {
      throw outOfReach(`a key ${JSON.stringify(name)}`);
    }
  }
  return false;
}

/** @param subject a key or a version */
export function outOfReach(subject: string): SwarmkeepError {
  return new SwarmkeepError(`the ledger lists ${subject} that this folder lacks, and its custodians have not sent it`, {
    kind: "network",
    code: "key-out-of-reach",
    advice:
      "Try again when they can be reached, name one in `swarmkeep keys held --custodian`, or give `swarmkeep keys add` a recovery file.",
  });
}

/** Names of those keys that have further subkeys at custodians or on the ledger, or too few of whose custodians have sent a list. */
function withUnknownSubkeys(
  { known, listed, reports }: Survey,
  keys: readonly Pick<Label, "name" | "record">[],
): string[] {
  const ids = new Set([...listed.keys(), ...reports.flatMap(({ held }) => [...held.keys()])]);
  const unknown = [...ids].flatMap((id) => (known.has(id) ? [] : [hexToBytes(id)]));
  const mains = keys.filter(({ record }) => roleOf(record.plan.keyId) !== "subkey");
  const areMany = unknown.length * mains.length > MAXIMUM_COMPARISONS;
  const mayHaveMore = ({ plan }: KeyRecord): boolean =>
    reports.filter(({ target, problem }) => !problem && positionOf(plan, target.pin) !== undefined).length <
      plan.threshold || unknown.some((id) => slotOf(id, plan.keyId) !== undefined);
  return mains.filter(({ record }) => areMany || mayHaveMore(record)).map(({ name }) => name);
}

/** A custodian lacks labels if it was away, came from standby, or ran an earlier release. */
async function supplyLabels(access: KeyAccess, { known }: Survey, { target, held }: Report): Promise<void> {
  const until = performance.now() + STORING_MILLISECONDS;
  for (const [id, { name, record }] of known) {
    const isOutdated = (held.get(id) ?? Infinity) < record.plan.version && isCustomerOf(access, record);
    if (isOutdated && performance.now() < until) await storeLabel(access, target, name, record);
  }
}
