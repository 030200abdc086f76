/** Versions of keys that custodians have completed without this client: under a mandate, or for the customer. */
import { equalBytes } from "../../crypto/bytes.js";
import type { Target } from "../../custody/mandate.js";
import { supersedes } from "../../custody/plan.js";
import { type KeyRecord, recordDigest } from "../../custody/record.js";
import { type CompleteRecord, descendsByMandate, isSuccessor } from "../../custody/succession.js";
import { nativeSignatures } from "../../runtime/device-signatures.js";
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
  /** Later records that custodians of a known one have, unverified, the newest first. */
  const laterThan = async ({ plan }: KeyRecord, version?: number): Promise<CompleteRecord[]> => {
    const answers = await Promise.allSettled(plan.custodians.map((target) => newest(target, plan.keyId, version)));
    return answers
      .flatMap((one) => (one.status === "fulfilled" && one.value !== undefined ? [one.value] : []))
      .filter(({ record }) => supersedes(record.plan, plan))
      .toSorted(
        ({ record: a }, { record: b }) => Number(supersedes(b.plan, a.plan)) - Number(supersedes(a.plan, b.plan)),
      );
  };
  const path: CompleteRecord[] = [];
  for (let i = 0; i < MAXIMUM_STEPS; i++) {
    const before = path.at(-1)?.record ?? known;
    const later = await laterThan(before);
    // Too few of the custodians that this client knows are left: they lead it there step by step.
    const isLost = later.length > 0 && !later.some((one) => isValidSuccessor(one, before));
    const found = isLost ? await laterThan(before, before.plan.version) : later;
    const next = found.find((one) => isValidSuccessor(one, before));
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
  if (!isMandated || plan.mandate?.isListed !== true || !equalBytes(plan.customer, folder.identity.pin))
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

/** Stores the successor under each name that the key has in the folder, unless it changed in the meantime. */
export async function storeSuccessors(folder: KeyFolder, known: KeyRecord, next: Successor): Promise<void> {
  await folder.alone(async () => {
    for (const { name, record, pending } of await folder.all()) {
      if (record === undefined || pending !== undefined) continue;
      if (equalBytes(recordDigest(record), recordDigest(known))) await storeSuccessor(folder, name, known, next);
    }
  });
}

/** Those that have to know when a version is complete: its custodians, those that it has no more, and those on standby. */
export function toldOf({ plan }: KeyRecord, ...earlier: readonly (KeyRecord | undefined)[]): Target[] {
  const former = earlier.flatMap((one) => one?.plan.custodians ?? []);
  const all = [...plan.custodians, ...(plan.mandate?.standby ?? []), ...former];
  return all
    .filter(({ pin }, i) => all.findIndex((one) => equalBytes(one.pin, pin)) === i)
    .map(({ pin, endpoint }) => ({ pin, endpoint }));
}
