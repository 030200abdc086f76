/**
 * Issues this member's part of anonymous credentials to machines with a positive attestation record
 * (docs/protocol/anonymous-credentials.md, section 3). Nothing is stored: a machine may have any number of
 * credentials for a period.
 */
import { BoundedMap } from "../../../base/collections/bounded-map.js";
import { verifyByDevice } from "../../../base/encoding/cose-key.js";
import { leadOf, periodPayload, periodToSign, timesOf } from "../../core/anonymous/credential-period.js";
import { Refusal, malformed } from "../../../base/encoding/refusal.js";
import { claimOf } from "../../core/anonymous/credential.js";
import { CryptoError } from "../../../base/crypto/errors.js";
import { expectToken } from "../../../base/net/server-errors.js";
import { TokenBuckets } from "../../../base/net/token-buckets.js";
import {
  decodeCredentialRequest,
  encodeCredentialPart,
  encodePeriodOffer,
  requestToSign,
} from "../../core/anonymous/messages.js";
import { CLOCK_SKEW_SECONDS } from "../../../base/statements/cose.js";
import { deviceRevoked, refused } from "../../../base/statements/errors.js";
import { when } from "../../../base/statements/time.js";
import { type IssuingOptions, expectSameChannel, isRevoked } from "../../../ca/node/published.js";
import { type KeyKeeper, keyPending } from "./key-keeper.js";
import { positiveRecord } from "./positive-record.js";

export interface CredentialIssuerOptions extends Pick<
  IssuingOptions,
  "context" | "signingStatus" | "prover" | "checks" | "nowSeconds"
> {
  readonly keeper: Pick<KeyKeeper, "current">;
}

/** Rate limit per device: enough for the shortest period, with a burst for retries. */
const DEVICE_QUOTA = { perSecond: 1 / 30, burst: 10 } as const;
/** Rate limit for all devices together. Signing runs on the main thread, which must stay available for certificates. */
const TOTAL_QUOTA = { perSecond: 4, burst: 32 } as const;

export class CredentialIssuer {
  readonly #options: CredentialIssuerOptions;
  readonly #devices = new TokenBuckets(DEVICE_QUOTA);
  readonly #total = new TokenBuckets(TOTAL_QUOTA);
  /** Cache of the results of `offer` for recent periods. Anybody may request them, and each costs a signature. */
  readonly #offers = new BoundedMap<string, Uint8Array>(8);

  constructor(options: CredentialIssuerOptions) {
    this.#options = options;
  }

  /**
   * Returns the key for the period that includes `time`, with this member's partial signature.
   * @throws SwarmkeepError `credential-period`, and those of `KeyKeeper.current`
   */
  offer(time: number): Uint8Array {
    const { context, signingStatus, keeper } = this.#options;
    const { committee, signer } = signingStatus.inOffice();
    const { key, memberKeys, periodSeconds, round } = keeper.current();
    const period = Math.floor(time / periodSeconds);
    this.#expectOpen(period, periodSeconds);
    const name = `${round.number}/${period}`;
    const known = this.#offers.get(name);
    if (known !== undefined) return known;
    const payload = periodPayload({
      generation: committee.generation,
      keyNumber: round.number,
      period,
      periodSeconds,
      key,
    });
    const { partial } = signer.partial(periodToSign(context.separators.anchor, payload));
    const offer = encodePeriodOffer({ payload, memberKeys, partial });
    this.#offers.set(name, offer);
    return offer;
  }

  /**
   * Returns this member's part of a credential.
   * @param binding the `tls-exporter` of the connection
   * @throws SwarmkeepError `credential-period`, `record-too-short`, `not-attested`, `revoked`, and those of
   * `KeyKeeper.current`; Refusal; LedgerError if the device's state cannot be proven
   */
  async issue(body: Uint8Array, binding: Uint8Array): Promise<Uint8Array> {
    const { context, signingStatus, keeper, prover, checks } = this.#options;
    const { projection, finalised } = signingStatus.inOffice();
    const request = decodeCredentialRequest(body);
    const { keyNumber, period } = request;
    expectSameChannel(request.channelBinding, binding);
    const { periodSeconds } = keeper.current();
    this.#expectOpen(period, periodSeconds);

    const { index, key, policy, expires } = positiveRecord(this.#options, request.record);
    if (!verifyByDevice(key, requestToSign(request, context.separators.anchor), request.signature, checks.device)) {
      throw new Refusal("bad-signature", "the request is not signed by the key in the attestation record");
    }
    const end = timesOf({ period, periodSeconds }).expires;
    if (expires < end) {
      throw refused(
        "record-too-short",
        `the attestation record expires at ${when(expires)}, before the period ends at ${when(end)}`,
        "Run `swarmkeep attest` again. The policy's maximumAge should be at least three periods.",
        { expires, end, periodSeconds },
      );
    }
    expectToken(this.#devices.wait(String(index)), `for credentials of device ${index}`);
    expectToken(this.#total.wait(""), "for credentials");
    this.#devices.take(String(index));
    await prover.prove(index, finalised);
    // Check revocation again: the storage proof may be a few blocks old.
    if (isRevoked(projection, index, signingStatus.expectLedger().number)) throw deviceRevoked(index);
    const { round, shares } = keeper.current();
    if (round.number !== keyNumber) throw keyPending();
    expectToken(this.#total.take(""), "for credentials");
    try {
      return encodeCredentialPart(shares.sign(claimOf(policy, period), request.blinded));
    } catch (error) {
      throw error instanceof CryptoError ? malformed("request.blinded", error.message, error) : error;
    }
  }

  /**
   * Checks that credentials can be issued for `period`. The next period opens in the last quarter of the current
   * period.
   */
  #expectOpen(period: number, periodSeconds: number): void {
    const now = this.#options.nowSeconds();
    const { notBefore, expires } = timesOf({ period, periodSeconds });
    if (now >= notBefore - leadOf(periodSeconds) && now < expires + CLOCK_SKEW_SECONDS) return;
    throw refused(
      "credential-period",
      `this member does not issue credentials for period ${period} at ${when(now)}`,
      "Check this device's clock. Credentials for the next period are issued in the last quarter of the current one.",
      { period, periodSeconds, now },
    );
  }
}
