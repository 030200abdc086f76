/**
 * Keeps the CRL twins up to date (docs/protocol/issuer.md, section 5), for both issuers while two overlap. Members
 * stagger their attempts: one collects the signature and sends it to the others, and the next member steps in if that
 * fails.
 */
import { expectToken } from "../../../base/net/server-errors.js";
import { TokenBuckets } from "../../../base/net/token-buckets.js";
import { type Clock, pause, steadySeconds } from "../../../base/runtime/clock.js";
import type { Logger } from "../../../base/runtime/log.js";
import { refused } from "../../../base/statements/errors.js";
import { FROST_KIND, type FrostResult } from "../../../committee/core/member-messages.js";
import { staggerPosition } from "../../../committee/core/stagger.js";
import { type Peers, seatOf } from "../../../committee/node/published.js";
import type { CertifiedIssuer } from "../../core/chain.js";
import { crlTwinToSign } from "../../core/crl-twin.js";
import {
  type ListTwinRequest,
  type ListResult,
  TWIN_PATH,
  decodeListTwinRequest,
  decodeListResult,
  encodeListTwinRequest,
  encodeListResult,
} from "../../core/twin-api.js";
import { signedByIssuer } from "../../core/twin.js";
import { signedBySwarm } from "../../../ca/core/x509/x509-authority.js";
import { readCrlFrame, verifyCrl } from "../../../ca/core/x509/x509-crl.js";
import { neededAuthority } from "../../../ca/node/issuing/authority.js";
import type { IssuingOptions } from "../../../ca/node/issuing/issuing.js";
import { CRL_DOWNLOAD, type X509Files } from "../../../ca/node/revocation/x509-files.js";
import type { ChainStore } from "../chain-store.js";
import { ISSUER_KIND, type IssuerSigning } from "../signing.js";
import type { ListFiles } from "./list-files.js";
import { CA_PATH } from "../../../ca/core/paths.js";
import { Refusal } from "../../../base/encoding/refusal.js";

/** Milliseconds between the attempts of two members, and after a failure. */
const STAGGER_MILLISECONDS = 3_000;
/** Seconds without a new twin, while one is due, after which the operator is warned. */
const OVERDUE_SECONDS = 30;
/**
 * Rate limit of one member's requests and results, each of which makes this member hash a CRL. A revocation head needs
 * up to four twins.
 */
const LISTS = { perSecond: 4, burst: 64 } as const;

export interface ListTwinsOptions extends Pick<IssuingOptions, "signingStatus" | "checks" | "nowSeconds"> {
  readonly signing: Pick<IssuerSigning, "register" | "sign" | "usable">;
  readonly chain: Pick<ChainStore, "current">;
  readonly originals: Pick<X509Files, "get">;
  /** Builds a list from the ledger, and stores it if the signature is that of the Ed25519 group key. */
  readonly takeOriginal: (result: FrostResult) => Promise<void>;
  readonly twins: ListFiles;
  /** The other members. */
  readonly peers: () => Pick<Peers, "seats" | "post" | "get">;
  readonly clock: Clock;
  readonly log: Logger;
  /** Aborted when the validator stops. */
  readonly signal: AbortSignal;
}

const originalName = (isDelta: boolean) => (isDelta ? "deltaCrl" : "crl");

export class ListTwins {
  readonly #options: ListTwinsOptions;
  readonly #limit: TokenBuckets;
  /** Lists for which this member awaits the end of its delay or a signature. */
  readonly #pending = new Set<string>();
  /** For each issuer whose complete CRL lacks its twin: the last twin's number, and when the wait for the next began. */
  #waiting = new Map<number, { readonly last: number; readonly since: number }>();
  /**
   * The last CRL download from each member, for complete and delta CRLs. It limits a member to causing one download for
   * each revocation head; a failed download can be repeated after `STAGGER_MILLISECONDS`.
   */
  readonly #downloads = new Map<string, { readonly number: number; readonly list: Promise<Uint8Array> }>();

