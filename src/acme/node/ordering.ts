/** Coordinates the committee's challenge validation and certificate signing for this validator's ACME clients. */
import { subjectPublicKeyInfo } from "../../base/encoding/public-key-info.js";
import { HttpError } from "../../base/net/error-body.js";
import { overloaded, typed } from "../../base/net/server-errors.js";
import { encodeAcmeChallenge, encodeAcmeOrder } from "../core/acme.js";
import { CA_PATH } from "../../ca/core/paths.js";
import { type FleetPolicy, checkPolicy, expectDevice, currentPeriod } from "../../ca/core/issuance-rules.js";
import { FROST_KIND } from "../../committee/core/member-messages.js";
import type { Clock } from "../../base/runtime/clock.js";
import { FairQueue, WorkQueue } from "../../base/runtime/work-queue.js";
import { SwarmkeepError } from "../../base/statements/errors.js";
import type { InOfficeParts } from "../../committee/node/published.js";
import { collectCertificate, withQuotaRetry } from "../../ca/node/issuing/collecting.js";
import { type IssuingOptions, issuanceLedger } from "../../ca/node/issuing/issuing.js";
import { namesInRequest } from "./identifiers.js";
import { type Authorization, type Order, expectReady } from "./orders.js";
import { tooFew } from "./problems.js";
import type { Proofs } from "./proofs.js";
import type { Subscriber } from "./subscriber.js";
import { startOf } from "./validity.js";
import type { CertificateSlot } from "../../ca/node/issuing/certificate-slot.js";
import { CLOCK_SKEW_SECONDS } from "../../base/statements/cose.js";

/**
 * Attempts at a challenge, since a client's records and servers may take a moment, and the milliseconds between them.
 */
const ATTEMPTS = { number: 4, pause: 2_000 } as const;
/** Extra attempts allowed while the missing confirmations are only from busy or unreachable members. */
const BUSY_ATTEMPTS = 30;
/** Milliseconds for which the remaining members are awaited once a name is proven: any of them may be asked to sign. */
const STRAGGLER_MILLISECONDS = 1_000;
/**
 * The timeout of one signing attempt, and the time within which retries may start. Retries must finish before the
 * members discard the used challenge proofs.
 */
const SIGNING = { milliseconds: 12_000, repeatedFor: 20_000 } as const;
/** Maximum numbers of concurrent challenges and signatures. */
const AT_ONCE = { challenges: 8, signatures: 3 } as const;
/** Retry-After for a client that finds a queue full. */
const RETRY_SECONDS = 60;

export interface OrderingOptions extends Pick<IssuingOptions, "signingStatus" | "issued" | "queue" | "nowSeconds"> {
  readonly proofs: Proofs;
  readonly office: () => InOfficeParts;
  readonly clock: Clock;
  /** Collects the committee's signature. */
  readonly collect?: typeof collectCertificate;
}

interface NextSlot extends CertificateSlot {
  /** End of the period. */
  readonly ends: number;
}

export class Ordering {
  readonly #options: OrderingOptions;
  readonly #challenges = new WorkQueue(AT_ONCE.challenges, () => overloaded(RETRY_SECONDS));
  /** Orders wait here without holding a connection, so that only a few occupy the shared issuance queue. */
  readonly #signatures = new FairQueue(AT_ONCE.signatures, () => overloaded(RETRY_SECONDS));

  constructor(options: OrderingOptions) {
    this.#options = options;
  }

  /**
   * Checks that a device may have one more certificate now, before its client answers challenges.
   * @throws SwarmkeepError of `expectDevice` and `checkPolicy`; HttpError `quota-exceeded` (429)
   */
  expectPermitted({ index, scope }: Subscriber): void {
    const { signingStatus } = this.#options;
    const { projection, finalised } = signingStatus.inOffice();
    const ledger = issuanceLedger(projection, finalised);
    const device = expectDevice(ledger, index);
    const terms = this.#nextSlot(index);
    const expires = terms.notBefore + device.policy.maximumLifetime;
    try {
      const request = { ...terms, index, scope, expires, isX509: true };
      checkPolicy({ request, device, ledger, now: terms.notBefore });
    } catch (error) {
      throw withQuotaRetry(error, terms.ends - terms.notBefore);
    }
  }

