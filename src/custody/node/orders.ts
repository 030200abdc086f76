/** Orders of clients at a custodian (docs/protocol.md, section 21.12): it coordinates them, and takes part in those that others coordinate. */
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
  type OrderResult,
  type SignedOrder,
  decodeCoordinateRequest,
  decodeOrder,
  encodeEnvelope,
  orderBytes,
} from "../core/order.js";
import { positionOf } from "../core/plan.js";
import { expectUser } from "../core/policy.js";
import type { KeyRecord } from "../core/record.js";
import type { TlsIdentity } from "../../base/net/tls-identity.js";
import { userOf } from "../client/client-settings.js";
import { type Connections, CustodianConnections } from "../client/custodian-connections.js";
import { Operations, signerCache } from "../client/operations.js";
import type { TrustBook } from "../client/trust-book.js";
import { CUSTODY_PATH } from "../core/paths.js";
import { SwarmkeepError } from "../../base/statements/errors.js";
import { when } from "../../base/statements/time.js";
import { type Identify, grantingAccount } from "./callers.js";
import { versionOf } from "./kept-key.js";
import { versionUnknown } from "./key-versions.js";
import { type OperationHandler, operationHandlers } from "./operation-handlers.js";
import type { ShareOperations } from "./share-operations.js";
import { type ShareVault, readKey } from "./share-vault.js";

export interface OrdersOptions {
  readonly operations: ShareOperations;
  readonly vault: Pick<ShareVault, "key" | "inTurn">;
  readonly identity: TlsIdentity;
  readonly signatures: DeviceSignatures;
  readonly nowMilliseconds: () => number;
  /** Observations of other custodians, by which the coordinator selects them. */
  readonly trust?: TrustBook;
}

/** Orders of one key and coordinator whose uses are remembered: each for two minutes at most. */
const MAXIMUM_REMEMBERED = 65_536;

export class Orders {
  readonly #options: OrdersOptions;
  readonly #handlers: ReadonlyMap<string, OperationHandler>;
  readonly #connections: CustodianConnections;
  /** Uses of each order, by its digest and the seat; seat 0 for its coordination. The oldest first. */
  readonly #uses = new Map<string, { readonly count: number; readonly until: number; readonly owner: string }>();
  /** Entries of `#uses` by their owner, which is a key and a coordinator. */
  readonly #remembered = new Map<string, number>();
  readonly #signers = signerCache();
  /** Uses before the start are forgotten, so that earlier orders are refused. */
  readonly #started: number;

  constructor(options: OrdersOptions) {
    this.#options = options;
    this.#handlers = operationHandlers(options.operations);
    this.#connections = new CustodianConnections(userOf(options.identity));
    this.#started = this.#now();
  }

  close(): void {
    this.#connections.abort();
    this.#connections.close();
  }

