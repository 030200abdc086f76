/**
 * Rejects requests on an overloaded server, before their bodies are read. Mesh members have priority: they get reserved
 * slots and a separate rate limit, and are served even while the event loop lags. Authenticated devices are limited by
 * identity, and all other clients by IP address.
 */
import type { Server } from "node:https";
import type { TLSSocket } from "node:tls";

import type { FastifyInstance, FastifyRequest } from "fastify";

import { addressKey } from "./addresses.js";
import type { ConnectionTable, WaitLimit } from "./connection-table.js";
import type { HttpError } from "./error-body.js";
import { LoopDelay } from "./loop-delay.js";
import { requestRate, costOfStored } from "./request-rate.js";
import { RequestSlots, type Slot, type Visitor } from "./request-slots.js";
import { RetrySpread } from "./retry-spread.js";
import { overloaded, tooManyRequests } from "./server-errors.js";
import type { ServerLimits } from "./server-limits.js";
import type { Measures } from "./server-measures.js";

/** A client that has proven its identity before its request is read. */
export type Known =
  { readonly member: string; readonly device?: undefined } | { readonly device: string; readonly member?: undefined };

/** Adjusts a request that was charged to its IP address's rate limit. Only the first adjustment applies. */
export interface Charges {
  /** Charges the request to a device's rate limits instead, if they have capacity. */
  moveTo(request: FastifyRequest, device: string): void;
  /** Reduces the charge to the lower cost of serving a stored response of this size. */
  discount(request: FastifyRequest, bytes: number): void;
}

export interface SheddingOptions {
  readonly limits: ServerLimits;
  readonly measures: Measures;
  readonly connections: ConnectionTable;
  readonly identify: (socket: TLSSocket, authorization: string | undefined) => Known | undefined;
  /** Paths of the routes that are served while the event loop is delayed. */
  readonly urgent: ReadonlySet<string>;
}

export interface Shedding extends Charges {
  /**
   * Runs `wait` while the request has no slot. If too many requests are waiting, returns the limit instead.
   * @throws HttpError 503 if no slot is free afterwards
   */
  hold(request: FastifyRequest, wait: () => Promise<void>): Promise<WaitLimit | undefined>;
}

type App = FastifyInstance<Server>;
type Refuse = (reason: "in-flight" | "event-loop") => HttpError;

/** Milliseconds for which a stalling client may occupy one of a full server's slots for concurrent requests. */
const PATIENCE_MILLISECONDS = 1_000;
const STRANGER_MILLISECONDS = 1_000;
/** Spreads the Retry-After times. The maximum is short, because any anonymous client can push the delay up to it. */
const RETURNS = { spacingMilliseconds: 20, longestSeconds: 30 } as const;

export function shedLoad(app: App, options: SheddingOptions): Shedding {
  const { limits, measures, urgent, connections } = options;
  // Members and devices are authenticated on every request, because they may lose that status while connected. An
  // unknown client is rechecked after a second, because it may have become a member.
  const strangers = new WeakMap<object, number>();
  const identified = new WeakMap<FastifyRequest, Known>();
  const identify = (request: FastifyRequest): Known | undefined => {
    const { socket, headers } = request.raw;
    if (performance.now() < (strangers.get(socket) ?? 0)) return undefined;
    const known = identified.get(request) ?? options.identify(socket as TLSSocket, headers.authorization);
    if (known === undefined) strangers.set(socket, performance.now() + STRANGER_MILLISECONDS);
    else identified.set(request, known);
    return known;
  };
  const memberOf = (request: FastifyRequest): string | undefined => identify(request)?.member;
  const spread = new RetrySpread(RETURNS);
  const refuse: Refuse = (reason) => {
    measures.shed(reason);
    return overloaded(spread.next("", RETURNS.spacingMilliseconds, limits.retryAfterSeconds));
  };

  const withoutSlot = giveSlots(app, limits, refuse, memberOf);
  const delay = new LoopDelay();
  app.addHook("onRequest", (request, _reply, done) => {
    if (delay.atRequest() <= limits.eventLoopDelayMilliseconds) return done();
    const comesFirst = urgent.has(request.routeOptions.url ?? "") || memberOf(request) !== undefined;
    done(comesFirst ? undefined : refuse("event-loop"));
  });
  const charges = limitRates(app, options, identify);
  return {
    ...charges,
    hold: (request, wait) =>
      connections.hold(request.raw.socket, () => {
        // Refund now: all devices of an address ask again at the same moment after a change.
        charges.discount(request, 0);
        return withoutSlot(request, wait);
      }),
  };
}

