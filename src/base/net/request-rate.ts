/** Limits the requests of each client of a server on Fastify, and reports in headers how many are left. */
import type { FastifyReply } from "fastify";

import type { HttpError } from "./error-body.js";
import { addressKey } from "./addresses.js";
import { tooManyRequests } from "./server-errors.js";
import { TokenBuckets } from "./token-buckets.js";

export interface RequestRate {
  /** Counts a request from `client`. Returns the error to send if the client has exceeded its limit. */
  (client: string, reply: Pick<FastifyReply, "headers">, cause?: LimitCause): HttpError | undefined;
  readonly buckets: TokenBuckets;
}

/** A client may send `most` requests at once, and as many again in each `milliseconds`. */
export function requestRate(most: number, milliseconds: number, now = (): number => performance.now()): RequestRate {
  const perSecond = (1_000 * most) / milliseconds;
  const buckets = new TokenBuckets({ perSecond, burst: most, now });
  const count = (...[client, reply, cause]: Parameters<RequestRate>): HttpError | undefined => {
    const isServed = buckets.take(client) === 0;
    const untilFull = buckets.wait(client, most);
    reply.headers({
      "x-ratelimit-limit": most,
      "x-ratelimit-remaining": Math.floor(buckets.left(client)),
      "x-ratelimit-reset": untilFull,
    });
    // Ask the client to wait until the bucket is full. Many devices may share an address, and would otherwise all retry
    // for the same next token.
    return isServed ? undefined : tooManyRequests(untilFull, cause?.whose, cause?.limit);
  };
  return Object.assign(count, { buckets });
}

interface LimitCause {
  readonly whose: string;
  /** Name of the setting. */
  readonly limit: string;
}

/**
 * Returns the rate-limit cost, in requests, of a stored public response. It is low because nothing has to be signed.
 */
export function costOfStored(bytes: number): number {
  return 0.1 + bytes / 65_536;
}

/**
 * Charges a request to a route's own per-address limit.
 * @param what the text that follows "too many requests" in the error
 * @returns a function that refunds the charge, for a request that authenticates a device with its own limit
 * @throws HttpError 429
 */
export function countForAddress(
  buckets: TokenBuckets,
  { peer, costlyFactor = 1 }: { readonly peer: { readonly address: string }; readonly costlyFactor?: number },
  what = "of this kind",
): () => void {
  const [address, cost] = [addressKey(peer.address), 1 / costlyFactor];
  const wait = buckets.take(address, cost);
  if (wait > 0) throw tooManyRequests(wait, `${what} from this address`, "costlyFactor");
  return () => buckets.giveBack(address, cost);
}
