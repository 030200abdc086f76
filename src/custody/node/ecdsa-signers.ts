/**
 * A custodian's threshold ECDSA state (docs/protocol/custody.md, section 15): nonces, and the term keys to which
 * nonce shares are encrypted. Both exist only in memory, so after a restart earlier dealings cannot be decrypted and no
 * nonce can be reused. The key share is passed in for one request at a time. A seat here is the number of one share; a
 * custodian may hold several.
 */
import { bytesToHex } from "@noble/hashes/utils.js";

import { BoundedMap } from "../../base/collections/bounded-map.js";
import type { DeviceSignatures } from "../../base/encoding/signatures.js";
import type { Randomness } from "../../base/crypto/bytes.js";
import type { Engine } from "../../base/crypto/ecdsa/engine.js";
import { badRequest, tooManyOrders } from "../../base/crypto/ecdsa/errors.js";
import { Member } from "../../base/crypto/ecdsa/member.js";
import { type NonceRequest, type Request, decodeEcdsaAnswer } from "../../base/crypto/ecdsa/messages.js";
import { nonceOrderDigest } from "../../base/crypto/ecdsa/signing.js";
import { seatOf } from "../../base/crypto/ecdsa/term-keys.js";
import { type MemberHost, NONCE_LIFETIME_MS, type SharedKey } from "../../base/crypto/ecdsa/types.js";
import { loadEcdsaEngine } from "../../base/runtime/ecdsa-engine.js";
import { type AccountStatement, encodeAccountStatement } from "../core/ecdsa-account.js";
import { type ShareStep, ecdsaKey, signTermKey } from "../core/ecdsa-requests.js";
import type { MessageSigner } from "../core/message.js";
import { type KeyRecord, recordDigest } from "../core/record.js";
import { encodePartProof, signPart } from "../core/signed-part.js";

/**
 * Limits on cached signers and on nonces of the last 30 s. They apply per customer, so that none can crowd out another.
 */
export const ECDSA_LIMITS = { seats: 256, nonces: 8_192 } as const;
/** Time without a request after which a seat's term keys are erased. */
const IDLE_MILLISECONDS = 3_600_000;

export interface SignersOptions {
  readonly signer: MessageSigner;
  readonly signatures: DeviceSignatures;
  readonly random: Randomness;
  readonly nowMilliseconds: () => number;
}

/** A nonce that was dealt for one digest, and for one caller. */
export interface Nonce extends Pick<AccountStatement, "order" | "seats" | "digest"> {
  readonly caller: string;
  readonly until: number;
  /** Set as soon as round two is requested, even if it fails, so that the nonce is never used twice. */
  isTaken: boolean;
  signed?: Pick<AccountStatement, "dealings" | "commitments"> & { readonly part: Uint8Array };
}

const refuse = (): never => {
  throw badRequest("the shares of a custody key are dealt only in the run of a plan");
};
const NO_HOST: MemberHost = {
  approveSigning: refuse,
  approveDealing: refuse,
  approveReceiving: refuse,
  storeShare: refuse,
};

/**
 * The signer for one share of one key version. Methods take the encoded request, plus the decoded one if they need its
 * fields.
 */
export class EcdsaSigner {
  readonly record: KeyRecord;
  readonly seat: number;
  readonly #options: SignersOptions;
  readonly #engine: Engine;
  readonly #key: SharedKey;
  readonly #member: Member;
  /** Live nonces, oldest first, keyed by the salt of this signer's dealing. */
  readonly #nonces = new Map<string, Nonce>();
  #used: number;

  constructor(options: SignersOptions, engine: Engine, record: KeyRecord, seat: number) {
    const { signer, signatures, random, nowMilliseconds: now } = options;
    this.record = record;
    this.seat = seat;
    this.#options = options;
    this.#engine = engine;
    this.#key = ecdsaKey(record, signatures);
    this.#used = now();
    const signAsSeat = (digest: Uint8Array): Uint8Array => signTermKey(signer, digest);
    this.#member = new Member({ engine, random, term: this.#key.term, seat, signAsSeat, now, host: NO_HOST });
  }

  /**
   * Answers a step that needs no policy check: a request for the term key, or fault attribution for one of the caller's
   * nonces.
   */
  answer(caller: string, request: Uint8Array): Promise<Uint8Array> {
    return this.#member.answer(caller, request);
  }

