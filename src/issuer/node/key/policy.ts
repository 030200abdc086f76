/**
 * The checks of a member before it deals, receives or uses a share of the P-256 issuer's key (docs/protocol/issuer.md,
 * section 3).
 */
import { concatBytes } from "@noble/hashes/utils.js";

import type { KeyShare, MemberHost, SharedKey, Term } from "../../../base/crypto/ecdsa/types.js";
import { expectToken } from "../../../base/net/server-errors.js";
import { TokenBuckets } from "../../../base/net/token-buckets.js";
import { nativeSha256 } from "../../../base/runtime/sha256.js";
import type { Clock } from "../../../base/runtime/clock.js";
import { refused } from "../../../base/statements/errors.js";
import { type SigningStatus, notInOffice, seatOf } from "../../../committee/node/published.js";
import { type CertifiedIssuer, usableIssuers } from "../../core/chain.js";
import { type SharingSubject, decodeSharingSubject, decodeSigningSubject } from "../../core/key-messages.js";
import { type IssuerRecord, recordToSign } from "../../core/record.js";
import type { IssuerTopic } from "../signing.js";
import { keyPending, uncertified, wrongOrder } from "./errors.js";
import { type KeyLifecycle, certifies } from "./key-lifecycle.js";
import type { KeyFiles } from "./key-files.js";
import type { IssuerTerm, IssuerEpochs } from "./terms.js";

export interface PolicyOptions {
  readonly lifecycle: KeyLifecycle;
  readonly files: KeyFiles;
  readonly terms: IssuerEpochs;
  readonly topics: ReadonlyMap<number, IssuerTopic>;
  readonly signingStatus: SigningStatus;
  readonly externalAad: Uint8Array;
  readonly nowSeconds: () => number;
  readonly clock: Clock;
  /** Called when a request suggests that a newer issuer chain exists. */
  readonly onBehind: () => void;
}

/** Rate limit of signing requests. Each requesting member has its own, so that a flood affects no other member. */
export const SIGNING_QUOTA = { perSecond: 100, burst: 256 } as const;
/**
 * Rate limit of blame steps for each member. They are expensive, and needed only until the members that spoil
 * signatures are identified.
 */
export const BLAME_QUOTA = { perSecond: 1, burst: 128 } as const;
/**
 * Rate limit for each proposer, applied separately to dealing and to receiving shares. An honest proposer retries at
 * most once for each dishonest member and key.
 */
const SHARING_QUOTA = { perSecond: 1 / 5, burst: 24 } as const;

export function sharedKeyOf({ sharing }: IssuerTerm, { commitments }: IssuerRecord): SharedKey {
  return { term: sharing, commitments: concatBytes(...commitments) };
}

export function recordOf({ generation, epoch }: IssuerTerm, number: number, { commitments }: SharedKey): IssuerRecord {
  const points = Array.from({ length: commitments.length / 65 }, (_, i) =>
    Uint8Array.from(commitments.subarray(65 * i, 65 * (i + 1))),
  );
  return { number, generation, epoch, commitments: points };
}

export class KeyPolicy {
  readonly #options: PolicyOptions;
  readonly #orders: TokenBuckets;
  readonly #sharings: TokenBuckets;

  constructor(options: PolicyOptions) {
    this.#options = options;
    const now = (): number => options.clock.now();
    this.#orders = new TokenBuckets({ ...SIGNING_QUOTA, now });
    this.#sharings = new TokenBuckets({ ...SHARING_QUOTA, now });
  }

  /** Returns the policy of this validator's seat in a term. Callers are accounts. */
  hostOf(term: IssuerTerm): MemberHost {
    return {
      approveSigning: (caller, subject) => this.#approveSigning(term, caller, subject),
      approveDealing: (caller, subject) => this.#approveDealing(term, caller, decodeSharingSubject(subject)),
      approveReceiving: (caller, subject) => this.#approveReceiving(term, caller, decodeSharingSubject(subject)),
      storeShare: (caller, subject, share) =>
        this.#storeShare(term, caller, decodeSharingSubject(subject), share).finally(() => share.secret.fill(0)),
    };
  }

  /** Returns the issuers whose certificates allow signatures now. */
  validIssuers(): CertifiedIssuer[] {
    const { lifecycle, terms, nowSeconds } = this.#options;
    return usableIssuers({ issuers: lifecycle.certified() }, terms.current?.generation ?? 0, nowSeconds());
  }

  /** Returns the handler for a kind of signing request. @throws SwarmkeepError `statement-unknown` */
  topicOf(kind: number): IssuerTopic {
    const topic = this.#options.topics.get(kind);
    if (topic !== undefined) return topic;
    const advice = "Use a member with the same version of the program.";
    throw refused("statement-unknown", `this member's P-256 issuer signs nothing of kind ${kind}`, advice);
  }

