/** The message layer of a CoAP server (RFC 7252, section 4) for one session: duplicates, resets, separate responses. */
import { randomInt } from "node:crypto";

import { BoundedMap } from "../../base/collections/bounded-map.js";
import { Refusal } from "../../base/encoding/refusal.js";
import { CODE, type CoapMessage, TYPE, decodeCoapMessage, encodeCoapMessage, headerOf } from "../messages.js";
import { type Clock, pause, systemClock } from "../../base/runtime/clock.js";
import type { Receiver } from "../dtls/server.js";
import { CoapError, type Reply, errorReply } from "./resource.js";
import { type TransferOptions, Transfers } from "./transfers.js";

/** Transmission parameters of RFC 7252, section 4.8. */
const ACK_TIMEOUT_MILLISECONDS = 2_000;
const MAX_RETRANSMIT = 4;
const EXCHANGE_LIFETIME_MILLISECONDS = 247_000;
/** How long to wait for a response to piggyback on the acknowledgement; shorter than the client's first timeout. */
const PIGGYBACK_MILLISECONDS = 1_000;
/** Number of requests whose duplicates are recognised. A client has only one at a time (NSTART). */
const REMEMBERED = 16;
const NOTHING = new Uint8Array();

export interface CoapSessionOptions extends TransferOptions {
  readonly send: (message: Uint8Array) => void;
  readonly clock?: Clock;
}

interface Seen {
  readonly until: number;
  /** Sent again for each duplicate of a confirmable request. */
  acknowledgement?: Uint8Array;
}

export class CoapSession implements Receiver {
  readonly #send: (message: Uint8Array) => void;
  readonly #clock: Clock;
  readonly #transfers: Transfers;
  /** Recent requests by message ID, oldest first. */
  readonly #seen = new BoundedMap<number, Seen>(REMEMBERED);
  /** The separate response that the client has not acknowledged yet. */
  #unconfirmed: { readonly id: number; readonly stop: AbortController } | undefined;
  #nextId = randomInt(0x1_0000);
  #isWorking = false;
  #isClosed = false;

  constructor({ send, clock = systemClock, ...transfers }: CoapSessionOptions) {
    this.#send = (message) => {
      if (!this.#isClosed) send(message);
    };
    this.#clock = clock;
    this.#transfers = new Transfers(transfers);
  }

  receive(encoded: Uint8Array): void {
    const header = headerOf(encoded);
    if (header === undefined) return;
    const { type, code, id } = header;
    const message = wellFormed(encoded);
    if (type === TYPE.acknowledgement || type === TYPE.reset) {
      if (message?.code === CODE.empty && id === this.#unconfirmed?.id) this.#unconfirmed.stop.abort();
      return;
    }
    // An empty message is a ping. Other codes than those of class 0 are responses or reserved.
    if (message === undefined || code === CODE.empty || code >> 5 !== 0) return this.#send(empty(TYPE.reset, id));
    const now = this.#clock.now();
    const earlier = this.#seen.get(id);
    if (earlier !== undefined && now < earlier.until) {
      if (earlier.acknowledgement !== undefined) this.#send(earlier.acknowledgement);
      return;
    }
    const seen: Seen = { until: now + EXCHANGE_LIFETIME_MILLISECONDS };
    this.#seen.set(id, seen);
    if (this.#isWorking) this.#respond(message, seen, errorReply(busy(), 32));
    else void this.#work(message, seen);
  }

  close(): void {
    this.#isClosed = true;
    this.#unconfirmed?.stop.abort();
  }

  async #work(request: CoapMessage, seen: Seen): Promise<void> {
    const done = new AbortController();
    // The response to a GET is always piggybacked, while the client retransmits: libcoap 4.3.1 requests no further
    // blocks of a separate one (https://github.com/obgm/libcoap/pull/1440).
    if (request.type === TYPE.confirmable && request.code !== CODE.get) {
      this.#clock.sleep(PIGGYBACK_MILLISECONDS, done.signal).then(
        () => this.#send((seen.acknowledgement ??= empty(TYPE.acknowledgement, request.id))),
        () => undefined,
      );
    }
    this.#isWorking = true;
    const reply = await this.#transfers.reply(request);
    this.#isWorking = false;
    done.abort();
    this.#respond(request, seen, reply);
  }

  #respond({ type, id, token }: CoapMessage, seen: Seen, reply: Reply): void {
    if (type === TYPE.confirmable && seen.acknowledgement === undefined) {
      seen.acknowledgement = encodeCoapMessage({ ...reply, type: TYPE.acknowledgement, id, token });
      return this.#send(seen.acknowledgement);
    }
    // A non-confirmable request with an unknown critical option is rejected (RFC 7252, section 5.4.1).
    if (type === TYPE.nonConfirmable && reply.code === CODE.badOption) return this.#send(empty(TYPE.reset, id));
    const own = (this.#nextId = (this.#nextId + 1) & 0xffff);
    const response = encodeCoapMessage({ ...reply, type, id: own, token });
    this.#send(response);
    if (type === TYPE.confirmable && !this.#isClosed) void this.#repeat(own, response);
  }

  async #repeat(id: number, response: Uint8Array): Promise<void> {
    const stop = new AbortController();
    this.#unconfirmed?.stop.abort();
    this.#unconfirmed = { id, stop };
    const first = randomInt(ACK_TIMEOUT_MILLISECONDS, 1.5 * ACK_TIMEOUT_MILLISECONDS);
    for (let attempt = 0; attempt < MAX_RETRANSMIT; attempt++) {
      await pause(first << attempt, stop.signal, this.#clock);
      if (stop.signal.aborted) return;
      this.#send(response);
    }
  }
}

function wellFormed(encoded: Uint8Array): CoapMessage | undefined {
  try {
    return decodeCoapMessage(encoded);
  } catch (error) {
    if (error instanceof Refusal) return undefined;
    throw error;
  }
}

function empty(type: number, id: number): Uint8Array {
  return encodeCoapMessage({ type, code: CODE.empty, id, token: NOTHING, options: [], payload: NOTHING });
}

function busy(): CoapError {
  return new CoapError("another request of this session is in progress", {
    response: CODE.unavailable,
    code: "in-progress",
    advice: "Wait for its response.",
    retryAfter: 2,
  });
}
