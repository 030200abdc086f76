/** Health check of the transit API: whether enough custodians are reachable for every key in the folder. */
import { bytesToHex } from "@noble/hashes/utils.js";

import { type Custodian, type KeyPlan, shareCount, signersOf } from "../core/plan.js";
import type { KeyRecord } from "../core/record.js";
import type { KeyAccess } from "../client/custody-keys.js";
import { notedDeletions } from "../client/deleted-keys.js";
import { RemoteError } from "../../base/net/error-body.js";
import type { Clock } from "../../base/runtime/clock.js";

/** Cache lifetime of a result. The endpoint is unauthenticated, so requests must not each reach the custodians. */
const FRESH_MILLISECONDS = 1_000;

export interface Availability {
  readonly isAvailable: boolean;
  /** Required and total shares of an unavailable key or, if all are available, of the first key. */
  readonly needed: number;
  readonly shares: number;
}

export class Health {
  readonly #access: KeyAccess;
  readonly #clock: Clock;
  #last: { readonly result: Promise<Availability>; ended?: number } | undefined;

  constructor(access: KeyAccess, clock: Clock) {
    this.#access = access;
    this.#clock = clock;
  }

  check(): Promise<Availability> {
    const age = this.#clock.now() - (this.#last?.ended ?? this.#clock.now());
    if (this.#last !== undefined && Math.abs(age) < FRESH_MILLISECONDS) return this.#last.result;
    const result = this.#probe().finally(() => (next.ended = this.#clock.now()));
    const next: { readonly result: Promise<Availability>; ended?: number } = { result };
    this.#last = next;
    return result;
  }

  async #probe(): Promise<Availability> {
    const { folder, custodians } = this.#access;
    const isDeleted = await notedDeletions(folder);
    const records = (await folder.all()).flatMap(({ record }) =>
      record === undefined || isDeleted(record) ? [] : record,
    );
    // One request to each custodian, however many keys it has.
    const asked = new Map<string, Promise<boolean>>();
    const answers = (custodian: Custodian, { keyId }: KeyPlan): Promise<boolean> => {
      const id = `${bytesToHex(custodian.pin)}@${custodian.endpoint}`;
      const answer =
        asked.get(id) ??
        custodians.status(custodian, keyId).then(
          () => true,
          (error: unknown) => error instanceof RemoteError && error.status < 500,
        );
      asked.set(id, answer);
      return answer;
    };
    const isServed = ({ plan }: KeyRecord): Promise<boolean> =>
      new Promise((resolve) => {
        let shares = 0;
        const counted = plan.custodians.map(async (custodian) => {
          if (await answers(custodian, plan)) shares += custodian.shares;
          // Resolve as soon as enough have answered, so that a hanging custodian causes no delay.
          if (shares >= signersOf(plan)) resolve(true);
        });
        void Promise.all(counted).then(() => resolve(false));
      });
    const served = await Promise.all(records.map(isServed));
    for (const record of records.filter((_, i) => !served[i])) {
      // The unreachable custodians may have been replaced, so also try the key's newer version.
      const next = record.plan.mandate && (await custodians.successor(record).catch(() => undefined));
      if (next === undefined || !(await isServed(next.record))) return availability(false, record);
    }
    return availability(true, records[0]);
  }
}

function availability(isAvailable: boolean, record: KeyRecord | undefined): Availability {
  if (record === undefined) return { isAvailable, needed: 1, shares: 1 };
  return { isAvailable, needed: signersOf(record.plan), shares: shareCount(record.plan) };
}