function limitRates(
  app: App,
  { limits, measures, connections }: SheddingOptions,
  identify: (request: FastifyRequest) => Known | undefined,
): Charges {
  const rate = (most: number) => requestRate(most, limits.windowMilliseconds);
  const [ofAddresses, ofMembers] = [rate(limits.requestsPerAddress), rate(limits.requestsPerMember)];
  // The per-address limit stops a tenant from flooding the server with many device identities.
  const [ofDevices, ofSites] = [rate(limits.requestsPerDevice), rate(limits.deviceRequestsPerAddress)];
  const charged = new WeakSet<FastifyRequest>();

  app.addHook("onRequest", (request, reply, done) => {
    const [known, address, { socket }] = [identify(request), addressKey(request.ip), request.raw];
    const finish = (reason: Parameters<Measures["shed"]>[0], refusal: HttpError | undefined): void => {
      if (refusal !== undefined) measures.shed(reason);
      done(refusal);
    };
    if (known?.member !== undefined) {
      connections.reserve(socket, known.member);
      finish("address", ofMembers(known.member, reply, { whose: "of this validator", limit: "requestsPerMember" }));
    } else if (known !== undefined) {
      const own = ofDevices(known.device, reply, { whose: "of this device", limit: "requestsPerDevice" });
      const wait = own === undefined ? ofSites.buckets.take(address) : 0;
      const shared = () => tooManyRequests(wait, "of all devices at this address", "deviceRequestsPerAddress");
      finish("device", wait > 0 ? shared() : own);
    } else if (connections.isSurplus(socket)) {
      reply.header("connection", "close");
      const whose = "and handshakes at once from this address";
      finish("connections", tooManyRequests(limits.retryAfterSeconds, whose, "connectionsPerAddress"));
    } else {
      charged.add(request);
      const cause = { whose: "from this address that prove no device", limit: "requestsPerAddress" };
      finish("address", ofAddresses(address, reply, cause));
    }
  });

  return {
    moveTo(request, device) {
      const address = addressKey(request.ip);
      if (!charged.delete(request) || ofDevices.buckets.take(device) > 0 || ofSites.buckets.take(address) > 0) return;
      ofAddresses.buckets.giveBack(address);
    },
    discount(request, bytes) {
      if (!charged.delete(request)) return;
      ofAddresses.buckets.giveBack(addressKey(request.ip), Math.max(0, 1 - costOfStored(bytes)));
    },
  };
}

/** Returns a function that frees a request's slot during `wait`. */
function giveSlots(
  app: App,
  { inFlight, inFlightPerMember }: ServerLimits,
  refuse: Refuse,
  memberOf: (request: FastifyRequest) => string | undefined,
): (request: FastifyRequest, wait: () => Promise<void>) => Promise<void> {
  const slots = new RequestSlots({
    shared: inFlight,
    ownOfEach: inFlightPerMember,
    patienceMilliseconds: PATIENCE_MILLISECONDS,
  });
  const taken = new WeakMap<FastifyRequest, { readonly visitor: Visitor; slot: Slot }>();
  app.addHook("onRequest", (request, reply, done) => {
    const { raw } = request;
    const visitor: Visitor = {
      address: addressKey(request.ip),
      member: () => memberOf(request),
      drop() {
        const error = refuse("in-flight");
        // Fastify treats an `error` event as a failed body read, and responds with that error. If the response has
        // already started, close the socket instead.
        if (reply.sent || raw.listenerCount("error") === 0) raw.socket.destroy();
        else {
          reply.header("connection", "close");
          raw.emit("error", error);
        }
      },
    };
    const slot = slots.take(visitor);
    if (slot === undefined) return done(refuse("in-flight"));
    const place = { visitor, slot };
    taken.set(request, place);
    reply.raw.once("close", () => place.slot.leave());
    done();
  });
  app.addHook("preHandler", (request, _reply, done) => {
    taken.get(request)?.slot.work();
    done();
  });
  app.addHook("onSend", (request, _reply, payload, done) => {
    taken.get(request)?.slot.await();
    done(null, payload);
  });
  return async (request, wait) => {
    const place = taken.get(request);
    if (place === undefined) return;
    place.slot.leave();
    await wait();
    if (request.raw.socket.destroyed) return;
    // The answer may be large, so it needs a slot like any other.
    const slot = slots.take(place.visitor);
    if (slot === undefined) throw refuse("in-flight");
    place.slot = slot;
    slot.work();
  };
}
