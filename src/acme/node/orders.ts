/**
 * Orders of ACME clients at this validator. They exist only in the memory of the validator that created them, to which
 * all their URLs lead. After a restart the client orders again.
 */
import { randomBytes } from "node:crypto";

import { BoundedMap } from "../../base/collections/bounded-map.js";
import { HttpError } from "../../base/net/error-body.js";
import type { AcmeChallengeType } from "../core/acme.js";
import { CLOCK_SKEW_SECONDS } from "../../base/statements/cose.js";
import { type SwarmkeepError, refused } from "../../base/statements/errors.js";
import type { Subscriber } from "./subscriber.js";
import { type Validity, startOf } from "./validity.js";

/** Maximum number of orders, in total and of one account; the oldest is dropped first. */
const MAXIMUM_ORDERS = { total: 4_096, account: 32 } as const;
const ORDER_SECONDS = 3_600;
const COLLECTING_SECONDS = 600;

export interface Authorization {
  readonly id: string;
  readonly name: string;
  readonly token: string;
  status: "pending" | "valid" | "invalid";
  isDeactivated?: boolean;
  /** The challenge that the client has chosen. */
  chosen?: AcmeChallengeType;
  error?: SwarmkeepError;
  /** When it became valid. */
  validated?: number;
}

export interface Order extends Validity {
  readonly id: string;
  readonly owner: string;
  /** The encoded account. */
  readonly account: Uint8Array;
  readonly names: readonly string[];
  /** The certificate that this order replaces (RFC 9773, section 5), and the client's signed request that names it. */
  readonly replaces?: { readonly identifier: string; readonly request: Uint8Array } | undefined;
  /** Returns an existing certificate that can be reused for this order. @param key SubjectPublicKeyInfo */
  readonly existing?: (key: Uint8Array) => Uint8Array | undefined;
  /** Seconds since 1970. */
  readonly expires: number;
  readonly authorizations: readonly Authorization[];
  isWorking: boolean;
  /** DER. */
  certificate?: Uint8Array;
  /** Resolves when the members have the record of a new certificate, or have failed to take it. */
  recorded?: Promise<void>;
  /** Why issuance failed, if it failed after the finalize request had been answered. */
  error?: SwarmkeepError;
}

export type OrderStatus = "pending" | "ready" | "processing" | "valid" | "invalid";

/** Derives an order's status (RFC 8555, section 7.1.6). */
export function statusOfOrder({ certificate, isWorking, error, authorizations }: Order): OrderStatus {
  if (certificate !== undefined) return "valid";
  if (isWorking) return "processing";
  const isLost = ({ status, isDeactivated }: Authorization): boolean => status === "invalid" || isDeactivated === true;
  if (error !== undefined || authorizations.some(isLost)) return "invalid";
  return authorizations.every(({ status }) => status === "valid") ? "ready" : "pending";
}

/** 128 random bits, the minimum for a token (RFC 8555, section 8). */
const makeId = (): string => randomBytes(16).toString("base64url");

export class Orders {
  /** Orders by ID, oldest first. */
  readonly #orders = new BoundedMap<string, Order>(MAXIMUM_ORDERS.total);
  readonly #nowSeconds: () => number;

  constructor(nowSeconds: () => number) {
    this.#nowSeconds = nowSeconds;
  }

  create(subscriber: Subscriber, wanted: Pick<Order, "names" | "replaces" | "existing" | keyof Validity>): Order {
    const { names, notBefore, notAfter = Infinity } = wanted;
    for (const order of this.#orders.values()) if (this.#isOver(order)) this.#orders.delete(order.id);
    const own = this.of(subscriber);
    if (own.length >= MAXIMUM_ORDERS.account) this.#orders.delete((own[0] as Order).id);
    const id = makeId();
    const order: Order = {
      ...wanted,
      id,
      owner: subscriber.owner,
      account: subscriber.account,
      expires: Math.min(
        this.#nowSeconds() + ORDER_SECONDS,
        (startOf(notBefore) ?? Infinity) + CLOCK_SKEW_SECONDS,
        notAfter,
      ),
      authorizations: names.map((name, i) => ({ id: `${id}.${i}`, name, token: makeId(), status: "pending" })),
      isWorking: false,
    };
    this.#orders.set(id, order);
    return order;
  }

  /** Returns the orders of an account, the oldest first. */
  of({ owner }: Subscriber): Order[] {
    return [...this.#orders.values()].filter((order) => order.owner === owner && !this.#isOver(order));
  }

  /** Returns an order of an account. @throws HttpError `order-unknown` (404) */
  find(id: string | undefined, { owner }: Subscriber, what = "order"): Order {
    const order = this.#orders.get(id ?? "");
    if (order?.owner === owner && !this.#isOver(order)) return order;
    throw unknown(what);
  }

  /** Returns an authorization of an account, with its order. @throws HttpError `order-unknown` (404) */
  authorization(id: string | undefined, subscriber: Subscriber): { order: Order; authorization: Authorization } {
    const order = this.find(id?.split(".")[0], subscriber, "authorization");
    const authorization = order.authorizations.find((one) => one.id === id);
    if (authorization === undefined) throw unknown("authorization");
    return { order, authorization };
  }

  /**
   * Whether an order has expired. A finalized order gets extra time, so that its certificate can still be downloaded.
   */
  #isOver({ expires, isWorking, certificate }: Order): boolean {
    return expires + (isWorking || certificate !== undefined ? COLLECTING_SECONDS : 0) <= this.#nowSeconds();
  }
}

export function unknown(what: string): HttpError {
  return new HttpError(`this account has no such ${what} at this validator`, {
    status: 404,
    kind: "refused",
    code: "order-unknown",
    advice: "Order the certificate again: orders end after an hour, and when the validator restarts.",
  });
}

export function expectReady(order: Order): void {
  if (statusOfOrder(order) === "ready") return;
  throw refused(
    "order-not-ready",
    `the order is ${statusOfOrder(order)}, not ready`,
    "Answer a challenge for each name first; for a valid order, download the certificate.",
  );
}
