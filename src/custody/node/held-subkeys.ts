/**
 * Admits and lists subkeys, the later versions and MAC keys of a transit key, at a custodian (docs/protocol/custody.md,
 * section 13).
 */
import { bytesToHex, hexToBytes } from "@noble/hashes/utils.js";

import { isAmong } from "../core/approval.js";
import { type KeyPlan, positionOf } from "../core/plan.js";
import { decodeRecord } from "../core/record.js";
import {
  type HeldSubkey,
  SUBKEYS_PAGE,
  type Slot,
  decodeSubkeysRequest,
  hasTermsOf,
  roleOf,
  slotOf,
} from "../core/subkeys.js";
import { SwarmkeepError } from "../../base/statements/errors.js";
import { type KeptKey, currentOf } from "./kept-key.js";
import { beingDeleted, isNextCustomer, isUser } from "./key-versions.js";
import { type ShareVault, readKey } from "./share-vault.js";

export class HeldSubkeys {
  readonly #vault: Pick<ShareVault, "key" | "keys" | "inTurn">;

  constructor(vault: Pick<ShareVault, "key" | "keys" | "inTurn">) {
    this.#vault = vault;
  }

  /**
   * Checks each step of a run that brings a subkey to this custodian. Without this, a thief with a copy of the client
   * could add a version whose secret it knows, or one that the approvers cannot take back.
   * @param previous the encoded previous record, if this custodian joins an existing subkey
   * @throws SwarmkeepError `custody-subkey`, `custody-deletion`
   */
  async expectAdmitted(plan: KeyPlan, previous: Uint8Array | undefined): Promise<void> {
    if (roleOf(plan.keyId) !== "subkey") return;
    const found = await this.#mainOf(plan.keyId);
    if (plan.previous === null) {
      if (found === undefined) throw notAdmitted("this custodian has no share of the key");
      const { kept, slot } = found;
      if (kept.deletion !== 0) throw beingDeleted(kept.deletion);
      // The approvals of a pending change would not cover a subkey that is added now.
      if ((kept.changes ?? []).length > 0) throw notAdmitted("a change of the key is requested");
      if (!hasTermsOf(plan, planInForce(kept), slot))
        throw notAdmitted("it has different custodians or policy from the main key");
    } else if (found !== undefined && previous !== undefined) {
      // The subkey must come from the main key's custodians. Otherwise a thief could generate it on its own machines
      // and move it here.
      const main = planInForce(found.kept);
      const before = decodeRecord(previous).plan;
      const staying = before.custodians.filter(({ pin }) => positionOf(plan, pin) !== undefined);
      const dealers = main.custodians.filter(({ pin }) => positionOf({ custodians: staying }, pin) !== undefined);
      const shares = dealers.reduce((sum, one) => sum + one.shares, 0);
      // The main key's threshold may already have been raised above the shares of all previous custodians together.
      // Accept a subkey that catches up with this change, if all its remaining custodians also hold the main key.
      const isRaised = plan.threshold > before.threshold && dealers.length === staying.length;
      if (shares < main.threshold && !isRaised) {
        throw notAdmitted("too few custodians of the key have shares of it");
      }
    }
  }

  /**
   * Returns one page of a main key's subkeys, sorted by id, to its users, approvers or next customer. Ids from older
   * software ("unmarked") do not identify a main key, so for such a main key the caller gets all unmarked keys of which
   * it is an approver.
   */
  async list(body: Uint8Array, user: Uint8Array): Promise<readonly HeldSubkey[]> {
    const { keyId, after } = decodeSubkeysRequest(body);
    const isKnownTo = (kept: KeptKey): boolean => isUser(kept, user) || isNextCustomer(kept, user);
    const approves = (kept: KeptKey): boolean => isAmong(planInForce(kept).policy.approvers ?? [], user);
    const main = await readKey(this.#vault, bytesToHex(keyId));
    if (main === undefined || !isKnownTo(main)) return [];
    const withUnmarked = roleOf(keyId) === "unmarked" && approves(main);
    const first = after === null ? "" : bytesToHex(after);
    const page: HeldSubkey[] = [];
    for (const id of (await this.#vault.keys()).toSorted()) {
      if (page.length >= SUBKEYS_PAGE) break;
      if (id <= first || id === bytesToHex(keyId)) continue;
      const isSubkey = slotOf(hexToBytes(id), keyId) !== undefined;
      if (!isSubkey && !(withUnmarked && roleOf(hexToBytes(id)) === "unmarked")) continue;
      // Skip a damaged file, so that the other subkeys are still listed.
      const kept = await readKey(this.#vault, id).catch(() => undefined);
      if (kept === undefined || !(isSubkey ? isKnownTo(kept) : approves(kept))) continue;
      for (const { record, stored = 0, receipts = [] } of kept.versions) {
        page.push({ record, stored, isComplete: receipts.length > 0 });
      }
    }
    return page;
  }

  /**
   * Only 40 bits bind a subkey's id to its main key. A thief can therefore find an id for a key of its own that matches
   * too, and would pass the checks with that key's terms.
   * @throws SwarmkeepError `custody-subkey` if several keys match
   */
  async #mainOf(keyId: Uint8Array): Promise<{ readonly kept: KeptKey; readonly slot: Slot } | undefined> {
    const found: { readonly id: string; readonly kept: KeptKey; readonly slot: Slot }[] = [];
    for (const id of await this.#vault.keys()) {
      const slot = slotOf(keyId, hexToBytes(id));
      const kept = slot && (await readKey(this.#vault, id));
      if (slot !== undefined && kept !== undefined) found.push({ id, kept, slot });
    }
    if (found.length > 1) throw notAdmitted(`its id matches several keys: ${found.map(({ id }) => id).join(", ")}`);
    return found[0];
  }
}

function planInForce(kept: KeptKey): KeyPlan {
  return currentOf(kept).record.plan;
}

function notAdmitted(problem: string): SwarmkeepError {
  return new SwarmkeepError(`the transit key cannot get this version: ${problem}`, {
    kind: "refused",
    code: "custody-subkey",
    advice:
      "Complete or cancel the changes that `swarmkeep keys show NAME` lists, run `swarmkeep keys rotate NAME`, and try again.",
  });
}
