/**
 * Discovers a key's subkeys (later transit versions and MAC keys) at its custodians, and adds them to the folder. A new
 * client knows none of them, and another copy of the client may have created more. A key version is complete once every
 * one of its custodians has signed a receipt for its shares.
 */
import { bytesToHex } from "@noble/hashes/utils.js";

import { equalBytes } from "../../../base/crypto/bytes.js";
import { uplink } from "../../../base/net/link-speed.js";
import { pause, seconds } from "../../../base/runtime/clock.js";
import { type KeyPlan, positionOf } from "../../core/plan.js";
import { type KeyRecord, recordDigest } from "../../core/record.js";
import { type HeldSubkey, type Slot, roleOf, slotOf } from "../../core/subkeys.js";
import { legacySubkeys, numberedSubkeys } from "./unmarked-subkeys.js";
import { LIST_MILLISECONDS } from "../custodian-client.js";
import { type KeyAccess, hasCustomerOf } from "../custody-keys.js";
import type { RecoveryFiles } from "../recovery-files.js";
import type { Turn } from "../key-folder.js";
import { labelOf, storeFound } from "../restoring/labels.js";
import { freeSlotName, subkeysIn } from "./names.js";

interface Found extends Slot {
  readonly record: KeyRecord;
}

export interface Search {
  /** False if custodians with fewer shares than the threshold answered, so that subkeys may be missing. */
  readonly isSure: boolean;
  /** Subkeys that are not in the folder because their names would be too long. */
  readonly unnamed: readonly Slot[];
}

interface SearchOptions {
  readonly files?: RecoveryFiles | undefined;
  readonly inTurn?: Turn;
  /**
   * Also add the subkeys that have another customer than the main key. A change or deletion has to cover them, or they
   * would stay with a thief.
   */
  readonly isExhaustive?: boolean;
  /**
   * How long to wait for the remaining custodians, in milliseconds, once those with a threshold of shares agree. By
   * default all are awaited.
   */
  readonly grace?: number;
}

/** Adds a key's missing subkeys to the folder. Takes the folder's lock only if there is something to add. */
export async function findSubkeys(
  access: KeyAccess,
  name: string,
  main: KeyRecord,
  { files, isExhaustive = false, inTurn = (work) => access.folder.alone(work), grace }: SearchOptions = {},
): Promise<Search> {
  const { folder } = access;
  const unnamed: Slot[] = [];
  const { held, ...certainty } = await confirmedSubkeys(access, main.plan, isExhaustive, grace);
  const codes = files?.ofCodes?.record;
  if (held.length === 0 && codes === undefined) return { ...certainty, unnamed };

  const reportOf = ({ plan }: KeyRecord): HeldSubkey | undefined =>
    held.find(({ record }) => equalBytes(record.plan.keyId, plan.keyId));
  let successor: ReturnType<KeyAccess["custodians"]["successor"]> | undefined;
  /**
   * Drops the subkeys that a key handover has left with the previous customer. `main` may precede that key handover.
   */
  const ofCustomer = async (found: Found[], known: readonly Found[]): Promise<Found[]> => {
    if (found.length === 0 || [...known, ...found].every((one) => hasCustomerOf(one.record, main))) return found;
    const newest = (await (successor ??= access.custodians.successor(main)))?.record ?? main;
    return found.filter((one) => hasCustomerOf(one.record, newest));
  };
  const missing = async (): Promise<Found[]> => {
    // Treat a pending key as missing if custodians report it complete: the folder may be a backup taken mid-creation.
    const all = (await folder.all()).flatMap(
      ({ record, pending }) => record ?? (pending && !reportOf(pending.record)?.isComplete ? pending.record : []),
    );
    const ids = new Set(all.map(({ plan }) => bytesToHex(plan.keyId)));
    const isNew = ({ plan }: KeyRecord): boolean => !ids.has(bytesToHex(plan.keyId));
    const known = await subkeysIn(folder, name);
    const first = codes !== undefined && isNew(codes) ? [{ version: 1, isMac: true, record: codes }] : [];
    for (const { record } of first) ids.add(bytesToHex(record.plan.keyId));
    const unknown = held.filter(({ record }) => isNew(record));
    const marked = unknown.flatMap(({ record }) => {
      const slot = slotOf(record.plan.keyId, main.plan.keyId);
      return slot === undefined ? [] : [{ ...slot, record }];
    });
    const unmarked = known.filter(({ record, isMac }) => !isMac && roleOf(record.plan.keyId) === "unmarked");
    const earlier = numberedSubkeys(legacySubkeys(unknown, main.plan, access, files?.own), main.plan, unmarked.at(-1));
    const found = [...first, ...(isExhaustive ? marked : await ofCustomer(marked, known)), ...earlier];
    return found.toSorted((a, b) => a.version - b.version);
  };
  if ((await missing()).length === 0) return { ...certainty, unnamed };
  await inTurn(async () => {
    const taken = new Set(await folder.names());
    const finished = new Set((await folder.all()).flatMap((one) => ((one.record ?? one.damaged) ? one.name : [])));
    for (const { record, ...slot } of await missing()) {
      const report = reportOf(record);
      const free = freeSlotName(name, slot, report?.isComplete ? finished : taken);
      if (free === undefined) {
        unnamed.push(slot);
        continue;
      }
      const label = await labelOf(access, record);
      const isInherited = label?.isInherited ?? (record !== codes && roleOf(record.plan.keyId) === "unmarked");
      const created = label?.created ?? Math.min(report?.stored || Infinity, seconds(folder.clock));
      await storeFound(folder, { name: free, record, created, isInherited });
      for (const names of [taken, finished]) names.add(free);
    }
  });
  return { ...certainty, unnamed };
}

