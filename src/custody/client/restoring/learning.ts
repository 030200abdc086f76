/**
 * Adds the keys that another copy of this client has created to the folder (docs/protocol/custody.md, section 17). A
 * folder cannot know that it was restored from an outdated backup, so every client does this before it creates a key,
 * and when it does not know a name. A key version is complete once every one of its custodians has signed a receipt for
 * its shares.
 */
import { hexToBytes } from "@noble/hashes/utils.js";

import { equalBytes } from "../../../base/crypto/bytes.js";
import { SwarmkeepError } from "../../../base/runtime/errors.js";
import { inParallel } from "../../../base/runtime/in-parallel.js";
import { positionOf } from "../../core/plan.js";
import type { Target } from "../../core/mandate.js";
import type { KeyRecord } from "../../core/record.js";
import { roleOf, slotOf } from "../../core/subkeys.js";
import { type KeyAccess, isCustomerOf, newestRecord, usableRecord } from "../custody-keys.js";
import { expectKept, provenState } from "../deleted-keys.js";
import type { KeyFolder, Turn } from "../key-folder.js";
import { findSubkeys } from "../whole-key/finding.js";
import { expectNotInferred } from "../whole-key/inferred.js";
import { type FoundKey, adoptAll, foundKeys } from "./adopting.js";
import { type Label, isIdForName, requirementOf, storeLabel } from "./labels.js";
import { type Report, type Survey, claimedRecords, idOf, isGone, surveyKeys } from "./survey.js";

export interface Learning {
  /**
   * The name that the caller needs. Key ids contain an HMAC of the name, so the ledger reveals such a key even if no
   * custodian has its label.
   */
  readonly name?: string;
  /** Custodians to ask besides those of the folder's keys. */
  readonly custodians?: readonly Target[];
  /** Whether the caller has the folder's lock. Otherwise the lock is taken if there is something to write. */
  readonly isLocked?: boolean;
}

/** Time budget for uploading labels to one custodian. The next call uploads the rest. */
const STORING_MILLISECONDS = 5_000;
/**
 * Limit on the hashes computed to match subkey ids to main keys. Above it, asking custodians about every main key is
 * cheaper.
 */
const MAXIMUM_COMPARISONS = 100_000;
const KEYS_AT_ONCE = 16;

/**
 * Adds missing keys and their versions, and stores the labels that custodians lack.
 * @throws SwarmkeepError `key-out-of-reach`, and file system errors; LedgerError
 */
export async function learnKeys(access: KeyAccess, { name, ...options }: Learning = {}): Promise<void> {
  const failures = await learnNames(access, name === undefined ? [] : [name], options);
  if (name !== undefined && failures.has(name)) throw failures.get(name);
}

/**
 * Runs `learnKeys` for several names in one search. Returns errors by name, so that one key's failure affects no other.
 */
export async function learnNames(
  access: KeyAccess,
  names: readonly string[],
  { custodians, isLocked }: Omit<Learning, "name">,
): Promise<ReadonlyMap<string, unknown>> {
  const { folder } = access;
  const failures = new Map<string, unknown>();
  // A client that acts as a device or an account cannot own keys.
  if (!equalBytes(access.custodians.user, folder.identity.pin)) return failures;
  const inTurn: Turn = isLocked ? (work) => work() : (work) => folder.alone(work);
  const first = await surveyKeys(access, custodians);
  let [survey, found] = [first, await foundKeys(access, first, names)];
  // Repeat, because each added key can name further custodians to ask.
  while (await adoptAll(access, survey, found, inTurn)) {
    survey = await surveyKeys(access, custodians);
    found = await foundKeys(access, survey, names);
  }
  const namesOf = (main: string): string[] => names.filter((name) => `${name}@`.startsWith(`${main}@`));
  // Search for subkeys only of requested or newly found keys, so that unrelated custodians cannot delay the caller.
  const isWanted = (id: string, own: string): boolean =>
    names.length === 0 || namesOf(own).length > 0 || !first.known.has(id);
  const wanted = [...survey.known].flatMap(([id, key]) =>
    isWanted(id, key.name) && isCustomerOf(access, key.record) ? key : [],
  );
  await inParallel(withUnknownSubkeys(survey, wanted), KEYS_AT_ONCE, async (main) => {
    try {
      await findSubkeys(access, main, await newestRecord(access, main), { inTurn });
    } catch (error) {
      if (!(error instanceof SwarmkeepError) || error.code !== "key-damaged") throw error;
      for (const name of namesOf(main)) failures.set(name, error);
    }
  });
  await inParallel(withOutdatedLabels(survey), KEYS_AT_ONCE, ({ plan }) =>
    // A restored folder must not replace the only labels that have a key's requirement.
    requirementOf(access, plan).catch(() => undefined),
  );
  await Promise.allSettled(survey.reports.map((report) => supplyLabels(access, survey, report)));
  await inParallel(names, KEYS_AT_ONCE, (name) =>
    expectNotMissing(access, survey, found, name).catch((error: unknown) => void failures.set(name, error)),
  );
  return failures;
}

