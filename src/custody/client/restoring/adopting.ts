/**
 * Decides which keys found at custodians are added to the folder, and under which names. A label (the encrypted name
 * and record that custodians store) is not enough proof: a custodian can keep a deleted key's label, and a thief with a
 * copy of the client can write any label.
 */
import { hexToBytes } from "@noble/hashes/utils.js";

import { equalBytes } from "../../../base/crypto/bytes.js";
import { seconds } from "../../../base/runtime/clock.js";
import { inParallel } from "../../../base/runtime/in-parallel.js";
import { shareCount } from "../../core/plan.js";
import { type KeyRecord, recordDigest } from "../../core/record.js";
import { roleOf } from "../../core/subkeys.js";
import { isSameKey } from "../../core/succession.js";
import { isPartOfOlderKey } from "./unmarked-labels.js";
import { LAST_OLDER_NUMBER } from "../whole-key/unmarked-versions.js";
import { type KeyAccess, isCustomerOf } from "../custody-keys.js";
import { type DeletionState, deletionState, noteDeletion, provenState, releaseName } from "../deleted-keys.js";
import { MAXIMUM_NAME_LENGTH, type Turn } from "../key-folder.js";
import { slotsOfName } from "../whole-key/names.js";
import { type Label, fetchLabel, isIdForName, storeFound } from "./labels.js";
import { type Report, type Survey, confirmedRecord, idOf } from "./survey.js";

export interface FoundKey extends Label {
  readonly state: DeletionState;
}

const KEYS_AT_ONCE = 16;

/**
 * Returns the keys that are missing or outdated in the folder. If several claim the same name, the one that should get
 * it comes first.
 * @param names names to also match against the key ids on the ledger
 * @throws LedgerError
 */
export async function foundKeys(access: KeyAccess, survey: Survey, names: readonly string[]): Promise<FoundKey[]> {
  const { identity, clock } = access.folder;
  const labels = await newerLabels(access, survey);
  for (const [id, { keyId }] of survey.listed) {
    if (labels.has(id) || roleOf(keyId) !== "main") continue;
    const name = names.find((one) => isIdForName(identity, one, keyId));
    if (name === undefined) continue;
    const record = await confirmedRecord(access, survey, id);
    if (record !== undefined) labels.set(id, { name, record, created: seconds(clock), isInherited: false });
  }
  const found = await inParallel([...labels.values()], KEYS_AT_ONCE, async (label) => ({
    ...label,
    state: await provenState(access, label.record),
  }));
  return found.toSorted((a, b) => Number(b.state === "kept") - Number(a.state === "kept") || a.created - b.created);
}

async function newerLabels(access: KeyAccess, { known, reports }: Survey): Promise<Map<string, Label>> {
  const newest = new Map<string, Label>();
  const versionOf = (id: string): number => (newest.get(id) ?? known.get(id))?.record.plan.version ?? 0;
  const readFrom = async ({ target, held }: Report): Promise<void> => {
    for (const [id, labelled] of held) {
      const keyId = hexToBytes(id);
      // Skip unknown subkeys. They are accepted only from their main key's custodians, which have checked their
      // settings.
      if (labelled <= versionOf(id) || (roleOf(keyId) === "subkey" && !known.has(id))) continue;
      const label = await fetchLabel(access, target, keyId);
      // Stop at the first invalid label, so that a custodian that invents keys costs only one request.
      if (label === undefined || idOf(label.record) !== id || label.record.plan.version < labelled) return;
      const { record } = label;
      if (!isCustomerOf(access, record) || !isSameKey(record, known.get(id)?.record ?? record)) continue;
      if (record.plan.version > versionOf(id)) newest.set(id, label);
    }
  };
  await Promise.all(reports.map(readFrom));
  return newest;
}

