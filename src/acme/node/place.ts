/**
 * The validator at which ACME clients order. Committees change, but a client has one directory: a validator that is not
 * in office lists the URLs of one that is, and clients follow them.
 */
import { decodeCbor } from "../../base/encoding/cbor.js";
import { text } from "../../base/encoding/reader.js";
import { HttpError } from "../../base/net/error-body.js";
import type { Peers } from "../../committee/node/published.js";

/** Time for which an answer is reused, so that not every client causes requests to members. */
const KEPT_SECONDS = 10;
const readPlace = text("the address of a server", (place) => /^https:\/\/[^/?#@\s]{1,260}$/.test(place));

export interface OrderingServerOptions {
  /** The route at which members publish their ACME address for the same issuer. */
  readonly path: string;
  readonly isInOffice: () => boolean;
  /** Opens connections to the members in office. */
  readonly members: () => Pick<Peers, "seats" | "get" | "close">;
  readonly nowSeconds: () => number;
}

export class OrderingServer {
  readonly #options: OrderingServerOptions;
  #other: { readonly until: number; readonly place: Promise<string> } | undefined;

  constructor(options: OrderingServerOptions) {
    this.#options = options;
  }

  /**
   * Returns the address at which clients order: this validator's if it is in office, or else a member's.
   * @param own `https://host:port` of this validator
   * @throws HttpError `acme-away` (503)
   */
  async find(own: string): Promise<string> {
    const { isInOffice, nowSeconds } = this.#options;
    if (isInOffice()) return own;
    const now = nowSeconds();
    if (this.#other === undefined || this.#other.until <= now) {
      this.#other = { until: now + KEPT_SECONDS, place: this.#ask() };
    }
    return this.#other.place;
  }

  /** Returns the first answer of a member in office. */
  async #ask(): Promise<string> {
    const peers = this.#options.members();
    const ask = async (seat: number): Promise<string> =>
      readPlace(decodeCbor(await peers.get(seat, this.#options.path, { maximumAnswerBytes: 1_024 }), "place"), "place");
    try {
      return await Promise.any(peers.seats.map(ask));
    } catch (cause) {
      throw new HttpError("no validator in office that serves ACME can be reached", {
        status: 503,
        kind: "network",
        code: "acme-away",
        advice: "Try again after the time in Retry-After, or use the directory of another validator.",
        retryAfter: KEPT_SECONDS,
        cause,
      });
    } finally {
      peers.close();
    }
  }
}
