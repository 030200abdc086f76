/**
 * Client for the custodians' API: operations with keys (sign, decrypt, derive) and key management requests. A key
 * version is complete once every one of its custodians has signed a receipt for its shares.
 */
import { bytesToHex } from "@noble/hashes/utils.js";

import { decodeCbor, encodeCbor } from "../../base/encoding/cbor.js";
import { uplink } from "../../base/net/link-speed.js";
import { uint } from "../../base/encoding/reader.js";
import { AUDIT_ANSWER_BYTES, KEPT_ENTRIES, decodeAuditAnswer, encodeAuditRequest } from "../core/audit.js";
import type { ShownLog } from "../core/audit-check.js";
import { BEACON_ANSWER_BYTES, type BeaconAnswer, decodeBeaconAnswer, encodeBeaconRequest } from "../core/beacon.js";
import type { Coordination } from "../core/ceremony.js";
import type { EcdsaInput } from "../core/ecdsa-requests.js";
import type { EcdsaSignature } from "../core/ecdsa-signing.js";
import type { Target } from "../core/mandate.js";
import {
  type ApprovalSubject,
  type OperationRequest,
  REQUESTS_ANSWER_BYTES,
  decodeOperationRequests,
  encodeApproveRequest,
} from "../core/operation-approval.js";
import { type KeyPlan, encodePlan, expectKind, isEcdsa, positionOf } from "../core/plan.js";
import { type KeyRecord, encodeRecord, recordDigest } from "../core/record.js";
import {
  type CustodyStatus,
  STATUS_ANSWER_BYTES,
  decodeCustodyStatus,
  encodeChangeRequest,
  encodeDeleteRequest,
  encodeFinishRequest,
  encodeRunRequest,
  encodeStatusRequest,
} from "../core/requests.js";
import { type Report, encodeReport } from "../core/signed-part.js";
import { type CompleteRecord, decodeComplete, encodeComplete, encodeRecordRequest } from "../core/succession.js";
import {
  type HeldSubkey,
  SUBKEYS_ANSWER_BYTES,
  SUBKEYS_PAGE,
  decodeSubkeys,
  encodeSubkeysRequest,
} from "../core/subkeys.js";
import type { Client, ClientOptions } from "../../base/net/client.js";
import type { TlsIdentity } from "../../base/net/tls-identity.js";
import { CUSTODY_PATH } from "../core/paths.js";
import { nativeSignatures } from "../../base/runtime/device-signatures.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { type ClientSettings, userOf } from "./client-settings.js";
import { CustodianConnections, type CustodianRequest } from "./custodian-connections.js";
import { type Successor, findSuccessor } from "./following.js";
import { Operations } from "./operations.js";
import { DelegatedOperations } from "./delegated-operations.js";
import { PART_MILLISECONDS } from "./share-rounds.js";
import type { ReputationStore } from "./reputation-store.js";
import { COPY_BYTES, type DirectoryCopy, decodeDirectoryCopy, encodeDirectoryCopy } from "../core/directory-copy.js";
import {
  HOLDINGS_BYTES,
  type Holding,
  LABEL_BYTES,
  type LabelMessage,
  decodeHoldings,
  decodeLabelMessage,
  encodeLabelMessage,
} from "../core/holdings.js";
import { untilAborted } from "../../base/runtime/clock.js";
import { FairQueue } from "../../base/runtime/work-queue.js";
import { type Addresses, Locator } from "./locator.js";

/**
 * Timeout for one step of a key generation or resharing. It is long, because a custodian with many shares computes for
 * seconds.
 */
const RUN_MILLISECONDS = 60_000;
const RUN_ANSWER_BYTES = 100_000;
/** Limit on a custodian's pages of subkeys. A customer's 10,000 keys, with 16 records each, fill 5,000 pages. */
const MAXIMUM_PAGES = 5_120;
/** Timeout for one page of subkeys, and by default for all pages together. */
export const LIST_MILLISECONDS = 30_000;
/** Error codes that suggest that custodians have moved on to a newer version of the key. */
const OUTDATED = new Set(["custody-version", "custody-too-few"]);
/** Timeout for requests that make a custodian verify several signatures and write files. */
const STORING = { timeoutMilliseconds: 10_000 } as const;
/** Concurrency limit. Further operations queue in the client, because waiting at the custodians would time them out. */
export const ECDSA_AT_ONCE = 8;
const OTHERS_AT_ONCE = 32;

