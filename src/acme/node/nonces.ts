/**
 * Nonces of ACME requests (RFC 8555, section 6.5): each is accepted once, by the validator that issued it. The client
 * signs the nonce, so members order an account's contacts and credentials by two fields in it: a time, and a link to
 * the request that is replaced. A dishonest validator can choose any time, but cannot link to a request that the client
 * has not signed yet.
 */
import { randomBytes } from "node:crypto";

import { sha256 } from "@noble/hashes/sha2.js";
import { bytesToHex, hexToBytes } from "@noble/hashes/utils.js";

import { BoundedMap } from "../../base/collections/bounded-map.js";
import { HttpError } from "../../base/net/error-body.js";

/** Maximum number of unused nonces. The oldest is evicted first, and its client then retries with a new nonce. */
const MAXIMUM_NONCES = 65_536;

/** Maximum number of client addresses for which a link is remembered. */
const MAXIMUM_LINKS = 4_096;
/** Maximum number of rejected changes per address whose links are queued for newNonce requests. */
const MAXIMUM_WAITING = 32;

/** u64 microseconds since 1970 | mark 2 | link 6 | 8 random bytes. */
const NONCE = { link: 10, random: 16, bytes: 24 } as const;
/** Marks a nonce that has a link. Stored requests from before 0.4.0 have nonces with only random bytes after the time. */
const MARK = { offset: 8, value: 0x4c31 } as const;

/** The fields of a nonce that order a request among its account's requests. */
export interface Stamp {
  /** Microseconds since 1970; 0 for a nonce of another form. */
  readonly time: number;
  /** `linkTo` of the request that this one may replace; undefined for a nonce without the mark. */
  readonly link: string | undefined;
}

export function stampOf(nonce: unknown): Stamp {
  const bytes = Buffer.from(typeof nonce === "string" ? nonce : "", "base64url");
  if (bytes.length !== NONCE.bytes) return { time: 0, link: undefined };
  const hasLink = bytes.readUInt16BE(MARK.offset) === MARK.value;
  const link = hasLink ? bytesToHex(bytes.subarray(NONCE.link, NONCE.random)) : undefined;
  return { time: Number(bytes.readBigUInt64BE()), link };
}

/** Returns the truncated hash by which a nonce refers to a request. @param request in canonical encoding */
export function linkTo(request: Uint8Array): string {
  return bytesToHex(sha256(request).subarray(0, NONCE.random - NONCE.link));
}

export class Nonces {
  readonly #open = new BoundedMap<string, true>(MAXIMUM_NONCES);
  /**
   * Links for future nonces, keyed by client address: newNonce names no account, and some clients discard the nonce in
   * an error response.
   */
  readonly #links = new BoundedMap<string, { readonly last: string; readonly waiting: string[] }>(MAXIMUM_LINKS);
  /** The link for the nonce that is sent with an error of `outdated`. */
  readonly #refusals = new WeakMap<Error, string>();
  readonly #nowSeconds: () => number;
  #time = 0;

  constructor(nowSeconds: () => number) {
    this.#nowSeconds = nowSeconds;
  }

  /** Returns the nonce for an answer. @param client its address */
  issue(client: string, error?: Error): string {
    return this.#issue((error && this.#refusals.get(error)) ?? this.#links.get(client)?.last);
  }

  /** Answers newNonce. Clients that share an address get their links in the order of their refusals. */
  issueRequested(client: string): string {
    const links = this.#links.get(client);
    return this.#issue(links?.waiting.shift() ?? links?.last);
  }

  #issue(link = ""): string {
    this.#time = Math.max(this.#time + 1, Math.floor(this.#nowSeconds() * 1e6));
    const bytes = randomBytes(NONCE.bytes);
    bytes.writeBigUInt64BE(BigInt(this.#time));
    bytes.writeUInt16BE(MARK.value, MARK.offset);
    bytes.set(hexToBytes(link), NONCE.link);
    const nonce = bytes.toString("base64url");
    this.#open.set(nonce, true);
    return nonce;
  }

  /**
   * Consumes a nonce that this validator has issued.
   * @throws HttpError `bad-nonce`, after which clients repeat the request with the nonce of the answer
   */
  use(nonce: unknown): void {
    if (typeof nonce === "string" && this.#open.delete(nonce)) return;
    throw badNonce("is missing, was used before, or was not issued by this validator");
  }

  /** Links an address's future nonces to an accepted request, so that the client's next change can replace it. */
  link(client: string, { request, link }: Stamp & { readonly request: Uint8Array }): void {
    this.#links.set(client, { last: linkTo(request), waiting: this.#waitingExcept(client, link) });
  }

  /**
   * Returns the error for a change whose nonce does not follow the account's last change, and dates all further nonces
   * after `time`.
   * @param replaced the request to which the client's next nonce has to link
   */
  outdated(time: number, client: string, replaced: Uint8Array | undefined): HttpError {
    this.#time = Math.max(this.#time, time);
    const error = badNonce("does not follow the last change of the account");
    if (replaced === undefined) return error;
    const last = linkTo(replaced);
    this.#refusals.set(error, last);
    this.#links.set(client, { last, waiting: [...this.#waitingExcept(client, last), last].slice(-MAXIMUM_WAITING) });
    return error;
  }

  #waitingExcept(client: string, link: string | undefined): string[] {
    return this.#links.get(client)?.waiting.filter((one) => one !== link) ?? [];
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
