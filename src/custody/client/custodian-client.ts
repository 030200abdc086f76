/** Requests to custodians: operations with keys, and each of the requests that manage them. */
import { bytesToHex } from "@noble/hashes/utils.js";

import { decodeCbor, encodeCbor } from "../../base/encoding/cbor.js";
import { uint } from "../../base/encoding/reader.js";
import { AUDIT_ANSWER_BYTES, KEPT_ENTRIES, decodeAuditAnswer, encodeAuditRequest } from "../core/audit.js";
import type { ShownLog } from "../core/audit-check.js";
import { BEACON_ANSWER_BYTES, type BeaconAnswer, decodeBeaconAnswer, encodeBeaconRequest } from "../core/beacon.js";
import type { Coordination } from "../core/ceremony.js";
import type { EcdsaInput } from "../core/ecdsa-requests.js";
import type { EcdsaSignature } from "../core/ecdsa-signing.js";
import type { Target } from "../core/mandate.js";
import { STEP } from "../core/message.js";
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
import { Ordering } from "./ordering.js";
import { PART_MILLISECONDS } from "./share-rounds.js";
import type { TrustBook } from "./trust-book.js";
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

/** Dealing takes seconds of work where custodians hold many shares. */
const RUN_MILLISECONDS = 60_000;
const RUN_ANSWER_BYTES = 100_000;
/** Pages of subkeys that are read from one custodian, which has at most 10,000 keys. */
const MAXIMUM_PAGES = 512;
/** For all pages, so that no custodian can hold up a handover. */
const LIST_MILLISECONDS = 30_000;
/** Errors of operations whose record may have a successor. */
const OUTDATED = new Set(["custody-version", "custody-too-few"]);
/** Limit of a request for which a custodian verifies several signatures and writes files. */
const STORING = { timeoutMilliseconds: 10_000 } as const;
/** Further operations wait in the client, where no time limit runs, instead of at the custodians. */
export const ECDSA_AT_ONCE = 8;
const OTHERS_AT_ONCE = 32;

export class CustodianClient {
  /** How policies name this client. */
  readonly user: Uint8Array;
  /** Observations of custodians; without them, custodians are asked in the order of their plans. */
  readonly trust: TrustBook | undefined;
  /** Called when an operation has found the successor of a record. */
  onSuccessor: ((known: KeyRecord, next: Successor) => void) | undefined;
  /** By the digest of the record that the caller has. */
  readonly #successors = new Map<string, KeyRecord>();
  /** A key whose custodians hang gives up its places to other keys. */
  readonly #ecdsaQueue = new FairQueue(ECDSA_AT_ONCE, queueFull, undefined, PART_MILLISECONDS);
  readonly #otherQueue = new FairQueue(OTHERS_AT_ONCE, queueFull, undefined, PART_MILLISECONDS);
  readonly #connections: CustodianConnections;
  readonly #operations: Operations;
  /** Undefined if this client coordinates its operations. */
  readonly #ordering: Ordering | undefined;

  /** @param connect replaces the connection to a custodian, for tests. @throws SwarmkeepError as `userOf` */
  constructor(
    identity: TlsIdentity,
    trust?: TrustBook,
    connect?: (options: ClientOptions) => Client,
    settings: ClientSettings = {},
  ) {
    const user = userOf(identity, settings);
    this.#connections = new CustodianConnections(user, connect);
    this.#operations = new Operations(this.#connections, trust);
    this.#ordering = settings.coordinator === "custodian" ? new Ordering(this.#connections, user) : undefined;
    this.user = user.id;
    this.trust = trust;
  }

  /** Ends all requests, also those in progress. */
  abort(): void {
    this.#connections.abort();
  }

  close(): void {
    this.#connections.close();
  }

  /** For the run of a plan. @param before the record whose shares are replaced */
  coordination(plan: KeyPlan, before?: KeyRecord): Coordination {
    const encoded = encodePlan(plan);
    // Custodians that are new to the key cannot know it.
    const previousFor = ({ pin }: Target): Uint8Array | undefined =>
      before === undefined || positionOf(before.plan, pin) !== undefined ? undefined : encodeRecord(before);
    return {
      signatures: nativeSignatures,
      ask: (custodian, step, messages, imported) => {
        const target = plan.custodians[custodian] as Target;
        const attached = imported ?? previousFor(target);
        const body = encodeRunRequest({ plan: encoded, step, messages, ...(attached && { attached }) });
        const signal = AbortSignal.timeout(RUN_MILLISECONDS);
        const limits = { timeoutMilliseconds: RUN_MILLISECONDS, maximumAnswerBytes: RUN_ANSWER_BYTES };
        // Dealing overloads a custodian, so each step is repeated until it has time; its answer stays the same.
        return this.#connections
          .postPatiently(target, CUSTODY_PATH.run, { body, signal, ...limits }, () => true)
          .catch((error: unknown) => {
            throw step === STEP.join ? withoutKind(target, plan, error) : error;
          });
      },
    };
  }

  /** Has a custodian erase shares that are older than the record's. */
  async finish(target: Target, record: KeyRecord, receipts: readonly Uint8Array[]): Promise<void> {
    const body = encodeFinishRequest({ record: encodeRecord(record), receipts });
    await this.#manage(target, CUSTODY_PATH.finish, { body, ...STORING });
  }

