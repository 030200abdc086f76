/** Collects twins of certificates for the clients of this validator, and keeps them for repeated requests. */
import { bytesToHex } from "@noble/hashes/utils.js";

import { BoundedMap } from "../../../base/collections/bounded-map.js";
import { HttpError } from "../../../base/net/error-body.js";
import { expectToken, overloaded } from "../../../base/net/server-errors.js";
import { TokenBuckets } from "../../../base/net/token-buckets.js";
import { FairQueue } from "../../../base/runtime/work-queue.js";
import { type CertifiedIssuer, type IssuerChain, leafIssuer } from "../../core/chain.js";
import { encodeLeafTwinRequest } from "../../core/twin-api.js";
import { outlasts, signedByIssuer } from "../../core/twin.js";
import { ISSUER_KIND, type IssuerSigning } from "../signing.js";
import { Originals, type OriginalsOptions } from "./leaf-topic.js";
import { authoritiesAt, issuerToSend } from "../../../ca/core/roots/overlap.js";
import { decodeX509Certificate } from "../../../base/encoding/x509/x509.js";
import { authorityEnd } from "../../../ca/node/issuing/authority.js";

/** Rate limit of signatures for one serial. Cached twins are exempt, so that a third party cannot exhaust the limit. */
const SIGNATURES = { perSecond: 0.1, burst: 4, maximumKeys: 100_000 } as const;
/** Number of stored twins, of about 1 KB each. */
const STORED = 16_384;
const AT_ONCE = 8;
const SIGNING_MILLISECONDS = 12_000;
const RETRY_SECONDS = 30;

export interface LeafTwinsOptions extends OriginalsOptions {
  readonly signing: Pick<IssuerSigning, "register" | "sign" | "usable">;
  /** Aborted when the validator stops. */
  readonly signal: AbortSignal;
}

export interface Twin {
  /** The certificate signed by the P-256 issuer, DER. */
  readonly twin: Uint8Array;
  readonly issuer: CertifiedIssuer;
}

export class LeafTwins {
  readonly #options: LeafTwinsOptions;
  readonly #originals: Originals;
  /** Cached twins, including signatures in progress, so that concurrent requests share a signature. */
  readonly #stored = new BoundedMap<string, Promise<Twin>>(STORED);
  readonly #signatures: TokenBuckets;
  /** Fleets take turns in this queue. Members' certificates are treated as one further fleet. */
  readonly #queue = new FairQueue(AT_ONCE, () => overloaded(RETRY_SECONDS));

