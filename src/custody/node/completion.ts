/**
 * Handles a complete record, which carries every custodian's receipt for a new key version: checks who may send it, and
 * erases the shares that it supersedes (docs/protocol/custody.md, section 3). A repair is a resharing in which
 * custodians replace a failed peer with one on standby.
 */
import { bytesToHex } from "@noble/hashes/utils.js";

import type { DeviceSignatures } from "../../base/encoding/signatures.js";
import { equalBytes } from "../../base/crypto/bytes.js";
import type { TlsIdentity } from "../../base/net/tls-identity.js";
import { missingApprovals, requestedChange } from "../core/approval.js";
import { checkReceipts } from "../core/ceremony.js";
import { type KeyPlan, decodePlan, hasCustomerNonce, needsApproval, positionOf, shareCount } from "../core/plan.js";
import { type KeyRecord, recordDigest } from "../core/record.js";
import type { HeldKey } from "../core/run.js";
import {
  type CompleteRecord,
  descendsByMandate,
  isDealtFromKey,
  isSuccessor,
  isWithinMandate,
  supersedes,
} from "../core/succession.js";
import { SwarmkeepError } from "../../base/statements/errors.js";
import { type KeptKey, isComplete, newestComplete, rivalsOf, versionOf, withoutWithheld } from "./kept-key.js";
import {
  expectCustomer,
  expectStaying,
  isBeside,
  isSameKey,
  keepsThreshold,
  keyExists,
  parentOf,
  versionUnknown,
} from "./key-versions.js";
import type { Mandates } from "./mandates.js";
import { expectNotOvertaken, isDispensable } from "./overtaking.js";
import { type Contest, type Roll, callRoll, endangers, isSafe } from "./roll-call.js";
import type { ShareOperations } from "./share-operations.js";
import type { ShareVault } from "./share-vault.js";
import { expectRecordOfKey } from "./standby-guard.js";

export interface CompletionOptions {
  readonly vault: ShareVault;
  readonly mandates: Mandates;
  readonly operations: Pick<ShareOperations, "withdraw">;
  readonly identity: TlsIdentity;
  /** Pins of the clients that may create keys here, in hexadecimal. */
  readonly customers: readonly string[];
  readonly signatures: DeviceSignatures;
  /** Throws if the customer has reached its key limit. Called before another key is stored. */
  readonly assertBelowKeyLimit: (customer: Uint8Array) => void;
}

/**
 * Erases older shares once every custodian of the record has signed that it stored its own. A custodian that is not in
 * the record erases the key, and one on standby keeps the record.
 * @throws SwarmkeepError `custody-customer`, `custody-handover`, `custody-key-exists`, `custody-stranger`,
 *   `custody-version`; `custody-overtaken` after the version is completed
 */
