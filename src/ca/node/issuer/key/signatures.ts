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
import type { IssuerKind, IssuerSignature } from "../signing.js";
import { keyPending, uncertified, wrongOrder } from "./errors.js";
import type { KeyBook } from "./key-book.js";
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
}

/** Own signatures under way. More would only wait at the signers, while their nonces age. */
const AT_ONCE = 8;
/** Below the signers' quota, so that a flood from devices is refused here and makes no member look silent. */
const OWN_QUOTA = { perSecond: 0.8 * SIGNING_QUOTA.perSecond, burst: SIGNING_QUOTA.burst / 2 } as const;
/** Repetitions for members that are slightly behind, and the milliseconds before each. */
const BEHIND = { attempts: 4, milliseconds: 250 } as const;
/** Records that one signature tries. */
const RECORDS_TRIED = 4;

function hasFault(error: unknown, ...codes: readonly string[]): boolean {
  return (
    error instanceof TooFewMembers &&
    error.faults.some(({ cause }) => cause instanceof SwarmkeepError && codes.includes(cause.code))
  );
}

export class Signatures {
  readonly #options: SignaturesOptions;
  readonly #queue = new WorkQueue(AT_ONCE, () => overloaded(1));
  readonly #quota: TokenBuckets;
  /** For each record that had too few holders, the number of its last failure among all. */
  readonly #failed = new WeakMap<SignedIssuerRecord, number>();
  #failures = 0;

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

  /** A proposer may have left out honest members, who then hold only the record of their repair: so records take turns. */
  async #collect(
    office: IssuerTerm,
    number: number,
    { message, ...order }: { readonly kind: IssuerKind; readonly request: Uint8Array; readonly message: Uint8Array },
    signal: AbortSignal,
  ): Promise<Uint8Array> {
    const { book, seats, clock } = this.#options;
    const rank = (record: SignedIssuerRecord): number => this.#failed.get(record) ?? 0;
    for (let [tried, waited] = [1, 0]; ;) {
      signal.throwIfAborted();
      const records = book.held(number).sort((a, b) => rank(a) - rank(b));
      const [record] = records;
      if (record === undefined) throw keyPending(`share of P-256 issuer ${number} any more`);
      expectToken(this.#quota.take(""), "for signatures of the P-256 issuer");
      const subject = encodeSigningSubject({ ...order, record });
      try {
        return (await sign(seats.reach(office).sharing, { key: sharedKeyOf(office, record), subject, message }, signal))
          .signature;
      } catch (error) {
        const lacksHolders = hasFault(error, "issuer-key-pending");
        if (lacksHolders) this.#failed.set(record, ++this.#failures);
        if (lacksHolders && tried++ < Math.min(records.length, RECORDS_TRIED)) continue;
        if (!hasFault(error, "statement-unknown") || waited++ === BEHIND.attempts) throw error;
        await clock.sleep(BEHIND.milliseconds, signal);
      }
    }
  }
}
