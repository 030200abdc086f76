/**
 * Tracks when other custodians last answered. The state is not persisted, because after a restart this custodian may be
 * the one that was offline. Tracking is per customer and address, because any customer can give a wrong address for a
 * pin.
 */
import { bytesToHex } from "@noble/hashes/utils.js";

import type { Target } from "../core/mandate.js";

/** Minimum number of consecutive failed probes before a custodian counts as silent, however much time has passed. */
const ATTEMPTS = 3;

interface Contact {
  readonly pin: string;
  /** Time of the last probe. All times are in seconds since 1970. */
  readonly last: number;
  readonly hasAnswered: boolean;
  readonly silence?: { readonly since: number; readonly attempts: number };
}

export class Contacts {
  /** The contact state of each peer, keyed first by customer and then by the peer's pin and address. */
  readonly #customers = new Map<string, Map<string, Contact>>();

  /**
   * Records that a peer has answered, which ends its silence.
   * @param customer the customer's pin in hexadecimal, as in all methods
   */
  answered(customer: string, target: Target, nowSeconds: number): void {
    this.#of(customer).set(addressOf(target), { pin: bytesToHex(target.pin), last: nowSeconds, hasAnswered: true });
  }

  missed(customer: string, target: Target, nowSeconds: number): void {
    const { hasAnswered = false, silence } = this.#find(customer, target) ?? {};
    this.#of(customer).set(addressOf(target), {
      pin: bytesToHex(target.pin),
      last: nowSeconds,
      hasAnswered,
      silence: { since: silence?.since ?? nowSeconds, attempts: (silence?.attempts ?? 0) + 1 },
    });
  }

  /** Time of the last attempt. */
  last(customer: string, target: Target): number {
    return this.#find(customer, target)?.last ?? -Infinity;
  }

  /** Whether a custodian has not answered for `seconds`. */
  isSilent(customer: string, target: Target, seconds: number, nowSeconds: number): boolean {
    const { since = nowSeconds, attempts = 0 } = this.#find(customer, target)?.silence ?? {};
    return attempts >= ATTEMPTS && nowSeconds - since >= seconds;
  }

  /**
   * Whether a failure is the custodian's fault rather than a wrong address: it once answered at this address, and now
   * answers at no other.
   */
  hasFailed(customer: string, target: Target): boolean {
    if (this.#find(customer, target)?.hasAnswered !== true) return false;
    const [pin, address] = [bytesToHex(target.pin), addressOf(target)];
    return [...this.#customers.values()].every((contacts) =>
      [...contacts].every(([other, one]) => other === address || one.pin !== pin || one.silence !== undefined),
    );
  }

  /** Forgets the addresses that no key of a customer has any more. */
  retain(customer: string, addresses: Pick<ReadonlySet<string>, "has">): void {
    const contacts = this.#of(customer);
    for (const address of contacts.keys()) if (!addresses.has(address)) contacts.delete(address);
    if (contacts.size === 0) this.#customers.delete(customer);
  }

  get customers(): readonly string[] {
    return [...this.#customers.keys()];
  }

  #find(customer: string, target: Target): Contact | undefined {
    return this.#customers.get(customer)?.get(addressOf(target));
  }

  #of(customer: string): Map<string, Contact> {
    const contacts = this.#customers.get(customer) ?? new Map<string, Contact>();
    this.#customers.set(customer, contacts);
    return contacts;
  }
}

export function addressOf({ pin, endpoint }: Target): string {
  return `${bytesToHex(pin)}@${endpoint}`;
}
