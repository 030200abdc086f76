/**
 * The list of all keys that custodians hold for this client, and the ways to add one that has no label. A key version
 * is complete once every one of its custodians has signed a receipt for its shares.
 */
import { bytesToHex, hexToBytes } from "@noble/hashes/utils.js";

import { equalBytes } from "../../../base/crypto/bytes.js";
import { SwarmkeepError } from "../../../base/runtime/errors.js";
import { inParallel } from "../../../base/runtime/in-parallel.js";
import type { Target } from "../../core/mandate.js";
import type { AttestationRequirement } from "../../core/attested.js";
import { followsListed } from "../../core/directory.js";
import { type KeyRecord, recordDigest } from "../../core/record.js";
import { slotOf } from "../../core/subkeys.js";
import { versionsAt } from "../catching-up.js";
import { type KeyAccess, isCustomerOf } from "../custody-keys.js";
import { releaseName } from "../deleted-keys.js";
import { addRecord, exportedRecord } from "../exported-keys.js";
import { type RecoveryKey, isRecoveryContent, readRecoveryFile } from "../recovery-files.js";
import { writeRequirement } from "../requirement-files.js";
import { findSubkeys } from "../whole-key/finding.js";
import { labelOf, requirementOf } from "./labels.js";
import { learnKeys } from "./learning.js";
import { confirmedRecord, isGone, surveyKeys } from "./survey.js";
import { Locator } from "../locator.js";

export interface HeldEntry {
  /** The key id in hexadecimal. */
  readonly id: string;
  /** The key's name in the client's folder; undefined if the folder lacks the key. */
  readonly name: string | undefined;
  /** Undefined if no custodian has sent a record that can be confirmed. */
  readonly record: KeyRecord | undefined;
  /** Endpoints of the custodians that report it. */
  readonly custodians: readonly string[];
}

/**
 * Limit on the unnamed keys whose records are fetched. A single custodian can invent any number of keys, so those that
 * most custodians report come first.
 */
const MAXIMUM_FETCHED = 256;
const KEYS_AT_ONCE = 16;

/**
 * Adds what the folder lacks, and lists all keys of this customer. `warnings` name the sources that did not answer.
 * @param custodians further custodians to ask, or new addresses of known ones, which are stored
 */
export async function heldKeys(
  access: KeyAccess,
  custodians: readonly Target[],
): Promise<{ readonly keys: readonly HeldEntry[]; readonly warnings: readonly string[] }> {
  const unreached = await new Locator(access.folder.identity, access.folder.addresses).adopt(custodians);
  await learnKeys(access, { custodians });
  const survey = await surveyKeys(access, custodians);
  const { known, listed, reports, ledgerProblem } = survey;
  const holdersOf = (id: string): string[] =>
    reports.flatMap(({ target, held }) => (held.has(id) ? target.endpoint : []));
  const own = [...known].filter(([, { record }]) => isCustomerOf(access, record));
  const unknown = [...new Set([...listed.keys(), ...reports.flatMap(({ held }) => [...held.keys()])])]
    .filter((id) => !known.has(id))
    .map((id) => ({ id, name: undefined, custodians: holdersOf(id) }))
    .toSorted(
      (a, b) => Number(listed.has(b.id)) - Number(listed.has(a.id)) || b.custodians.length - a.custodians.length,
    );
  const unnamed = await inParallel(unknown, KEYS_AT_ONCE, async (key, i): Promise<HeldEntry[]> => {
    if (i >= MAXIMUM_FETCHED) return [{ ...key, record: undefined }];
    const entry = listed.get(key.id);
    if (entry !== undefined && key.custodians.length === 0) {
      const isReleased = [...survey.released].some((main) => !known.has(main) && slotOf(entry.keyId, hexToBytes(main)));
      if (isReleased || (await isGone(access, survey.targets, entry))) return [];
    }
    return [{ ...key, record: await confirmedRecord(access, survey, key.id) }];
  });
  return {
    keys: [...own.map(([id, key]) => ({ id, ...key, custodians: holdersOf(id) })), ...unnamed.flat()],
    warnings: [
      ...(reports.length === 0 ? ["this folder knows no custodian: name one with --custodian"] : []),
      ...(ledgerProblem === undefined ? [] : [`the ledger was not read: ${ledgerProblem}`]),
      ...[...unreached]
        .filter(([target]) => !reports.some((one) => one.problem && one.target.endpoint === target.endpoint))
        .map(([{ endpoint }, { message }]) => `${endpoint} was not stored as an address: ${message}`),
      ...reports.flatMap(({ target, problem }) => (problem ? `${target.endpoint} has sent no list: ${problem}` : [])),
    ],
  };
}

