/**
 * Handles delegated requests ("orders"), with which a client authorises one custodian to coordinate an operation
 * (docs/protocol/custody.md, section 12). This custodian acts either as that coordinator or as a participant. A seat
 * here is the number of one share; a custodian may hold several.
 */
import { sha256 } from "@noble/hashes/sha2.js";
import { bytesToHex } from "@noble/hashes/utils.js";

import { verifyByDevice } from "../../base/encoding/cose-key.js";
import type { DeviceSignatures } from "../../base/encoding/signatures.js";
import { decodeX509Certificate } from "../../base/encoding/x509/x509.js";
import { equalBytes } from "../../base/crypto/bytes.js";
import { wipeShares } from "../core/dealings.js";
import type { Target } from "../core/mandate.js";
import {
  type Envelope,
  ORDER_SECONDS,
  type DelegatedResult,
  type SignedDelegatedRequest,
  decodeCoordinateRequest,
  decodeDelegatedRequest,
  encodeEnvelope,
  delegatedRequestToSign,
} from "../core/delegated-request.js";
import type { Caller } from "../core/caller.js";
import { positionOf } from "../core/plan.js";
import { expectUser } from "../core/policy.js";
import type { KeyRecord } from "../core/record.js";
import type { TlsIdentity } from "../../base/net/tls-identity.js";
import { userOf } from "../client/client-settings.js";
import { type Connections, CustodianConnections } from "../client/custodian-connections.js";
import { Operations, signerCache } from "../client/operations.js";
import type { ReputationStore } from "../client/reputation-store.js";
import { CUSTODY_PATH } from "../core/paths.js";
import { SwarmkeepError } from "../../base/statements/errors.js";
import { when } from "../../base/statements/time.js";
import { type Identify, grantingUser } from "./callers.js";
import { versionOf } from "./kept-key.js";
import { versionUnknown } from "./key-versions.js";
import { type OperationHandler, operationHandlers } from "./operation-handlers.js";
import type { ShareOperations } from "./share-operations.js";
import { type ShareVault, readKey } from "./share-vault.js";
import { Locator } from "../client/locator.js";

export interface DelegatedRequestsOptions {
  readonly operations: ShareOperations;
  readonly vault: Pick<ShareVault, "key" | "inTurn" | "earlyOrders" | "addresses">;
  readonly identity: TlsIdentity;
  readonly signatures: DeviceSignatures;
  readonly nowMilliseconds: () => number;
  /** Observations of other custodians, by which the coordinator selects them. */
  readonly trust?: ReputationStore;
}

/** Size of the replay cache per key and coordinator. Entries expire after two minutes. */
const MAXIMUM_REMEMBERED = 65_536;

export class DelegatedRequests {
  readonly #options: DelegatedRequestsOptions;
  readonly #handlers: ReadonlyMap<string, OperationHandler>;
  readonly #connections: CustodianConnections;
  /** Replay cache, oldest first: use counts by request digest and seat. Seat 0 counts coordination. */
  readonly #uses = new Map<string, { readonly count: number; readonly until: number; readonly owner: string }>();
  /** Number of entries in `#uses` for each pair of key and coordinator. */
  readonly #remembered = new Map<string, number>();
  readonly #signers = signerCache();
  /** Start time of this process. The replay cache is not persisted, so older requests are rejected. */
  readonly #started: number;

  constructor(options: DelegatedRequestsOptions) {
    this.#options = options;
    this.#handlers = operationHandlers(options.operations);
    const locator = new Locator(options.identity, { book: options.vault.addresses });
    this.#connections = new CustodianConnections(userOf(options.identity), undefined, locator);
    this.#started = this.#now();
  }

  close(): void {
    this.#connections.abort();
    this.#connections.close();
  }

