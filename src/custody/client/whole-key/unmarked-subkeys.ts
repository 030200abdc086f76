/** Finds unmarked subkeys. Their ids, from before Swarmkeep 0.3.0, are random, and identify no main key or version. */
import { equalBytes } from "../../../base/crypto/bytes.js";
import { type KeyPlan, positionOf } from "../../core/plan.js";
import type { KeyRecord } from "../../core/record.js";
import { type HeldSubkey, type Slot, roleOf } from "../../core/subkeys.js";
import type { KeyAccess } from "../custody-keys.js";
import type { RecoveryFile } from "../recovery-files.js";

/**
 * Selects the subkeys created by older software, whose ids do not identify a main key. They are recognised by having
 * the main key's recovery file among their approvers. This client's own keys are skipped, since its folder has them.
 */
export function legacySubkeys(
  held: readonly HeldSubkey[],
  main: KeyPlan,
  { folder }: KeyAccess,
  file: RecoveryFile | undefined,
): HeldSubkey[] {
  const written = file?.record?.plan;
  if (written === undefined || !equalBytes(written.keyId, main.keyId)) return [];
  const isAtItsCustodians = ({ custodians, threshold }: KeyPlan): boolean =>
    threshold >= written.threshold &&
    custodians.every(({ pin }) => (positionOf(main, pin) ?? positionOf(written, pin)) !== undefined);
  const found = held.filter(
    ({ record: { plan } }) =>
      roleOf(plan.keyId) === "unmarked" &&
      plan.imported === undefined &&
      [main.kind, "prf"].includes(plan.kind) &&
      [main, written].some(({ customer }) => equalBytes(customer, plan.customer)) &&
      !equalBytes(plan.customer, folder.identity.pin) &&
      (plan.version > 1 || isAtItsCustodians(plan)),
  );
  // Older software created a MAC key with every version. If there is none, these are unrelated keys with the same
  // approver.
  return found.some(({ record }) => record.plan.kind === "prf") ? found : [];
}

/**
 * Assigns version numbers to subkeys from older software, whose ids contain none, in the order in which custodians
 * stored them. A refresh can change that order, so operations also try the other legacy versions.
 */
export function numberedSubkeys(
  held: readonly HeldSubkey[],
  main: KeyPlan,
  last: Slot | undefined,
): (Slot & { readonly record: KeyRecord })[] {
  const next = (last?.version ?? 1) + 1;
  // Break ties by nonce, since a refresh's nonce contains its time in milliseconds.
  const records = held
    .toSorted((a, b) => a.stored - b.stored || Buffer.compare(a.record.plan.nonce, b.record.plan.nonce))
    .map(({ record }) => record);
  const versions = records.filter(({ plan }) => plan.kind === main.kind);
  const codes = records.filter(({ plan }) => plan.kind !== main.kind);
  const firstOfCodes = codes.length > versions.length ? next - 1 : next;
  return [
    ...versions.map((record, i) => ({ record, version: next + i, isMac: false })),
    ...codes.map((record, i) => ({ record, version: firstOfCodes + i, isMac: true })),
  ];
}
