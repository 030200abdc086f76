/**
 * Rules for the stored versions of a custody key: who may change or use it, and which version a plan follows. A key
 * version is complete once every one of its custodians has signed a receipt for its shares. A repair is a resharing in
 * which custodians replace a failed peer with one on standby.
 */
import { equalBytes } from "../../base/crypto/bytes.js";
import {
  type KeptChange,
  approvedCustomers,
  isAmong,
  isBound,
  membersOf,
  missingApprovals,
  requestedChange,
} from "../core/approval.js";
import {
  type KeyPlan,
  checkSuccessor,
  decodePlan,
  hasCustomerNonce,
  needsApproval,
  planId,
  positionOf,
  shareCount,
} from "../core/plan.js";
import { type KeyRecord, haveSameKeys, recordDigest } from "../core/record.js";
import type { HeldKey } from "../core/run.js";
import type { Report } from "../core/signed-part.js";
import { SwarmkeepError } from "../../base/statements/errors.js";
import { when } from "../../base/statements/time.js";
import { type KeptKey, currentOf, livePlans, newestComplete, rivalsOf, versionOf, withoutRivals } from "./kept-key.js";
import { ALL_VERSIONS, MAXIMUM_VERSIONS, RESERVED_VERSIONS } from "./share-vault.js";

/**
 * Limit on competing refreshes that custodians may start at one version number, and likewise on repairs. The remaining
 * capacity is reserved for the customer, so that it can still replace a custodian that never completes its runs.
 */
const MAXIMUM_MANDATED = 3;

/** Whether a client is the customer, a user or an approver in the key's current version or in a pending later one. */
export function isUser(kept: KeptKey, user: Uint8Array): boolean {
  return livePlans(kept).some((plan) => isAmong(membersOf(plan), user));
}

/** Whether an approver has requested that a client become the customer of a key. */
export function isNextCustomer(kept: KeptKey | undefined, user: Uint8Array): boolean {
  return (kept?.changes ?? []).some(({ plan }) => equalBytes(decodePlan(plan).customer, user));
}

/**
 * Whether a client may know the state of a key: its customer, users, approvers and custodians, also those on standby.
 */
export function isParty({ plan }: KeyRecord, user: Uint8Array): boolean {
  const targets = [...plan.custodians, ...(plan.mandate?.standby ?? [])];
  return isAmong([...membersOf(plan), ...targets.map(({ pin }) => pin)], user);
}

/** Whether two records are of one key. The same id does not prove that, since ids are not secret. */
export function isSameKey(one: KeyRecord, other: KeyRecord): boolean {
  return haveSameKeys(one, other);
}

/** Whether a plan includes custodians with a threshold of the shares of `known`, so that an honest one has to agree. */
export function keepsThreshold(plan: Pick<KeyPlan, "custodians">, known: KeyPlan): boolean {
  const custodians = known.custodians.filter(({ pin }) => positionOf(plan, pin) !== undefined);
  return shareCount({ custodians }) >= known.threshold;
}

/**
 * Whether two records are competing custodian-made successors of the same version, and the first includes custodians
 * with a threshold of the second's shares.
 */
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
 * Rejects new versions from a customer that the approvers have voted to replace, so that a stolen client cannot keep
 * the key handover's plan outdated by refreshing again and again. Custodians may still repair the key until the new
 * customer's version is stored. From then on nobody may, whatever becomes of the votes, since some custodians may have
 * erased all other versions.
 * @param isOfCustomer whether the caller is the plan's customer
 * @throws SwarmkeepError `custody-handover`
 */
export function expectStaying(plan: KeyPlan, kept: KeptKey | undefined, isOfCustomer: boolean): void {
  const before = kept?.versions[0]?.record.plan;
  if (kept === undefined || before === undefined) return;
  if (isHandedOn(plan, kept)) throw handoverStored();
  const approved = livePlans(kept).flatMap((one) => approvedCustomers(kept.changes ?? [], one));
  if (approved.length === 0 || isAmong(approved, plan.customer)) return;
  if (!isOfCustomer && !hasCustomerNonce(plan) && equalBytes(plan.customer, before.customer)) return;
  throw new SwarmkeepError("the approvers of the key are replacing this client as its customer", {
    kind: "refused",
    code: "custody-handover",
    advice: "If that is not intended, have another approver run `swarmkeep keys rotate NAME --cancel`.",
  });
}

/** Returns the plan of the stored version that a plan follows. */
export function parentOf({ previous }: KeyPlan, kept: KeptKey | undefined): KeyPlan | undefined {
  return previous === null || kept === undefined ? undefined : versionOf(kept, previous)?.record.plan;
}

/** Whether a plan follows a stored version of another customer. */
export function changesCustomer(plan: KeyPlan, kept: KeptKey | undefined): boolean {
  return !equalBytes(parentOf(plan, kept)?.customer ?? plan.customer, plan.customer);
}