export async function complete(options: CompletionOptions, next: CompleteRecord, user: Uint8Array): Promise<void> {
  const { vault, mandates, operations, identity, customers, signatures } = options;
  const { pin } = identity;
  const { record, receipts } = next;
  const { plan } = record;
  if (plan.mandate === undefined) expectCustomer(plan, user);
  checkReceipts(record, receipts, signatures);
  const id = bytesToHex(plan.keyId);
  const isOfCustomer = equalBytes(plan.customer, user);
  const isListed = plan.mandate?.isListed === true;
  const isOwn = positionOf(plan, pin) !== undefined;
  const follow = (isVouchedFor = isOfCustomer): Promise<void> =>
    mandates.follow(
      next,
      pin,
      isVouchedFor && customers.includes(bytesToHex(plan.customer)),
      // A key with shares here is counted already.
      vault.has(id) ? () => undefined : options.assertBelowKeyLimit,
    );
  const isCustomersOwn = isOfCustomer && hasCustomerNonce(plan);
  /** Returns a contest, and changes nothing, if the answers in `roll` do not show that finishing is safe. */
  const apply = async (roll: Roll): Promise<Contest | void> => {
    const kept = await vault.key(id);
    if (kept === undefined) {
      if (isOwn) throw versionUnknown(plan.version);
      // This custodian has no shares of the key. Either it erased them and the request is repeated, or it is on
      // standby.
      return follow();
    }
    // Key ids are public, so anybody can send a record with this id. Require the same public key.
    if (!isOwn && !kept.versions.some((one) => isSameKey(one.record, record))) throw keyExists();
    expectStaying(plan, kept, isOfCustomer);
    const own = versionOf(kept, recordDigest(record));
    if (own !== undefined && rivalsOf(kept).includes(own)) {
      if (isOfCustomer) throw versionUnknown(plan.version);
      return;
    }
    const isHandedOver = !isOwn && isOfCustomer && endsFormerCustomer(kept, record);
    // Another version may undo the repair by which this custodian joined. It has to return to standby even if the
    // customer does not tell it, or a thief of the client could use up one standby after another.
    const isUndone = ({ record: repair }: HeldKey): boolean =>
      isWithinMandate(byShares(repair.plan), byShares(plan)) &&
      isDealtFromKey(plan, repair) &&
      isSuccessor(next, repair, signatures);
    // Its former standby record must name all custodians, or dishonest ones with a threshold could invent the others.
    const wasStandby = ({ record: step }: CompleteRecord): boolean =>
      positionOf(step.plan, pin) === undefined && isWithinMandate(byShares(plan), byShares(step.plan));
    const isReturning = !isOwn && kept.versions.some(isUndone) && (await mandates.steps(id)).some(wasStandby);
    const isKnown = isOwn
      ? own !== undefined
      : isHandedOver ||
        isReturning ||
        kept.versions.some(
          (one) =>
            // Accept changes outside the mandate only from the customer. Otherwise dishonest custodians with a
            // threshold of shares could make the other custodians erase their shares, and so destroy the key.
            ((isOfCustomer && isDealtFromKey(plan, one.record)) || descendsByMandate(plan, one.record.plan)) &&
            isSuccessor(next, one.record, signatures),
        );
    // The customer may choose among competing repairs only once per version number. After a second choice, custodians
    // could erase different versions and lose the key.
    const isChoice = isOfCustomer && isListed && (kept.chosen?.plan.version ?? 0) < plan.version;
    if (!isKnown) {
      // This custodian may hold only shares from a repair that never completed. It is then still on standby, so update
      // the record that it keeps for that role.
      const isRelated = (one: HeldKey): boolean =>
        equalBytes(one.record.plan.customer, plan.customer) &&
        (newestComplete(kept) === undefined || keepsThreshold(plan, one.record.plan));
      if (!isOwn && kept.versions.some(isRelated)) await follow();
      // This custodian holds only versions that compete with this one or supersede it.
      if (isOwn || kept.versions.some((one) => supersedes(plan, one.record.plan))) throw versionUnknown(plan.version);
      if (isChoice && kept.versions.some((one) => isBeside(record, one.record)))
        await vault.keep(id, { ...kept, chosen: record });
      return;
    }
    // A thief of the client can have a later version stored only at the custodians that a change leaves out.
    const stays =
      !isOwn && isCustomersOwn && isDispensable(plan, kept)
        ? { ...kept, versions: [] }
        : afterCompletion(kept, record, own && { ...own, receipts }, isOfCustomer || !isListed);
    const after = isChoice ? { ...stays, chosen: record } : stays;
    const erased = kept.versions.filter((one) => versionOf(after, recordDigest(one.record)) === undefined);
    const contest = await contestOf(options, record, kept, erased);
    if (contest !== undefined && !isSafe(contest, roll)) return contest;
    await follow(isOfCustomer || isReturning).catch((error: unknown) => {
      // In a key handover, ignore a conflict with the record that this custodian keeps as a standby. The former
      // customer may have forged that record to keep the shares from being erased.
      if (!isHandedOver || !(error instanceof SwarmkeepError) || error.code !== "custody-stranger") throw error;
    });
    const earlier = kept.versions.filter(isComplete) as readonly CompleteRecord[];
    await mandates.keepSteps(earlier, next, !isOwn);
    if (after.versions.length === 0) {
      await vault.erase(id);
      await mandates.eraseProofs(id);
    } else {
      const isNew = erased.length > 0 || (own !== undefined && !isComplete(own));
      if (isNew || after.changes !== kept.changes || rivalsOf(after).length > rivalsOf(kept).length)
        await vault.keep(id, after);
      // Also erase runs that started from an erased version: after the step `judge` they hold new shares, and could
      // still store them.
      const isOrphan = (previous: Uint8Array | null): boolean =>
        erased.some((one) => previous !== null && equalBytes(recordDigest(one.record), previous));
      await vault.runs.erase(id, (run) => run.plan.version <= plan.version || isOrphan(run.plan.previous));
      await mandates.forget(id, after);
    }
    for (const { record: one } of erased) {
      if (needsApproval(plan, one.plan) && !descendsByMandate(plan, one.plan)) operations.withdraw(one);
    }
  };
  const attempt = (roll: Roll): Promise<Contest | void> =>
    vault.inTurn(id, async () => {
      const contest = await apply(roll);
      if (contest === undefined && isCustomersOwn) expectNotOvertaken(plan, await vault.key(id), pin);
      return contest;
    });
  // Peers are asked without the key's lock, since they may be asking this custodian at the same time.
  if (!isOwn) await expectRecordOfKey(options, record, isOfCustomer);
  const contest = await attempt(new Map());
  if (contest && (await attempt(await callRoll(identity, vault.addresses, contest))))
    throw versionUnknown(plan.version);
}

/** Sorts a plan's custodians by their shares, since a customer can reorder them without approval. */
function byShares(plan: KeyPlan): KeyPlan {
  return { ...plan, custodians: plan.custodians.toSorted((a, b) => a.shares - b.shares) };
}

