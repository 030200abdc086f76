/** Versions of keys that custodians have completed without this client: under a mandate, or for the customer. */
import { equalBytes } from "../../crypto/bytes.js";
import type { Target } from "../../custody/mandate.js";
import { supersedes } from "../../custody/plan.js";
import { type KeyRecord, recordDigest } from "../../custody/record.js";
import { type CompleteRecord, isSuccessor } from "../../custody/succession.js";
import { nativeSignatures } from "../../runtime/device-signatures.js";
import type { KeyFolder } from "./key-folder.js";

/** Changes of custodians that a client follows at once. */
const MAXIMUM_STEPS = 64;

/**
 * Returns the newest record that custodians of a known one have completed; undefined if that is the known one.
 * @param newest asks a custodian for the newest record that it has, or for the next step from a version
 */
export async function findSuccessor(
  known: KeyRecord,
  newest: (target: Target, keyId: Uint8Array, version?: number) => Promise<CompleteRecord | undefined>,
): Promise<CompleteRecord | undefined> {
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
  let last: CompleteRecord | undefined;
  for (let i = 0; i < MAXIMUM_STEPS; i++) {
    const before = last?.record ?? known;
    const later = await laterThan(before);
    // Too few of the custodians that this client knows are left: they lead it there step by step.
    const isLost = later.length > 0 && !later.some((one) => isValidSuccessor(one, before));
    const found = isLost ? await laterThan(before, before.plan.version) : later;
    const next = found.find((one) => isValidSuccessor(one, before));
    if (next === undefined) return last;
    last = next;
  }
  return last;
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
  { record, receipts }: CompleteRecord,
): Promise<void> {
  const isToList = record.plan.mandate?.isListed === true && equalBytes(record.plan.customer, folder.identity.pin);
  const unfinished = isToList ? { receipts, custodians: toldOf(record, known), previous: known } : undefined;
  await folder.write(name, { record, pending: undefined, unfinished });
}

/** Stores the successor under each name that the key has in the folder, unless it changed in the meantime. */
export async function storeSuccessors(folder: KeyFolder, known: KeyRecord, next: CompleteRecord): Promise<void> {
  await folder.alone(async () => {
    for (const { name, record, pending } of await folder.all()) {
      if (record === undefined || pending !== undefined) continue;
      if (equalBytes(recordDigest(record), recordDigest(known))) await storeSuccessor(folder, name, known, next);
    }
  });
}

/** Those that have to know when a version is complete: its custodians, those that it has no more, and those on standby. */
export function toldOf({ plan }: KeyRecord, previous: KeyRecord | undefined): Target[] {
  const standby = plan.mandate?.standby ?? [];
  const others = [...plan.custodians, ...standby];
  const left = (previous?.plan.custodians ?? []).filter(({ pin }) => !others.some((one) => equalBytes(one.pin, pin)));
  return [...plan.custodians, ...left, ...standby].map(({ pin, endpoint }) => ({ pin, endpoint }));
}
