/**
 * Searches for versions of transit keys that the folder lacks: their customer may have added them, or the folder may be
 * a backup.
 */
import { bytesToHex } from "@noble/hashes/utils.js";

import { BoundedMap } from "../../base/collections/bounded-map.js";
import { type Clock, untilAborted } from "../../base/runtime/clock.js";
import { type KeyAccess, hasCustomerOf, isCustomerOf, newestRecord, storedRecord } from "../client/custody-keys.js";
import { deletionState, releasedIds } from "../client/deleted-keys.js";
import { outOfReach } from "../client/restoring/learning.js";
import { idOf, isGone } from "../client/restoring/survey.js";
import { findSubkeys } from "../client/whole-key/finding.js";
import type { KeyRecord } from "../core/record.js";
import { slotOf } from "../core/subkeys.js";

/** Time after which custodians are asked for new versions again. */
export const FOLLOW_MILLISECONDS = 10_000;
/**
 * How long a request for another customer's key waits for a repeated search. Also the timeout for reading the ledger.
 */
const PATIENCE_MILLISECONDS = 2_000;
/** How long to wait for the remaining custodians once those with a threshold of shares have answered. */
const GRACE_MILLISECONDS = 250;

interface VersionSearch {
  readonly done: Promise<void>;
  /** Resolves when requests may stop waiting and use the versions that are already in the folder. */
  readonly awaited: Promise<void>;
  /** When the result expires. Infinity while the search is running. */
  until: number;
  /**
   * Whether requests wait for the next search. False while custodians are unreachable, and for the key's customer,
   * which adds the versions itself.
   */
  isNextAwaited: boolean;
  /** The latest version on the ledger that the folder lacks. */
  missing: { readonly version: number; readonly id: string } | undefined;
}

export class VersionSearches {
  readonly #access: KeyAccess;
  readonly #clock: Clock;
  readonly #learn: (name: string) => Promise<void>;
  readonly #versionSearches = new BoundedMap<string, VersionSearch>(4_096);

  /** @param learn searches for a later key with a name */
  constructor(access: KeyAccess, clock: Clock, learn: (name: string) => Promise<void>) {
    this.#access = access;
    this.#clock = clock;
    this.#learn = learn;
  }

  /** Searches unless that was done recently. Can take the folder's lock. */
  async recent(name: string): Promise<void> {
    const last = this.#versionSearches.get(name);
    if (last === undefined || last.until === Infinity || last.until <= this.#clock.now())
      await this.#look(name).awaited;
  }

  /** Searches now, or waits for the search in progress. */
  again(name: string): Promise<void> {
    return this.#look(name).done;
  }

  /**
   * Checks that `latest` is the key's latest version, as far as the last search could tell.
   * @throws SwarmkeepError `key-out-of-reach` if the ledger lists a later version, which the last search could not
   *   fetch
   */
  expectLatest(name: string, latest: number): void {
    const missing = this.#versionSearches.get(name)?.missing;
    if (missing && missing.version > latest) throw outOfReach(`a version ${missing.version} of ${name}`, missing.id);
  }

  #look(name: string): VersionSearch {
    const last = this.#versionSearches.get(name);
    if (last?.until === Infinity) return last;
    const done = this.#search(name)
      .catch(() => ({ isNextAwaited: false }))
      .then((result) => void Object.assign(look, result, { until: this.#clock.now() + FOLLOW_MILLISECONDS }));
    const patience = last?.isNextAwaited ? PATIENCE_MILLISECONDS : 0;
    const awaited =
      last === undefined ? done : untilAborted(done, AbortSignal.timeout(patience)).catch(() => undefined);
    const look: VersionSearch = { isNextAwaited: false, missing: undefined, ...last, done, awaited, until: Infinity };
    this.#versionSearches.set(name, look);
    return look;
  }

  async #search(name: string): Promise<Pick<VersionSearch, "isNextAwaited" | "missing">> {
    const access = this.#access;
    const main = await this.#mainRecord(name).catch(() => storedRecord(access.folder, name));
    const search = await findSubkeys(access, name, main, { grace: GRACE_MILLISECONDS }).catch(() => undefined);
    if (!isCustomerOf(access, main)) return { isNextAwaited: search?.isSure === true, missing: undefined };
    return { isNextAwaited: false, missing: await this.#missing(main) };
  }

  /** Fetches the main key's newest record. @throws on failure or timeout, and the caller then uses the stored record */
  async #mainRecord(name: string): Promise<KeyRecord> {
    const access = this.#access;
    const known = await storedRecord(access.folder, name);
    if ((await deletionState(access, known)) === "kept") {
      const newest = access.custodians.successor(known).then((next) => {
        // Store a key handover even after the timeout: versions are compared with the customer in the stored record.
        if (next !== undefined && !hasCustomerOf(next.record, known)) access.custodians.onSuccessor?.(known, next);
        return next?.record ?? known;
      });
      return untilAborted(newest, AbortSignal.timeout(GRACE_MILLISECONDS));
    }
    await this.#learn(name);
    return newestRecord(access, name);
  }

  /**
   * Finds the latest version that the ledger lists but the folder lacks. This matters even if a threshold of custodians
   * answered, since one of them may hide a version or have been restored from a backup.
   */
  async #missing({ plan }: KeyRecord): Promise<VersionSearch["missing"]> {
    const access = this.#access;
    const directory = await access.directory?.reader.promptly(plan.customer, PATIENCE_MILLISECONDS);
    const listed = [...(directory?.entries.values() ?? [])].flatMap((entry) => {
      const slot = slotOf(entry.keyId, plan.keyId);
      return slot === undefined || slot.isMac ? [] : [{ entry, version: slot.version, id: bytesToHex(entry.keyId) }];
    });
    if (listed.length === 0) return undefined;
    const records = (await access.folder.all()).flatMap(({ record, pending }) => record ?? pending?.record ?? []);
    const known = new Set([...records.map(idOf), ...(await releasedIds(access.folder))]);
    for (const one of listed.toSorted((a, b) => b.version - a.version)) {
      if (!known.has(one.id) && !(await isGone(access, plan.custodians, one.entry).catch(() => false))) return one;
    }
    return undefined;
  }
}
