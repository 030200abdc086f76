/**
 * Stores a customer's directory at the custodians of a client's keys, and fetches it from them (`directory-copy.ts`).
 */
import { bytesToHex } from "@noble/hashes/utils.js";

import { type DirectoryCopy, MAXIMUM_COPIED } from "../core/directory-copy.js";
import type { KeyEntry } from "../core/key-tree.js";
import type { Target } from "../core/mandate.js";
import type { KeyPlan } from "../core/plan.js";

export interface CopyHolders {
  /** Returns the plans of the client's keys. */
  plans(): Promise<readonly KeyPlan[]>;
  exchange(target: Target, copy: DirectoryCopy): Promise<DirectoryCopy>;
}

export class DirectoryCopies {
  readonly #holders: CopyHolders;
  /** The newest plan in use, which may not be in the client's folder yet. */
  #current: KeyPlan | undefined;

  constructor(holders: CopyHolders) {
    this.#holders = holders;
  }

  note(plan: KeyPlan): void {
    this.#current = plan;
  }

  /** Sends the entries to all custodians. Failures are ignored: a custodian may be unreachable. */
  async store(customer: Uint8Array, entries: readonly KeyEntry[]): Promise<void> {
    if (entries.length <= MAXIMUM_COPIED) await this.#exchange({ customer, entries });
  }

  /** Returns the copies of all custodians that answer, unverified. */
  async fetch(customer: Uint8Array): Promise<readonly (readonly KeyEntry[])[]> {
    const answers = await this.#exchange({ customer, entries: null });
    return answers.flatMap(({ entries }) => (entries === null ? [] : [entries]));
  }

  async #exchange(copy: DirectoryCopy): Promise<DirectoryCopy[]> {
    const plans = [...(await this.#holders.plans()), ...(this.#current === undefined ? [] : [this.#current])];
    const own = plans.filter(({ customer }) => bytesToHex(customer) === bytesToHex(copy.customer));
    const targets = new Map(own.flatMap(({ custodians }) => custodians).map((one) => [bytesToHex(one.pin), one]));
    const answers = await Promise.allSettled([...targets.values()].map((one) => this.#holders.exchange(one, copy)));
    return answers.flatMap((answer) => (answer.status === "fulfilled" ? [answer.value] : []));
  }
}