/**
 * Returns one record for each subkey that custodians with a threshold of the main key's shares report. Fewer custodians
 * could have invented it.
 * @param isExhaustive reads lists of any length, since a thief of the client can make them long. Once a threshold has
 *   answered, the others get as long again and one more timeout, so that a slow custodian cannot stall a key handover.
 */
async function confirmedSubkeys(
  { custodians }: KeyAccess,
  main: KeyPlan,
  isExhaustive: boolean,
  grace: number | undefined,
): Promise<Omit<Search, "unnamed"> & { readonly held: readonly HeldSubkey[] }> {
  const answers: { pin: Uint8Array; shares: number; held: Map<string, HeldSubkey> }[] = [];
  const [start, end] = [performance.now(), new AbortController()];
  const isThreshold = (some: readonly { shares: number }[]): boolean =>
    some.reduce((sum, { shares }) => sum + shares, 0) >= main.threshold;
  await new Promise<unknown>((done) => {
    const requests = main.custodians.map(async (custodian) => {
      const reported = await custodians.subkeys(custodian, main.keyId, isExhaustive ? end.signal : undefined);
      const held = new Map(reported.map((one) => [bytesToHex(recordDigest(one.record)), one]));
      answers.push({ ...custodian, held });
      if (isExhaustive && isThreshold(answers)) {
        const rest = uplink.timeout(LIST_MILLISECONDS + performance.now() - start);
        rest.addEventListener("abort", () => end.abort(rest.reason));
      }
      const same = answers.filter(
        (one) => one.held.size === held.size && [...held.keys()].every((digest) => one.held.has(digest)),
      );
      if (grace !== undefined && isThreshold(same)) void pause(grace).then(done);
    });
    void Promise.allSettled(requests).then(done);
  });

  const byId = new Map<string, HeldSubkey>();
  for (const digest of new Set(answers.flatMap(({ held }) => [...held.keys()]))) {
    if (!isThreshold(answers.filter(({ held }) => held.has(digest)))) continue;
    const reports = answers.flatMap(({ held }) => held.get(digest) ?? []).toSorted((a, b) => a.stored - b.stored);
    const { record, stored } = reports[reports.length >> 1] as HeldSubkey;
    const isComplete = reports.some((one) => one.isComplete);
    // Custodians get a version's receipts only after its ledger entry is final, so a version without receipts may
    // already be in use. Skip it only if one of its custodians has not stored it.
    const isGivenUp = answers.some(({ pin, held }) => !held.has(digest) && positionOf(record.plan, pin) !== undefined);
    if (!isComplete && isGivenUp) continue;
    // Keep the oldest record. Newer ones are reached from it through the usual successor checks.
    const id = bytesToHex(record.plan.keyId);
    const other = byId.get(id)?.record.plan.version ?? Infinity;
    if (record.plan.version < other) byId.set(id, { record, stored, isComplete });
  }
  return {
    held: [...byId.values()],
    isSure: isThreshold(answers),
  };
}