  constructor(options: ListTwinsOptions) {
    this.#options = options;
    this.#limit = new TokenBuckets({ ...LISTS, now: () => options.clock.now() });
    options.signing.register(ISSUER_KIND.crl, (request, issuer, owner) => {
      expectToken(this.#limit.take(`seat ${owner}`), `of seat ${owner} for twins of lists`);
      return this.#toSign(decodeListTwinRequest(request), issuer, owner);
    });
  }

  /**
   * Schedules a signature for each CRL that lacks a twin. It is called for each new CRL, and for each block so that
   * failures are retried.
   */
  advance(): void {
    const { signing, originals, twins, nowSeconds, clock, log, signal } = this.#options;
    this.#noteWaiting();
    for (const { number: issuer } of signing.usable()) {
      for (const isDelta of [false, true]) {
        const { number = 0, until = 0 } = originals.get(originalName(isDelta)) ?? {};
        const name = `${issuer} ${isDelta} ${number}`;
        if (number <= twins.numberOf({ issuer, isDelta }) || until <= nowSeconds() || this.#pending.has(name)) continue;
        this.#pending.add(name);
        this.#signStaggered(issuer, isDelta, number)
          .catch(async (error: unknown) => {
            if (signal.aborted) return;
            log.info({ issuer, head: number, isDelta, error }, "the twin of a revocation list was not signed");
            await clock.sleep(STAGGER_MILLISECONDS, signal).catch(() => undefined);
          })
          .finally(() => this.#pending.delete(name));
      }
    }
  }

  /** Returns a sentence if an issuer's CRL is overdue. */
  warning(): string | null {
    this.#noteWaiting();
    for (const [issuer, { since }] of this.#waiting) {
      const waited = Math.floor(steadySeconds(this.#options.clock) - since);
      if (waited >= OVERDUE_SECONDS) return `the CRL of P-256 issuer ${issuer} is ${waited} s overdue`;
    }
    return null;
  }

  #noteWaiting(): void {
    const { signing, originals, twins, clock } = this.#options;
    const before = this.#waiting;
    this.#waiting = new Map();
    for (const { number: issuer } of signing.usable()) {
      const last = twins.numberOf({ issuer, isDelta: false });
      if (last >= (originals.get("crl")?.number ?? 0)) continue;
      const known = before.get(issuer);
      this.#waiting.set(issuer, known?.last === last ? known : { last, since: steadySeconds(clock) });
    }
  }

  /**
   * Stores the signature that another member has collected, over the bytes that this member builds.
   * @throws Refusal; SwarmkeepError `statement-unknown`, `bad-twin-signature`, `too-many-requests`, and those of `inOffice`
   */
  async take(body: Uint8Array, account: string): Promise<void> {
    const { signingStatus, chain, twins, checks } = this.#options;
    const result = decodeListResult(body);
    if (result.number <= twins.numberOf(result)) return;
    expectToken(this.#limit.take(account), `of ${account} for twins of lists`);
    const issuer = chain.current()?.issuers.find(({ number }) => number === result.issuer);
    if (issuer === undefined) throw unknown(`P-256 issuer ${result.issuer} is not in this member's chain`);
    const tbs = await this.#toSign(result, issuer, seatOf(signingStatus.inOffice().committee.accounts, account));
    if (!checks.device.verifyP256(issuer.certificate.key.bytes, tbs, result.signature)) {
      throw refused(
        "bad-twin-signature",
        `the signature of the twin of list ${result.number} is not that of P-256 issuer ${issuer.number}`,
        "Create it again with other members.",
      );
    }
    await twins.put(result, signedByIssuer(tbs, result.signature));
  }

  async #signStaggered(issuer: number, isDelta: boolean, number: number): Promise<void> {
    const { signingStatus, signing, originals, twins, clock, signal } = this.#options;
    const { committee, signer } = signingStatus.inOffice();
    const position = staggerPosition(signer.seat, number, committee.quorum.n);
    if (position > 0) await clock.sleep(position * STAGGER_MILLISECONDS, signal);
    const file = originals.get(originalName(isDelta));
    if (file?.number !== number || number <= twins.numberOf({ issuer, isDelta })) return;
    // A signed list ends with its Ed25519 signature.
    const order = { isDelta, number, original: file.content.subarray(-64) };
    const { message, signature } = await signing.sign(ISSUER_KIND.crl, encodeListTwinRequest(order), signal, issuer);
    const result: ListResult = { ...order, issuer, signature };
    await twins.put(result, signedByIssuer(message, signature));
    const [peers, body] = [this.#options.peers(), encodeListResult(result)];
    await Promise.allSettled(peers.seats.map((seat) => peers.post(seat, TWIN_PATH.listResult, body, signal)));
  }

  /** Returns the TBSCertList for the twin of the owner's CRL, which must be valid and belong to the newest head. */
  async #toSign(
    { isDelta, number, original }: ListTwinRequest,
    issuer: CertifiedIssuer,
    owner: number | undefined,
  ): Promise<Uint8Array> {
    const { signingStatus, originals, takeOriginal, checks, nowSeconds } = this.#options;
    const { committee, projection } = signingStatus.inOffice();
    const name = originalName(isDelta);
    // The request may arrive before this member has received the original CRL's signature.
    if ((originals.get(name)?.number ?? 0) < number) {
      await takeOriginal({ kind: FROST_KIND[name], number, signature: original });
    }
    const file = originals.get(name);
    if (file?.number !== number) throw unknown(`list ${number} is not the newest one at this member`);
    const { authority } = neededAuthority(projection, committee.generation);
    const twinOf = (tbs: Uint8Array): Uint8Array => {
      // A CRL has different Ed25519 signatures if two members collected one. All signers use the owner's signature, so
      // that they build the same bytes.
      const signed = signedBySwarm(tbs, original);
      verifyCrl(signed, { authority, groupKey: committee.keys.ed25519 }, nowSeconds(), checks.device);
      return crlTwinToSign(signed, issuer);
    };
    try {
      return twinOf(file.tbs);
    } catch (error) {
      if (owner === undefined || !(error instanceof Refusal) || error.code !== "bad-signature") throw error;
      // Members' CRLs for one head can differ in individually revoked certificates. The owner's version is acceptable
      // if its signature is valid, since t members then approved it.
      return twinOf(await this.#listOf(owner, isDelta, number));
    }
  }

  /** Fetches the TBSCertList that another member has for a head, without verifying it. */
  async #listOf(seat: number, isDelta: boolean, number: number): Promise<Uint8Array> {
    const { signingStatus, peers, clock, signal } = this.#options;
    const options = { signal, ...CRL_DOWNLOAD };
    const name = `${signingStatus.committee?.accounts.get(seat)} ${isDelta}`;
    let download = this.#downloads.get(name);
    if (download?.number !== number) {
      for (const [other, earlier] of this.#downloads) if (earlier.number < number) this.#downloads.delete(other);
      download = { number, list: peers().get(seat, CA_PATH[originalName(isDelta)], options) };
      this.#downloads.set(name, download);
      download.list.catch(async () => {
        await pause(STAGGER_MILLISECONDS, signal, clock);
        if (this.#downloads.get(name) === download) this.#downloads.delete(name);
      });
    }
    const list = readCrlFrame(await download.list);
    if (list.number === number && (list.base !== undefined) === isDelta) return list.tbs;
    throw unknown(`seat ${seat} does not publish the list ${number} whose twin it has ordered`);
  }
}

function unknown(message: string): Error {
  return refused("statement-unknown", message, "Try again in a moment, or request the newest head.");
}