/**
 * Whether a key handover to another customer was stored after a version of the plan's customer, and the plan does not
 * descend from it. Complete key handovers have the same order at all custodians, since storing one ends the requests
 * and runs of the others.
 */
function isHandedOn(plan: KeyPlan, kept: KeptKey): boolean {
  const plans = kept.versions.map(({ record }) => record.plan);
  const isOwn = (one: KeyPlan): boolean => equalBytes(one.customer, plan.customer);
  const descends = (one: KeyPlan | undefined, from: KeyPlan): boolean =>
    one !== undefined && (one === from || descends(parentOf(one, kept), from));
  // A newcomer lacks the previous version, and knows a key handover only by its place after another customer's version.
  const mayHandOver = (one: KeyPlan): boolean =>
    changesCustomer(one, kept) || (parentOf(one, kept) === undefined && hasCustomerNonce(one));
  return plans.some(
    (one, i) => !isOwn(one) && mayHandOver(one) && plans.slice(0, i).some(isOwn) && !descends(plan, one),
  );
}

/**
 * Checks that an approver may request a change, which withdraws its vote from any other. Every stored version counts,
 * because the approver chooses the one that its plan follows.
 * @throws SwarmkeepError `custody-own-removal`
 */
export function expectUnbound(plan: KeyPlan, { changes = [], versions }: KeptKey, user: Uint8Array): void {
  const same = requestedChange(changes, plan);
  if (!changes.some((one) => one !== same && versions.some(({ record }) => isBound(one, user, record.plan)))) return;
  throw new SwarmkeepError("this client has voted for an approved change that removes it, and cannot request another", {
    kind: "refused",
    code: "custody-own-removal",
    advice: "Have another approver run `swarmkeep keys rotate NAME --cancel` on its own client.",
  });
}

/**
 * Requires a customer's resharing to carry the customer flag in its nonce, which decides precedence among equal version
 * numbers.
 * @throws SwarmkeepError `custody-plan`
 */
export function expectCustomerNonce(plan: KeyPlan): void {
  if (plan.previous === null || hasCustomerNonce(plan)) return;
  throw new SwarmkeepError("the plan of a key is wrong: its nonce is not in the range reserved for the customer", {
    kind: "usage",
    code: "custody-plan",
    advice: "Set the highest bit of the nonce, as docs/protocol/custody.md, section 3, describes it.",
  });
}

/**
 * Whether custodians may reshare a version of a key that the ledger lists. Older versions are kept until the customer
 * lists a newer one. Meanwhile repairs are allowed, but further refreshes are not: they would use up storage without
 * erasing any share.
 */
export function canFollowListed(plan: KeyPlan, { plan: before }: KeyRecord, kept: KeptKey | undefined): boolean {
  const versions = kept === undefined ? [] : withoutRivals(kept);
  if (kept !== undefined && rivalsOf(kept).some(({ record }) => equalBytes(planId(record.plan), planId(before))))
    return false;
  // Resharing an outdated version could bring back a custodian that was replaced.
  if ((newestComplete({ versions })?.record.plan.version ?? 0) > before.version) return false;
  const plans = versions.map(({ record }) => record.plan);
  const oldest = Math.min(...plans.map(({ version }) => version));
  if (before.version === oldest) return true;
  const isRefresh = plan.custodians.every(({ pin }) => positionOf(before, pin) !== undefined);
  // Do not supersede a change: the ledger may list it even though it is not complete here. A customer can go on from a
  // listed refresh to the repair, and a thief of the client could withhold one.
  const isChange = (one: KeyPlan): boolean => hasCustomerNonce(one) && needsApproval(one, parentOf(one, kept) ?? one);
  return !isRefresh && !plans.some((one) => one.version > oldest && isChange(one));
}

/**
 * Returns the key record that a misbehaviour report refers to. Clients use the version on the ledger, which a custodian
 * that joined from standby never held. So a record that a peer attaches to the report is accepted too: it cannot be
 * forged, because the accused custodian signed its digest.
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

/**
 * Checks that `user` is the key's customer.
 * @throws SwarmkeepError `custody-customer`
 */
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
 * Whether this custodian may join a resharing as a newcomer: it holds no shares, or only shares from other attempts to
 * succeed the same record. Otherwise it must not accept a record from a client, because a forged one could make it
 * erase its shares.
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
 * Whether a newly dealt version may be stored beside those of `kept`. Equal public keys are not enough: a dealing proves
 * no knowledge of its share, so anybody can deal a newcomer a share of any public key, from an invented record.
 * @param mayJoin whether this custodian may take part as a newcomer
 */
export function mayFollow(record: KeyRecord, kept: KeptKey, mayJoin: boolean): boolean {
  const { plan } = record;
  const isLinked = plan.previous === null || parentOf(plan, kept) !== undefined || mayJoin;
  return isLinked && kept.versions.some((one) => isSameKey(one.record, record));
}

