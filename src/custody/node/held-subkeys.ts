/**
 * Admits and lists subkeys, the later versions and MAC keys of a transit key, at a custodian (docs/protocol/custody.md,
 * section 13).
 */
import { bytesToHex, hexToBytes } from "@noble/hashes/utils.js";

import { isAmong } from "../core/approval.js";
import { type KeyPlan, positionOf, shareCount } from "../core/plan.js";
import {
  type HeldSubkey,
  SUBKEYS_PAGE,
  type Slot,
  availableFrom,
  decodeSubkeysRequest,
  hasTermsOf,
  roleOf,
  slotOf,
} from "../core/subkeys.js";
import { SwarmkeepError } from "../../base/statements/errors.js";
import { when } from "../../base/statements/time.js";
import { type KeptKey, currentOf } from "./kept-key.js";
import { beingDeleted, isNextCustomer, isUser } from "./key-versions.js";
import type { Mandates } from "./mandates.js";
import { type ShareVault, readKey } from "./share-vault.js";

interface MainKey {
  readonly id: string;
  readonly plan: KeyPlan;
  /** Undefined if this custodian is only on standby for the key. */
  readonly kept: KeptKey | undefined;
  /** The slot of the subkey that was looked up. */
  readonly slot: Slot;
}

export class HeldSubkeys {
  readonly #vault: Pick<ShareVault, "key" | "keys" | "inTurn">;
  readonly #mandates: Pick<Mandates, "followed" | "standby">;
  readonly #nowSeconds: () => number;

  constructor(
    vault: Pick<ShareVault, "key" | "keys" | "inTurn">,
    mandates: Pick<Mandates, "followed" | "standby">,
    nowSeconds: () => number,
  ) {
    this.#vault = vault;
    this.#mandates = mandates;
    this.#nowSeconds = nowSeconds;
  }

  /**
   * Checks each step of a run that brings a subkey or its main key to this custodian. Without this, a thief with a copy
   * of the client could add a version whose secret it knows, or one that the approvers cannot take back.
   * @param before the previous version's plan, if this custodian joins an existing key
   * @throws SwarmkeepError `custody-subkey`, `custody-deletion`
   */
  async expectAdmitted(plan: KeyPlan, before: KeyPlan | undefined): Promise<void> {
    if (roleOf(plan.keyId) !== "subkey") return before && this.#expectNoForeignSubkey(before);
    const main = await this.#mainOf(plan.keyId);
    if (plan.previous === null) expectNew(plan, main, this.#nowSeconds());
    else if (main !== undefined && before !== undefined) expectMoved(plan, before, main, this.#nowSeconds());
  }

  /**
   * Checks the subkeys that have reached this custodian before their main key, as in a repair. It may have been unable
   * to check them then, and would vouch for them from now on.
   * @param main the main key's plan before this custodian joins it
   */
  async #expectNoForeignSubkey(main: KeyPlan): Promise<void> {
    for (const id of await this.#vault.keys()) {
      if (slotOf(hexToBytes(id), main.keyId) === undefined) continue;
      // A damaged file is not listed either.
      const { versions = [] } = (await readKey(this.#vault, id).catch(() => undefined)) ?? {};
      if (versions.every(({ record }) => hasThresholdOf(main, record.plan))) continue;
      throw new SwarmkeepError(`this custodian holds a version ${id} that too few custodians of the key have`, {
        kind: "refused",
        code: "custody-subkey",
        advice: "Choose another custodian. If that version is yours, first give it the custodians of the key.",
      });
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
  async #mainOf(keyId: Uint8Array): Promise<MainKey | undefined> {
    const found: MainKey[] = [];
    for (const id of new Set([...(await this.#vault.keys()), ...this.#mandates.followed.keys()])) {
      const slot = slotOf(keyId, hexToBytes(id));
      if (slot === undefined) continue;
      const kept = await readKey(this.#vault, id);
      const plan = kept ? planInForce(kept) : (await this.#mandates.standby(id))?.record.plan;
      if (plan !== undefined) found.push({ id, plan, kept, slot });
    }
    if (found.length > 1) throw notAdmitted(`its id matches several keys: ${found.map(({ id }) => id).join(", ")}`);
    return found[0];
  }
}

function expectNew(plan: KeyPlan, main: MainKey | undefined, now: number): void {
  if (main?.kept === undefined) throw notAdmitted("this custodian has no share of the key");
  if (main.kept.deletion !== 0) throw beingDeleted(main.kept.deletion);
  // The approvals of a pending change would not cover a subkey that is added now.
  if (isChanging(main)) throw notAdmitted("a change of the key is requested");
  if (!hasTermsOf(plan, main.plan, main.slot))
    throw notAdmitted("it has different custodians or policy from the main key");
  const from = availableFrom(main.slot.version);
  if (from > now) throw notAdmitted(`the number ${main.slot.version} is not available before ${when(from)}`);
}

/**
 * Requires a subkey to come from the main key's custodians, which have checked it. Otherwise a thief could generate it
 * on its own machines and move it here.
 */
function expectMoved(plan: KeyPlan, before: KeyPlan, main: MainKey, now: number): void {
  const staying = before.custodians.filter(({ pin }) => positionOf(plan, pin) !== undefined);
  // The main key's threshold may already have been raised above the shares of all previous custodians together.
  // Accept a subkey that catches up with this change. Too few custodians vouch for it, so it must get the main key's
  // terms, under which the approvers can take it from a thief. Its users may be in another order.
  const terms = { ...plan, policy: { ...plan.policy, users: main.plan.policy.users } };
  const isCatchingUp =
    plan.threshold > before.threshold &&
    hasTermsOf(terms, main.plan, main.slot) &&
    !isChanging(main) &&
    availableFrom(main.slot.version) <= now;
  if (!isCatchingUp && !hasThresholdOf(main.plan, { custodians: staying }))
    throw notAdmitted("too few custodians of the key have shares of it");
}

/** Whether the custodians of a subkey have a threshold of the main key's shares. */
function hasThresholdOf(main: KeyPlan, subkey: Pick<KeyPlan, "custodians">): boolean {
  const custodians = main.custodians.filter(({ pin }) => positionOf(subkey, pin) !== undefined);
  return shareCount({ custodians }) >= main.threshold;
}

function isChanging({ kept }: MainKey): boolean {
  return (kept?.changes ?? []).length > 0;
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
