/**
 * Discovers and stores key versions that were created without this client, either by the customer or by custodians
 * under the key's mandate (their permission to refresh its shares, and to "repair" it by replacing a failed custodian).
 * A key version is complete once every one of its custodians has signed a receipt for its shares.
 */
import { equalBytes } from "../../base/crypto/bytes.js";
import type { Target } from "../core/mandate.js";
import { type KeyPlan, hasCustomerNonce, needsApproval, positionOf } from "../core/plan.js";
import { type KeyRecord, recordDigest } from "../core/record.js";
import {
  type CompleteRecord,
  descendsByMandate,
  isDealtFromKey,
  isSuccessor,
  isWithinMandate,
  repairsFurther,
  supersedes,
} from "../core/succession.js";
import { nativeSignatures } from "../../base/runtime/device-signatures.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { type KeyFolder, MAXIMUM_UNLISTED, MAXIMUM_UNNOTIFIED, type StoredKey } from "./key-folder.js";
import { noteReplacements } from "./replacements.js";

/** Maximum number of successive versions that one search follows. */
const MAXIMUM_STEPS = 64;

export interface Successor extends CompleteRecord {
  /** The intermediate records between the known record and this one, oldest first. */
  readonly steps: readonly CompleteRecord[];
}

/**
 * Follows verified successors from `known` to the newest complete record. Returns undefined if `known` is the newest.
 * @param newest asks a custodian for its newest record, or for the next record on the way from a given version
 */
export async function findSuccessor(
  known: KeyRecord,
  newest: (target: Target, keyId: Uint8Array, version?: number) => Promise<CompleteRecord | undefined>,
): Promise<Successor | undefined> {
  /** Collects the unverified answers of a record's custodians. */
  const answersFor = async ({ plan }: KeyRecord, version?: number): Promise<CompleteRecord[]> => {
    const answers = await Promise.allSettled(plan.custodians.map((target) => newest(target, plan.keyId, version)));
    return answers.flatMap((one) => (one.status === "fulfilled" && one.value !== undefined ? [one.value] : []));
  };
  /** Returns the answers that supersede `before`. */
  const laterThan = async (before: KeyRecord, version?: number): Promise<CompleteRecord[]> =>
    (await answersFor(before, version)).filter(({ record }) => supersedes(record.plan, before.plan));
  /**
   * Handles the case that this client knows `own`, a repair or a refresh, and the custodians continued from another
   * repair of the same version. Too few custodians of `own` may have signed the later record, so it is verified
   * against the version before both, or against that repair.
   */
  const afterRival = async (own: KeyRecord, later: CompleteRecord[]): Promise<CompleteRecord | undefined> => {
    const { version, previous } = own.plan;
    if (previous === null) return undefined;
    const steps = await answersFor(own, version - 2);
    const common = steps.find(({ record }) => equalBytes(recordDigest(record), previous))?.record;
    if (common === undefined || (hasCustomerNonce(own.plan) && needsApproval(own.plan, common.plan))) return undefined;
    const follows = (one: CompleteRecord, before: KeyRecord): boolean =>
      isWithinMandate(one.record.plan, common.plan) && isValidSuccessor(one, before);
    const rivals = (await answersFor(own, version - 1)).filter((one) => follows(one, common));
    const verified = [common, ...rivals.map(({ record }) => record)];
    return bestOf(later.filter((one) => verified.some((before) => follows(one, before))));
  };
  const path: CompleteRecord[] = [];
  for (let i = 0; i < MAXIMUM_STEPS; i++) {
    const before = path.at(-1)?.record ?? known;
    const later = await laterThan(before);
    const valid = (all: CompleteRecord[]): CompleteRecord[] => all.filter((one) => isValidSuccessor(one, before));
    const proven = (all: CompleteRecord[]): CompleteRecord[] =>
      valid(all.filter(({ record }) => isDealtFromKey(record.plan, before)));
    if (later.length === 0) break;
    let next = bestOf(proven(later));
    if (next === undefined) {
      // Too few known custodians remain to vouch for the newest record, so ask for an intermediate version instead.
      // That version may have the same number, if it repairs further.
      const numbers = [before.plan.version, before.plan.version - 1].filter((number) => number > 0);
      const steps = (await Promise.all(numbers.map((number) => laterThan(before, number)))).flat();
      // An unproven successor comes last: it has a raised threshold, or a thief has dealt it to replaced custodians.
      next =
        bestOf(proven(steps)) ??
        (await afterRival(before, [...steps, ...later])) ??
        bestOf(valid(later)) ??
        bestOf(valid(steps));
    }
    if (next === undefined) break;
    path.push(next);
  }
  const last = path.pop();
  return last && { ...last, steps: path };
}

/** Returns the newest record. Of rivals, it prefers the one that does not bring a replaced custodian back. */
function bestOf(records: readonly CompleteRecord[]): CompleteRecord | undefined {
  const isBetter = (one: KeyPlan, other: KeyPlan): boolean =>
    supersedes(one, other) || (one.version === other.version && repairsFurther(one, other));
  return records.find(({ record }) => !records.some((other) => isBetter(other.record.plan, record.plan)));
}