  /** Returns the signature of a key over `message`, 64 bytes, verified. @throws SwarmkeepError as `signWithShares` */
  sign(record: KeyRecord, message: Uint8Array, signal?: AbortSignal): Promise<Uint8Array> {
    return this.#inTurn(record, signal, (newest) => {
      expectKind(newest.plan, "ed25519");
      return (this.#ordering ?? this.#operations).sign(newest, message, signal);
    });
  }

  /**
   * Has `open` decrypt with the shared secret of an X25519 custody key and `publicKey`, and returns its result.
   * @returns undefined if the data was encrypted to another key. @throws SwarmkeepError as `decryptWithShares`
   */
  decrypt<T>(
    record: KeyRecord,
    publicKey: Uint8Array,
    open: (secret: Uint8Array) => T | undefined | Promise<T | undefined>,
    signal?: AbortSignal,
  ): Promise<T | undefined> {
    return this.#inTurn(record, signal, (newest) => {
      // Other users could not recognise a blinded key, and so not approve it.
      const ordering = (newest.plan.policy.approvals ?? 0) === 0 ? this.#ordering : undefined;
      return (ordering ?? this.#operations).decrypt(newest, publicKey, open, signal);
    });
  }

  /** Returns the signature of a `bls` key over `message`, 96 bytes, verified. @throws SwarmkeepError as `signBlsWithShares` */
  signBls(record: KeyRecord, message: Uint8Array, signal?: AbortSignal): Promise<Uint8Array> {
    return this.#inTurn(record, signal, (newest) => {
      expectKind(newest.plan, "bls");
      return this.#ordering?.sign(newest, message, signal) ?? this.#operations.signBls(newest, message, signal);
    });
  }

  /** Returns the signature of a `p256` or `secp256k1` key, verified. @throws SwarmkeepError as `signEcdsaWithShares` */
  signEcdsa(record: KeyRecord, input: EcdsaInput, signal?: AbortSignal): Promise<EcdsaSignature> {
    return this.#inTurn(record, signal, (newest) =>
      (this.#ordering ?? this.#operations).signEcdsa(newest, input, signal),
    );
  }

  /** Returns the output of a `prf` key for an input, 64 bytes. @throws SwarmkeepError as `evaluateWithShares` */
  evaluate(record: KeyRecord, input: Uint8Array, signal?: AbortSignal): Promise<Uint8Array> {
    return this.#inTurn(record, signal, (newest) =>
      (this.#ordering ?? this.#operations).evaluate(newest, input, signal),
    );
  }

  /** Lets an operation wait until few enough others are in progress. @throws SwarmkeepError `custody-queue` */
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

  /** A request about a key. Those for many keys or versions exceed the rate that a custodian permits, and wait within their time limit. */
  #manage(target: Target, path: string, request: CustodianRequest): Promise<Uint8Array> {
    const signal = AbortSignal.timeout(2 * (request.timeoutMilliseconds ?? PART_MILLISECONDS));
    return this.#connections.postPatiently(target, path, { ...request, signal });
  }

  /** A custodian's trust beacon, with as many more bytes as asked for. */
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

  /** The subkeys that one custodian reports for a main key, unverified. */
  async subkeys(target: Target, keyId: Uint8Array): Promise<HeldSubkey[]> {
    const held: HeldSubkey[] = [];
    const signal = AbortSignal.timeout(LIST_MILLISECONDS);
    for (let page = 0; page < MAXIMUM_PAGES; page++) {
      const body = encodeSubkeysRequest({ keyId, after: held.at(-1)?.record.plan.keyId ?? null });
      const request = { body, signal, maximumAnswerBytes: SUBKEYS_ANSWER_BYTES };
      const more = decodeSubkeys(await this.#connections.postPatiently(target, CUSTODY_PATH.subkeys, request));
      held.push(...more);
      if (more.length < SUBKEYS_PAGE) break;
    }
    return held;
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

  /** The log of a key at one custodian, unverified. */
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

  /** Approves an operation, or without one only reads what users of the key ask for. */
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

  /** Has a custodian delete its shares later, or keep them; gives the time of the deletion, 0 for none. */
  async delete(target: Target, keyId: Uint8Array, cancel: boolean): Promise<number> {
    const answer = await this.#manage(target, CUSTODY_PATH.delete, {
      body: encodeDeleteRequest({ keyId, cancel }),
    });
    return uint()(decodeCbor(answer, "deletion"), "deletion");
  }

  /** Returns the newest record that custodians of a known one have completed; undefined if that is the known one. */
  successor(known: KeyRecord): Promise<Successor | undefined> {
    return findSuccessor(known, this.newest.bind(this));
  }

  /**
   * Asks a custodian for the newest record that it has of a key.
   * @param known the complete record that the caller has, if it may not be a custodian any more; or its version, to get the next step from
   * there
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
   * Requests a change of custodians or policy, or without a plan cancels all requested ones. Returns the time from which the custodian
   * accepts it, 0 for now.
   */
  async change(target: Target, keyId: Uint8Array, plan: KeyPlan | undefined): Promise<number> {
    const body = encodeChangeRequest({ keyId, plan: plan === undefined ? null : encodePlan(plan) });
    return uint()(decodeCbor(await this.#manage(target, CUSTODY_PATH.change, { body }), "change"), "change");
  }
}

/** Explains the refusal of a custodian whose release has no ECDSA keys, and so cannot read their plans. */
function withoutKind({ endpoint }: Target, { kind }: KeyPlan, error: unknown): unknown {
  if (!isEcdsa(kind) || !(error instanceof SwarmkeepError) || error.code !== "malformed") return error;
  return new SwarmkeepError(`${endpoint} runs a release without keys of the kind ${kind}`, {
    kind: "refused",
    code: "custody-kind-unknown",
    advice: "Have its operator update Swarmkeep, or name other custodians with --custodian.",
    details: { endpoint, kind },
    cause: error,
  });
}

function queueFull(): SwarmkeepError {
  return new SwarmkeepError("4,096 operations of this client are waiting already", {
    kind: "network",
    code: "custody-queue",
    advice: "Wait for some of them before you ask for more.",
  });
}
