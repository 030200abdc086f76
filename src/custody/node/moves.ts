/**
 * Announces this custodian's address to its peers after a move, and keeps theirs (docs/protocol/custody.md, section
 * 18). All customers share the stored addresses, so each one must come from the custodian that it belongs to.
 */
import { bytesToHex } from "@noble/hashes/utils.js";

import { equalBytes } from "../../base/crypto/bytes.js";
import type { TlsIdentity } from "../../base/net/tls-identity.js";
import { Locator } from "../client/locator.js";
import { decodeAddressMessage, encodeAddressMessage } from "../core/address.js";
import type { Target } from "../core/mandate.js";
import type { Mandates } from "./mandates.js";
import type { ShareVault } from "./share-vault.js";

export interface MovesOptions {
  readonly vault: Pick<ShareVault, "known" | "addresses">;
  readonly mandates: Pick<Mandates, "followed">;
  readonly identity: TlsIdentity;
  /** Returns this custodian's public `host:port`. */
  readonly endpoint?: () => string | undefined;
}

export class Moves {
  readonly #options: MovesOptions;
  readonly #locator: Locator;
  #isClosed = false;

  constructor(options: MovesOptions) {
    this.#options = options;
    this.#locator = new Locator(options.identity, { book: options.vault.addresses });
  }

  close(): void {
    this.#isClosed = true;
    this.#locator.close();
  }

  /** Returns the known address of a pin, after storing a new one from that peer itself or from one of its customers. */
  async answer(body: Uint8Array, user: Uint8Array): Promise<Uint8Array> {
    const { identity, vault } = this.#options;
    const { pin, endpoint } = decodeAddressMessage(body);
    if (equalBytes(pin, identity.pin)) return encodeAddressMessage({ pin, endpoint: this.#endpoint() ?? null });
    if (endpoint !== null && endpoint !== (await vault.addresses.find(pin))) {
      const isOwn = equalBytes(user, pin);
      const keys = this.#keys(isOwn ? undefined : bytesToHex(user));
      const isPeer = keys.some((targets) => targets.some((one) => equalBytes(one.pin, pin)));
      if (isPeer && (isOwn || (await this.#locator.isConfirmed({ pin, endpoint }))))
        await vault.addresses.keep(pin, endpoint);
    }
    return encodeAddressMessage({ pin, endpoint: (await vault.addresses.find(pin)) ?? null });
  }

  /**
   * Announces the address for the keys of one customer. This is repeated for as long as a record names another
   * address, since a peer may be restored from a backup.
   */
  async announce(customer: string): Promise<void> {
    const endpoint = this.#endpoint();
    if (endpoint === undefined || this.#isClosed) return;
    await this.#locator.announce({ pin: this.#options.identity.pin, endpoint }, this.#keys(customer));
  }

  /** Removes the addresses of custodians that no key names any more. */
  forgetFormerPeers(): Promise<void> {
    const pins = (): string[] => this.#keys().flatMap((targets) => targets.map(({ pin }) => bytesToHex(pin)));
    return this.#options.vault.addresses.retain(() => new Set(pins()));
  }

  /** The public address defaults to the listening one, which may be a wildcard. */
  #endpoint(): string | undefined {
    const endpoint = this.#options.endpoint?.();
    return /^(0\.0\.0\.0|\[::\]):/.test(endpoint ?? "") ? undefined : endpoint;
  }

  /** Returns the custodians of each key of a customer, by default of all customers. */
  #keys(customer?: string): (readonly Target[])[] {
    const { vault, mandates } = this.#options;
    const all = [...vault.known.values(), ...mandates.followed.values()];
    return all.filter((one) => customer === undefined || one.customer === customer).map(({ targets }) => targets);
  }
}
