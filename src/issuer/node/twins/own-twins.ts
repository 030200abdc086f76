/**
 * Twins of this validator's own certificate, which it presents on the P-256 port of EST and ACME. wolfSSL 5.5 and Java 17
 * refuse a chain with an IP address, and clients that connect to an address need it. So a certificate with an address has
 * two twins: clients that name the server in their hello (SNI) get the one without.
 */
import { equalBytes } from "../../../base/crypto/bytes.js";
import { Refusal } from "../../../base/encoding/refusal.js";
import { MAXIMUM_X509_LENGTH } from "../../../base/encoding/x509/x509.js";
import type { ServerCredentials } from "../../../base/net/server.js";
import { PUBLIC_FILE, readIfPresent, writeAtomically } from "../../../base/runtime/atomic-file.js";
import type { DataFolder } from "../../../base/runtime/data-folder.js";
import type { Logger } from "../../../base/runtime/log.js";
import { leafIssuer } from "../../core/chain.js";
import { verifyTwin } from "../../core/twin.js";
import { decodeOriginal } from "../../../ca/core/x509/twin-original.js";
import type { IssuingOptions } from "../../../ca/node/issuing/issuing.js";
import type { MemberCertificates } from "../../../ca/node/issuing/member-certificates.js";
import type { ChainStore } from "../chain-store.js";
import type { IssuerSigning } from "../signing.js";
import type { LeafTwins, Twin } from "./leaf-twins.js";

/**
 * Seconds until a failed attempt is repeated. A shorter pause would exceed the rate limit on twins of one certificate.
 */
const RETRY_SECONDS = 10;

export interface OwnTwinsOptions extends Pick<IssuingOptions, "signingStatus" | "checks" | "nowSeconds"> {
  readonly own: Pick<MemberCertificates, "credentials">;
  readonly chain: Pick<ChainStore, "current">;
  readonly signing: Pick<IssuerSigning, "usable">;
  readonly leaves: Pick<LeafTwins, "twinOf" | "chainOf">;
  readonly folder: Pick<DataFolder, "file">;
  readonly log: Logger;
  readonly onShown: (credentials: ServerCredentials) => void;
}

export class OwnTwins {
  readonly #options: OwnTwinsOptions;
  /** The inputs of the credentials last passed to `onShown`, and their issuer. */
  #shown: { readonly credentials: object; readonly chain: object; readonly issuer: number } | undefined;
  /** The end of the overlap under which the credentials were shown. */
  #shownUntil = Infinity;
  #next = 0;
  #working: Promise<void> | undefined;

  constructor(options: OwnTwinsOptions) {
    this.#options = options;
  }

  /** Presents the stored twins, or has new ones signed, if the certificate or the issuer has changed. Never rejects. */
  advance(): Promise<void> {
    const { own, signingStatus, nowSeconds, log } = this.#options;
    const [chain, { credentials }, now] = [this.#options.chain.current(), own, nowSeconds()];
    const issuer = chain && leafIssuer(chain, signingStatus.committee?.generation ?? 0, now)?.number;
    const shown = this.#shown;
    const isShown =
      shown?.credentials === credentials && shown.chain === chain && shown.issuer === issuer && now <= this.#shownUntil;
    // A chain with a single certificate is self-issued, or was loaded but not yet checked against the registry.
    if (issuer === undefined || isShown || credentials.chain.length < 2 || now < this.#next) return Promise.resolve();
    return (this.#working ??= this.#show(issuer)
      .catch((error: unknown) => {
        this.#next = nowSeconds() + RETRY_SECONDS;
        log.warn({ issuer, error }, "this validator has no twin of its certificate yet");
      })
      .finally(() => (this.#working = undefined)));
  }

  async #show(wanted: number): Promise<void> {
    const { own, leaves, onShown, nowSeconds } = this.#options;
    const [chain, { credentials }] = [this.#options.chain.current(), own];
    const [original] = credentials.chain as [Uint8Array, ...Uint8Array[]];
    const named = await this.#twin(original, wanted, false);
    const hasAddress = decodeOriginal(original).leaf.names.ip.length > 0;
    const addressed = hasAddress ? await this.#twin(original, wanted, true) : named;
    if (chain === undefined || named === undefined || addressed === undefined) return;
    const { issuer } = named;
    const now = nowSeconds();
    const isShown = this.#shown?.credentials === credentials && this.#shown.chain === chain && now <= this.#shownUntil;
    if (issuer.number !== wanted && isShown) return;
    this.#shownUntil = chain.overlap !== undefined && now <= chain.overlap.until ? chain.overlap.until : Infinity;
    this.#shown = { credentials, chain, issuer: issuer.number };
    onShown({
      key: credentials.key,
      chain: leaves.chainOf(addressed, now),
      namedChain: leaves.chainOf(named, now),
      // Name no acceptable CAs to clients, since a device may present its twin, its original, or a factory certificate.
      clientAuthorities: [],
    });
  }

  /**
   * Returns the stored twin or obtains a new twin. The stored twin is preferred, since NSS rejects a second certificate
   * with the same issuer and serial. While this validator cannot sign, for example without a seat, it keeps using the
   * previous issuer's twin.
   */
  async #twin(original: Uint8Array, wanted: number, addresses: boolean): Promise<Twin | undefined> {
    const { folder, signing, leaves } = this.#options;
    const path = folder.file(addresses ? "validator-twin-address.der" : "validator-twin.der");
    const stored = this.#verified(await readIfPresent(path, MAXIMUM_X509_LENGTH), original);
    if (stored?.issuer.number === wanted || !signing.usable().some(({ number }) => number === wanted)) return stored;
    const signed = await leaves.twinOf(original, addresses);
    await writeAtomically(path, signed.twin, PUBLIC_FILE);
    return signed;
  }

  #verified(twin: Uint8Array | undefined, original: Uint8Array): Twin | undefined {
    const { chain, checks, nowSeconds } = this.#options;
    if (twin === undefined) return undefined;
    try {
      const verified = verifyTwin(twin, chain.current()?.issuers ?? [], nowSeconds(), checks.device);
      return equalBytes(verified.original, original) ? { twin, issuer: verified.issuer } : undefined;
    } catch (error) {
      if (error instanceof Refusal) return undefined;
      throw error;
    }
  }
}
