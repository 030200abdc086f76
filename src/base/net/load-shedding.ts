/**
 * Refuses requests at a server that has too many, before their bodies are read. Members of the mesh come first: they
 * have reserved slots and a rate limit of their own, and are served while the event loop is delayed.
 */
import type { Server } from "node:https";
import type { TLSSocket } from "node:tls";

import type { FastifyInstance, FastifyRequest } from "fastify";

import { addressKey } from "./addresses.js";
import type { HttpError } from "./error-body.js";
import { LoopDelay } from "./loop-delay.js";
import { requestRate } from "./request-rate.js";
import { RequestSlots, type Slot } from "./request-slots.js";
import { RetrySpread } from "./retry-spread.js";
import { overloaded } from "./server-errors.js";
import type { Measures } from "./server-measures.js";

export interface LoadLimits {
  /** Requests of one address at once, and in each time window after that. */
  readonly requestsPerAddress: number;
  /** The same for a member of the mesh (`ServerOptions.memberOf`), whose requests do not count for its address. */
  readonly requestsPerMember: number;
  readonly windowMilliseconds: number;
  /**
   * Concurrent requests. On a full server the new request, or a client that the server is waiting for, is answered with
   * 503 (`request-slots.ts`).
   */
  readonly inFlight: number;
  /** Additional capacity reserved for each member. */
  readonly inFlightPerMember: number;
  /** Mean delay of the event loop above which requests are answered with 503. */
  readonly eventLoopDelayMilliseconds: number;
  /** Retry-After of the first clients that get a 503; that of further ones is later. */
  readonly retryAfterSeconds: number;
}

export interface SheddingOptions {
  readonly limits: LoadLimits;
  readonly measures: Measures;
  readonly memberOf: (socket: TLSSocket) => string | undefined;
  /** Paths of the routes that are served while the event loop is delayed. */
  readonly urgent: ReadonlySet<string>;
}

type App = FastifyInstance<Server>;
type Refuse = (reason: "in-flight" | "event-loop") => HttpError;

/** Milliseconds for which a client may block a slot on a full server. */
const PATIENCE_MILLISECONDS = 1_000;
const STRANGER_MILLISECONDS = 1_000;
/** These clients are anonymous, so anybody can push the time to its limit. */
const RETURNS = { spacingMilliseconds: 20, longestSeconds: 30 } as const;

export function shedLoad(app: App, options: SheddingOptions): void {
  const { limits, measures, urgent } = options;
  // A member is identified again with each request, since its connection may outlast its standing.
  // Another client is identified again after a second, since it may be a member by then.
  const strangers = new WeakMap<object, number>();
  const members = new WeakMap<FastifyRequest, string>();
  const memberOf = (request: FastifyRequest): string | undefined => {
    const { socket } = request.raw;
    if (performance.now() < (strangers.get(socket) ?? 0)) return undefined;
    const member = members.get(request) ?? options.memberOf(socket as TLSSocket);
    if (member === undefined) strangers.set(socket, performance.now() + STRANGER_MILLISECONDS);
    else members.set(request, member);
    return member;
  };
  const spread = new RetrySpread(RETURNS);
  const refuse: Refuse = (reason) => {
    measures.shed(reason);
    return overloaded(spread.next("", RETURNS.spacingMilliseconds, limits.retryAfterSeconds));
  };

  giveSlots(app, limits, refuse, memberOf);
  const delay = new LoopDelay();
  app.addHook("onRequest", (request, _reply, done) => {
    if (delay.atRequest() <= limits.eventLoopDelayMilliseconds) return done();
    const comesFirst = urgent.has(request.routeOptions.url ?? "") || memberOf(request) !== undefined;
    done(comesFirst ? undefined : refuse("event-loop"));
  });
  const ofAddresses = requestRate(limits.requestsPerAddress, limits.windowMilliseconds);
  const ofMembers = requestRate(limits.requestsPerMember, limits.windowMilliseconds);
  app.addHook("onRequest", (request, reply, done) => {
    const member = memberOf(request);
    const refusal = member === undefined ? ofAddresses(addressKey(request.ip), reply) : ofMembers(member, reply);
    if (refusal !== undefined) measures.shed("address");
    done(refusal);
  });
}

function giveSlots(
  app: App,
  { inFlight, inFlightPerMember }: LoadLimits,
  refuse: Refuse,
  memberOf: (request: FastifyRequest) => string | undefined,
): void {
  const slots = new RequestSlots({
    shared: inFlight,
    ownOfEach: inFlightPerMember,
    patienceMilliseconds: PATIENCE_MILLISECONDS,
  });
  const taken = new WeakMap<FastifyRequest, Slot>();
  app.addHook("onRequest", (request, reply, done) => {
    const { raw } = request;
    const slot = slots.take({
      address: addressKey(request.ip),
      member: () => memberOf(request),
      drop() {
        const error = refuse("in-flight");
        // The framework treats the event as a failed read of the body, and answers with the error. An answer that has
        // begun is aborted.
        if (reply.sent || raw.listenerCount("error") === 0) raw.socket.destroy();
        else {
          reply.header("connection", "close");
          raw.emit("error", error);
        }
      },
    });
    if (slot === undefined) return done(refuse("in-flight"));
    taken.set(request, slot);
    reply.raw.once("close", () => slot.leave());
    done();
  });
  app.addHook("preHandler", (request, _reply, done) => {
    taken.get(request)?.work();
    done();
  });
  app.addHook("onSend", (request, _reply, payload, done) => {
    taken.get(request)?.await();
    done(null, payload);
  });
}
