/**
 * One member's side of threshold ECDSA for one term: it deals, receives shares and signs, and trusts neither its caller
 * nor other members. The only secrets that it hands to the host program are key shares, through
 * `MemberHost.storeShare`. The process must never be resumed from a memory image, such as a virtual machine's snapshot,
 * because it could then use a nonce twice.
 */
import { bytesToHex } from "@noble/hashes/utils.js";

import { Refusal } from "../../encoding/refusal.js";
import { equalBytes } from "../bytes.js";
import { scalarBytes } from "./curve.js";
import { deal, dealingDigest, expectSeatsOf, unsealShares } from "./dealing.js";
import { wipe } from "./engine.js";
import { badRequest, nonceGone, tooManyOrders } from "./errors.js";
import {
  type Answer,
  decodeEcdsaRequest,
  encodeEcdsaAnswer,
  type KeyDealing,
  type SharingRequest,
  type NonceRequest,
  type Request,
} from "./messages.js";
import { NonceSession, type Tools } from "./nonce-session.js";
import { Secrets } from "./secrets.js";
import { keyOrderDigest, Sharing } from "./sharing.js";
import { nonceOrderDigest } from "./signing.js";
import { Keyring, type KeyringOptions, type Pair, seatOf } from "./term-keys.js";
import { keyIdOf } from "./term.js";
import { type MemberHost, NONCE_LIFETIME_MS, type SharedKey, type Term } from "./types.js";

/**
 * Maximum number of unexpired nonces for each caller. At the limit, new requests are refused. Old nonces are not
 * evicted, because their secrets are needed to identify a cheater if their signature fails.
 */
export const MAXIMUM_NONCES = 4096;

export interface MemberOptions extends KeyringOptions {
  readonly host: MemberHost;
  /** Milliseconds of a monotonic clock. */
  now(): number;
  readonly maximumNonces?: number;
}

type SigningHost = Pick<MemberHost, "approveSigning">;

interface KeptSession {
  readonly caller: string;
  readonly expires: number;
  readonly session: NonceSession;
}

export class Member {
  readonly term: Term;
  readonly seat: number;
  readonly #tools: Tools;
  readonly #host: MemberHost;
  readonly #now: () => number;
  readonly #maximumNonces: number;
  /** Nonce sessions by the salt of this member's dealing, oldest first. */
  readonly #sessions = new Map<string, KeptSession>();
  readonly #counts = new Map<string, number>();

  constructor(options: MemberOptions) {
    const { engine, random, term } = options;
    this.term = term;
    this.seat = options.seat;
    this.#tools = { engine, random, secrets: new Secrets(engine, term.curve, random), keyring: new Keyring(options) };
    this.#host = options.host;
    this.#now = options.now;
    this.#maximumNonces = options.maximumNonces ?? MAXIMUM_NONCES;
  }