export class CustodianClient {
  /** The id by which key policies name this client. */
  readonly user: Uint8Array;
  /** Ranks custodians by past behaviour. If undefined, they are asked in the order of the key's plan. */
  readonly trust: ReputationStore | undefined;
  /** Called when an operation discovers that the custodians have a newer version of the key than `known`. */
  onSuccessor: ((known: KeyRecord, next: Successor) => void) | undefined;
  /** Newer records that were discovered, keyed by the digest of the caller's outdated record. */
  readonly #successors = new Map<string, KeyRecord>();
  /** Operations that hang release their queue slots, so that one key's custodians cannot block other keys. */
  readonly #ecdsaQueue = new FairQueue(ECDSA_AT_ONCE, queueFull, undefined, PART_MILLISECONDS);
  readonly #otherQueue = new FairQueue(OTHERS_AT_ONCE, queueFull, undefined, PART_MILLISECONDS);
  readonly #connections: CustodianConnections;
  readonly #operations: Operations;
  /** Delegates operations to a coordinating custodian. Undefined if this client coordinates them itself. */
  readonly #delegated: DelegatedOperations | undefined;

  /**
   * Creates a client that connects to each custodian on first use.
   * @param connect replaces the connection to a custodian, for tests.
   * @param addresses for finding custodians that have moved; by default only the addresses in records are used
   * @throws SwarmkeepError from `userOf`
   */
  constructor(
    identity: TlsIdentity,
    trust?: ReputationStore,
    connect?: (options: ClientOptions) => Client,
    settings: ClientSettings = {},
    addresses?: Addresses,
  ) {
    const user = userOf(identity, settings);
    this.#connections = new CustodianConnections(user, connect, addresses && new Locator(identity, addresses));
    this.#operations = new Operations(this.#connections, trust);
    this.#delegated =
      settings.coordinator === "custodian" ? new DelegatedOperations(this.#connections, user) : undefined;
    this.user = user.id;
    this.trust = trust;
  }

  /** Creates a client that uses its own pin, and follows custodians to new addresses. */
  static following(identity: TlsIdentity, addresses: Addresses): CustodianClient {
    return new CustodianClient(identity, undefined, undefined, {}, addresses);
  }

  /** Aborts all requests, including those in flight. */
  abort(): void {
    this.#connections.abort();
  }

  close(): void {
    this.#connections.close();
  }

  /**
   * Returns the transport for the key generation or resharing that `plan` describes.
   * @param before the record whose shares are replaced
   */
  coordination(plan: KeyPlan, before?: KeyRecord): Coordination {
    const encoded = encodePlan(plan);
    // Attach the previous record for custodians that are new to the key, since they do not have it.
    const previousFor = ({ pin }: Target): Uint8Array | undefined =>
      before === undefined || positionOf(before.plan, pin) !== undefined ? undefined : encodeRecord(before);
    return {
      signatures: nativeSignatures,
      ask: (custodian, step, messages, imported) => {
        const target = plan.custodians[custodian] as Target;
        const attached = imported ?? previousFor(target);
        const body = encodeRunRequest({ plan: encoded, step, messages, ...(attached && { attached }) });
        const signal = uplink.timeout(RUN_MILLISECONDS);
        const limits = { timeoutMilliseconds: RUN_MILLISECONDS, maximumAnswerBytes: RUN_ANSWER_BYTES };
        // Dealing can overload a custodian, so retry whenever it asks for that. Steps are idempotent.
        return this.#connections.postPatiently(target, CUSTODY_PATH.run, { body, signal, ...limits }, () => true);
      },
    };
  }

  /** Sends a custodian the receipts that prove a version complete, so that it erases the shares of older versions. */
  async finish(target: Target, record: KeyRecord, receipts: readonly Uint8Array[]): Promise<void> {
    const body = encodeFinishRequest({ record: encodeRecord(record), receipts });
    await this.#manage(target, CUSTODY_PATH.finish, { body, ...STORING });
  }

  /** Returns the signature of a key over `message`, 64 bytes, verified. @throws SwarmkeepError from `signWithShares` */
  sign(record: KeyRecord, message: Uint8Array, signal?: AbortSignal): Promise<Uint8Array> {
    return this.#inTurn(record, signal, (newest) => {
      expectKind(newest.plan, "ed25519");
      return (this.#delegated ?? this.#operations).sign(newest, message, signal);
    });
  }