  /** Returns the committee in office, and the caller's seat in it. @throws SwarmkeepError `not-a-member`, `ledger-away` */
  expectMember(caller: string): { readonly office: IssuerTerm; readonly seat: number } {
    const { terms, signingStatus } = this.#options;
    signingStatus.expectLedger();
    const office = terms.current;
    if (office === undefined || terms.isChanging) throw keyPending("settled view of the committee in office");
    const seat = seatOf(office.accounts, caller);
    if (seat !== undefined) return { office, seat };
    const advice = "Send the request as a member of the committee in office.";
    throw refused("not-a-member", `the validator ${caller} has no seat in epoch ${office.epoch}`, advice, {
      account: caller,
    });
  }

  /** Returns the caller's seat, after checking that `term` is in office and that this process may sign. */
  #expectOffice(term: IssuerTerm, caller: string): number {
    const { office, seat } = this.expectMember(caller);
    if (office !== term) throw notInOffice();
    this.#options.signingStatus.inOffice();
    return seat;
  }

  async #approveSigning(
    term: IssuerTerm,
    caller: string,
    subject: Uint8Array,
  ): Promise<{ share: KeyShare; digest: Uint8Array }> {
    const { lifecycle, onBehind } = this.#options;
    const owner = this.#expectOffice(term, caller);
    expectToken(this.#orders.take(caller), "for signatures of the P-256 issuer from this member");
    const { kind, request, record } = decodeSigningSubject(subject);
    const issuer = this.validIssuers().find((one) => certifies(one, record));
    if (issuer === undefined) {
      onBehind();
      throw uncertified(record.number);
    }
    this.#shareOf(term, record);
    await lifecycle.take(record);
    const digest = nativeSha256(await this.topicOf(kind)(request, issuer, owner));
    this.#expectOffice(term, caller);
    return { share: this.#shareOf(term, record), digest };
  }

  async #approveDealing(
    term: IssuerTerm,
    caller: string,
    subject: SharingSubject,
  ): Promise<{ to: Term; share?: KeyShare }> {
    const { lifecycle } = this.#options;
    const { previous } = subject;
    expectToken(this.#sharings.take(`deal ${caller}`), "for dealings of the P-256 issuer's key from this member");
    await this.#check(subject);
    if (previous !== null && (await lifecycle.isOverdue(previous)))
      throw keyPending(`share of epoch ${previous.epoch} any more`);
    const { office } = this.expectMember(caller);
    if (subject.epoch !== office.epoch) throw wrongOrder(`epoch ${office.epoch} is in office, not ${subject.epoch}`);
    if (previous !== null) return { to: office.sharing, share: this.#shareOf(term, previous) };
    this.#expectOffice(term, caller);
    return { to: office.sharing };
  }

  async #approveReceiving(
    term: IssuerTerm,
    caller: string,
    subject: SharingSubject,
  ): Promise<{ previous?: SharedKey }> {
    const { epoch, previous } = subject;
    this.#expectOffice(term, caller);
    expectToken(this.#sharings.take(`take ${caller}`), "for proposals of the P-256 issuer's key from this member");
    if (epoch !== term.epoch) throw wrongOrder(`epoch ${term.epoch} is in office, not ${epoch}`);
    await this.#check(subject);
    if (previous === null) return {};
    const from = this.#options.terms.of(previous.epoch);
    if (from === undefined) throw keyPending(`committee of epoch ${previous.epoch}`);
    return { previous: sharedKeyOf(from, previous) };
  }

  /**
   * Checks that the issuer chain asks for a new key or, in a handover, that the committee has signed the issuer record
   * of the previous sharing.
   */
  async #check({ number, previous }: SharingSubject): Promise<void> {
    const { lifecycle, onBehind } = this.#options;
    if (!lifecycle.numbers().includes(number)) {
      onBehind();
      throw wrongOrder(`this validator's issuer chain has no use for key ${number}`);
    }
    if (previous !== null) {
      if (previous.number !== number) throw wrongOrder(`the record is of issuer ${previous.number}, not ${number}`);
      await lifecycle.take(previous);
    } else if (!lifecycle.isWanted(number) || (await lifecycle.hasKey(number))) {
      throw wrongOrder(`issuer ${number} has a key already`);
    }
  }

  async #storeShare(
    term: IssuerTerm,
    caller: string,
    { number }: SharingSubject,
    { key, secret }: KeyShare,
  ): Promise<Uint8Array> {
    const { lifecycle, files, signingStatus, externalAad } = this.#options;
    const record = recordOf(term, number, key);
    const proposer = this.#expectOffice(term, caller);
    if (!lifecycle.isAlive(record)) throw wrongOrder(`the root has certified another key of issuer ${number}`);
    await files.storeShare({ record, proposer, secret });
    this.#expectOffice(term, caller);
    return signingStatus.inOffice().signer.partial(recordToSign(externalAad, record)).partial;
  }

  #shareOf(term: IssuerTerm, record: IssuerRecord): KeyShare {
    const held = record.epoch === term.epoch ? this.#options.files.shareOf(record) : undefined;
    if (held === undefined)
      throw keyPending(`share of this record of P-256 issuer ${record.number} in epoch ${term.epoch}`);
    return { key: sharedKeyOf(term, record), secret: held.secret };
  }
}