  /**
   * Round one: deals a nonce.
   * @param permitted the key share, and the digest that the policy allows, which the request must match
   */
  async deal(
    caller: string,
    request: Uint8Array,
    order: NonceRequest,
    permitted: { readonly secret: Uint8Array; readonly digest: Uint8Array },
  ): Promise<Uint8Array> {
    const { secret, digest } = permitted;
    const host = { approveSigning: () => ({ share: { key: this.#key, secret }, digest }) };
    const answer = await this.#member.answer(caller, request, host);
    const { kind, value } = decodeEcdsaAnswer(answer, "dealNonce");
    if (kind === "stale") return answer;
    this.#used = this.#options.nowMilliseconds();
    this.#nonces.set(bytesToHex(value.salt), {
      caller,
      until: this.#used + NONCE_LIFETIME_MS,
      isTaken: false,
      order: nonceOrderDigest(this.#engine, this.#key.term, order),
      seats: order.signers.map(seatOf),
      digest: Uint8Array.from(digest),
    });
    return answer;
  }

  /** Returns a nonce for its second round, once; undefined if it is unknown, used, expired or of another caller. */
  take(caller: string, session: Uint8Array): Nonce | undefined {
    const nonce = this.#nonces.get(bytesToHex(session));
    if (nonce?.caller !== caller || nonce.isTaken || nonce.until <= this.#options.nowMilliseconds()) return undefined;
    nonce.isTaken = true;
    return nonce;
  }

  /**
   * Round two: returns the partial signature. The caller must already have counted the operation against the policy.
   */
  async sign(nonce: Nonce, request: Uint8Array, { dealings, commitments }: Request<"sign">): Promise<Uint8Array> {
    const answer = await this.#member.answer(nonce.caller, request);
    const { kind, value } = decodeEcdsaAnswer(answer, "sign");
    if (kind === "part") nonce.signed = { dealings, commitments, part: value };
    return answer;
  }

  /**
   * Signs this signer's justification ("account") of its partial signature, and returns it as an encoded `PartProof`.
   * Returns null if the signer answered with a complaint instead.
   */
  proofOf({ session, dealings }: Request<"account">, answer: Uint8Array): Uint8Array | null {
    const nonce = this.#nonces.get(bytesToHex(session));
    const { kind, value } = decodeEcdsaAnswer(answer, "account");
    if (kind !== "account" || nonce?.signed === undefined) return null;
    const blinds = dealings.map(({ testimony }) => testimony.blinds);
    const input = encodeAccountStatement({ ...nonce, ...nonce.signed, ...value, blinds });
    const subject = { record: recordDigest(this.record), seat: this.seat, input, request: session };
    return encodePartProof({ ...subject, ...signPart(subject, nonce.signed.part, this.#options.signer) });
  }

  /** Erases expired nonces, and returns how many remain. */
  sweep(): number {
    const now = this.#options.nowMilliseconds();
    for (const [name, { until }] of this.#nonces) {
      if (until > now) break;
      this.#nonces.delete(name);
    }
    this.#member.sweep();
    return this.#nonces.size;
  }

  get isIdle(): boolean {
    return this.#used + IDLE_MILLISECONDS < this.#options.nowMilliseconds();
  }

  erase(): void {
    this.#nonces.clear();
    this.#member.erase();
  }
}

export class EcdsaSigners {
  readonly #options: SignersOptions;
  /** The signers, keyed first by customer and then by key version and seat. */
  readonly #signers = new Map<string, BoundedMap<string, EcdsaSigner>>();

  constructor(options: SignersOptions) {
    this.#options = options;
  }

  /** The signer of a share that this custodian holds. @throws SwarmkeepError `custody-kind`, `ecdsa-unavailable` */
  async of(record: KeyRecord, step: ShareStep): Promise<EcdsaSigner> {
    const engine = await loadEcdsaEngine();
    const customer = bytesToHex(record.plan.customer);
    const own = this.#signers.get(customer) ?? new BoundedMap(ECDSA_LIMITS.seats, (old: EcdsaSigner) => old.erase());
    this.#signers.set(customer, own);
    return own.remember(nameOf(step), () => new EcdsaSigner(this.#options, engine, record, step.seat));
  }

  /** Looks up the existing signer for a step after round one. */
  find(step: ShareStep): EcdsaSigner | undefined {
    const name = nameOf(step);
    for (const own of this.#signers.values()) if (own.has(name)) return own.get(name);
    return undefined;
  }

  /**
   * Rejects new requests at the nonce limit. Evicting a nonce instead would make it impossible to identify the cheater
   * if the signature with that nonce fails.
   * @throws SwarmkeepError `ecdsa-busy`
   */
  expectRoom({ plan }: KeyRecord): void {
    const own = [...(this.#signers.get(bytesToHex(plan.customer))?.values() ?? [])];
    if (own.reduce((sum, signer) => sum + signer.sweep(), 0) < ECDSA_LIMITS.nonces) return;
    throw tooManyOrders(ECDSA_LIMITS.nonces, NONCE_LIFETIME_MS / 1_000);
  }

  dropExpired(): void {
    for (const [customer, own] of this.#signers) {
      for (const [name, signer] of own) {
        signer.sweep();
        if (!signer.isIdle) continue;
        signer.erase();
        own.delete(name);
      }
      if (own.size === 0) this.#signers.delete(customer);
    }
  }
}

function nameOf({ keyId, record, seat }: ShareStep): string {
  return `${bytesToHex(keyId)} ${bytesToHex(record)} ${seat}`;
}