  /**
   * Carries out an order with the custodians of its key.
   * @param certificate of the caller, who must be the client of the order
   * @throws SwarmkeepError `custody-order`, `custody-version`, `custody-user`, and those of the operation
   */
  async coordinate(
    body: Uint8Array,
    certificate: Uint8Array | undefined,
    identify: Identify,
    signal: AbortSignal,
  ): Promise<OrderResult> {
    const { identity, trust } = this.#options;
    const { order: authority, input } = decodeCoordinateRequest(body);
    const order = decodeOrder(authority);
    if (certificate === undefined || !equalBytes(certificate, order.certificate))
      throw wrongOrder("is of another client");
    if (!equalBytes(sha256(input), order.input)) throw wrongOrder("is for another operation");
    const user = this.#userOf(order, identity.pin, identify);
    const record = await this.#record(order);
    // Strangers cannot have this custodian connect to others.
    expectUser(record.plan.policy, user);
    this.#use(order, 0, 1);

    const relay = (method: "post" | "postPatiently"): Connections["post"] => {
      return (target: Target, path, request) => {
        if (!this.#handlers.has(path)) return this.#connections[method](target, path, request);
        const envelope = { authority, path, body: request.body };
        // This custodian may not be able to reach its own public address.
        if (equalBytes(target.pin, identity.pin)) return this.perform(envelope, identity.pin, identify);
        return this.#connections[method](target, CUSTODY_PATH.ordered, { ...request, body: encodeEnvelope(envelope) });
      };
    };
    const connections = { post: relay("post"), postPatiently: relay("postPatiently") };
    return new Operations(connections, trust, this.#signers).carryOut(record, input, signal);
  }

  /**
   * Takes one round of an operation for the user of an order.
   * @param coordinator pin of the caller. @throws SwarmkeepError `custody-order`, and those of the round
   */
  async perform({ authority, path, body }: Envelope, coordinator: Uint8Array, identify: Identify): Promise<Uint8Array> {
    const handler = this.#handlers.get(path);
    if (handler === undefined) throw wrongOrder("permits nothing but its operation");
    const order = decodeOrder(authority);
    const user = this.#userOf(order, coordinator, identify);
    // The second round takes a session, which only the first one gives.
    const subject = handler.subjectOf?.(body);
    if (subject === undefined) return handler.answer(body, user, coordinator);
    const { keyId, record, seat, message } = subject;
    const isOrdered = equalBytes(keyId, order.keyId) && equalBytes(record, order.record);
    if (!isOrdered || !equalBytes(sha256(message), order.input)) throw wrongOrder("is for another operation");
    const { plan } = await this.#record(order);
    if (positionOf(plan, coordinator) === undefined) throw wrongOrder("names a coordinator that is not a custodian");
    this.#use(order, seat, order.attempts);
    return handler.answer(body, user, coordinator);
  }

  #userOf(order: SignedOrder, coordinator: Uint8Array, identify: Identify): Uint8Array {
    const { certificate, grant, time, signature } = order;
    const now = this.#now();
    if (!equalBytes(order.coordinator, coordinator)) throw wrongOrder("names another coordinator");
    if (Math.abs(now - time) > ORDER_SECONDS) throw wrongOrder(`is over ${ORDER_SECONDS} s away from ${when(now)}`);
    if (time < this.#started) throw wrongOrder("was given before this custodian started");
    const { key } = decodeX509Certificate(certificate, "client");
    if (!verifyByDevice(key, orderBytes(order), signature, this.#options.signatures)) {
      throw wrongOrder("is not signed by its client");
    }
    const client = identify(certificate);
    return grant === null ? client : grantingAccount(grant, client, now);
  }

  /** The record that an order names, without its shares. */
  async #record({ keyId, record }: SignedOrder): Promise<KeyRecord> {
    const kept = await readKey(this.#options.vault, bytesToHex(keyId));
    for (const { shares } of kept?.versions ?? []) wipeShares(shares.values());
    const held = kept && versionOf(kept, record);
    if (held === undefined) throw versionUnknown();
    return held.record;
  }

  /** Counts by what is signed, since a signature has other forms that verify too. */
  #use(order: SignedOrder, seat: number, most: number): void {
    const now = this.#now();
    for (const [name, { until, owner }] of this.#uses) {
      if (until >= now) break;
      this.#uses.delete(name);
      const others = (this.#remembered.get(owner) as number) - 1;
      if (others === 0) this.#remembered.delete(owner);
      else this.#remembered.set(owner, others);
    }
    const name = `${bytesToHex(sha256(orderBytes(order)))} ${seat}`;
    const { count = 0, until = now + 2 * ORDER_SECONDS } = this.#uses.get(name) ?? {};
    if (count >= most) throw wrongOrder("was used already");
    const owner = `${bytesToHex(order.keyId)} ${bytesToHex(order.coordinator)}`;
    const remembered = (this.#remembered.get(owner) ?? 0) + (count === 0 ? 1 : 0);
    if (remembered > MAXIMUM_REMEMBERED) throw wrongOrder("is one too many for this key at the moment");
    this.#remembered.set(owner, remembered);
    this.#uses.set(name, { count: count + 1, until, owner });
  }

  #now(): number {
    return Math.floor(this.#options.nowMilliseconds() / 1_000);
  }
}

function wrongOrder(problem: string): SwarmkeepError {
  return new SwarmkeepError(`the order ${problem}`, {
    kind: "refused",
    code: "custody-order",
    advice: "Check the clock of the client, and begin the operation again.",
  });
}
