/** Versions of keys that custodians have completed without this client: under a mandate, or for the customer. */
import { equalBytes } from "../../base/crypto/bytes.js";
import type { Target } from "../core/mandate.js";
import { hasCustomerNonce, supersedes } from "../core/plan.js";
import { type KeyRecord, recordDigest } from "../core/record.js";
import { type CompleteRecord, descendsByMandate, isSuccessor, isWithinMandate } from "../core/succession.js";
import { nativeSignatures } from "../../base/runtime/device-signatures.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { type KeyFolder, MAXIMUM_UNLISTED } from "./key-folder.js";

/** Changes of custodians that a client follows at once. */
const MAXIMUM_STEPS = 64;

export interface Successor extends CompleteRecord {
  /** Records that lead to it from the known one, the oldest first: each is a successor of the previous one. */
  readonly steps: readonly CompleteRecord[];
}

/**
 * Returns the newest record that custodians of a known one have completed; undefined if that is the known one.
 * @param newest asks a custodian for the newest record that it has, or for the next step from a version
 */
export async function findSuccessor(
  known: KeyRecord,
  newest: (target: Target, keyId: Uint8Array, version?: number) => Promise<CompleteRecord | undefined>,
): Promise<Successor | undefined> {
  /** Records that custodians of a known one have, unverified. */
  const answersFor = async ({ plan }: KeyRecord, version?: number): Promise<CompleteRecord[]> => {
    const answers = await Promise.allSettled(plan.custodians.map((target) => newest(target, plan.keyId, version)));
    return answers.flatMap((one) => (one.status === "fulfilled" && one.value !== undefined ? [one.value] : []));
  };
  /** The later ones of these, the newest first. */
  const laterThan = async (before: KeyRecord, version?: number): Promise<CompleteRecord[]> =>
    (await answersFor(before, version))
      .filter(({ record }) => supersedes(record.plan, before.plan))
      .toSorted(
        ({ record: a }, { record: b }) => Number(supersedes(b.plan, a.plan)) - Number(supersedes(a.plan, b.plan)),
      );
  /** Custodians went on from a rival of a repair, with too few of its custodians: the version before both verifies theirs. */
  const afterRival = async (repair: KeyRecord, later: CompleteRecord[]): Promise<CompleteRecord | undefined> => {
    const { version, previous } = repair.plan;
    if (previous === null || hasCustomerNonce(repair.plan)) return undefined;
    const steps = await answersFor(repair, version - 2);
    const common = steps.find(({ record }) => equalBytes(recordDigest(record), previous))?.record;
    return (
      common && later.find((one) => isWithinMandate(one.record.plan, common.plan) && isValidSuccessor(one, common))
    );
  };
  const path: CompleteRecord[] = [];
  for (let i = 0; i < MAXIMUM_STEPS; i++) {
    const before = path.at(-1)?.record ?? known;
    const later = await laterThan(before);
    // Too few of the custodians that this client knows are left: they lead it there step by step.
    const isLost = later.length > 0 && !later.some((one) => isValidSuccessor(one, before));
    const found = isLost ? await laterThan(before, before.plan.version) : later;
    const next =
      found.find((one) => isValidSuccessor(one, before)) ??
      (isLost ? await afterRival(before, [...found, ...later]) : undefined);
    if (next === undefined) break;
    path.push(next);
  }
  const last = path.pop();
  return last && { ...last, steps: path };
}

/** False for a record whose receipts are not valid. */
function isValidSuccessor(next: CompleteRecord, known: KeyRecord): boolean {
  try {
    return isSuccessor(next, known, nativeSignatures);
  } catch {
    return false;
  }
}

/**
 * Replaces a record in the folder by its successor. If the ledger lists the key, the customer has yet to list the new version and to have older
 * shares erased.
 */
export async function storeSuccessor(
  folder: KeyFolder,
  name: string,
  known: KeyRecord,
  next: Successor,
): Promise<void> {
  const { plan } = next.record;
  // The customer's signature must not be available for other terms than those that it has set.
  const isMandated = [...next.steps, next].every(({ record }) => descendsByMandate(record.plan, known.plan));
  if (
    !isMandated ||
    plan.version === known.plan.version ||
    plan.mandate?.isListed !== true ||
    !equalBytes(plan.customer, folder.identity.pin)
  )
    return folder.write(name, { record: next.record, pending: undefined, unfinished: undefined });
  // The known version may not be listed either.
  const { previous, steps: earlier = [], receipts: own = [] } = (await folder.read(name)).unfinished ?? {};
  const unlisted = previous === undefined ? [] : [...earlier, { record: known, receipts: own }];
  // Later ones are followed once these are listed.
  const steps = [...unlisted, ...next.steps, next].slice(0, MAXIMUM_UNLISTED + 1);
  const { record, receipts } = steps.pop() as CompleteRecord;
  const first = previous ?? known;
  const custodians = toldOf(record, first, ...steps.map((one) => one.record));
  await folder.write(name, {
    record,
    pending: undefined,
    unfinished: { receipts, custodians, previous: first, steps },
  });
}

/** Stores the successor under each name that the key has in the folder, unless it changed in the meantime or the ledger contradicts it. */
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

/** Those that have to know when a version is complete: its custodians, those that it has no more, and those on standby. */
export function toldOf({ plan }: KeyRecord, ...earlier: readonly (KeyRecord | undefined)[]): Target[] {
  const former = earlier.flatMap((one) => one?.plan.custodians ?? []);
  const all = [...plan.custodians, ...(plan.mandate?.standby ?? []), ...former];
  return all
    .filter(({ pin }, i) => all.findIndex((one) => equalBytes(one.pin, pin)) === i)
    .map(({ pin, endpoint }) => ({ pin, endpoint }));
}
