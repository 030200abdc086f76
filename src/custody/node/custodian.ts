/**
 * A custodian: holds shares of customers' keys and takes part in their operations (docs/protocol/custody.md). It trusts neither clients nor other custodians: it checks every plan, message and operation, and stores its
 * state before it responds. A key version is complete once every one of its custodians has signed a receipt for its
 * shares.
 */

import { bytesToHex } from "@noble/hashes/utils.js";

import type { DeviceSignatures } from "../../base/encoding/signatures.js";
import { equalBytes } from "../../base/crypto/bytes.js";
import { type ErasingOptions, delayStart, erasureTime } from "../../base/runtime/witnessed-time.js";
import { type AuditAnswer, type AuditedAction, decodeAuditRequest, signHead } from "../core/audit.js";
import {
  acceptedFrom,
  afterCancelling,
  approversOf,
  changeDigest,
  expectApprover,
  expectSpareApprover,
  isAmong,
  requestChange,
  requestedChange,
} from "../core/approval.js";
import type { Caller } from "../core/caller.js";
import { type OperationRequest, decodeApproveRequest, withoutAliases } from "../core/operation-approval.js";
import { checkReceipts } from "../core/ceremony.js";
import type { MessageSigner } from "../core/message.js";
import { type KeyPlan, decodePlan, hasCustomerNonce, needsApproval, positionOf } from "../core/plan.js";
import { expectUser } from "../core/policy.js";
import { decodeRecord, recordDigest } from "../core/record.js";
import {
  type CustodyStatus,
  decodeChangeRequest,
  decodeDeleteRequest,
  decodeFinishRequest,
  decodeStatusRequest,
} from "../core/requests.js";
import type { HeldKey } from "../core/run.js";
import { decodeReport } from "../core/signed-part.js";
import { type CompleteRecord, decodeComplete, decodeRecordRequest, isSuccessor } from "../core/succession.js";
import { type TlsIdentity, compressedKey, signWithTlsKey } from "../../base/net/tls-identity.js";
import { SwarmkeepError } from "../../base/statements/errors.js";
import { type About, Beacons } from "./beacons.js";
import { HeldSubkeys } from "./held-subkeys.js";
import { complete } from "./completion.js";
import { type KeptKey, currentOf, livePlans, newestComplete, versionOf, withoutRivals } from "./kept-key.js";
import {
  expectCustomer,
  expectHeld,
  expectUnbound,
  isNextCustomer,
  isParty,
  isUser,
  parentOf,
  ownRemoval,
  reportedRecord,
  versionUnknown,
} from "./key-versions.js";
import type { Mandates } from "./mandates.js";
import { approvedUse } from "./operation-approvals.js";
import { DelegatedRequests, type DelegatedRequestsOptions } from "./delegated-requests.js";
import { type KnownRun, isGivenUp } from "./run-files.js";
import { RunSteps } from "./run-steps.js";
import { ShareOperations } from "./share-operations.js";
import { type ShareVault, readKey } from "./share-vault.js";
import type { HeldDirectories } from "./held-directories.js";
import { Holdings } from "./holdings.js";
import { Moves, type MovesOptions } from "./moves.js";

export interface CustodianOptions
  extends ErasingOptions, Pick<DelegatedRequestsOptions, "trust">, Pick<MovesOptions, "endpoint"> {
  readonly vault: ShareVault;
  readonly mandates: Mandates;
  readonly identity: TlsIdentity;
  /** Pins of the clients that may create keys here, in hexadecimal. */
  readonly customers: readonly string[];
  /** Maximum number of keys per customer. */
  readonly maximumKeys?: number;
  readonly signatures: DeviceSignatures;
  readonly nowMilliseconds: () => number;
  /** Information that this custodian publishes in its trust beacons. */
  readonly about?: About;
  /** Called with the id of a key when a custodian of it was proven dishonest. */
  readonly onAccused?: (id: string) => void;
  /** Called for each stored key that cannot be read. The others are served. */
  readonly onDamaged?: (id: string, error: unknown) => void;
}

