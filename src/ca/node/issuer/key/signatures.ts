/** Signatures of the P-256 issuer with this member as their owner. */
import { TooFewMembers } from "../../../../base/crypto/ecdsa/errors.js";
import { sign } from "../../../../base/crypto/ecdsa/owner.js";
import { expectToken, overloaded } from "../../../../base/net/server-errors.js";
import { TokenBuckets } from "../../../../base/net/token-buckets.js";
import type { Clock } from "../../../../base/runtime/clock.js";
import { WorkQueue } from "../../../../base/runtime/work-queue.js";
import { SwarmkeepError } from "../../../../base/statements/errors.js";
import { type SigningStatus, notInOffice } from "../../../../committee/node/published.js";
import { type CertifiedIssuer, leafIssuer } from "../../../core/issuer/chain.js";
import { MAXIMUM_ISSUER_REQUEST, encodeSigningSubject } from "../../../core/issuer/key-messages.js";
import type { SignedIssuerRecord } from "../../../core/issuer/record.js";
import { ISSUER_KIND, type IssuerKind, type IssuerSignature } from "../signing.js";
import { keyPending, uncertified, wrongOrder } from "./errors.js";
import type { KeyBook } from "./key-book.js";
import type { KeyFiles } from "./key-files.js";
import type { KeyMetrics } from "./metrics.js";
import { type KeyPolicy, SIGNING_QUOTA, sharedKeyOf } from "./policy.js";
import type { Seats } from "./seats.js";
import type { IssuerTerm, Terms } from "./terms.js";

export interface SignaturesOptions {
  readonly book: KeyBook;
  readonly terms: Terms;
  readonly seats: Seats;
  readonly policy: KeyPolicy;
  readonly signingStatus: SigningStatus;
  readonly nowSeconds: () => number;
  readonly clock: Clock;
  readonly metrics: KeyMetrics;
  readonly files: KeyFiles;
  /** Called with false if no record of a number had enough holders, and with true after each signature. */
  readonly onHolders: (number: number, areEnough: boolean) => void;
}

/** Own signatures under way. More would only wait at the signers, while their nonces age. */
const AT_ONCE = 8;
/**
 * Below the signers' quota, so that a flood from devices is refused here and makes no member look silent. Lists do not
 * count: only heads cause them, and the flood of one fleet must not let the CRLs of all expire.
 */
const OWN_QUOTA = { perSecond: 0.8 * SIGNING_QUOTA.perSecond, burst: SIGNING_QUOTA.burst / 2 } as const;
/** Repetitions for members that are slightly behind, and the milliseconds before each. */
const BEHIND = { attempts: 4, milliseconds: 250 } as const;

interface Order {
  readonly kind: IssuerKind;
  readonly request: Uint8Array;
  /** As built by this member's topic. */
  readonly message: Uint8Array;
}

function hasFault(error: unknown, code: string): boolean {
  return (
    error instanceof TooFewMembers &&
    error.faults.some(({ cause }) => cause instanceof SwarmkeepError && cause.code === code)
  );
}

export class Signatures {
  readonly #options: SignaturesOptions;
  readonly #queue = new WorkQueue(AT_ONCE, () => overloaded(1));
  readonly #quota: TokenBuckets;
  /** Records of the last signatures, by issuer number. */
  readonly #working = new Map<number, SignedIssuerRecord>();

  constructor(options: SignaturesOptions) {
    this.#options = options;
    this.#quota = new TokenBuckets({ ...OWN_QUOTA, now: () => options.clock.now() });
  }

  usable(): CertifiedIssuer[] {
    const { book, policy } = this.#options;
    return policy.validIssuers().filter(({ number }) => book.held(number).length > 0);
  }

  /** Implements `IssuerSigning.sign`. */
  async sign(kind: IssuerKind, request: Uint8Array, signal: AbortSignal, wanted?: number): Promise<IssuerSignature> {
    const { book, terms, seats, policy, signingStatus, nowSeconds, metrics } = this.#options;
    const { signer, committee } = signingStatus.inOffice();
    const office = terms.current;
    if (office === undefined) throw notInOffice();
    if (request.length > MAXIMUM_ISSUER_REQUEST)
      throw wrongOrder(`its request has ${request.length} bytes, above ${MAXIMUM_ISSUER_REQUEST}`);
    const [valid, usable] = [policy.validIssuers(), this.usable()];
    const issuer =
      wanted === undefined
        ? leafIssuer({ issuers: usable.length > 0 ? usable : valid }, committee.generation, nowSeconds())
        : valid.find(({ number }) => number === wanted);
    if (issuer === undefined) throw uncertified(wanted);
    if (book.held(issuer.number).length === 0) throw keyPending(`share of P-256 issuer ${issuer.number} yet`);
    const stop = AbortSignal.any([signal, seats.signal]);
    const message = await policy.topicOf(kind)(request, issuer, signer.seat);
    try {
      const signature = await this.#queue.run(() =>
        this.#collect(office, issuer.number, { kind, request, message }, stop),
      );
      metrics.signatures.inc({ result: "signed" });
      return { message, signature, issuer };
    } catch (error) {
      metrics.signatures.inc({ result: "failed" });
      if (!(error instanceof TooFewMembers)) throw error;
      throw new SwarmkeepError(`P-256 issuer ${issuer.number} did not sign: ${error.message}`, {
        kind: "network",
        code: "issuer-signing-failed",
        advice: `Try again in a minute: ${committee.quorum.t} members have to be online with a share of its key.`,
        details: { number: issuer.number },
        cause: error,
      });
    }
  }

  /**
   * Returns the records to try, the one that signed last and then the newest of each proposer. A proposer may have left out
   * honest members, and cannot displace the repair of another one with many records.
   */
  #candidates(number: number): SignedIssuerRecord[] {
    const { book, files } = this.#options;
    const held = book.held(number);
    const newest = new Map(held.toReversed().map((record) => [files.shareOf(record)?.proposer, record]));
    const isFirst = (record: SignedIssuerRecord): boolean => record === this.#working.get(number);
    const others = held.filter((record) => !isFirst(record) && newest.get(files.shareOf(record)?.proposer) === record);
    return [...held.filter(isFirst), ...others];
  }

  async #collect(office: IssuerTerm, number: number, order: Order, signal: AbortSignal): Promise<Uint8Array> {
    const { onHolders } = this.#options;
    let failure: unknown = keyPending(`share of P-256 issuer ${number} any more`);
    for (const record of this.#candidates(number)) {
      try {
        const signature = await this.#signWith(office, record, order, signal);
        this.#working.set(number, record);
        onHolders(number, true);
        return signature;
      } catch (error) {
        if (!hasFault(error, "issuer-key-pending")) throw error;
        failure = error;
      }
    }
    onHolders(number, false);
    throw failure;
  }

  async #signWith(
    office: IssuerTerm,
    record: SignedIssuerRecord,
    { message, ...order }: Order,
    signal: AbortSignal,
  ): Promise<Uint8Array> {
    const { seats, clock } = this.#options;
    const wanted = { key: sharedKeyOf(office, record), subject: encodeSigningSubject({ ...order, record }), message };
    for (let waited = 0; ; waited++) {
      signal.throwIfAborted();
      if (order.kind !== ISSUER_KIND.crl) expectToken(this.#quota.take(""), "for signatures of the P-256 issuer");
      try {
        return (await sign(seats.reach(office).sharing, wanted, signal)).signature;
      } catch (error) {
        if (!hasFault(error, "statement-unknown") || waited === BEHIND.attempts) throw error;
        await clock.sleep(BEHIND.milliseconds, signal);
      }
    }
  }
}
