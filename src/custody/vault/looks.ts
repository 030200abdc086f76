/** Searches for versions of transit keys that the folder lacks: their customer may have added them, or the folder may be a backup. */
import { bytesToHex } from "@noble/hashes/utils.js";

import { BoundedMap } from "../../base/collections/bounded-map.js";
import { type Clock, untilAborted } from "../../base/runtime/clock.js";
import { type KeyAccess, newestRecord } from "../client/custody-keys.js";
import { deletionState } from "../client/deleted-keys.js";
import { idOf, listedKeys } from "../client/restoring/survey.js";
import { findSubkeys } from "../client/whole-key/finding.js";
import { slotOf } from "../core/subkeys.js";

/** Time after which custodians are asked for new versions again. */
export const FOLLOW_MILLISECONDS = 10_000;
/** Time for which a repeated search holds up requests. A custodian that hangs would otherwise hold up most of them. */
const PATIENCE_MILLISECONDS = 2_000;

interface Look {
  readonly done: Promise<void>;
  /** Resolves when requests go on with the versions that the folder has. */
  readonly awaited: Promise<void>;
  /** Infinity while it lasts. */
  until: number;
  /** False while custodians are away. */
  isAnswered: boolean;
  /** The latest version on the ledger, if custodians are away and the folder lacks it; else 0. */
  missing: number;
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

  /** The latest version that the ledger lists and that the last search could not fetch; 0 for none. */
  missing(name: string): number {
    return this.#looks.get(name)?.missing ?? 0;
  }

  #look(name: string): Look {
    const last = this.#looks.get(name);
    if (last?.until === Infinity) return last;
    const done = this.#search(name)
      .catch(() => ({ isAnswered: false }))
      .then((result) => void Object.assign(look, result, { until: this.#clock.now() + FOLLOW_MILLISECONDS }));
    // While custodians are away, only the first request waits for them.
    const patience = last?.isAnswered ? PATIENCE_MILLISECONDS : 0;
    const awaited =
      last === undefined ? done : untilAborted(done, AbortSignal.timeout(patience)).catch(() => undefined);
    const look: Look = { isAnswered: true, missing: 0, ...last, done, awaited, until: Infinity };
    this.#looks.set(name, look);
    return look;
  }

  async #search(name: string): Promise<Pick<Look, "isAnswered" | "missing">> {
    const access = this.#access;
    let main = await newestRecord(access, name);
    if ((await deletionState(access, main)) !== "kept") {
      await this.#learn(name);
      main = await newestRecord(access, name);
    }
    if ((await findSubkeys(access, name, main)).isSure) return { isAnswered: true, missing: 0 };
    const records = (await access.folder.all()).flatMap(({ record, pending }) => record ?? pending?.record ?? []);
    const known = new Set(records.map(idOf));
    const slots = (await listedKeys(access))
      .filter(({ keyId }) => !known.has(bytesToHex(keyId)))
      .flatMap(({ keyId }) => slotOf(keyId, main.plan.keyId) ?? []);
    return { isAnswered: false, missing: Math.max(0, ...slots.map(({ version, isMac }) => (isMac ? 0 : version))) };
  }
}