/** Stores the acceptable keys in the folder, and returns whether any was stored. */
export async function adoptAll(
  access: KeyAccess,
  survey: Survey,
  found: readonly FoundKey[],
  inTurn: Turn,
): Promise<boolean> {
  let isAdded = false;
  for (const key of found) {
    if (!(await isAcceptable(access, survey, key, found))) continue;
    const knownAs = survey.known.get(idOf(key.record))?.name;
    // The id of a subkey from older software does not identify its main key; only the label does, which a thief could
    // have written. So mark it as inherited, which keeps it from being used for new data.
    const isInherited = key.isInherited || (knownAs === undefined && isPartOfOlderKey(survey, key));
    if (await inTurn(() => store(access, { ...key, isInherited }, knownAs))) isAdded = true;
  }
  return isAdded;
}

async function isAcceptable(
  access: KeyAccess,
  survey: Survey,
  key: FoundKey,
  found: readonly FoundKey[],
): Promise<boolean> {
  const id = idOf(key.record);
  const known = survey.known.get(id)?.record;
  if (known === undefined) {
    const isHeld = key.state === "kept" || (key.state === "deleting" && !survey.released.has(id));
    return isHeld && mayHaveName(access, survey, key, found);
  }
  if (key.state !== "kept") return false;
  // A known key is normally updated by verifying its custodians' receipts for the next version. Take the record from
  // the label only if the known record names another customer, or too few of its custodians remain.
  return !isCustomerOf(access, known) || !["kept", "deleting"].includes(await deletionState(access, known));
}

/**
 * Whether a key may take the name in its label. A name such as `orders@2` makes it a subkey of `orders`, so it must
 * have that key's settings.
 */
async function mayHaveName(
  access: KeyAccess,
  { known }: Survey,
  { name, record }: Label,
  found: readonly Label[],
): Promise<boolean> {
  const slots = slotsOfName(name).filter(({ version }) => version <= LAST_OLDER_NUMBER);
  const keys = [...known.values()];
  if (isPartOfOlderKey({ known }, { name, record })) return isHeldExactly(access, record);
  // A name such as `backup@2024` may belong to an independent key, provided that no key `backup` exists.
  const isMain = roleOf(record.plan.keyId) === "main";
  return slots.every(({ main, isMac }) => isMain && !isMac && ![...keys, ...found].some((one) => one.name === main));
}

/** Whether custodians with a threshold of shares have this very record, and not only a key with its id. */
async function isHeldExactly({ custodians }: KeyAccess, record: KeyRecord): Promise<boolean> {
  const { plan } = record;
  const digest = recordDigest(record);
  const answers = await Promise.all(
    plan.custodians.map((one) => custodians.status(one, plan.keyId).catch(() => undefined)),
  );
  const holders = plan.custodians.filter((_, i) => answers[i]?.records.some((one) => equalBytes(one, digest)));
  return shareCount({ custodians: holders }) >= plan.threshold;
}

/**
 * Stores a found key, and returns whether it did. The caller must hold the folder's lock.
 * @param knownAs the key's name, if the folder has an older record
 */
async function store(access: KeyAccess, label: Label, knownAs: string | undefined): Promise<boolean> {
  const { folder } = access;
  const id = idOf(label.record);
  const suffix = `-${id.slice(0, 8)}`;
  const second = label.name.slice(0, MAXIMUM_NAME_LENGTH - suffix.length) + suffix;
  for (const name of knownAs === undefined ? [label.name, second] : [knownAs]) {
    const stored = await folder.find(name).catch(() => "damaged" as const);
    if (stored === "damaged") return false;
    if (stored?.record !== undefined && idOf(stored.record) === id) {
      if (stored.record.plan.version >= label.record.plan.version || !isSameKey(stored.record, label.record))
        return false;
    } else {
      await releaseName(access, name);
      const other = (await folder.find(name))?.record;
      if (other !== undefined) {
        if (!isCustomerOf(access, other) || (await deletionState(access, other)) === "kept") continue;
        // Another key now has this name, which suggests that the folder's key was deleted. Block encryption to the
        // folder's key until its custodians confirm that it still exists.
        await noteDeletion(folder, other, true);
        return false;
      }
    }
    await storeFound(folder, { ...label, name });
    return true;
  }
  return false;
}
