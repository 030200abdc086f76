/**
 * A custodian's seats in threshold ECDSA (docs/protocol.md, section 21.15): term keys and nonces, which exist only in memory. After a
 * restart no earlier dealing can be opened, so no nonce returns. Shares are given for one order at a time.
 */
import { bytesToHex } from "@noble/hashes/utils.js";

import { BoundedMap } from "../../base/collections/bounded-map.js";
import type { DeviceSignatures } from "../../base/encoding/signatures.js";
import type { Randomness } from "../../base/crypto/bytes.js";
import type { Engine } from "../../base/crypto/ecdsa/engine.js";
import { badRequest, tooManyOrders } from "../../base/crypto/ecdsa/errors.js";
import { Member } from "../../base/crypto/ecdsa/member.js";
import { type NonceOrder, type Request, decodeEcdsaAnswer } from "../../base/crypto/ecdsa/messages.js";
import { nonceOrderDigest } from "../../base/crypto/ecdsa/signing.js";
import { seatOf } from "../../base/crypto/ecdsa/term-keys.js";
import { type MemberHost, NONCE_LIFETIME_MS, type SharedKey } from "../../base/crypto/ecdsa/types.js";
import { loadEcdsaEngine } from "../../base/runtime/ecdsa-engine.js";
import { type AccountStatement, encodeAccountStatement } from "../core/ecdsa-account.js";
import { type ShareStep, ecdsaKey, signTermKey } from "../core/ecdsa-requests.js";
import type { MessageSigner } from "../core/message.js";
import { type KeyRecord, recordDigest } from "../core/record.js";
import { encodePartProof, signPart } from "../core/signed-part.js";

/** For each customer, so that none takes a place of another: seats with term keys, and nonces of the last 30 s. */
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
  /** Set when the second round is asked for, whatever comes of it. */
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

/** One share of one version of a key. Requests are encoded, and given decoded too where their content is needed. */
export class EcdsaSigner {
  readonly record: KeyRecord;
  readonly seat: number;
  readonly #options: SignersOptions;
  readonly #engine: Engine;
  readonly #key: SharedKey;
  readonly #member: Member;
  /** By the salt of the own dealing, oldest first. */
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

  /** Answers a step that needs no permission: the term key, or blame for a nonce of this caller. */
  answer(caller: string, request: Uint8Array): Promise<Uint8Array> {
    return this.#member.answer(caller, request);
  }

  /** Round one. @param permitted the share, and the digest that the policy allows; the order has to name it */
  async deal(
    caller: string,
    request: Uint8Array,
    order: NonceOrder,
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

  /** Round two, once the operation is counted. */
  async sign(nonce: Nonce, request: Uint8Array, { dealings, commitments }: Request<"sign">): Promise<Uint8Array> {
    const answer = await this.#member.answer(nonce.caller, request);
    const { kind, value } = decodeEcdsaAnswer(answer, "sign");
    if (kind === "part") nonce.signed = { dealings, commitments, part: value };
    return answer;
  }

  /** Signs the account that this share has given, as an encoded `PartProof`; null if its answer was a complaint. */
  proofOf({ session, dealings }: Request<"account">, answer: Uint8Array): Uint8Array | null {
    const nonce = this.#nonces.get(bytesToHex(session));
    const { kind, value } = decodeEcdsaAnswer(answer, "account");
    if (kind !== "account" || nonce?.signed === undefined) return null;
    const blinds = dealings.map(({ testimony }) => testimony.blinds);
    const input = encodeAccountStatement({ ...nonce, ...nonce.signed, ...value, blinds });
    const subject = { record: recordDigest(this.record), seat: this.seat, input, request: session };
    return encodePartProof({ ...subject, ...signPart(subject, nonce.signed.part, this.#options.signer) });
  }

  /** Erases the nonces whose time is over, and returns the number of the others. */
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
  /** By customer, and then by version and seat. */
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

  /** The signer that a step after the first round is for. */
  find(step: ShareStep): EcdsaSigner | undefined {
    const name = nameOf(step);
    for (const own of this.#signers.values()) if (own.has(name)) return own.get(name);
    return undefined;
  }

  /** Refuses an order instead of dropping a nonce, whose blame would then fail. @throws SwarmkeepError `ecdsa-busy` */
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
