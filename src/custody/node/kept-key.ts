/**
 * A custodian's stored state of one key, and the rules for which version is current (docs/protocol/custody.md, section
 * 3). Concurrent repairs can produce several versions with the same number, called rivals. A key version is complete
 * once every one of its custodians has signed a receipt for its shares. A repair is a resharing in which custodians
 * replace a failed peer with one on standby.
 */
import { equalBytes } from "../../base/crypto/bytes.js";
import type { KeptChange } from "../core/approval.js";
import { type KeyPlan, hasCustomerNonce, needsApproval } from "../core/plan.js";
import { type KeyRecord, recordDigest } from "../core/record.js";
import type { HeldKey } from "../core/run.js";
import { supersedes } from "../core/succession.js";

export interface KeptKey {
  /** The stored versions, oldest first. */
  readonly versions: readonly HeldKey[];
  /** When the key is deleted, in seconds since 1970; 0 if no deletion was requested. */
  readonly deletion: number;
  /** Requested changes of custodians or policy. */
  readonly changes?: readonly KeptChange[];
  /**
   * The version that the customer picked among rivals and listed on the ledger. Kept only until the rivals are erased.
   */
  readonly chosen?: KeyRecord | undefined;
}

type Versions = Pick<KeptKey, "versions" | "chosen">;

export function versionOf({ versions }: Versions, digest: Uint8Array): HeldKey | undefined {
  return versions.find(({ record }) => equalBytes(recordDigest(record), digest));
}

/** Returns the custodian-made versions that lost to `chosen`. They cannot be reshared, and are waiting to be erased. */
export function rivalsOf({ versions, chosen }: Versions): readonly HeldKey[] {
  if (chosen === undefined) return [];
  return versions.filter(
    ({ record }) =>
      record.plan.version === chosen.plan.version &&
      !hasCustomerNonce(record.plan) &&
      !equalBytes(recordDigest(record), recordDigest(chosen)),
  );
}

export function withoutRivals(kept: Versions): readonly HeldKey[] {
  const rivals = rivalsOf(kept);
  return kept.versions.filter((one) => !rivals.includes(one));
}

export function isComplete({ receipts }: HeldKey): boolean {
  return receipts?.[0] !== undefined;
}

/** Whether a complete version supersedes a plan. Earlier software kept a refresh beside a repair with the same number. */
export function isSuperseded(plan: KeyPlan, kept: Versions | undefined): boolean {
  return (kept?.versions ?? []).some((one) => isComplete(one) && supersedes(one.record.plan, plan));
}

/** Returns the newest version for which this custodian holds every custodian's receipt. */
export function newestComplete(kept: Versions): HeldKey | undefined {
  const complete = withoutRivals(kept).filter(isComplete);
  return complete.findLast(({ record }) => !complete.some((other) => supersedes(other.record.plan, record.plan)));
}

/**
 * Returns the version whose policy currently governs the key. Later versions are ignored, since they may never
 * complete.
 */
export function currentOf(kept: Versions): HeldKey {
  return newestComplete(kept) ?? (kept.versions[0] as HeldKey);
}

/** Returns the plans of the current version and the later ones, any of which other custodians may have completed. */
export function livePlans(kept: Versions): readonly KeyPlan[] {
  const { plan: current } = currentOf(kept).record;
  return kept.versions.map(({ record }) => record.plan).filter((plan) => !supersedes(current, plan));
}

/** Returns the plans of the customer's versions that have other terms than the current one, and would outlast it. */
export function contendersOf(kept: Versions): readonly KeyPlan[] {
  const { plan: current } = currentOf(kept).record;
  return livePlans(kept).filter((plan) => hasCustomerNonce(plan) && needsApproval(plan, current));
}

/**
 * Drops versions that a former customer had custodians store without ever sending the receipts, and could use to take
 * the key back. These name another customer and would supersede the current version without descending from its
 * customer's versions. A genuine later key handover descends from them, and is kept.
 * @param inForce the current plan. Defaults to the oldest complete version, whose completion erased its predecessors.
 */
export function withoutWithheld(
  versions: readonly HeldKey[],
  inForce: KeyPlan | undefined = firstComplete(versions),
): readonly HeldKey[] {
  if (inForce === undefined) return versions;
  const isWithheld = ({ record: { plan } }: HeldKey): boolean => {
    if (equalBytes(plan.customer, inForce.customer) || plan.version < inForce.version) return false;
    // Custodians may complete a refresh while a key handover with the same number is under way.
    if (plan.version === inForce.version) return hasCustomerNonce(inForce);
    const previous = versionOf({ versions }, plan.previous as Uint8Array);
    return previous === undefined || isWithheld(previous);
  };
  return versions.filter((one) => !isWithheld(one));
}

function firstComplete(versions: readonly HeldKey[]): KeyPlan | undefined {
  const plans = versions.filter(isComplete).map(({ record }) => record.plan);
  return plans.find((plan) => !plans.some((other) => supersedes(plan, other)));
}
