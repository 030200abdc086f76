/** Searches for versions of transit keys that the folder lacks: their customer may have added them, or the folder may be a backup. */
import { bytesToHex } from "@noble/hashes/utils.js";

import { BoundedMap } from "../../base/collections/bounded-map.js";
import { type Clock, untilAborted } from "../../base/runtime/clock.js";
import { type KeyAccess, isCustomerOf, newestRecord, storedRecord } from "../client/custody-keys.js";
import { deletionState, releasedIds } from "../client/deleted-keys.js";
import { outOfReach } from "../client/restoring/learning.js";
import { idOf, isGone } from "../client/restoring/survey.js";
import { findSubkeys } from "../client/whole-key/finding.js";
import type { KeyRecord } from "../core/record.js";
import { slotOf } from "../core/subkeys.js";

/** Time after which custodians are asked for new versions again. */
export const FOLLOW_MILLISECONDS = 10_000;
/** Time for which a repeated search holds up requests for another customer's key, and for which the ledger is awaited. */
const PATIENCE_MILLISECONDS = 2_000;
/** Time left to the other custodians once a threshold has answered. */
const GRACE_MILLISECONDS = 250;

interface Look {
  readonly done: Promise<void>;
  /** Resolves when requests go on with the versions that the folder has. */
  readonly awaited: Promise<void>;
  /** Infinity while it lasts. */
  until: number;
  /** Whether requests wait for the next search: not while custodians are away, and not at the customer, which adds the versions itself. */
  isNextAwaited: boolean;
  /** The latest version on the ledger that the folder lacks. */
  missing: { readonly version: number; readonly id: string } | undefined;
}

export class Looks {
  readonly #access: KeyAccess;
  readonly #clock: Clock;
  readonly #learn: (name: string) => Promise<void>;
  readonly #looks = new BoundedMap<string, Look>(4_096);

  /** @param learn searches for a later key with a name */
  constructor(access: KeyAccess, clock: Clock, learn: (name: string) => Promise<void>) {
    this.#access = access;
    this.#clock = clock;
    this.#learn = learn;
  }

  /** Searches unless that was done recently. Can take the folder's lock. */
  async recent(name: string): Promise<void> {
    const last = this.#looks.get(name);
    if (last === undefined || last.until === Infinity || last.until <= this.#clock.now())
      await this.#look(name).awaited;
  }

  /** Searches now, or waits for the search in progress. */
  again(name: string): Promise<void> {
    return this.#look(name).done;
  }

  /** @throws SwarmkeepError `key-out-of-reach` if the ledger lists a later version, which the last search could not fetch */
  expectLatest(name: string, latest: number): void {
    const missing = this.#looks.get(name)?.missing;
    if (missing && missing.version > latest) throw outOfReach(`a version ${missing.version} of ${name}`, missing.id);
  }

  #look(name: string): Look {
    const last = this.#looks.get(name);
    if (last?.until === Infinity) return last;
    const done = this.#search(name)
      .catch(() => ({ isNextAwaited: false }))
      .then((result) => void Object.assign(look, result, { until: this.#clock.now() + FOLLOW_MILLISECONDS }));
    const patience = last?.isNextAwaited ? PATIENCE_MILLISECONDS : 0;
    const awaited =
      last === undefined ? done : untilAborted(done, AbortSignal.timeout(patience)).catch(() => undefined);
    const look: Look = { isNextAwaited: false, missing: undefined, ...last, done, awaited, until: Infinity };
    this.#looks.set(name, look);
    return look;
  }

  async #search(name: string): Promise<Pick<Look, "isNextAwaited" | "missing">> {
    const access = this.#access;
    const main = await this.#mainRecord(name).catch(() => storedRecord(access.folder, name));
    const search = await findSubkeys(access, name, main, { grace: GRACE_MILLISECONDS }).catch(() => undefined);
    if (!isCustomerOf(access, main)) return { isNextAwaited: search?.isSure === true, missing: undefined };
    return { isNextAwaited: false, missing: await this.#missing(main) };
  }

  /** @throws if the stored record has to do */
  async #mainRecord(name: string): Promise<KeyRecord> {
    const access = this.#access;
    if ((await deletionState(access, await storedRecord(access.folder, name))) === "kept") {
      return untilAborted(newestRecord(access, name), AbortSignal.timeout(GRACE_MILLISECONDS));
    }
    await this.#learn(name);
    return newestRecord(access, name);
  }

  /** Also needed if a threshold has answered: one of them may conceal a version, or come from a backup. */
  async #missing({ plan }: KeyRecord): Promise<Look["missing"]> {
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