  /**
   * Answers a request of an authenticated caller.
   * @param signing decides whether to sign, in place of `MemberOptions.host`
   * @throws Refusal `malformed`; SwarmkeepError `ecdsa-bad-request`, `ecdsa-nonce-gone`, `ecdsa-busy`, `ecdsa-erased`;
   *   the errors of the host
   */
  async answer(caller: string, encoded: Uint8Array, signing: SigningHost = this.#host): Promise<Uint8Array> {
    this.#tools.keyring.expectKeys();
    this.#dropExpired();
    const { kind, value } = decodeEcdsaRequest(encoded);
    switch (kind) {
      case "termKey":
        return encodeEcdsaAnswer(kind, this.#tools.keyring.own.encoded);
      case "dealKey":
        return encodeEcdsaAnswer(kind, await this.#dealKey(caller, value));
      case "takeKey":
        return encodeEcdsaAnswer(kind, await this.#takeKey(caller, value));
      case "dealNonce":
        return encodeEcdsaAnswer(kind, await this.#dealNonce(caller, value, signing));
      case "sign":
        return encodeEcdsaAnswer(kind, this.#session(caller, value.session).sign(value));
      case "testify":
        return encodeEcdsaAnswer(kind, this.#session(caller, value.session).testify());
      case "account":
        return encodeEcdsaAnswer(kind, this.#session(caller, value.session).account(value));
      case "dispute":
        return encodeEcdsaAnswer(kind, this.#session(caller, value.session).dispute(value));
    }
  }

  /** Number of nonces whose secrets are in memory. */
  get nonces(): number {
    return this.#sessions.size;
  }

  /** Erases expired nonces. The host program calls this every few seconds. */
  sweep(): void {
    if (this.#dropExpired() > 0) this.#tools.engine.wipe();
  }

  /** Erases term keys, seeds and nonces; the member then refuses all requests. */
  erase(): void {
    for (const { session } of this.#sessions.values()) session.erase();
    this.#sessions.clear();
    this.#counts.clear();
    this.#tools.keyring.erase();
  }

  #dropExpired(): number {
    const [now, before] = [this.#now(), this.#sessions.size];
    for (const [name, { caller, expires, session }] of this.#sessions) {
      if (expires > now) break;
      session.erase();
      this.#sessions.delete(name);
      const left = (this.#counts.get(caller) ?? 1) - 1;
      if (left === 0) this.#counts.delete(caller);
      else this.#counts.set(caller, left);
    }
    return before - this.#sessions.size;
  }

  async #dealKey(caller: string, order: SharingRequest): Promise<KeyDealing> {
    const { engine, secrets, random, keyring } = this.#tools;
    const { to, share } = await this.#host.approveDealing(caller, order.subject);
    expectPrevious(order, share?.key);
    if (to.curve !== this.term.curve || !equalBytes((share?.key.term ?? to).id, this.term.id)) {
      throw badRequest("this member deals only a share of its term, or a new key to its term");
    }
    expectSeatsOf(to, order.receivers, "receivers", to.t, to.n);
    const receivers = order.receivers.map((key) => keyring.currentPairWith(to, key));
    const drawn = secrets.draw(to.f + 1);
    const polynomial = share === undefined ? drawn : [share.secret, ...drawn.slice(1)];
    const [digest, dealer] = [keyOrderDigest(engine, to, order), keyring.own];
    const dealing = deal({ engine, secrets, random, order: digest, dealer, receivers, polynomials: [polynomial] });
    wipe(...drawn);
    return { dealer: dealer.encoded, dealing, signature: keyring.sign(dealingDigest(engine, digest, dealer, dealing)) };
  }

  async #takeKey(caller: string, { order, dealings }: Request<"takeKey">): Promise<Answer<"takeKey">> {
    const { engine, secrets, keyring } = this.#tools;
    const { term, seat } = this;
    const { previous } = await this.#host.approveReceiving(caller, order.subject);
    expectPrevious(order, previous);
    const from = previous?.term ?? term;
    if (from.curve !== term.curve) throw badRequest(`the previous key is on ${from.curve}, not on ${term.curve}`);
    const place = expectSeatsOf(term, order.receivers, "receivers", term.t, term.n).indexOf(seat);
    if (place < 0 || !equalBytes(order.receivers[place] as Uint8Array, keyring.own.encoded)) {
      throw badRequest(`the shares are not sealed to the term key that seat ${seat} has now`);
    }
    const dealers = dealings.map(({ dealer }) => dealer);
    expectSeatsOf(from, dealers, "dealers", from.f + 1);
    const sharing = new Sharing(engine, term, order, previous);
    const pairs = dealers.map((dealer) => keyring.currentPairWith(from, dealer));
    const checked = dealings.map((dealing, i) => sharing.check((pairs[i] as Pair).key, dealing));

    const shares: Uint8Array[] = [];
    try {
      for (const [i, { dealer, dealing, commitments }] of checked.entries()) {
        const envelope = { order: sharing.digest, dealer, salt: dealing.salt, seed: (pairs[i] as Pair).seed };
        const [share] = unsealShares(engine, secrets, envelope, dealing.sealed[place] as Uint8Array, 1) ?? [];
        if (share === undefined || !secrets.matches(share, secrets.curve.commitmentAt(commitments, seat))) {
          return { kind: "complaint", value: { dealer: dealer.seat, opening: keyring.open(dealer) } };
        }
        shares.push(share);
      }
      const { key, weights } = sharing.combine(checked);
      const terms = shares.map((share, i) => secrets.field.multiply(share, scalarBytes(weights[i] as bigint)));
      const secret = secrets.sum(terms);
      shares.push(...terms);
      return { kind: "vote", value: await this.#host.storeShare(caller, order.subject, { key, secret }) };
    } finally {
      wipe(...shares);
      engine.wipe();
    }
  }

  async #dealNonce(caller: string, order: NonceRequest, host: SigningHost): Promise<Answer<"dealNonce">> {
    const { engine, secrets, keyring } = this.#tools;
    const { term, seat } = this;
    this.#expectRoom(caller);
    const place = expectSeatsOf(term, order.signers, "signers", term.t).indexOf(seat);
    if (place < 0) throw badRequest(`seat ${seat} is not among the signers`);
    const { share, digest } = await host.approveSigning(caller, order.subject);
    // The limit is checked again, since concurrent requests may have created nonces during the approval.
    const count = this.#expectRoom(caller);
    if (!equalBytes(share.key.term.id, term.id) || !equalBytes(keyIdOf(share.key), order.key)) {
      throw badRequest("it names another sharing than the approved one");
    }
    if (!equalBytes(digest, order.digest)) throw badRequest("its digest is not that of its subject");
    const h = secrets.curve.reduce(digest);
    if (h === 0n) throw badRequest("its digest is zero");

    if (!equalBytes(order.signers[place] as Uint8Array, keyring.own.encoded)) return { kind: "stale", value: seat };
    const signers: Pair[] = [];
    for (const key of order.signers) {
      try {
        signers.push(keyring.pairWith(term, key));
      } catch (error) {
        if (error instanceof Refusal) return { kind: "stale", value: seatOf(key) };
        throw error;
      }
    }
    const session = new NonceSession(this.#tools, { order: nonceOrderDigest(engine, term, order), signers, share, h });
    this.#sessions.set(bytesToHex(session.dealing.salt), { caller, expires: this.#now() + NONCE_LIFETIME_MS, session });
    this.#counts.set(caller, count + 1);
    return { kind: "dealing", value: session.dealing };
  }

  /** Returns the number of the caller's nonces, and throws if it has reached the limit. */
  #expectRoom(caller: string): number {
    const count = this.#counts.get(caller) ?? 0;
    if (count >= this.#maximumNonces) throw tooManyOrders(this.#maximumNonces, NONCE_LIFETIME_MS / 1000);
    return count;
  }

  #session(caller: string, salt: Uint8Array): NonceSession {
    const kept = this.#sessions.get(bytesToHex(salt));
    if (kept?.caller !== caller) throw nonceGone("has expired, or is not one of this process for this caller");
    return kept.session;
  }
}

function expectPrevious(order: SharingRequest, approved: SharedKey | undefined): void {
  const isSame =
    approved === undefined
      ? order.previous === null
      : order.previous !== null && equalBytes(order.previous, keyIdOf(approved));
  if (!isSame) throw badRequest("it names another previous key than the approved one");
}
