/** Rules for the stored versions of a custody key: who may change or use it, and which version a plan follows. */
import { equalBytes } from "../../base/crypto/bytes.js";
import { isAmong, isCustomerLeaving, membersOf, requestedChange } from "../core/approval.js";
import {
  type KeyPlan,
  checkSuccessor,
  decodePlan,
  hasCustomerNonce,
  planId,
  positionOf,
  supersedes,
} from "../core/plan.js";
import { type KeyRecord, haveSameKeys, recordDigest } from "../core/record.js";
import type { HeldKey } from "../core/run.js";
import type { Report } from "../core/signed-part.js";
import { SwarmkeepError } from "../../base/statements/errors.js";
import { when } from "../../base/statements/time.js";
import { type KeptKey, currentOf, newestComplete, rivalsOf, versionOf, withoutRivals } from "./kept-key.js";
import { HANDOVER_VERSIONS, MAXIMUM_VERSIONS } from "./share-vault.js";

/**
 * Refreshes with the same number that custodians may deal without the customer, and as many repairs. The other places are for the
 * customer's own: otherwise a custodian that completes no version could not be replaced any more.
 */
const MAXIMUM_MANDATED = 3;

/** Whether a client is the customer, a user or an approver of a key, by its current version or one that is to follow. */
export function isUser(kept: KeptKey, user: Uint8Array): boolean {
  const { plan: current } = currentOf(kept).record;
  return kept.versions.some(({ record: { plan } }) => !supersedes(current, plan) && isAmong(membersOf(plan), user));
}

/** Whether an approver has requested that a client become the customer of a key. */
export function isNextCustomer(kept: KeptKey | undefined, user: Uint8Array): boolean {
  return (kept?.changes ?? []).some(({ plan }) => equalBytes(decodePlan(plan).customer, user));
}

/** Whether a client may know the state of a key: its customer, users, approvers and custodians, also those on standby. */
export function isParty({ plan }: KeyRecord, user: Uint8Array): boolean {
  const targets = [...plan.custodians, ...(plan.mandate?.standby ?? [])];
  return isAmong([...membersOf(plan), ...targets.map(({ pin }) => pin)], user);
}

/** Whether two records are of one key. The same id does not prove that, since ids are not secret. */
export function isSameKey(one: KeyRecord, other: KeyRecord): boolean {
  return haveSameKeys(one, other);
}

/** Whether custodians with a threshold of a known version's shares have signed a rival of it, both under the mandate. */
export function isBeside({ plan }: KeyRecord, { plan: held }: KeyRecord): boolean {
  if (plan.previous === null || held.previous === null || hasCustomerNonce(plan) || hasCustomerNonce(held))
    return false;
  const common = held.custodians.filter(({ pin }) => positionOf(plan, pin) !== undefined);
  return (
    equalBytes(plan.previous, held.previous) &&
    equalBytes(plan.customer, held.customer) &&
    common.reduce((sum, { shares }) => sum + shares, 0) >= held.threshold
  );
}

/**
 * Refuses versions of a customer that a quorum is replacing. A thief of its client could otherwise outrun the new customer with refreshes.
 * Custodians go on repairing until the new customer's version is stored: from then on some may have erased all others.
 * @param isOfCustomer whether the plan's customer is the caller
 * @throws SwarmkeepError `custody-handover`
 */
export function expectStaying(plan: KeyPlan, kept: KeptKey | undefined, isOfCustomer: boolean): void {
  const before = kept?.versions[0]?.record.plan;
  if (kept === undefined || before === undefined || !equalBytes(plan.customer, before.customer)) return;
  const { changes = [], versions } = kept;
  if (!isCustomerLeaving(changes, before)) return;
  const isStored = versions.some(
    ({ record }) =>
      !equalBytes(record.plan.customer, before.customer) && requestedChange(changes, record.plan) !== undefined,
  );
  if (!isOfCustomer && !hasCustomerNonce(plan) && !isStored) return;
  throw new SwarmkeepError("the approvers of the key are replacing this client as its customer", {
    kind: "refused",
    code: "custody-handover",
    advice: "If that is not intended, have another approver run `swarmkeep keys rotate NAME --cancel`.",
  });
}

