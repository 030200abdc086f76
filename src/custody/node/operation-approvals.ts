/**
 * Stores requests and approvals of operations in one encrypted file per key. Callers must hold the key's lock
 * (`ShareVault.inTurn`). A seat here is the number of one share; a custodian may hold several.
 */
import { join } from "node:path";

import { approvalsFor, approversOf } from "../core/approval.js";
import {
  type ApprovalSubject,
  type KeptRequest,
  approvalsOf,
  awaitingApprovals,
  decodeOperationRequests,
  encodeOperationRequests,
  isSameSubject,
  openRequests,
  withApproval,
  withRequest,
} from "../core/operation-approval.js";
import type { Caller } from "../core/caller.js";
import { recordDigest } from "../core/record.js";
import type { HeldKey } from "../core/run.js";
import { eraseFile } from "../../base/runtime/atomic-file.js";
import type { Sealer } from "../../base/runtime/sealed-file.js";

/** A use of one share that needs approval. `seat` is 0 for a deletion. */
export interface ApprovedUse {
  readonly subject: ApprovalSubject;
  readonly caller: Caller;
  readonly seat: number;
  /** Number of approvals required. */
  readonly needed: number;
  /** The users who may approve. */
  readonly users: readonly Uint8Array[];
  readonly nowSeconds: number;
}

export class OperationApprovals {
  readonly #folder: string;
  readonly #sealer: Sealer;

  constructor(folder: string, sealer: Sealer) {
    this.#folder = folder;
    this.#sealer = sealer;
  }

  /**
   * Checks that an operation is approved. If it is not, records the user's request and throws.
   * @throws SwarmkeepError `custody-unapproved`
   */
  async expect(id: string, use: ApprovedUse): Promise<void> {
    await this.#approved(id, use);
  }

  /** Records on disk that one share has used an operation's approvals. @throws SwarmkeepError `custody-unapproved` */
  async spend(id: string, use: ApprovedUse): Promise<void> {
    const requests = await this.#approved(id, use);
    const spent = requests.map((one) =>
      isSameSubject(one, use.subject) ? { ...one, spent: [...one.spent, use.seat] } : one,
    );
    await this.#write(id, spent);
  }

  /** Returns all open requests, or throws if this use lacks approvals. */
  async #approved(
    id: string,
    { subject, caller, seat, needed, users, nowSeconds }: ApprovedUse,
  ): Promise<readonly KeptRequest[]> {
    const known = await this.open(id, subject.record, nowSeconds);
    const isOpen = (one: KeptRequest): boolean => isSameSubject(one, subject) && !one.spent.includes(seat);
    // Drop a request that this share has already used: repeating the operation needs fresh approvals.
    const others = known.filter((one) => isOpen(one) || !isSameSubject(one, subject));
    const requests = withRequest(others, subject, nowSeconds);
    if (!known.some((one) => isOpen(one) && one.opener === undefined)) await this.#write(id, requests);
    const missing = needed - approvalsOf(requests.find(isOpen), users, caller);
    if (missing <= 0) return requests;
    throw awaitingApprovals(subject.action, missing);
  }

  /**
   * Records an approval of an operation.
   * @param approver another user of the key
   */
  async approve(id: string, subject: ApprovalSubject, approver: Caller, nowSeconds: number): Promise<void> {
    await this.#write(id, withApproval(await this.#read(id), subject, approver, nowSeconds));
  }

  async open(id: string, record: Uint8Array, nowSeconds: number): Promise<readonly KeptRequest[]> {
    return openRequests(await this.#read(id), record, nowSeconds);
  }

  async erase(id: string): Promise<void> {
    await eraseFile(this.#file(id));
  }

  async #read(id: string): Promise<readonly KeptRequest[]> {
    const content = await this.#sealer.readIfPresent(this.#file(id), purpose(id));
    return content === undefined ? [] : decodeOperationRequests(content);
  }

  async #write(id: string, requests: readonly KeptRequest[]): Promise<void> {
    await this.#sealer.write(this.#file(id), purpose(id), encodeOperationRequests(requests));
  }

  #file(id: string): string {
    return join(this.#folder, `${id}.sealed`);
  }
}

/** Returns the approval requirement of an operation, or undefined if it needs no approval. */
export function approvedUse(
  { record }: Pick<HeldKey, "record">,
  { seat, aliases = [], ...subject }: Omit<ApprovalSubject, "record"> & Caller & { readonly seat: number },
  nowSeconds: number,
): ApprovedUse | undefined {
  const { plan } = record;
  const [needed, users] =
    subject.action === "delete"
      ? [approvalsFor("deletion", plan), approversOf(plan)]
      : [plan.policy.approvals ?? 0, plan.policy.users];
  if (needed === 0) return undefined;
  const caller = { user: subject.user, aliases };
  return { subject: { ...subject, record: recordDigest(record) }, caller, seat, needed, users, nowSeconds };
}

function purpose(id: string): string {
  return `approvals of custody key ${id}`;
}
