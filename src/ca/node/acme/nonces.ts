/**
 * Nonces of ACME requests (RFC 8555, section 6.5): each is accepted once, by the validator that issued it. A nonce begins with its time,
 * which the client signs with it: members order the changes of an account by that.
 */
import { randomBytes } from "node:crypto";

import { BoundedMap } from "../../../base/collections/bounded-map.js";
import { HttpError } from "../../../base/net/error-body.js";

/** Nonces that were issued and not used; the oldest is dropped first, after which its client gets a new one. */
const MAXIMUM_NONCES = 65_536;

/** u64 microseconds since 1970 | 16 random bytes */
const NONCE_BYTES = 24;

/** Returns the time in a nonce, in microseconds; 0 for a nonce of another form. */
export function timeOfNonce(nonce: unknown): number {
  const bytes = Buffer.from(typeof nonce === "string" ? nonce : "", "base64url");
  return bytes.length === NONCE_BYTES ? Number(bytes.readBigUInt64BE()) : 0;
}

export class Nonces {
  readonly #open = new BoundedMap<string, true>(MAXIMUM_NONCES);
  readonly #nowSeconds: () => number;
  #time = 0;

  constructor(nowSeconds: () => number) {
    this.#nowSeconds = nowSeconds;
  }

  issue(): string {
    this.#time = Math.max(this.#time + 1, Math.floor(this.#nowSeconds() * 1e6));
    const bytes = randomBytes(NONCE_BYTES);
    bytes.writeBigUInt64BE(BigInt(this.#time));
    const nonce = bytes.toString("base64url");
    this.#open.set(nonce, true);
    return nonce;
  }

  /** @throws HttpError `bad-nonce`, after which clients repeat the request with the nonce of the answer */
  use(nonce: unknown): void {
    if (typeof nonce === "string" && this.#open.delete(nonce)) return;
    throw badNonce("is missing, was used before, or was not issued by this validator");
  }

  /** Returns the error for a change whose nonce is older than the account's last change, and issues later ones from now on. */
  outdated(time: number): HttpError {
    this.#time = Math.max(this.#time, time);
    return badNonce("is older than the last change of the account");
  }
}

function badNonce(problem: string): HttpError {
  return new HttpError(`the nonce ${problem}`, {
    status: 400,
    kind: "usage",
    code: "bad-nonce",
    advice: "Send the request again with the nonce in the header Replay-Nonce.",
  });
}