/** Calls `isSuccessor`, and returns false instead of throwing on invalid receipts. */
function isValidSuccessor(next: CompleteRecord, known: KeyRecord): boolean {
  try {
    return isSuccessor(next, known, nativeSignatures);
  } catch {
    return false;
  }
}

/**
 * Replaces a record in the folder with its successor. If this client owns the key and the ledger lists it, also records
 * the remaining work: listing the new version and erasing older shares. Erasures at removed custodians remain due.
 */
export async function storeSuccessor(
  folder: KeyFolder,
  name: string,
  known: KeyRecord,
  next: Successor,
): Promise<void> {
  const { plan } = next.record;
  // To list a version on the ledger, the customer signs it. So queue only versions that keep the settings that the
  // customer chose.
  const isMandated = [...next.steps, next].every(({ record }) => descendsByMandate(record.plan, known.plan));
  if (isMandated) await noteReplacements(folder, [known, ...next.steps.map(({ record }) => record), next.record]);
  const bare = { record: next.record, pending: undefined, unfinished: undefined };
  if (!isMandated || plan.version === known.plan.version || !equalBytes(plan.customer, folder.identity.pin))
    return folder.write(name, bare);
  const stored = { ...(await folder.read(name)), record: known };
  if (plan.mandate?.isListed !== true) {
    const isDue = stored.unfinished?.custodians.some(({ pin }) => positionOf(known.plan, pin) === undefined);
    const unfinished = isDue ? { receipts: next.receipts, ...erasuresAfter(stored, next.record) } : undefined;
    return folder.write(name, { ...bare, unfinished });
  }
  // The known version may itself still be waiting to be listed.
  const { previous, steps: earlier = [], receipts: own = [] } = stored.unfinished ?? {};
  const unlisted = previous === undefined ? [] : [...earlier, { record: known, receipts: own }];
  // Cap the backlog. Later versions are picked up after these have been listed.
  const steps = [...unlisted, ...next.steps, next].slice(0, MAXIMUM_UNLISTED + 1);
  const { record, receipts } = steps.pop() as CompleteRecord;
  const first = previous ?? known;
  const { custodians, steps: needed = [] } = erasuresAfter(stored, record, first, ...steps.map((one) => one.record));
  // If the known version is listed, the backlog lacks the versions that a removed custodian needs.
  const kept = previous === undefined ? [...needed, ...steps].slice(-MAXIMUM_UNLISTED) : steps;
  await folder.write(name, {
    record,
    pending: undefined,
    unfinished: { receipts, custodians, previous: first, steps: kept },
  });
}

/**
 * Stores the successor under each name that the key has in the folder, unless it changed in the meantime or the ledger
 * contradicts it.
 */
export async function storeSuccessors(folder: KeyFolder, known: KeyRecord, next: Successor): Promise<void> {
  await folder.alone(async () => {
    if (await isOutdated(folder, next.record)) return;
    for (const { name, record, pending } of await folder.all()) {
      if (record === undefined || pending !== undefined) continue;
      if (equalBytes(recordDigest(record), recordDigest(known))) await storeSuccessor(folder, name, known, next);
    }
  }, 0);
}

/** Whether the ledger contradicts a record. @throws LedgerError */
export async function isOutdated(folder: KeyFolder, record: KeyRecord): Promise<boolean> {
  try {
    await folder.expectListed?.(record);
    return false;
  } catch (error) {
    if (error instanceof SwarmkeepError && error.code === "record-outdated") return true;
    throw error;
  }
}

/** Returns the custodians to notify when a version is complete: current, standby and removed ones. */
export function custodiansToNotify({ plan }: KeyRecord, ...earlier: readonly (KeyRecord | undefined)[]): Target[] {
  const former = earlier.flatMap((one) => one?.plan.custodians ?? []);
  const all = [...plan.custodians, ...(plan.mandate?.standby ?? []), ...former];
  return all
    .filter(({ pin }, i) => all.findIndex((one) => equalBytes(one.pin, pin)) === i)
    .map(({ pin, endpoint }) => ({ pin, endpoint }));
}

/**
 * Returns the custodians to notify of a new version, including those that were removed earlier and have not confirmed
 * their erasure. They may be unable to verify it after a further change, so the version before each change is kept.
 * @param others further versions whose custodians have to erase their shares
 */
export function erasuresAfter(
  { record: before, unfinished }: StoredKey,
  record: KeyRecord,
  ...others: readonly KeyRecord[]
): { readonly custodians: readonly Target[]; readonly steps?: readonly CompleteRecord[] } {
  const named = custodiansToNotify(record, before, ...others);
  if (before === undefined || unfinished === undefined) return { custodians: named };
  const { custodians, receipts, steps = [] } = unfinished;
  const earlier = custodians.filter(({ pin }) => !named.some((one) => equalBytes(one.pin, pin)));
  if (earlier.length === 0) return { custodians: named };
  const step = needsApproval(record.plan, before.plan) ? [{ record: before, receipts }] : [];
  return {
    custodians: [...named, ...earlier].slice(0, MAXIMUM_UNNOTIFIED),
    steps: [...steps, ...step].slice(0, MAXIMUM_UNLISTED),
  };
}
