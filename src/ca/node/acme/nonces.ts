/** Nonces of ACME requests (RFC 8555, section 6.5): each is accepted once, by the validator that issued it. */
import { randomBytes } from "node:crypto";

import { BoundedMap } from "../../../base/collections/bounded-map.js";
import { HttpError } from "../../../base/net/error-body.js";

/** Nonces that were issued and not used; the oldest is dropped first, after which its client gets a new one. */
const MAXIMUM_NONCES = 65_536;

export class Nonces {
  readonly #open = new BoundedMap<string, true>(MAXIMUM_NONCES);

  issue(): string {
    const nonce = randomBytes(16).toString("base64url");
    this.#open.set(nonce, true);
    return nonce;
  }

  /** @throws HttpError `bad-nonce`, after which clients repeat the request with the nonce of the answer */
  use(nonce: unknown): void {
    if (typeof nonce === "string" && this.#open.delete(nonce)) return;
    throw new HttpError("the nonce was used before, or was not issued by this validator", {
      status: 400,
      kind: "usage",
      code: "bad-nonce",
      advice: "Send the request again with the nonce in the header Replay-Nonce.",
    });
  }
}