/** Calls `learnKeys` unless the folder has a finished key of this name. */
export async function learnName(access: KeyAccess, name: string): Promise<void> {
  if ((await access.folder.find(name))?.record === undefined) await learnKeys(access, { name });
}

/** Names for which a search already ran because too few custodians answered. Later encryptions skip the search. */
const doubted = new WeakMap<KeyFolder, Set<string>>();

/**
 * Returns the record to which data for a name is encrypted. If that key is deleted, a later key may have its name.
 * @throws SwarmkeepError `key-deleted`, `version-inherited`, and errors from `usableRecord`
 */
export async function recipientRecord(access: KeyAccess, name: string): Promise<KeyRecord> {
  const checked = async (): Promise<KeyRecord> => {
    const record = await usableRecord(access.folder, name);
    const isDoubtful = (await expectKept(access, name, record)) === "unknown" && isCustomerOf(access, record);
    if (isDoubtful && !doubted.get(access.folder)?.has(name)) {
      await learnKeys(access, { name });
      doubted.set(access.folder, new Set(doubted.get(access.folder)).add(name));
      return checked();
    }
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

/**
 * Checks that a name which the folder lacks does not belong to a key at the custodians.
 * @throws SwarmkeepError `key-out-of-reach` if the folder lacks a name that belongs to a key which may still exist
 */
async function expectNotMissing(
  access: KeyAccess,
  survey: Survey,
  found: readonly FoundKey[],
  name: string,
): Promise<void> {
  const { record, pending } = (await access.folder.find(name)) ?? {};
  if (record !== undefined) return;
  const mayExist = async (id: string): Promise<boolean> => {
    const key = found.find((one) => idOf(one.record) === id);
    if (key !== undefined) return key.name === name && key.state !== "deleted";
    if (!isIdForName(access.folder.identity, name, hexToBytes(id))) return false;
    const entry = survey.listed.get(id);
    if (entry !== undefined) return pending === undefined && !(await isGone(access, survey.targets, entry));
    // If no custodian has a complete record, the id belongs to an abandoned creation.
    const claimed = await claimedRecords(access, survey, id);
    const states = await Promise.all(claimed.map((one) => provenState(access, one.record)));
    return states.some((state) => state !== "deleted");
  };
  for (const id of unknownIds(survey)) {
    if (survey.released.has(id) || id === (pending && idOf(pending.record))) continue;
    if (await mayExist(id)) throw outOfReach(`a key ${JSON.stringify(name)}`, id);
  }
}

/**
 * Returns the error for a key that is known to exist, but could not be fetched from custodians.
 * @param subject a key or a version.
 * @param id in hexadecimal
 */
export function outOfReach(subject: string, id: string): SwarmkeepError {
  return new SwarmkeepError(`this folder lacks ${subject} with the id 0x${id}, and custodians have not confirmed it`, {
    kind: "network",
    code: "key-out-of-reach",
    advice:
      "Try again when they can be reached, or give `swarmkeep keys add` a recovery file or the id. If the key is gone or not yours, run `swarmkeep keys held --forget ID`.",
    details: { id },
  });
}

function unknownIds({ known, listed, reports }: Survey): string[] {
  const ids = new Set([...listed.keys(), ...reports.flatMap(({ held }) => [...held.keys()])]);
  return [...ids].filter((id) => !known.has(id));
}

/**
 * Returns the names of keys that may have subkeys missing from the folder: either an unknown id matches the key, or too
 * few of its custodians answered.
 */
function withUnknownSubkeys(survey: Survey, keys: readonly Pick<Label, "name" | "record">[]): string[] {
  const { reports } = survey;
  const unknown = unknownIds(survey).map((id) => hexToBytes(id));
  const mains = keys.filter(({ record }) => roleOf(record.plan.keyId) !== "subkey");
  const areMany = unknown.length * mains.length > MAXIMUM_COMPARISONS;
  const mayHaveMore = ({ plan }: KeyRecord): boolean =>
    reports.filter(({ target, problem }) => !problem && positionOf(plan, target.pin) !== undefined).length <
      plan.threshold || unknown.some((id) => slotOf(id, plan.keyId) !== undefined);
  return mains.filter(({ record }) => areMany || mayHaveMore(record)).map(({ name }) => name);
}

/** Returns the main keys for which a custodian has the label of an earlier version. */
function withOutdatedLabels({ known, reports }: Survey): KeyRecord[] {
  return [...known].flatMap(([id, { record }]) => {
    const isOutdated = ({ held }: Report): boolean => (held.get(id) || Infinity) < record.plan.version;
    return roleOf(record.plan.keyId) !== "subkey" && reports.some(isOutdated) ? record : [];
  });
}

/** Uploads the labels that a custodian lacks because it was unreachable or on standby. */
async function supplyLabels(access: KeyAccess, { known }: Survey, { target, held }: Report): Promise<void> {
  const until = performance.now() + STORING_MILLISECONDS;
  for (const [id, { name, record }] of known) {
    const isOutdated = (held.get(id) ?? Infinity) < record.plan.version && isCustomerOf(access, record);
    if (isOutdated && performance.now() < until) await storeLabel(access, target, name, record);
  }
}