  constructor(options: LeafTwinsOptions) {
    this.#options = options;
    this.#originals = new Originals(options);
    this.#signatures = new TokenBuckets({ ...SIGNATURES, now: () => 1000 * options.nowSeconds() });
    options.signing.register(ISSUER_KIND.leaf, this.#originals.topic);
  }

  /** Returns the chain, and its issuer that signs leaves now. @throws HttpError `no-issuer` (503) */
  expectIssuer(): { readonly chain: IssuerChain; readonly issuer: CertifiedIssuer } {
    const { signingStatus, nowSeconds } = this.#options;
    const chain = this.#options.chain.current();
    const issuer = chain && leafIssuer(chain, signingStatus.committee?.generation ?? 0, nowSeconds());
    if (chain !== undefined && issuer !== undefined) return { chain, issuer };
    throw new HttpError(`this validator knows no ${chain === undefined ? "" : "valid "}P-256 issuer`, {
      status: 503,
      kind: "network",
      code: "no-issuer",
      advice: "Use the Ed25519 issuer, or ask the founder to add or renew this one: `swarmkeep mesh issuer`.",
      retryAfter: RETRY_SECONDS,
    });
  }

  /** Returns the latest expiry for a new certificate that is to get a twin. @throws as `expectIssuer` and `authorityEnd` */
  expires(): number {
    return Math.min(this.expectIssuer().issuer.certificate.notAfter + 1, authorityEnd(this.#options.signingStatus));
  }

  /** Returns the first second after the validity of each unexpired issuer. */
  issuerEnds(): number[] {
    const ends = (this.#options.chain.current()?.issuers ?? []).map(({ certificate }) => certificate.notAfter + 1);
    return ends.filter((end) => end > this.#options.nowSeconds());
  }

  /** Returns the CA certificates for twins, DER: the current issuer, any other, and then the roots. */
  authorities(): Uint8Array[] {
    const { chain, issuer } = this.expectIssuer();
    const others = chain.issuers.filter(({ number }) => number !== issuer.number);
    const certificates = [issuer, ...others].map(({ certificate }) => certificate);
    return authoritiesAt(certificates, chain, this.#options.nowSeconds());
  }

  /** Returns a twin and its `issuerToSend`. The issuer may have been certified again since it signed. */
  chainOf({ twin, issuer }: Twin, usedUntil = decodeX509Certificate(twin, "twin").notAfter): [Uint8Array, Uint8Array] {
    const chain = this.#options.chain.current();
    const { certificate } = chain?.issuers.find(({ number }) => number === issuer.number) ?? issuer;
    return [twin, issuerToSend(certificate.encoded, chain?.overlap, usedUntil)];
  }

  /**
   * Checks that a twin could be signed now, before a client uses up a code or its quota for the original.
   * @throws HttpError `no-issuer` or `issuer-not-ready` (503), and the errors of `inOffice`
   */
  expectReady(): void {
    const { signingStatus, signing } = this.#options;
    signingStatus.inOffice();
    const { number } = this.expectIssuer().issuer;
    if (signing.usable().some((issuer) => issuer.number === number)) return;
    throw new HttpError(`this validator has no share of P-256 issuer ${number} yet`, {
      status: 503,
      kind: "network",
      code: "issuer-not-ready",
      advice: "Send the request again after the time in Retry-After, or ask another validator.",
      retryAfter: 5,
    });
  }

  /**
   * Returns a certificate's twin. The certificate is validated again on every request.
   * @param ofMember whether a member's twin keeps its IP addresses. That of a device always does
   * @param mayBeShort whether the client can read a twin that ends before its original
   * @throws the errors of `expectIssuer`, `Originals.judge` and `IssuerSigning.sign`; HttpError `too-many-requests`,
   * `overloaded`, `twin-late`
   */
  async twinOf(certificate: Uint8Array, ofMember = false, mayBeShort = true): Promise<Twin> {
    const { issuer } = this.expectIssuer();
    const { number } = issuer;
    const original = await this.#originals.judge(certificate);
    const { holder, x509, leaf } = original;
    const addresses = holder.kind === "device" ? leaf.names.ip.length > 0 : ofMember;
    const uriName = this.#originals.keepsUriName(original);
    const isShort = mayBeShort && outlasts(original, issuer);
    // The original's signature has been verified, so it can stand for the whole certificate in the cache key.
    const name = `${number} ${uriName} ${addresses} ${isShort} ${bytesToHex(x509.signature)}`;
    return this.#stored.remember(name, () => {
      const serial = bytesToHex(x509.serial);
      expectToken(this.#signatures.take(serial), `for a twin of serial ${serial}`);
      const { projection } = this.#options.signingStatus;
      const fleet = holder.kind === "member" ? "members" : String(projection.batchOf(BigInt(holder.index))?.fleetId);
      const twin = this.#queue.run(fleet, () =>
        this.#sign(encodeLeafTwinRequest({ certificate, uriName, addresses, isShort }), number),
      );
      twin.catch(() => this.#stored.delete(name));
      return twin;
    });
  }

  /**
   * Collects the signature. It continues if the client disconnects, so that a repeated request finds the cached twin.
   */
  async #sign(order: Uint8Array, number: number): Promise<Twin> {
    const late = AbortSignal.timeout(SIGNING_MILLISECONDS);
    try {
      const signal = AbortSignal.any([late, this.#options.signal]);
      const { message, signature, issuer } = await this.#options.signing.sign(ISSUER_KIND.leaf, order, signal, number);
      return { twin: signedByIssuer(message, signature), issuer };
    } catch (cause) {
      // The signers may have refused because they know newer issuer settings for the fleet, so fetch those.
      void this.#options.replication.refresh();
      if (!late.aborted) throw cause;
      throw new HttpError(`the committee has not signed the twin within ${SIGNING_MILLISECONDS / 1000} s`, {
        status: 503,
        kind: "network",
        code: "twin-late",
        advice: "Send the request again, or ask another validator.",
        cause,
      });
    }
  }
}
