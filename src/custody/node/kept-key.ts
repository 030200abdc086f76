/** All that a custodian stores of one key, and which of its versions count (docs/protocol.md, section 21.3). */
import { equalBytes } from "../../base/crypto/bytes.js";
import type { RequestedChange } from "../core/approval.js";
import { type KeyPlan, hasCustomerNonce, supersedes } from "../core/plan.js";
import { type KeyRecord, recordDigest } from "../core/record.js";
import type { HeldKey } from "../core/run.js";

export interface KeptKey {
  /** The newest last. */
  readonly versions: readonly HeldKey[];
  /** When the key is deleted, in seconds since 1970; 0 if no deletion was requested. */
  readonly deletion: number;
  /** Requested changes of custodians or policy. */
  readonly changes?: readonly RequestedChange[];
  /** The listed version that the customer has finished, as long as rivals of it are here. */
  readonly chosen?: KeyRecord | undefined;
}

type Versions = Pick<KeptKey, "versions" | "chosen">;

export function versionOf({ versions }: Versions, digest: Uint8Array): HeldKey | undefined {
  return versions.find(({ record }) => equalBytes(recordDigest(record), digest));
}

/** Versions that custodians have made with the number of the chosen one. Nothing follows them, and they await their erasure. */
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

/** The last version for which this custodian has the receipts of all. */
export function newestComplete(kept: Versions): HeldKey | undefined {
  const complete = withoutRivals(kept).filter(isComplete);
  return complete.findLast(({ record }) => !complete.some((other) => supersedes(other.record.plan, record.plan)));
}

/** The version whose terms apply to the whole key. Later ones may never be completed. */
export function currentOf(kept: Versions): HeldKey {
  return newestComplete(kept) ?? (kept.versions[0] as HeldKey);
}

/**
 * Leaves out what a former customer has withheld: versions of another customer that would replace the version in force, but derive from
 * none of its customer's. A later handover does, and stays.
 * @param inForce by default the first complete version, since its completion has erased those before it
 */
export function withoutWithheld(
  versions: readonly HeldKey[],
  inForce: KeyPlan | undefined = firstComplete(versions),
): readonly HeldKey[] {
  if (inForce === undefined) return versions;
  const isWithheld = ({ record: { plan } }: HeldKey): boolean => {
    if (equalBytes(plan.customer, inForce.customer) || plan.version < inForce.version) return false;
    // Custodians may complete a refresh while a handover with the same number is under way.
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
