/** Limits the requests of each client of a server on Fastify, and reports in headers how many are left. */
import type { FastifyReply } from "fastify";

import type { HttpError } from "./error-body.js";
import { tooManyRequests } from "./server-errors.js";
import { TokenBuckets } from "./token-buckets.js";

/** Counts a request of `client`. Returns the error to answer with if it is one too many. */
export type RequestRate = (client: string, reply: Pick<FastifyReply, "headers">) => HttpError | undefined;

/** A client may send `most` requests at once, and as many again in each `milliseconds`. */
export function requestRate(most: number, milliseconds: number, now = (): number => performance.now()): RequestRate {
  const perSecond = (1_000 * most) / milliseconds;
  const buckets = new TokenBuckets({ perSecond, burst: most, now });
  return (client, reply) => {
    const isServed = buckets.take(client) === 0;
    const untilFull = buckets.wait(client, most);
    reply.headers({
      "x-ratelimit-limit": most,
      "x-ratelimit-remaining": Math.floor(buckets.left(client)),
      "x-ratelimit-reset": untilFull,
    });
    // Many devices may share an address. With the time of the next token, they would all return for that one.
    return isServed ? undefined : tooManyRequests(untilFull);
  };
}