  /**
   * Coordinates a delegated request with the custodians of its key.
   * @param certificate the caller's TLS certificate, which must be the one in the request
   * @throws SwarmkeepError `custody-order`, `custody-version`, `custody-user`, and errors from the operation
   */
  async coordinate(
    body: Uint8Array,
    certificate: Uint8Array | undefined,
    identify: Identify,
    signal: AbortSignal,
  ): Promise<DelegatedResult> {
    const { identity, trust } = this.#options;
    const { order: authority, input } = decodeCoordinateRequest(body);
    const order = decodeDelegatedRequest(authority);
    if (certificate === undefined || !equalBytes(certificate, order.certificate))
      throw invalidRequest("is of another client");
    if (!equalBytes(sha256(input), order.input)) throw invalidRequest("is for another operation");
    const { user } = this.#callerOf(order, identity.pin, identify);
    const record = await this.#record(order);
    // Check the user first, so that strangers cannot make this custodian open connections.
    expectUser(record.plan.policy, user);
    await this.#use(order, 0, 1);

    const relay = (method: "post" | "postPatiently"): Connections["post"] => {
      return (target: Target, path, request) => {
        if (!this.#handlers.has(path)) return this.#connections[method](target, path, request);
        const envelope = { authority, path, body: request.body };
        // Call this custodian directly, since it may be unable to reach its own public address.
        if (equalBytes(target.pin, identity.pin)) return this.perform(envelope, identity.pin, identify);
        return this.#connections[method](target, CUSTODY_PATH.ordered, { ...request, body: encodeEnvelope(envelope) });
      };
    };
    const connections = { post: relay("post"), postPatiently: relay("postPatiently") };
    return new Operations(connections, trust, this.#signers).carryOut(record, input, signal);
  }

  /**
   * Performs one of an operation's two rounds (accepting it, or using the share) on behalf of the user who signed the
   * delegated request.
   * @param coordinator the caller's pin
   * @throws SwarmkeepError `custody-order`, and errors from the round
   */
  async perform({ authority, path, body }: Envelope, coordinator: Uint8Array, identify: Identify): Promise<Uint8Array> {
    const handler = this.#handlers.get(path);
    if (handler === undefined) throw invalidRequest("permits nothing but its operation");
    const order = decodeDelegatedRequest(authority);
    const caller = this.#callerOf(order, coordinator, identify);
    // Round two needs no further checks here, because it requires a session from a checked round one.
    const subject = handler.subjectOf?.(body);
    if (subject === undefined) return handler.answer(body, caller, coordinator);
    const { keyId, record, seat, message } = subject;
    const isOrdered = equalBytes(keyId, order.keyId) && equalBytes(record, order.record);
    if (!isOrdered || !equalBytes(sha256(message), order.input)) throw invalidRequest("is for another operation");
    const { plan } = await this.#record(order);
    if (positionOf(plan, coordinator) === undefined)
      throw invalidRequest("names a coordinator that is not a custodian");
    await this.#use(order, seat, order.attempts);
    return handler.answer(body, caller, coordinator);
  }

  #callerOf(order: SignedDelegatedRequest, coordinator: Uint8Array, identify: Identify): Caller {
    const { certificate, grant, time, signature } = order;
    const now = this.#now();
    if (!equalBytes(order.coordinator, coordinator)) throw invalidRequest("names another coordinator");
    if (Math.abs(now - time) > ORDER_SECONDS) throw invalidRequest(`is over ${ORDER_SECONDS} s away from ${when(now)}`);
    if (time < this.#started) throw invalidRequest("was given before this custodian started");
    const { key } = decodeX509Certificate(certificate, "client");
    if (!verifyByDevice(key, delegatedRequestToSign(order), signature, this.#options.signatures)) {
      throw invalidRequest("is not signed by its client");
    }
    const client = identify(certificate);
    return grant === null ? client : grantingUser(grant, client, now, identify);
  }

  /** The record that a delegated request names, without its shares. */
  async #record({ keyId, record }: SignedDelegatedRequest): Promise<KeyRecord> {
    const kept = await readKey(this.#options.vault, bytesToHex(keyId));
    for (const { shares } of kept?.versions ?? []) wipeShares(shares.values());
    const held = kept && versionOf(kept, record);
    if (held === undefined) throw versionUnknown();
    return held.record;
  }

  /** Counts one use, and rejects replays. The cache key omits the signature, because signatures are malleable. */
  async #use(order: SignedDelegatedRequest, seat: number, most: number): Promise<void> {
    const { earlyOrders } = this.#options.vault;
    const owner = `${bytesToHex(order.keyId)} ${bytesToHex(order.coordinator)}`;
    if (await earlyOrders.mayBeUsed(owner, order.time))
      throw invalidRequest("may have been used before this custodian started");
    this.#count(order, seat, most, owner);
    await earlyOrders.record(owner, order.time, this.#now());
  }

  #count(order: SignedDelegatedRequest, seat: number, most: number, owner: string): void {
    const now = this.#now();
    for (const [name, old] of this.#uses) {
      if (old.until >= now) break;
      this.#uses.delete(name);
      const others = (this.#remembered.get(old.owner) as number) - 1;
      if (others === 0) this.#remembered.delete(old.owner);
      else this.#remembered.set(old.owner, others);
    }
    const name = `${bytesToHex(sha256(delegatedRequestToSign(order)))} ${seat}`;
    const { count = 0, until = now + 2 * ORDER_SECONDS } = this.#uses.get(name) ?? {};
    if (count >= most) throw invalidRequest("was used already");
    const remembered = (this.#remembered.get(owner) ?? 0) + (count === 0 ? 1 : 0);
    if (remembered > MAXIMUM_REMEMBERED) throw invalidRequest("exceeds this key's limit of recent requests");
    this.#remembered.set(owner, remembered);
    this.#uses.set(name, { count: count + 1, until, owner });
  }

  #now(): number {
    return Math.floor(this.#options.nowMilliseconds() / 1_000);
  }
}

function invalidRequest(problem: string): SwarmkeepError {
  return new SwarmkeepError(`the delegated request ${problem}`, {
    kind: "refused",
    code: "custody-order",
    advice: "Check the clock of the client, and begin the operation again.",
  });
}