/** Returns the contest that finishing `next` has to pass; undefined if it endangers no stored version. */
async function contestOf(
  { mandates, identity }: CompletionOptions,
  next: KeyRecord,
  kept: KeptKey,
  erased: readonly HeldKey[],
): Promise<Contest | undefined> {
  const { plan } = next;
  // A listed key keeps superseded versions for a while, but custodians no longer repair them.
  const endangered = kept.versions
    .filter((one) => erased.includes(one) || supersedes(plan, one.record.plan))
    .map(({ record }) => record)
    .filter((one) => endangers(plan, one.plan, kept));
  if (endangered.length === 0) return undefined;
  const reasons = await mandates.reasons({ record: next, receipts: [], stored: 0 });
  // A custodian that has joined from standby lacks the proof against the one that it replaced.
  const isPeer = (pin: Uint8Array): boolean =>
    kept.versions.some(({ record }) => positionOf(record.plan, pin) !== undefined);
  const witnesses = plan.custodians.filter(({ pin }, i) => isPeer(pin) && (reasons.get(i) ?? "silent") === "silent");
  const held = kept.versions.map(({ record }) => recordDigest(record));
  // Such a plan may date from before this custodian joined, so that only the repair is still usable.
  const mayUndoRepair =
    parentOf(plan, kept) === undefined && plan.mandate?.standby.some(({ pin }) => equalBytes(pin, identity.pin));
  const isLeaving = versionOf(kept, recordDigest(next)) === undefined && !mayUndoRepair;
  return { next, witnesses, endangered, held, isLeaving };
}

/**
 * Whether this custodian, which a key handover to a new customer leaves out, must erase its shares. If kept, the former
 * customer could still use them, and reach the threshold together with dishonest custodians. Erasing a complete version
 * also needs the approvals recorded here, because dishonest custodians with a threshold of shares could produce
 * receipts to destroy the key. The former customer counts as one of them: its thief could vote only at the others.
 */
function endsFormerCustomer(kept: KeptKey, next: KeyRecord): boolean {
  const { plan } = next;
  const isReplaced = ({ record }: HeldKey): boolean => {
    const staying = record.plan.custodians.filter(({ pin }) => positionOf(plan, pin) !== undefined);
    return (
      !equalBytes(record.plan.customer, plan.customer) &&
      isSameKey(record, next) &&
      supersedes(plan, record.plan) &&
      isDealtFromKey(plan, record) &&
      shareCount({ custodians: staying }) >= record.plan.threshold
    );
  };
  const inForce = newestComplete(kept);
  // With no complete version, this custodian joined from standby for a repair whose receipts were never sent, or that
  // lost to a competing repair. The plan must follow that repair or its previous version: a former customer could
  // otherwise pass its own withheld version off as a key handover.
  const isFollowedRepair = ({ record }: HeldKey): boolean =>
    !hasCustomerNonce(record.plan) &&
    [record.plan.previous, recordDigest(record)].some(
      (digest) => digest !== null && plan.previous !== null && equalBytes(digest, plan.previous),
    );
  if (inForce === undefined) return kept.versions.every(isReplaced) && kept.versions.some(isFollowedRepair);
  const change = requestedChange(kept.changes ?? [], plan);
  if (change === undefined) return false;
  const { plan: before } = inForce.record;
  const others = change.users.filter((one) => !equalBytes(one, before.customer));
  const isApproved = others.length > 0 && missingApprovals({ users: [...others, before.customer] }, before) === 0;
  return isApproved && kept.versions.some(isReplaced);
}

/**
 * Returns the key's state after a version completes. A new customer's version also removes all versions that the
 * previous customer had custodians store without ever sending the receipts, whatever their numbers. Requested changes
 * survive a plain refresh.
 * @param own the complete version with its receipts, if this custodian holds shares of it
 * @param mayErase false while the ledger may still list an older version
 */
function afterCompletion(kept: KeptKey, { plan }: KeyRecord, own: HeldKey | undefined, mayErase: boolean): KeptKey {
  const known = own && versionOf(kept, recordDigest(own.record));
  const all = kept.versions.map((one) => (one === known ? (own as HeldKey) : one));
  if (!mayErase) return { ...withoutOutdatedHandovers(kept, plan), versions: all };
  const later = all.filter(({ record }) => !supersedes(plan, record.plan));
  const isChanged = all.some(({ record }) => record.plan.version < plan.version && needsApproval(plan, record.plan));
  return { ...kept, versions: withoutWithheld(later, plan), ...(isChanged && { changes: [] }) };
}

/**
 * Drops the key handovers that were requested before a repair of a listed key, since they name the former custodians.
 * The customer ends all other requests by finishing the repair, which an approved key handover would forbid. Only the
 * first completion counts, so that a thief cannot cancel a later key handover by sending the repair again.
 */
function withoutOutdatedHandovers(kept: KeptKey, plan: KeyPlan): KeptKey {
  const before = newestComplete(kept)?.record.plan;
  if (before === undefined || before.version >= plan.version || hasCustomerNonce(plan)) return kept;
  if (!descendsByMandate(plan, before) || !needsApproval(plan, before)) return kept;
  const isOutdated = ({ customer, version }: KeyPlan): boolean =>
    !equalBytes(customer, plan.customer) && version <= plan.version;
  const { changes: known = [] } = kept;
  const changes = known.filter((one) => !isOutdated(decodePlan(one.plan)));
  return changes.length === known.length ? kept : { ...kept, changes };
}
