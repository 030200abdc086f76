/** Collects the P-256 issuer's signatures that this member coordinates. */
import { TooFewMembers } from "../../../base/crypto/ecdsa/errors.js";
import { sign } from "../../../base/crypto/ecdsa/owner.js";
import { expectToken, overloaded } from "../../../base/net/server-errors.js";
import { TokenBuckets } from "../../../base/net/token-buckets.js";
import type { Clock } from "../../../base/runtime/clock.js";
import { WorkQueue } from "../../../base/runtime/work-queue.js";
import { SwarmkeepError } from "../../../base/statements/errors.js";
import { type SigningStatus, notInOffice } from "../../../committee/node/published.js";
import { type CertifiedIssuer, leafIssuer } from "../../core/chain.js";
import { MAXIMUM_ISSUER_REQUEST, encodeSigningSubject } from "../../core/key-messages.js";
import type { SignedIssuerRecord } from "../../core/record.js";
import { ISSUER_KIND, type IssuerKind, type IssuerSignature } from "../signing.js";
import { keyPending, uncertified, wrongOrder } from "./errors.js";
import type { KeyLifecycle } from "./key-lifecycle.js";
import type { KeyFiles } from "./key-files.js";
import type { KeyMetrics } from "./metrics.js";
import { type KeyPolicy, SIGNING_QUOTA, sharedKeyOf } from "./policy.js";
import type { Seats } from "./seats.js";
import type { IssuerTerm, IssuerEpochs } from "./terms.js";

export interface SignaturesOptions {
  readonly lifecycle: KeyLifecycle;
  readonly terms: IssuerEpochs;
  readonly seats: Seats;
  readonly policy: KeyPolicy;
  readonly signingStatus: SigningStatus;
  readonly nowSeconds: () => number;
  readonly clock: Clock;
  readonly metrics: KeyMetrics;
  readonly files: KeyFiles;
  /**
   * Called with false if no sharing of this issuer's key had enough responding shareholders, and with true after each
   * signature.
   */
  readonly onHolders: (number: number, areEnough: boolean) => void;
}

/** Maximum number of concurrent signatures. More would only queue at the signers while their nonces expire. */
const AT_ONCE = 8;
/**
 * This member's own rate limit. It is below the signers' quota, so that a flood from devices is refused here instead of
 * making signers appear faulty. CRLs are exempt, so that one fleet's flood cannot let everyone's CRLs expire.
 */
const OWN_QUOTA = { perSecond: 0.8 * SIGNING_QUOTA.perSecond, burst: SIGNING_QUOTA.burst / 2 } as const;
/** Attempts, and the pause between them, while signers answer that they do not know the message yet. */
const BEHIND = { attempts: 4, milliseconds: 250 } as const;

interface PendingSignature {
  readonly kind: IssuerKind;
  readonly request: Uint8Array;
  /** The bytes to sign, as this member has built them from `request`. */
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
  /** The record under which the last signature succeeded, by issuer number. */
  readonly #working = new Map<number, SignedIssuerRecord>();

  constructor(options: SignaturesOptions) {
    this.#options = options;
    this.#quota = new TokenBuckets({ ...OWN_QUOTA, now: () => options.clock.now() });
  }

  usable(): CertifiedIssuer[] {
    const { lifecycle, policy } = this.#options;
    return policy.validIssuers().filter(({ number }) => lifecycle.held(number).length > 0);
  }

  /**
   * Collects the P-256 issuer's signature on the message that `request` describes. `wanted` selects an issuer number.
   */
  async sign(kind: IssuerKind, request: Uint8Array, signal: AbortSignal, wanted?: number): Promise<IssuerSignature> {
    const { lifecycle, terms, seats, policy, signingStatus, nowSeconds, metrics } = this.#options;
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
    if (lifecycle.held(issuer.number).length === 0) throw keyPending(`share of P-256 issuer ${issuer.number} yet`);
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
   * Returns the sharings of a key with which to try signing: first the one that last worked, then the newest one that
   * each member has led. A dishonest leader may have omitted honest members, and must not be able to crowd out the
   * sharing with which another member has corrected that.
   */
  #candidates(number: number): SignedIssuerRecord[] {
    const { lifecycle, files } = this.#options;
    const held = lifecycle.held(number);
    const newest = new Map(held.toReversed().map((record) => [files.shareOf(record)?.proposer, record]));
    const isFirst = (record: SignedIssuerRecord): boolean => record === this.#working.get(number);
    const others = held.filter((record) => !isFirst(record) && newest.get(files.shareOf(record)?.proposer) === record);
    return [...held.filter(isFirst), ...others];
  }

  async #collect(
    office: IssuerTerm,
    number: number,
    order: PendingSignature,
    signal: AbortSignal,
  ): Promise<Uint8Array> {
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
    { message, ...order }: PendingSignature,
    signal: AbortSignal,
  ): Promise<Uint8Array> {
    const { seats, clock } = this.#options;
    const wanted = { key: sharedKeyOf(office, record), subject: encodeSigningSubject({ ...order, record }), message };
    for (let waited = 0; ; waited++) {
      signal.throwIfAborted();
      if (order.kind !== ISSUER_KIND.crl) expectToken(this.#quota.take(""), "for signatures of the P-256 issuer");
      try {
        const { sharing, batched } = seats.reach(office);
        // A signer may need seconds to build a CRL, which would delay all certificates in the same batch.
        const roundTransport = order.kind === ISSUER_KIND.crl ? undefined : batched;
        return (await sign(sharing, { ...wanted, roundTransport }, signal)).signature;
      } catch (error) {
        if (!hasFault(error, "statement-unknown") || waited === BEHIND.attempts) throw error;
        await clock.sleep(BEHIND.milliseconds, signal);
      }
    }
  }
}