const CLEANING_SECONDS = 86_400;
/** Default key limit per customer. Includes keys for which this custodian is on standby or has been replaced. */
const MAXIMUM_KEYS = 10_000;

export class Custodian {
  readonly operations: ShareOperations;
  readonly beacons: Beacons;
  readonly orders: DelegatedRequests;
  readonly subkeys: HeldSubkeys;
  readonly holdings: Holdings;
  readonly moves: Moves;
  readonly directories: HeldDirectories;
  readonly #options: CustodianOptions;
  readonly #signer: MessageSigner;
  readonly #runs: RunSteps;
  /** Time of the next clean-up of erased keys' audit logs. */
  #nextCleaning = 0;
  /**
   * For deletions that this process accepted: the end of the delay on the monotonic clock (`performance.now`), by key
   * id.
   */
  readonly #delays = new Map<string, number>();

  private constructor(options: CustodianOptions) {
    this.#options = options;
    this.#signer = messageSigner(options.identity);
    this.operations = new ShareOperations({ ...options, signer: this.#signer });
    this.beacons = new Beacons({ ...options, signer: this.#signer });
    this.subkeys = new HeldSubkeys(options.vault, options.mandates, () => this.nowSeconds());
    this.holdings = new Holdings(options.vault);
    this.moves = new Moves(options);
    this.#runs = new RunSteps({
      ...options,
      signer: this.#signer,
      subkeys: this.subkeys,
      nowSeconds: () => this.nowSeconds(),
      assertBelowKeyLimit: (customer) => this.#assertBelowKeyLimit(customer),
      recordStored: (user, record) => this.#record("store-shares", user, record.plan, recordDigest(record)),
    });
    this.directories = options.vault.directories;
    this.orders = new DelegatedRequests({ ...options, operations: this.operations });
  }

  static async open(options: CustodianOptions): Promise<Custodian> {
    const { vault, mandates, onDamaged = () => undefined } = options;
    await vault.load(onDamaged);
    await mandates.load((id) => vault.key(id), onDamaged);
    return new Custodian(options);
  }

  /**
   * Performs one step of a run, and returns this custodian's signed message.
   * @param user pin of the caller's TLS key, as in all methods
   */
  run(body: Uint8Array, user: Uint8Array): Promise<Uint8Array> {
    return this.#runs.step(body, user);
  }

  /** Accepts a key's record with every custodian's receipt for it, and erases the older shares that it supersedes. */
  finish(body: Uint8Array, user: Uint8Array): Promise<void> {
    const { record, receipts } = decodeFinishRequest(body);
    const assertBelowKeyLimit = (customer: Uint8Array): void => this.#assertBelowKeyLimit(customer);
    const parts = { ...this.#options, operations: this.operations, assertBelowKeyLimit };
    return complete(parts, { record: decodeRecord(record), receipts }, user);
  }

  /** Keeps a proof that another custodian of a key is dishonest, and has it replaced if the key has a mandate. */
  async report(body: Uint8Array, user: Uint8Array): Promise<void> {
    const report = decodeReport(body);
    const { vault, mandates, onAccused } = this.#options;
    const id = bytesToHex(report.keyId);
    const isNew = await vault.inTurn(id, async () =>
      mandates.accuse(reportedRecord(report, await vault.key(id), user), report.proof),
    );
    if (isNew) onAccused?.(id);
  }

  /**
   * Returns a key's newest record that has all custodians' receipts; undefined if there is none. It is served to the
   * key's customer, users, approvers and custodians, including former custodians.
   */
  async newestRecord(body: Uint8Array, user: Uint8Array): Promise<CompleteRecord | undefined> {
    const { vault, mandates, signatures } = this.#options;
    const { keyId, known } = decodeRecordRequest(body);
    const id = bytesToHex(keyId);
    const kept = await readKey(vault, id);
    const steps = await mandates.steps(id);
    const newestOne = (kept && newestComplete(kept)) ?? (await mandates.standby(id)) ?? steps.at(-1);
    const next = typeof known === "number" ? steps.find((one) => one.record.plan.version > known) : undefined;
    const { record, receipts = [] } = next ?? newestOne ?? {};
    if (record === undefined) return undefined;
    const isFormer = steps.some((one) => positionOf(one.record.plan, user) !== undefined);
    if (isParty(record, user) || isFormer || isNextCustomer(kept, user)) return { record, receipts };
    const earlier = typeof known === "object" ? decodeComplete(known) : undefined;
    if (earlier === undefined || !isParty(earlier.record, user)) return undefined;
    checkReceipts(earlier.record, earlier.receipts, signatures);
    return isSuccessor({ record, receipts }, earlier.record, signatures) ? { record, receipts } : undefined;
  }

  /** The key's status at this custodian, for its customer, users and other custodians only. */
  async status(body: Uint8Array, user: Uint8Array): Promise<CustodyStatus> {
    const kept = await readKey(this.#options.vault, bytesToHex(decodeStatusRequest(body)));
    const isKnown =
      kept !== undefined && (isUser(kept, user) || isNextCustomer(kept, user) || (await this.#isCustodian(kept, user)));
    if (!isKnown) return { records: [], deletion: 0, changes: [] };
    const { deletion, changes = [] } = kept;
    return { records: withoutRivals(kept).map(({ record }) => recordDigest(record)), deletion, changes };
  }

  /**
   * Whether the caller is a current, standby or former custodian of the key. A former one may still hold a competing
   * version.
   */
  async #isCustodian({ versions }: KeptKey, user: Uint8Array): Promise<boolean> {
    const { plan } = (versions[0] as HeldKey).record;
    const plans = [...versions, ...(await this.#options.mandates.steps(bytesToHex(plan.keyId)))].map(
      ({ record }) => record.plan,
    );
    const targets = plans.flatMap(({ custodians, mandate }) => [...custodians, ...(mandate?.standby ?? [])]);
    return targets.some(({ pin }) => equalBytes(pin, user));
  }

  /**
   * Records an approver's request for a change, or cancels the recorded requests and the runs that have begun.
   * @returns when it can be carried out at the earliest, in seconds since 1970; 0 if it can be now, and once cancelled
   * @throws SwarmkeepError `custody-approver`, `custody-approvers`, `custody-own-removal`, `custody-second-vote`
   * @param aliases the caller's other ids, as in `delete` and `approve`
   */
  change(body: Uint8Array, user: Uint8Array, aliases: readonly Uint8Array[] = []): Promise<number> {
    const { keyId, plan: encoded } = decodeChangeRequest(body);
    const { vault } = this.#options;
    const id = bytesToHex(keyId);
    return vault.inTurn(id, async () => {
      const kept = await vault.key(id);
      const isAsking = encoded !== null && isNextCustomer(kept, user);
      if (kept === undefined || !(isUser(kept, user) || isAsking)) throw versionUnknown();
      if (encoded === null) return this.#cancelChanges(id, kept, { user, aliases });
      const plan = decodePlan(encoded);
      const before = expectHeld(plan, kept)?.record.plan;
      if (before === undefined || !needsApproval(plan, before)) return 0;
      expectSpareApprover(plan, before);
      expectUnbound(plan, kept, user);
      const known = kept.changes ?? [];
      // A prospective customer that is not an approver adds no approval. It only learns when the change is due.
      const isNew = equalBytes(user, plan.customer) && !isAmong(approversOf(before), user);
      const changes = isNew ? known : requestChange(known, plan, { user, aliases }, before, this.nowSeconds());
      if (changes !== known) {
        await vault.keep(id, { ...kept, changes });
        await this.#record("request-change", user, plan, changeDigest(plan));
      }
      return acceptedFrom(requestedChange(changes, plan), before, this.nowSeconds());
    });
  }

  async #cancelChanges(id: string, kept: KeptKey, caller: Caller): Promise<0> {
    const { vault } = this.#options;
    const { plan } = (kept.versions[0] as HeldKey).record;
    const { changes: known = [] } = kept;
    // A thief of the client can leave a version with other approvers unfinished here, and a key handover may follow it.
    const changes = known.flatMap((change) =>
      livePlans(kept)
        .filter((before) => needsApproval(decodePlan(change.plan), before))
        .flatMap((before) => afterCancelling(change, caller, before) ?? [])
        .slice(0, 1),
    );
    if (known.some((change) => !changes.includes(change))) await vault.keep(id, { ...kept, changes });
    if (changes.length < known.length) await this.#record("cancel-changes", caller.user, plan);
    // A newcomer has no requests, so it leaves the cancellation of its runs to the custodians that stay.
    // Custodians' own runs rest on the mandate, which no client can cancel.
    const isCancelled = ({ isOpen, plan: next }: KnownRun): boolean =>
      isOpen &&
      hasCustomerNonce(next) &&
      parentOf(next, kept) !== undefined &&
      requestedChange(changes, next) === undefined;
    await vault.runs.erase(id, isCancelled);
    if (changes.length > 0) throw ownRemoval();
    return 0;
  }

  /**
   * Schedules the deletion of the key after the delay of its policy, and stops signing with it. Every user can cancel
   * that.
   * @returns when it is deleted, in seconds since 1970; 0 once cancelled
   * @throws SwarmkeepError `custody-unapproved` until a quorum of approvers has approved it
   */
  delete(body: Uint8Array, user: Uint8Array, aliases: readonly Uint8Array[] = []): Promise<number> {
    const { keyId, cancel } = decodeDeleteRequest(body);
    const id = bytesToHex(keyId);
    const { vault } = this.#options;
    return vault.inTurn(id, async () => {
      const kept = await vault.key(id);
      if (kept === undefined || !isUser(kept, user)) throw versionUnknown();
      const { record } = currentOf(kept);
      if (!cancel) expectCustomer(record.plan, user);
      if (cancel === (kept.deletion === 0)) return kept.deletion;
      const use = approvedUse(
        { record },
        { seat: 0, action: "delete", user, aliases, digest: recordDigest(record) },
        this.nowSeconds(),
      );
      if (!cancel && use !== undefined) await vault.approvals.spend(id, use);
      const deletion = cancel ? 0 : delayStart(this.#options, this.nowSeconds()) + record.plan.policy.deletionDelay;
      await vault.keep(id, { ...kept, deletion });
      if (cancel) this.#delays.delete(id);
      else this.#delays.set(id, performance.now() + 1_000 * record.plan.policy.deletionDelay);
      await this.#record(cancel ? "cancel-deletion" : "request-deletion", user, record.plan);
      return deletion;
    });
  }

  /** Approves an operation of another user, if one is given. Returns all that await approval. */
  approve(
    body: Uint8Array,
    user: Uint8Array,
    aliases: readonly Uint8Array[] = [],
  ): Promise<readonly OperationRequest[]> {
    const { keyId, record, subject } = decodeApproveRequest(body);
    const id = bytesToHex(keyId);
    const { vault } = this.#options;
    return vault.inTurn(id, async () => {
      const kept = await vault.key(id);
      const held = kept && versionOf(kept, record);
      if (kept === undefined || held === undefined || !isUser(kept, user)) throw versionUnknown();
      if (subject !== null) {
        if (!isUser(kept, subject.user) || !equalBytes(subject.record, record)) throw versionUnknown();
        const { plan } = held.record;
        // An approval creates its request. Accept only subjects that can be requested, which bounds the stored list.
        if (subject.action === "delete") {
          expectApprover(plan, user);
          if (!equalBytes(subject.user, plan.customer)) expectCustomer(currentOf(kept).record.plan, subject.user);
        } else for (const one of [user, subject.user]) expectUser(plan.policy, one);
        const digest = subject.action === "delete" ? record : subject.digest;
        await vault.approvals.approve(id, { ...subject, digest }, { user, aliases }, this.nowSeconds());
        await this.#record("approve", user, plan, digest);
      }
      return withoutAliases(await vault.approvals.open(id, record, this.nowSeconds()));
    });
  }

  /**
   * Returns a signed page of a key's audit log to its customer, users or approvers. @throws SwarmkeepError
   * `custody-version`
   */
  async audit(body: Uint8Array, user: Uint8Array): Promise<AuditAnswer> {
    const { keyId, from } = decodeAuditRequest(body);
    const { vault } = this.#options;
    const kept = await readKey(vault, bytesToHex(keyId));
    if (kept === undefined || !isUser(kept, user)) throw versionUnknown();
    const { sequence, hash, ...page } = await vault.audit.page(bytesToHex(keyId), from);
    return { ...page, head: signHead(keyId, { sequence, hash }, this.#signer) };
  }

  /** Deletes the keys that are due, and returns their ids. Also erases the secrets of abandoned operations and runs. */
  async deleteDue(): Promise<string[]> {
    const { vault, mandates } = this.#options;
    this.operations.dropExpired();
    const [now, witnessed] = [this.nowSeconds(), erasureTime(this.#options, this.nowSeconds())];
    const hasWaited = (id: string): boolean => (this.#delays.get(id) ?? Infinity) <= performance.now();
    const isDue = (id: string): boolean =>
      (vault.known.get(id)?.deletion || Infinity) <= (hasWaited(id) ? now : witnessed);
    const due = [...vault.known.keys()].filter(isDue);
    for (const id of due) {
      await vault.inTurn(id, async () => {
        // The deletion may have been cancelled while this task waited for the key's lock.
        if (!isDue(id)) return;
        await mandates.erase(id);
        await vault.erase(id);
        this.#delays.delete(id);
      });
    }
    const isOver = (run: KnownRun): boolean => isGivenUp(run, witnessed);
    for (const id of vault.runs.keysWith(isOver)) await vault.inTurn(id, () => vault.runs.erase(id, isOver));
    if (witnessed >= this.#nextCleaning) {
      this.#nextCleaning = witnessed + CLEANING_SECONDS;
      await vault.audit.eraseRetired(await vault.keys(), this.#options);
      await vault.directories.eraseUnneeded();
    }
    return due;
  }

  nowSeconds(): number {
    return Math.floor(this.#options.nowMilliseconds() / 1_000);
  }

  #record(action: AuditedAction, user: Uint8Array, plan: KeyPlan, digest: Uint8Array | null = null): Promise<void> {
    const entry = { time: this.nowSeconds(), action, version: plan.version, user, digest, refusal: "", seats: [] };
    return this.#options.vault.audit.record(bytesToHex(plan.keyId), entry);
  }

  /** Expects a customer to have room for one more key. @throws SwarmkeepError `custody-full` */
  #assertBelowKeyLimit(customer: Uint8Array): void {
    const { vault, mandates, maximumKeys = MAXIMUM_KEYS } = this.#options;
    const own = bytesToHex(customer);
    const held = [...vault.known.values()].filter((one) => one.customer === own).length;
    const followed = [...mandates.followed].filter(([id, one]) => one.customer === own && !vault.has(id)).length;
    if (held + followed < maximumKeys) return;
    throw new SwarmkeepError(`this custodian takes no more than ${maximumKeys} keys of one customer`, {
      kind: "environment",
      code: "custody-full",
      advice: "Choose another custodian, or delete keys that are not needed.",
    });
  }
}

/** A custodian signs with its pinned TLS key. */
export function messageSigner(identity: TlsIdentity): MessageSigner {
  return { key: compressedKey(identity), sign: (message) => signWithTlsKey(identity, message) };
}
