/**
 * Orders of ACME clients at this validator. They exist only in the memory of the validator that created them, to which all
 * their URLs lead. After a restart the client orders again.
 */
import { randomBytes } from "node:crypto";

import { BoundedMap } from "../../../base/collections/bounded-map.js";
import { HttpError } from "../../../base/net/error-body.js";
import type { AcmeChallengeType } from "../../core/acme/acme.js";
import { type SwarmkeepError, refused } from "../../../base/statements/errors.js";
import type { Subscriber } from "./subscriber.js";

/** Maximum number of orders, in total and of one account; the oldest is dropped first. */
const MAXIMUM_ORDERS = { total: 4_096, account: 32 } as const;
const ORDER_SECONDS = 3_600;

export interface Authorization {
  readonly id: string;
  readonly name: string;
  readonly token: string;
  status: "pending" | "valid" | "invalid";
  /** The challenge that the client has chosen. */
  chosen?: AcmeChallengeType;
  error?: SwarmkeepError;
  /** When it became valid. */
  validated?: number;
}

export interface Order {
  readonly id: string;
  readonly thumbprint: string;
  /** The encoded account. */
  readonly account: Uint8Array;
  readonly names: readonly string[];
  /** Identifier of the certificate that it replaces, as the client named it (RFC 9773, section 5). */
  readonly replaces: string | undefined;
  /** Seconds since 1970. */
  readonly expires: number;
  readonly authorizations: readonly Authorization[];
  isWorking: boolean;
  /** DER. */
  certificate?: Uint8Array;
  /** Why it got no certificate, if its client was no longer waiting for the answer. */
  error?: SwarmkeepError;
}

export type OrderStatus = "pending" | "ready" | "processing" | "valid" | "invalid";

/** RFC 8555, section 7.1.6. */
export function statusOfOrder({ certificate, isWorking, error, authorizations }: Order): OrderStatus {
  if (certificate !== undefined) return "valid";
  if (isWorking) return "processing";
  if (error !== undefined || authorizations.some(({ status }) => status === "invalid")) return "invalid";
  return authorizations.every(({ status }) => status === "valid") ? "ready" : "pending";
}

/** 128 random bits, the minimum for a token (RFC 8555, section 8). */
const makeId = (): string => randomBytes(16).toString("base64url");

export class Orders {
  /** By id, the oldest first. */
  readonly #orders = new BoundedMap<string, Order>(MAXIMUM_ORDERS.total);

  create(
    { thumbprint }: Subscriber,
    { account, names, replaces }: Pick<Order, "account" | "names" | "replaces">,
    now: number,
  ): Order {
    for (const [id, { expires }] of this.#orders) if (expires <= now) this.#orders.delete(id);
    const own = [...this.#orders.values()].filter((one) => one.thumbprint === thumbprint);
    if (own.length >= MAXIMUM_ORDERS.account) this.#orders.delete((own[0] as Order).id);
    const order: Order = {
      id: makeId(),
      thumbprint,
      account,
      names,
      replaces,
      expires: now + ORDER_SECONDS,
      authorizations: names.map((name) => ({ id: makeId(), name, token: makeId(), status: "pending" })),
      isWorking: false,
    };
    this.#orders.set(order.id, order);
    return order;
  }

  /** Returns an order of an account. @throws HttpError `order-unknown` (404) */
  find(id: string | undefined, { thumbprint }: Subscriber): Order {
    const order = this.#orders.get(id ?? "");
    if (order?.thumbprint === thumbprint) return order;
    throw unknown("order");
  }

  /** Returns an authorization of an account, with its order. @throws HttpError `order-unknown` (404) */
  authorization(id: string | undefined, { thumbprint }: Subscriber): { order: Order; authorization: Authorization } {
    for (const order of this.#orders.values()) {
      const authorization = order.authorizations.find((one) => one.id === id);
      if (authorization !== undefined && order.thumbprint === thumbprint) return { order, authorization };
    }
    throw unknown("authorization");
  }
}

function unknown(what: string): HttpError {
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