/** Returns the record of a key in the list of `heldKeys`. @throws SwarmkeepError `key-not-held` */
export async function heldRecord(access: KeyAccess, keyId: Uint8Array, others: readonly Target[]): Promise<KeyRecord> {
  const id = bytesToHex(keyId);
  const survey = await surveyKeys(access, others);
  const record = survey.known.get(id)?.record ?? (await confirmedRecord(access, survey, id));
  if (record !== undefined) return record;
  throw new SwarmkeepError(`no custodian has sent a record of the key 0x${id} that can be confirmed`, {
    kind: "refused",
    code: "key-not-held",
    advice: "Name all its custodians with --custodian, or give a recovery file instead of the id.",
    details: { id },
  });
}

/** A key that is to be added to the folder. */
export interface AddedKey {
  readonly record: KeyRecord;
  readonly requirement?: AttestationRequirement | undefined;
}

/**
 * Returns an exported record, or the newest record of the key in a recovery file. The file's private key is not used.
 * @param path for messages
 * @throws Refusal `malformed`; SwarmkeepError `recovery-without-key`, and errors from `readRecoveryFile`
 */
export async function keyOfFile(
  { custodians }: KeyAccess,
  content: Uint8Array,
  path: string,
  ageKey?: RecoveryKey,
): Promise<AddedKey> {
  if (!isRecoveryContent(content)) return { record: exportedRecord(content) };
  const { record, requirement } = await readRecoveryFile(path, Uint8Array.from(content), ageKey);
  if (record !== undefined) return { record: (await custodians.successor(record))?.record ?? record, requirement };
  throw new SwarmkeepError(`the recovery file ${path} has no record of a key`, {
    kind: "usage",
    code: "recovery-without-key",
    advice: "Give another recovery file of the key, or find the key with `swarmkeep keys held`.",
    details: { path },
  });
}

/**
 * Adds a key, with its versions if this client is its customer. Takes the folder's lock.
 * @throws SwarmkeepError from `addRecord`
 */
export async function addKey(access: KeyAccess, name: string, { record, requirement }: AddedKey): Promise<KeyRecord> {
  const created = (await labelOf(access, record))?.created;
  const isProven = await isAheadOfLedger(access, record);
  await access.folder.alone(async () => {
    await releaseName(access, name);
    // The customer may have removed the requirement of a key that its folder has. Otherwise labels are newer than files.
    if (!isCustomerOf(access, record) || (await access.folder.find(name)) === undefined) {
      const known = await requirementOf(access, record.plan);
      if (known === undefined) await writeRequirement(access.folder, record.plan.keyId, requirement);
    }
    await addRecord(access, name, record, { created, isProven });
  });
  if (isCustomerOf(access, record)) await findSubkeys(access, name, record);
  return record;
}

/**
 * Whether the record is a complete successor of the version on the ledger. It must be accepted although unlisted,
 * because only the customer can list it and needs the record to do so.
 */
async function isAheadOfLedger(access: KeyAccess, record: KeyRecord): Promise<boolean> {
  const reader = isCustomerOf(access, record) ? access.directory?.reader : undefined;
  const entry = await reader?.entryOf(record);
  const listed = entry && (await reader?.shortRecordOf(record.plan.customer, entry));
  if (listed === undefined || !followsListed(record, listed)) return false;
  return (await versionsAt(access, record)).some((one) => equalBytes(recordDigest(one.record), recordDigest(record)));
}
