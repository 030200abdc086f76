/**
 * When other custodians last answered this one. Only in memory: after a restart the observation begins anew, since this custodian may have
 * been the one that was away. Each customer and address has its own observation, since any customer can name a wrong address for a pin.
 */
import { bytesToHex } from "@noble/hashes/utils.js";

import type { Target } from "../core/mandate.js";

/** Attempts without an answer that silence takes, however long ago the first one was. */
const ATTEMPTS = 3;

interface Contact {
  readonly pin: string;
  /** Times are in seconds since 1970. */
  readonly last: number;
  readonly hasAnswered: boolean;
  readonly silence?: { readonly since: number; readonly attempts: number };
}

export class Contacts {
  /** By customer, and by pin and address. */
  readonly #customers = new Map<string, Map<string, Contact>>();

  /** @param customer its pin in hexadecimal, as in all methods */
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

  /** Whether a failure is the custodian's and not that of a wrong address: it has answered at this one, and answers at no other. */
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