/**
 * The version whose shares a plan replaces, for a custodian that has had no share of the key: it receives shares and
 * deals none.
 * @throws SwarmkeepError `custody-version`, `custody-change`
 */
export function withoutShares(plan: KeyPlan, record: KeyRecord, pin: Uint8Array): HeldKey {
  if (positionOf(record.plan, pin) !== undefined) throw versionUnknown(record.plan.version);
  checkSuccessor(plan, record.plan, recordDigest(record));
  return { record, shares: new Map() };
}

/**
 * Returns the key's stored state with a newly dealt version added. A key handover ends the requests of other customers.
 * @throws SwarmkeepError `custody-versions`, `custody-key-exists`
 */
export function withVersion(
  kept: KeptKey | undefined,
  held: HeldKey,
  isOfCustomer: boolean,
  endsRepair: boolean,
): KeptKey {
  const digest = recordDigest(held.record);
  const others = (kept?.versions ?? []).filter(({ record }) => !equalBytes(recordDigest(record), digest));
  if (held.record.plan.previous === null && others.length > 0) throw keyExists();
  expectRoom(others, held.record.plan, isOfCustomer, kept?.changes, endsRepair);
  const { plan } = held.record;
  const changes = (kept?.changes ?? []).filter((one) => equalBytes(decodePlan(one.plan).customer, plan.customer));
  return { deletion: 0, ...kept, versions: [...others, held], ...(changesCustomer(plan, kept) && { changes }) };
}

/**
 * Checks that the limit on stored versions allows one more. This is also checked before shares are dealt, so that a
 * refused run does not replace the customer's last pending version. Completing that version erases the others.
 * @param endsRepair whether the plan is a refresh that makes a repair final, and so has the room of a repair
 * @throws SwarmkeepError `custody-versions`
 */
export function expectRoom(
  others: readonly HeldKey[],
  plan: KeyPlan,
  isOfCustomer: boolean,
  changes: readonly KeptChange[] = [],
  endsRepair = false,
): void {
  const { version, customer, previous } = plan;
  const plans = others.map(({ record }) => record.plan);
  const before = previous === null ? undefined : versionOf({ versions: others }, previous)?.record.plan;
  const isRefresh = ({ custodians }: KeyPlan): boolean =>
    before !== undefined && custodians.every(({ pin }) => positionOf(before, pin) !== undefined);
  const isHandover = !equalBytes(plans[0]?.customer ?? customer, customer);
  const room = isHandover ? ALL_VERSIONS : MAXIMUM_VERSIONS;
  const reserved = plans.slice(MAXIMUM_VERSIONS).filter((one) => hasCustomerNonce(one) === isOfCustomer);
  const hasReserve = reserved.length < RESERVED_VERSIONS && plans.length < ALL_VERSIONS;
  if (isOfCustomer) {
    const change = requestedChange(changes, plan);
    const isApproved = before && change && needsApproval(plan, before) && missingApprovals(change, before) === 0;
    if (plans.length < room || (isApproved && hasReserve)) return;
  } else {
    // The customer's later versions do not count against a repair, since a thief of the client can withhold them.
    const isLater = (one: KeyPlan): boolean => one !== plans[0] && hasCustomerNonce(one);
    const counted = isRefresh(plan) && !endsRepair ? plans : plans.filter((one) => !isLater(one));
    const beside = counted.filter((one) => one.version >= version && (isRefresh(plan) || !isRefresh(one)));
    // Custodians' versions alone leave a slot for the customer.
    if (counted.length < room - 1 && beside.length < MAXIMUM_MANDATED && hasReserve) return;
  }
  throw new SwarmkeepError(`this custodian has ${others.length} versions of the key that are not finished`, {
    kind: "refused",
    code: "custody-versions",
    advice: "Run `swarmkeep keys rotate NAME` when all custodians can be reached: that erases the others.",
  });
}

function handoverStored(): SwarmkeepError {
  return new SwarmkeepError("this custodian has stored a version of the key for a new customer", {
    kind: "refused",
    code: "custody-handover",
    advice:
      "Repeat `swarmkeep keys rotate NAME --customer PIN` on the new client, or have the approvers name another client with that command.",
  });
}

export function ownRemoval(): SwarmkeepError {
  return new SwarmkeepError(
    "a requested change removes this client, which cannot cancel it; all others are cancelled",
    {
      kind: "refused",
      code: "custody-own-removal",
      advice: "Have another approver run `swarmkeep keys rotate NAME --cancel` on its own client.",
    },
  );
}

export function keyExists(): SwarmkeepError {
  return new SwarmkeepError("this custodian has a key under that id", {
    kind: "refused",
    code: "custody-key-exists",
    advice: "For a new key, generate another random id. For an existing one, choose another custodian.",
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