  /**
   * Computes the X25519 shared secret of a custody key and `publicKey`, and passes it to `open`.
   * @returns the result of `open`; undefined if the data was encrypted to another key
   * @throws SwarmkeepError from `decryptWithShares`
   */
  decrypt<T>(
    record: KeyRecord,
    publicKey: Uint8Array,
    open: (secret: Uint8Array) => T | undefined | Promise<T | undefined>,
    signal?: AbortSignal,
  ): Promise<T | undefined> {
    return this.#inTurn(record, signal, (newest) => {
      // Delegation blinds the sender's key, and approvers could not recognise a blinded request. So keys that require
      // approvals are always coordinated here.
      const ordering = (newest.plan.policy.approvals ?? 0) === 0 ? this.#delegated : undefined;
      return (ordering ?? this.#operations).decrypt(newest, publicKey, open, signal);
    });
  }

  /**
   * Returns the signature of a `bls` key over `message`, 96 bytes, verified.
   * @throws SwarmkeepError from `signBlsWithShares`
   */
  signBls(record: KeyRecord, message: Uint8Array, signal?: AbortSignal): Promise<Uint8Array> {
    return this.#inTurn(record, signal, (newest) => {
      expectKind(newest.plan, "bls");
      return this.#delegated?.sign(newest, message, signal) ?? this.#operations.signBls(newest, message, signal);
    });
  }

  /**
   * Returns the signature of a `p256` or `secp256k1` key, verified.
   * @throws SwarmkeepError from `signEcdsaWithShares`
   */
  signEcdsa(record: KeyRecord, input: EcdsaInput, signal?: AbortSignal): Promise<EcdsaSignature> {
    return this.#inTurn(record, signal, (newest) =>
      (this.#delegated ?? this.#operations).signEcdsa(newest, input, signal),
    );
  }

  /** Returns the output of a `prf` key for an input, 64 bytes. @throws SwarmkeepError from `evaluateWithShares` */
  evaluate(record: KeyRecord, input: Uint8Array, signal?: AbortSignal): Promise<Uint8Array> {
    return this.#inTurn(record, signal, (newest) =>
      (this.#delegated ?? this.#operations).evaluate(newest, input, signal),
    );
  }

  /** Runs an operation once the queue has a free slot. @throws SwarmkeepError `custody-queue` */
  async #inTurn<T>(
    known: KeyRecord,
    signal: AbortSignal | undefined,
    attempt: (record: KeyRecord) => Promise<T>,
  ): Promise<T> {
    signal?.throwIfAborted();
    const queue = isEcdsa(known.plan.kind) ? this.#ecdsaQueue : this.#otherQueue;
    const result = queue.run(bytesToHex(known.plan.keyId), () => {
      signal?.throwIfAborted();
      return this.#withNewest(known, attempt);
    });
    return untilAborted(result, signal);
  }

  /** Carries out an operation, with the newest version of the key if custodians have erased the known one. */
  async #withNewest<T>(known: KeyRecord, attempt: (record: KeyRecord) => Promise<T>): Promise<T> {
    const name = bytesToHex(recordDigest(known));
    const newest = this.#successors.get(name) ?? known;
    try {
      return await attempt(newest);
    } catch (error) {
      const isOutdated = error instanceof SwarmkeepError && OUTDATED.has(error.code);
      const next = isOutdated ? await this.successor(newest) : undefined;
      if (next === undefined) throw error;
      this.#successors.set(name, next.record);
      this.onSuccessor?.(newest, next);
      return attempt(next.record);
    }
  }

  /**
   * Sends a management request. Bulk work can exceed a custodian's rate limit, so the request is retried until its
   * timeout.
   */
  #manage(target: Target, path: string, request: CustodianRequest): Promise<Uint8Array> {
    const signal = uplink.timeout(2 * (request.timeoutMilliseconds ?? PART_MILLISECONDS));
    return this.#connections.postPatiently(target, path, { ...request, signal });
  }

  /**
   * Fetches a custodian's trust beacon (its signed status report), followed by `padding` bytes for measuring bandwidth.
   */
  async beacon(target: Target, padding = 0): Promise<BeaconAnswer> {
    const request = { body: encodeBeaconRequest(padding), timeoutMilliseconds: PART_MILLISECONDS };
    return decodeBeaconAnswer(
      await this.#connections.post(target, CUSTODY_PATH.beacon, {
        ...request,
        maximumAnswerBytes: BEACON_ANSWER_BYTES,
      }),
    );
  }

  async status(target: Target, keyId: Uint8Array): Promise<CustodyStatus> {
    const timeoutMilliseconds = PART_MILLISECONDS;
    return decodeCustodyStatus(
      await this.#manage(target, CUSTODY_PATH.status, {
        body: encodeStatusRequest(keyId),
        timeoutMilliseconds,
        maximumAnswerBytes: STATUS_ANSWER_BYTES,
      }),
    );
  }

  /**
   * All subkeys that one custodian reports for a main key, unverified.
   * @param signal replaces the timeout for the whole list
   * @throws SwarmkeepError `custody-silent` if the list does not end
   */
  async subkeys(target: Target, keyId: Uint8Array, signal?: AbortSignal): Promise<HeldSubkey[]> {
    const held: HeldSubkey[] = [];
    const end = signal ?? uplink.timeout(LIST_MILLISECONDS);
    for (let page = 0; page < MAXIMUM_PAGES; page++) {
      const endOfPage = AbortSignal.any([end, uplink.timeout(LIST_MILLISECONDS)]);
      const body = encodeSubkeysRequest({ keyId, after: held.at(-1)?.record.plan.keyId ?? null });
      const request = { body, signal: endOfPage, maximumAnswerBytes: SUBKEYS_ANSWER_BYTES };
      const more = decodeSubkeys(await this.#connections.postPatiently(target, CUSTODY_PATH.subkeys, request));
      held.push(...more);
      if (more.length < SUBKEYS_PAGE) return held;
    }
    throw new SwarmkeepError(`${target.endpoint} lists more than ${MAXIMUM_PAGES} pages of a key's versions`, {
      kind: "network",
      code: "custody-silent",
      advice: "Replace that custodian.",
    });
  }

  /** The keys that one custodian reports for this customer, unverified. */
  async holdings(target: Target): Promise<readonly Holding[]> {
    const request = {
      body: encodeCbor(null),
      timeoutMilliseconds: PART_MILLISECONDS,
      maximumAnswerBytes: HOLDINGS_BYTES,
    };
    return decodeHoldings(await this.#manage(target, CUSTODY_PATH.held, request));
  }

  /** Stores the label of a key, or fetches it. */
  async exchangeLabel(target: Target, label: LabelMessage): Promise<LabelMessage> {
    const request = {
      body: encodeLabelMessage(label),
      timeoutMilliseconds: PART_MILLISECONDS,
      maximumAnswerBytes: LABEL_BYTES,
    };
    return decodeLabelMessage(await this.#manage(target, CUSTODY_PATH.label, request));
  }

  /** Stores a copy of a customer's directory, or fetches it. */
  async exchangeCopy(target: Target, copy: DirectoryCopy): Promise<DirectoryCopy> {
    const request = { body: encodeDirectoryCopy(copy), maximumAnswerBytes: COPY_BYTES, timeoutMilliseconds: 3_000 };
    return decodeDirectoryCopy(await this.#connections.post(target, CUSTODY_PATH.copy, request));
  }

  /** Fetches the audit log of a key at one custodian, unverified. */
  async audit(target: Target, keyId: Uint8Array): Promise<ShownLog> {
    const entries: Uint8Array[] = [];
    for (let start: number | undefined; ;) {
      const from = (start ?? 1) + entries.length;
      const request = { body: encodeAuditRequest({ keyId, from }), maximumAnswerBytes: AUDIT_ANSWER_BYTES };
      const {
        head,
        first,
        entries: more,
      } = decodeAuditAnswer(await this.#connections.postPatiently(target, CUSTODY_PATH.audit, request));
      start ??= first;
      entries.push(...more);
      const isAll = start + entries.length > head.sequence || more.length === 0;
      if (isAll || entries.length > 2 * KEPT_ENTRIES) return { head, first: start, entries };
    }
  }

  /** Approves `subject` unless it is null, and returns the operations that await approval. */
  async approve(
    target: Target,
    keyId: Uint8Array,
    record: Uint8Array,
    subject: ApprovalSubject | null,
  ): Promise<readonly OperationRequest[]> {
    const body = encodeApproveRequest({ keyId, record, subject });
    const request = { body, maximumAnswerBytes: REQUESTS_ANSWER_BYTES };
    return decodeOperationRequests(await this.#connections.postPatiently(target, CUSTODY_PATH.approve, request));
  }

  /**
   * Schedules or cancels the deletion of a custodian's shares. Returns the deletion time, or 0 if none is scheduled.
   */
  async delete(target: Target, keyId: Uint8Array, cancel: boolean): Promise<number> {
    const answer = await this.#manage(target, CUSTODY_PATH.delete, {
      body: encodeDeleteRequest({ keyId, cancel }),
    });
    return uint()(decodeCbor(answer, "deletion"), "deletion");
  }

  /** Asks the custodians of `known` for a newer complete version of the key. Returns undefined if there is none. */
  successor(known: KeyRecord): Promise<Successor | undefined> {
    return findSuccessor(known, this.newest.bind(this));
  }

  /**
   * Asks a custodian for its newest record of a key.
   * @param known either the caller's complete record, which authorises a caller that may have been removed as a
   *   custodian, or a version number, to get the next record on the way from that version
   */
  async newest(
    target: Target,
    keyId: Uint8Array,
    known?: CompleteRecord | number,
  ): Promise<CompleteRecord | undefined> {
    const shown = typeof known === "object" ? encodeComplete(known) : known;
    const body = encodeRecordRequest({ keyId, ...(shown !== undefined && { known: shown }) });
    const request = { body, timeoutMilliseconds: PART_MILLISECONDS };
    return decodeComplete(await this.#manage(target, CUSTODY_PATH.record, request));
  }

  /** Sends a custodian the proof that another one is dishonest. */
  async report(target: Target, report: Report): Promise<void> {
    await this.#manage(target, CUSTODY_PATH.report, { body: encodeReport(report), ...STORING });
  }

  /**
   * Requests a change of custodians or policy, or cancels all requested changes if `plan` is undefined. Returns the
   * time from which the custodian accepts the change, or 0 if it does now.
   */
  async change(target: Target, keyId: Uint8Array, plan: KeyPlan | undefined): Promise<number> {
    const body = encodeChangeRequest({ keyId, plan: plan === undefined ? null : encodePlan(plan) });
    return uint()(decodeCbor(await this.#manage(target, CUSTODY_PATH.change, { body }), "change"), "change");
  }
}

function queueFull(): SwarmkeepError {
  return new SwarmkeepError("4,096 operations of this client are waiting already", {
    kind: "network",
    code: "custody-queue",
    advice: "Wait for some of them before you ask for more.",
  });
}