  /** Records the error with which a request of an account ends, for the registrar of its device. */
  noteRefusal({ index }: Pick<Subscriber, "index">, error: unknown): void {
    const { issued, nowSeconds } = this.#options;
    issued.refusals.note(error, "acme", nowSeconds(), () => ({ index, isProven: true }));
  }

  /** Checks the names of an order, before its client answers challenges. @throws Refusal `name-not-allowed` */
  expectNames(subscriber: Subscriber, names: readonly string[]): void {
    this.#options.proofs.namesEnd(subscriber, names);
  }

  /** Returns the latest allowed expiry of a certificate issued now. @throws as `expectNames` and `expectDevice` */
  latestEnd(subscriber: Subscriber, names: readonly string[]): number {
    const { proofs, nowSeconds } = this.#options;
    return Math.min(nowSeconds() + this.#policyOf(subscriber).maximumLifetime, proofs.namesEnd(subscriber, names));
  }

  #policyOf({ index }: Subscriber): FleetPolicy {
    const { projection, finalised } = this.#options.signingStatus.inOffice();
    return expectDevice(issuanceLedger(projection, finalised), index).policy;
  }

  /** Returns the next serial of a device and the current time. */
  #nextSlot(index: number): NextSlot {
    const { signingStatus, issued, nowSeconds } = this.#options;
    const { projection, finalised } = signingStatus.inOffice();
    const { period, ends } = currentPeriod(issuanceLedger(projection, finalised), index);
    return { period, k: issued.nextSerial(index, period), notBefore: nowSeconds(), ends };
  }

  /**
   * Asks all members to validate the chosen challenge, each from its own network. The name is proven once t members
   * succeed, including this member, which signs too. Resolves when the authorization has its final status.
   */
  async authorize({ account }: Order, authorization: Authorization, signal: AbortSignal): Promise<void> {
    const { name, token, chosen } = authorization;
    if (chosen === undefined) return;
    const encoded = encodeAcmeChallenge({ account, name, token, type: chosen });
    const proven = new Set<number>();
    let missing: unknown;
    try {
      for (let [failed, busy] = [0, 0]; ; await this.#options.clock.sleep(ATTEMPTS.pause, signal)) {
        const round = await this.#challenges.run(() => this.#askMembers(encoded, proven, signal));
        if (round === undefined) {
          authorization.validated = this.#options.nowSeconds();
          authorization.status = "valid";
          return;
        }
        missing = round.missing;
        if (round.isBusy && busy < BUSY_ATTEMPTS) busy++;
        else if (++failed === ATTEMPTS.number) break;
      }
    } catch (error) {
      missing = error;
    }
    authorization.error = missing instanceof SwarmkeepError ? missing : tooFew(missing);
    authorization.status = "invalid";
  }

  /**
   * Asks the members that are not in `proven`, and adds those that succeed.
   * @returns undefined if the name is proven; otherwise an error, and whether members that gave no verdict could prove
   *   it
   */
  async #askMembers(
    challenge: Uint8Array,
    proven: Set<number>,
    signal: AbortSignal,
  ): Promise<{ readonly missing: unknown; readonly isBusy: boolean } | undefined> {
    signal.throwIfAborted();
    const { signing, peers } = this.#options.office();
    const [own, { t }] = [signing.signer.seat, signing.committee.quorum];
    const isProven = (): boolean => proven.has(own) && proven.size >= t;
    const [verdicts, absences]: [unknown[], unknown[]] = [[], []];
    await new Promise<unknown>((resolve) => {
      const ask = async (seat: number): Promise<void> => {
        try {
          if (seat === own) await this.#options.proofs.prove(challenge);
          else await peers.post(seat, CA_PATH.acmeChallenge, challenge, signal);
          proven.add(seat);
          if (isProven()) setTimeout(resolve, STRAGGLER_MILLISECONDS).unref();
        } catch (error) {
          if (seat === own) verdicts.unshift(error);
          else (isTransient(error) ? absences : verdicts).push(error);
        }
      };
      void Promise.all([own, ...peers.seats].filter((seat) => !proven.has(seat)).map(ask)).then(resolve);
    });
    return isProven()
      ? undefined
      : { missing: verdicts[0] ?? absences[0], isBusy: proven.has(own) && proven.size + absences.length >= t };
  }

  /**
   * Has the committee sign the certificate of a ready order. If that has to wait or takes long, it returns while the
   * order is being processed, and the client finds the certificate or the error in it later (RFC 8555, section 7.4).
   * @param request the client's signed request, as sent
   * @param signal aborted when the validator stops
   * @param onIssued gets the certificate, DER
   * @param issuerEnd the certificate expires then at the latest
   * @throws HttpError `order-not-ready`, `bad-csr`, `too-few-validators`, `quota-exceeded`; refusals of the members
   */
  async finalize(
    order: Order,
    subscriber: Subscriber,
    request: Uint8Array,
    signal: AbortSignal,
    onIssued: (certificate: Uint8Array) => void,
    issuerEnd?: number,
  ): Promise<void> {
    expectReady(order);
    const csr = this.#options.proofs.requestOf(request, subscriber);
    const names = namesInRequest(csr);
    if (names.join() !== order.names.join()) throw otherNames(order.names);
    // Some clients renew at every start. Once half the quota is used, return their existing certificate.
    const existing = order.existing?.(subjectPublicKeyInfo(csr.key));
    if (existing !== undefined && 2 * this.#nextSlot(subscriber.index).k >= this.#policyOf(subscriber).quota) {
      order.certificate = existing;
      return;
    }
    const [{ queue }, { index }] = [this.#options, subscriber];
    let isAwaited = !this.#signatures.isBusy;
    order.isWorking = true;
    const work = this.#signatures
      .run(queue.laneOf(index), async () => {
        const sign = (): Promise<Uint8Array> => this.#sign(order, subscriber, request, issuerEnd, signal);
        order.certificate = await queue.run({ index, signal, stays: true }, sign);
        onIssued(order.certificate);
      })
      .catch((error: unknown) => {
        if (isAwaited) throw error;
        order.error = typed(error);
        this.noteRefusal(subscriber, error);
      })
      .finally(() => (order.isWorking = false));
    if (!isAwaited) return;
    const ended = new AbortController();
    const late = this.#options.clock.sleep(SIGNING.milliseconds, ended.signal);
    await Promise.race([work, late]).finally(() => ended.abort());
    isAwaited = false;
  }

  /** Repeats the same request while members are busy, which uses no further serial. */
  async #sign(
    { account, notBefore: start, notAfter }: Order,
    subscriber: Subscriber,
    request: Uint8Array,
    issuerEnd: number | undefined,
    stop: AbortSignal,
  ): Promise<Uint8Array> {
    const { office, clock, collect = collectCertificate } = this.#options;
    const { period, k, notBefore, ends } = this.#nextSlot(subscriber.index);
    const latest = (): number => notBefore + CLOCK_SKEW_SECONDS + this.#policyOf(subscriber).maximumLifetime;
    const isShort = issuerEnd !== undefined && issuerEnd < latest();
    const expires = notAfter === undefined ? (isShort ? issuerEnd : undefined) : notAfter + 1;
    const slot = { period, k, notBefore: startOf(start) ?? notBefore };
    const encode = (chosen: CertificateSlot): Uint8Array => encodeAcmeOrder({ ...chosen, account, request, expires });
    const begun = clock.now();
    for (;;) {
      stop.throwIfAborted();
      const signal = AbortSignal.timeout(SIGNING.milliseconds);
      try {
        return await collect(office().signing, { kind: FROST_KIND.acme, slot, encode }, signal);
      } catch (raised) {
        const error = raised === signal.reason ? tooFew(raised) : raised;
        if (!isTransient(error) || clock.now() - begun > SIGNING.repeatedFor)
          throw withQuotaRetry(error, ends - notBefore);
      }
      await clock.sleep(ATTEMPTS.pause, stop);
    }
  }
}

/** Whether members were busy or unreachable, and have refused nothing. */
function isTransient(error: unknown): boolean {
  return error instanceof SwarmkeepError && error.kind === "network";
}

function otherNames(names: readonly string[]): HttpError {
  return new HttpError(
    `the certificate request does not have exactly the names of the order: ${names.join(", ").slice(0, 500)}`,
    {
      status: 400,
      kind: "usage",
      code: "bad-csr",
      advice: "Request the names of the order, in subjectAltName or as the common name, and no others.",
    },
  );
}
