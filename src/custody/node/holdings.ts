/** Lists a customer's keys for that customer, and keeps their labels (docs/protocol/custody.md, section 17). */
import { bytesToHex, hexToBytes } from "@noble/hashes/utils.js";

import { type Holding, type LabelMessage, MAXIMUM_HOLDINGS, decodeLabelMessage } from "../core/holdings.js";
import { isUser, versionUnknown } from "./key-versions.js";
import type { ShareVault } from "./share-vault.js";

type Vault = Pick<ShareVault, "key" | "known" | "inTurn" | "labels">;

export class Holdings {
  readonly #vault: Vault;

  constructor(vault: Vault) {
    this.#vault = vault;
  }

  /** Lists the caller's keys, including any whose key handover to the caller is stored but not yet complete. */
  list(user: Uint8Array): readonly Holding[] {
    const { known, labels } = this.#vault;
    const caller = bytesToHex(user);
    const held: Holding[] = [];
    for (const [id, { customer }] of known) {
      const labelled = labels.versionOf(id, caller);
      if (customer === caller || labelled > 0) held.push({ keyId: hexToBytes(id), labelled });
    }
    return held.slice(0, MAXIMUM_HOLDINGS);
  }

  /**
   * Returns or replaces the caller's label of a key.
   * @throws SwarmkeepError `custody-version` unless the caller is its customer
   */
  label(body: Uint8Array, user: Uint8Array): Promise<LabelMessage> {
    const message = decodeLabelMessage(body);
    const [id, caller] = [bytesToHex(message.keyId), bytesToHex(user)];
    const none = { keyId: message.keyId, labelled: 0, sealed: null };
    return this.#vault.inTurn(id, async () => {
      const kept = await this.#vault.key(id);
      const isCustomer = kept?.versions.some(({ record }) => bytesToHex(record.plan.customer) === caller);
      if (kept === undefined || !isCustomer || !isUser(kept, user)) throw versionUnknown();
      if (message.sealed === null) return (await this.#vault.labels.read(id, caller)) ?? none;
      await this.#vault.labels.keep(caller, message);
      return none;
    });
  }
}