/**
 * Expects the nonce of a later version to show who coordinates it: the order of versions with the same number depends on that.
 * @throws SwarmkeepError `custody-plan`
 */
export function expectCustomerNonce(plan: KeyPlan): void {
  if (plan.previous === null || hasCustomerNonce(plan)) return;
  throw new SwarmkeepError("the plan of a key is wrong: its nonce is not one of the customer", {
    kind: "usage",
    code: "custody-plan",
    advice: "Set the highest bit of the nonce, as docs/protocol.md, section 21.3, describes it.",
  });
}

/**
 * Whether a plan under the mandate may follow a version of a key that the ledger lists. Older versions stay until the customer has listed
 * a later one. Until then custodians are still replaced, but no further refresh takes up a place: it would erase no share.
 */
export function canFollowListed(plan: KeyPlan, { plan: before }: KeyRecord, kept: KeptKey | undefined): boolean {
  const versions = kept === undefined ? [] : withoutRivals(kept);
  if (kept !== undefined && rivalsOf(kept).some(({ record }) => equalBytes(planId(record.plan), planId(before))))
    return false;
  // It could bring back a custodian that was replaced.
  if ((newestComplete({ versions })?.record.plan.version ?? 0) > before.version) return false;
  const plans = versions.map(({ record }) => record.plan);
  const oldest = Math.min(...plans.map(({ version }) => version));
  if (before.version === oldest) return true;
  const isRefresh = plan.custodians.every(({ pin }) => positionOf(before, pin) !== undefined);
  // The ledger may list a version of the customer that is not complete here. One with a higher number would supersede it.
  const isOvertaking = plans.some((one) => one.version > oldest && hasCustomerNonce(one));
  return !isRefresh && !isOvertaking;
}

/**
 * The version that a report is about. Clients use the listed one, which a custodian from standby never had: it accepts that record from
 * another custodian, since the accused one has signed its digest.
 * @throws SwarmkeepError `custody-version`
 */
export function reportedRecord(
  { keyId, proof, record }: Report,
  kept: KeptKey | undefined,
  user: Uint8Array,
): KeyRecord {
  if (kept === undefined) throw versionUnknown();
  const held = versionOf(kept, proof.record);
  if (held !== undefined) return held.record;
  const { plan } = currentOf(kept).record;
  const isAccepted = plan.mandate?.isListed === true && positionOf(plan, user) !== undefined;
  if (!isAccepted || record === undefined || !equalBytes(record.plan.keyId, keyId)) throw versionUnknown();
  return record;
}

/** @throws SwarmkeepError `custody-customer` */
export function expectCustomer({ customer }: KeyPlan, user: Uint8Array): void {
  if (equalBytes(customer, user)) return;
  throw new SwarmkeepError("only the customer of a key may replace its shares or delete it", {
    kind: "refused",
    code: "custody-customer",
    advice:
      "Run the command with the data folder with which the key was created. If that is lost, approvers name another client with `swarmkeep keys rotate --customer`.",
  });
}

/**
 * The version whose shares a plan replaces; undefined for a new key.
 * @throws SwarmkeepError `custody-key-exists`, `custody-version`, `custody-deletion`, `custody-change`
 */
export function expectHeld(plan: KeyPlan, kept: KeptKey | undefined): HeldKey | undefined {
  if (kept !== undefined && kept.deletion !== 0) throw beingDeleted(kept.deletion);
  if (plan.previous === null) {
    if (kept === undefined) return undefined;
    throw keyExists();
  }
  const held = kept && versionOf(kept, plan.previous);
  if (held === undefined) throw versionUnknown(plan.version - 1);
  checkSuccessor(plan, held.record.plan, plan.previous);
  return held;
}

/**
 * Whether a custodian can join as a new one: it has no share of the key, or only those of other plans that follow the same record and
 * may never be completed. With any other version it takes no record from a client, since it would erase its shares for a forged one.
 */
export function isWithoutShares({ previous }: KeyPlan, kept: KeptKey | undefined): boolean {
  if (kept === undefined) return true;
  const isSame = (other: Uint8Array | null): boolean =>
    other !== null && previous !== null && equalBytes(other, previous);
  const followsChosen = kept.chosen !== undefined && isSame(recordDigest(kept.chosen));
  const versions = followsChosen ? withoutRivals(kept) : kept.versions;
  return kept.deletion === 0 && versions.every(({ record }) => isSame(record.plan.previous));
}

/**
 * The version whose shares a plan replaces, for a custodian that has had no share of the key: it receives shares and deals none.
 * @throws SwarmkeepError `custody-version`, `custody-change`
 */
export function withoutShares(plan: KeyPlan, record: KeyRecord, pin: Uint8Array): HeldKey {
  if (positionOf(record.plan, pin) !== undefined) throw versionUnknown(record.plan.version);
  checkSuccessor(plan, record.plan, recordDigest(record));
  return { record, shares: new Map() };
}

/** @throws SwarmkeepError `custody-versions`, `custody-key-exists` */
export function withVersion(kept: KeptKey | undefined, held: HeldKey, isOfCustomer: boolean): KeptKey {
  const digest = recordDigest(held.record);
  const others = (kept?.versions ?? []).filter(({ record }) => !equalBytes(recordDigest(record), digest));
  if (held.record.plan.previous === null && others.length > 0) throw keyExists();
  expectRoom(others, held.record.plan, isOfCustomer);
  return { deletion: 0, ...kept, versions: [...others, held] };
}

/**
 * Expects room for one more version. This is also checked before shares are dealt: the customer can then still complete the version that it
 * began last, which erases the others.
 * @throws SwarmkeepError `custody-versions`
 */
export function expectRoom(others: readonly HeldKey[], plan: KeyPlan, isOfCustomer: boolean): void {
  const { version, customer, previous } = plan;
  const before = previous === null ? undefined : versionOf({ versions: others }, previous)?.record.plan;
  const isRefresh = ({ custodians }: KeyPlan): boolean =>
    before !== undefined && custodians.every(({ pin }) => positionOf(before, pin) !== undefined);
  const beside = others.filter(
    ({ record }) => record.plan.version >= version && (isRefresh(plan) || !isRefresh(record.plan)),
  ).length;
  const isHandover = !equalBytes(others[0]?.record.plan.customer ?? customer, customer);
  const room = MAXIMUM_VERSIONS + (isHandover ? HANDOVER_VERSIONS : 0);
  // The last place is the customer's.
  if (isOfCustomer ? others.length < room : others.length < room - 1 && beside < MAXIMUM_MANDATED) return;
  throw new SwarmkeepError(`this custodian has ${others.length} versions of the key that are not finished`, {
    kind: "refused",
    code: "custody-versions",
    advice: "Run `swarmkeep keys rotate` when all custodians can be reached: that erases the others.",
  });
}

export function ownRemoval(): SwarmkeepError {
  return new SwarmkeepError(
    "a requested change removes this client, which cannot cancel it; all others are cancelled",
    {
      kind: "refused",
      code: "custody-own-removal",
      advice: "Have an approver that stays run `swarmkeep keys rotate NAME --cancel`.",
    },
  );
}

export function keyExists(): SwarmkeepError {
  return new SwarmkeepError("this custodian has a key under that id", {
    kind: "refused",
    code: "custody-key-exists",
    advice: "For a new key, draw another id at random. For an existing one, choose another custodian.",
  });
}

export function versionUnknown(version?: number): SwarmkeepError {
  const which = version === undefined ? "that version of the key" : `version ${version} of the key`;
  return new SwarmkeepError(`this custodian has no share of ${which}`, {
    kind: "refused",
    code: "custody-version",
    advice:
      "Get the key's newest record from the client that rotated it (`swarmkeep keys show --out`), and add it with `swarmkeep keys add`.",
  });
}

export function beingDeleted(deletion: number): SwarmkeepError {
  return new SwarmkeepError(`the key is to be deleted at ${when(deletion)}`, {
    kind: "refused",
    code: "custody-deletion",
    advice: "Run `swarmkeep keys delete NAME --cancel` to keep and use it.",
    details: { deletion },
  });
}
