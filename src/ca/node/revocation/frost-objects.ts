/**
 * Objects that a committee signs with the Ed25519 group key at each head: the head itself, the certificate revocation
 * lists, and the CA certificates and the root history if they have changed. The first member in the stagger collects
 * the signature and sends it to the others; if it does not, the next one does.
 */
import { type DrlHead, type HeadTrust, drlHeadToSign } from "../../core/drl.js";
import { decodeX509Certificate } from "../../../base/encoding/x509/x509.js";
import { checkSignedBySwarm, signedBySwarm } from "../../core/x509/x509-authority.js";
import { MAXIMUM_CRL_LENGTH, readCrlFrame } from "../../core/x509/x509-crl.js";
import { linkToSign } from "../../core/x509/x509-link.js";
import { overloaded } from "../../../base/net/server-errors.js";
import { pause, seconds } from "../../../base/runtime/clock.js";
import { WorkQueue } from "../../../base/runtime/work-queue.js";
import { equalBytes } from "../../../base/crypto/bytes.js";
import { decodeCrlProposal, decodeReportRequest, encodeCrlProposal } from "../../core/crl-reports.js";
import { CA_PATH } from "../../core/paths.js";
import {
  FROST_KIND,
  type FrostCommitRequest,
  type FrostResult,
  encodeFrostResult,
} from "../../../committee/core/member-messages.js";
import { COSE_ALG } from "../../../base/statements/cose.js";
import { SwarmkeepError } from "../../../base/statements/errors.js";
import { firstAuthorityOf } from "../roots/first-root.js";
import { knownAuthority, neededAuthority } from "../issuing/authority.js";
import {
  type FrostSigning,
  type FrostTopics,
  type SigningStatus,
  formerKeys,
  signByCommittee,
  topicOf,
} from "../../../committee/node/published.js";
import { refusalsIn } from "../issuing/collecting.js";
import type { Replicating } from "../replication/replication.js";
import { HandoverWait } from "./handover-wait.js";
import { ListAgreement, type Listed } from "./list-agreement.js";
import { PreviousSerials } from "./previous-serials.js";
import type { RevokedStore } from "./revoked-store.js";
import { type Selection, SerialAgreement, type SerialAgreementOptions } from "./serial-agreement.js";
import type { HeadStore } from "./head-store.js";
import type { ListKind, RevocationFiles } from "./revocation-files.js";
import { CRL_DOWNLOAD, type FileName, type PublishedFile, type X509Files, isSignedBy } from "./x509-files.js";
import type { RootStore } from "../issuing/root-store.js";

type ResultKind = FrostResult["kind"];

const FILE: Readonly<Partial<Record<ResultKind, FileName>>> = {
  [FROST_KIND.crl]: "crl",
  [FROST_KIND.deltaCrl]: "deltaCrl",
  [FROST_KIND.authority]: "authority",
  [FROST_KIND.firstAuthority]: "firstAuthority",
  [FROST_KIND.link]: "link",
};

/** Minimum time between two attempts to complete a head. */
const RETRY_MILLISECONDS = 10_000;
/** Longest wait of the next head for a long CRL, in seconds and as a part of the freshness limit. */
const LIST_WAIT = { seconds: 60, part: 1 / 4 } as const;

export interface FrostObjectsOptions
  extends Omit<FrostSigning, "topics">, Omit<SerialAgreementOptions, "previous" | "wait"> {
  readonly signingStatus: SigningStatus;
  readonly heads: HeadStore;
  readonly files: X509Files;
  readonly roots?: RootStore;
  readonly lists: RevocationFiles;
  readonly revoked: RevokedStore;
  readonly replication: Pick<Replicating, "whenReady" | "refresh">;
  readonly trust: HeadTrust;
  /** Executes `work` after this member's stagger delay, unless it is done by then. */
  readonly staggered: (
    number: number,
    signal: AbortSignal,
    done: () => boolean,
    work: () => Promise<void>,
  ) => Promise<void>;
}

export class FrostObjects {
  readonly #options: FrostObjectsOptions & SerialAgreementOptions;
  /** Messages that this member signs on others' request. */
  readonly topics: FrostTopics;
  readonly agreement: ListAgreement;
  /** The agreement on the serials of the newest head. */
  #serials: SerialAgreement | undefined;
  /** The registrars whose entries did not all fit into the last list. */
  #crowded: readonly string[] = [];
  /** The last head for which this member had to collect a signature. Its further objects are not staggered. */
  #leading: number | undefined;
  /** The number of running calls of `sign` and `complete`. */
  #running = 0;
  readonly #downloads = new WorkQueue(1, () => overloaded(1));

  constructor(options: FrostObjectsOptions) {
    this.#options = {
      ...options,
      wait: new HandoverWait(options),
      previous: new PreviousSerials(options.context.meshId, options.clock),
    };
    this.agreement = new ListAgreement({ book: options.revoked, peers: options.peers });
    const list = (kind: ListKind) => ({
      [kind]: async ({ number, seat, request }: FrostCommitRequest) => {
        await this.#options.wait.forRecords();
        const proposal = decodeCrlProposal(request);
        const single = await this.agreement.accept(this.#head(number), seat, proposal.single);
        const selection = await this.#serialsOf(number).accept(seat, proposal.reports);
        const message = await this.#list(kind, number, single, selection);
        if (message !== undefined) return { message };
        throw unknown(`there is no delta CRL ${number}`);
      },
    });
    this.topics = {
      [FROST_KIND.head]: ({ number }) => ({
        message: drlHeadToSign(COSE_ALG.eddsa, this.#head(number), options.trust),
      }),
      ...list(FROST_KIND.crl),
      ...list(FROST_KIND.deltaCrl),
      [FROST_KIND.authority]: ({ number }) => ({ message: this.#authority(number) }),
      [FROST_KIND.link]: () => {
        const message = this.#link();
        if (message === undefined) throw unknown("this member is not in the transition period of a re-key");
        if (this.#isLinkUnsafe()) throw unknown("a revoked certificate of the previous group keys has not expired");
        return { message };
      },
      [FROST_KIND.rootHistory]: () => ofRoot(options.roots?.toSign(options.committee.generation)),
      [FROST_KIND.firstAuthority]: () =>
        ofRoot(options.roots && firstAuthorityOf(options.roots, options.committee.generation)),
    };
  }

  close(): void {
    this.#options.wait.close();
  }

  /** A warning for health checks while the CRL is full. */
  get warning(): string | undefined {
    if (this.#crowded.length === 0) return undefined;
    return `the CRL is full, and may omit revoked certificates of these registrars or cancelled grants: ${this.#crowded.join(", ")}`;
  }

  /**
   * Returns whether the next head has to wait for the CRL of this one. A registrar that causes a head at every tick
   * could otherwise prevent every list that takes longer than a tick.
   * @param time of the finalised block, in seconds since 1970
   */
  isAwaited(number: number, time: number): boolean {
    if (this.#serials?.head.number !== number || !this.#serials.mayBeLong) return false;
    const { issued } = this.#serials.head;
    const wait = Math.min(LIST_WAIT.seconds, LIST_WAIT.part * this.#options.wait.freshness);
    return this.#numberOf("crl") !== number && time < issued + wait;
  }

  /** Answers a member's request for a report. @throws SwarmkeepError `statement-unknown`; as `SerialAgreement.answer` */
  report(body: Uint8Array): Promise<Uint8Array> {
    const { number, digest } = decodeReportRequest(body);
    return this.#serialsOf(number).answer(digest);
  }

  /** Signs the objects of a head that has its BLS signature. */
  sign(head: DrlHead, signal: AbortSignal): Promise<void> {
    this.#running++;
    return this.#sign(head, signal).finally(() => this.#running--);
  }

  /**
   * Tries again if the newest head lacks its Ed25519 signature or its CRL, as after a restart or a short loss of the
   * quorum. TLS software would otherwise not learn of a revocation before the next head. Never rejects.
   */
  async complete(head: DrlHead, signal: AbortSignal): Promise<void> {
    const { heads, signingStatus, committee, clock, log } = this.#options;
    const isCertified = knownAuthority(signingStatus.projection, committee.generation) !== undefined;
    // The first heads of a mesh have no delta CRL, so only an outdated one counts.
    const oldest = Math.min(this.#numberOf("crl") ?? 0, this.#numberOf("deltaCrl") ?? Infinity);
    const lacksCrl = isCertified && oldest < head.number;
    if (this.#running > 0 || !(lacksCrl || heads.newest?.ed25519 === null)) return;
    this.#running++;
    // Stagger the attempt again, since all members may be retrying.
    this.#leading = undefined;
    await this.#sign(head, signal).catch((error: unknown) => {
      if (!signal.aborted) log.warn({ head: head.number, error }, "a head has no Ed25519 signature");
    });
    // Do not sleep past the moment at which the CRL stops waiting for a handover.
    await pause(Math.min(RETRY_MILLISECONDS, 1_000 * this.#options.wait.secondsLeft() || Infinity), signal, clock);
    this.#running--;
  }

  async #sign(head: DrlHead, signal: AbortSignal): Promise<void> {
    const { heads, log, committee } = this.#options;
    const { number } = head;
    const isNewer = (): boolean => heads.newest?.head.number !== number;
    await this.#staggered(FROST_KIND.head, number, number, signal, () => isNewer() || heads.newest?.ed25519 !== null);
    const { projection } = this.#options.signingStatus;
    if (knownAuthority(projection, committee.generation) === undefined) return;
    const isAfterRekey = this.#link() !== undefined && !this.#hasAuthority();
    const certificates = this.#signLink(number, signal).then(() => this.#signAuthority(number, signal));
    // Devices take the first list of new keys at once, and can verify no peer until they have both certificates.
    if (isAfterRekey) await Promise.allSettled([certificates]);
    await Promise.all([
      this.#signList(FROST_KIND.crl, head, signal, isNewer),
      this.#signList(FROST_KIND.deltaCrl, head, signal, isNewer),
      // Sign the mesh certificate first, since a device that learns of a new root requests it.
      certificates.then(() => this.#signRoots(number, signal)),
    ]).catch((error: unknown) => {
      if (!signal.aborted) log.warn({ head: number, error }, "a revocation list was not signed");
    });
  }

  /**
   * Stores a signature collected by another member. @throws SwarmkeepError `bad-head-signature`, `statement-unknown`
   */
  async take({ kind, number, signature }: FrostResult): Promise<void> {
    const { heads, files, trust, checks } = this.#options;
    if (kind === FROST_KIND.rootHistory) return this.#options.roots?.take(number, signature);
    const name = FILE[kind];
    if (name === undefined) return heads.putSignature(number, signature, trust, checks);
    if (kind === FROST_KIND.crl || kind === FROST_KIND.deltaCrl) return this.#takeList(kind, number, signature);
    const own = { kind, number, seat: 0, tlsKey: new Uint8Array(), request: undefined };
    const { message } = await topicOf(this.topics, kind)(own);
    if (!checks.device.verifyEd25519(trust.keys.ed25519, message, signature)) throw badSignature(name, number);
    if (!this.#has(name, message)) await files.put(name, signedBySwarm(message, signature));
  }

  async #takeList(kind: ListKind, number: number, signature: Uint8Array): Promise<void> {
    const { trust, checks } = this.#options;
    const name = FILE[kind] as FileName;
    await this.#options.wait.forRecords();
    const { own, accepted } = this.#serialsOf(number).known;
    for (const selection of [accepted, own].filter((one) => one !== undefined)) {
      for (const single of this.agreement.known(this.#head(number))) {
        const message = await this.#list(kind, number, single, selection);
        if (message === undefined) throw unknown(`there is no delta CRL ${number}`);
        if (checks.device.verifyEd25519(trust.keys.ed25519, message, signature)) {
          return this.#putList(name, signedBySwarm(message, signature));
        }
      }
    }
    const isMissing = (): boolean => this.#numberOf(name) !== number;
    if (!isMissing()) throw badSignature(name, number);
    await this.#downloads.run(async () => isMissing() && this.#download(kind, number));
    if (isMissing()) throw badSignature(name, number);
  }

  /** Downloads a CRL that t other members signed with entries that differ from this member's. */
  async #download(kind: ListKind, number: number): Promise<void> {
    const { peers, trust, checks, replication, log } = this.#options;
    const name = kind === FROST_KIND.crl ? "crl" : "deltaCrl";
    void replication.refresh();
    // Try all members with the short default timeout first, so that a silent one does not cost a minute.
    const attempts = peers.seats.map((seat) => ({ seat, limits: { maximumAnswerBytes: MAXIMUM_CRL_LENGTH } }));
    for (const { seat, limits } of attempts) {
      try {
        const list = readCrlFrame(await peers.get(seat, CA_PATH[name], limits));
        if (list.number !== number || (list.base === undefined) !== (name === "crl")) continue;
        checkSignedBySwarm(list, trust.keys.ed25519, checks.device, "revocation list");
        return await this.#putList(name, list.encoded);
      } catch (error) {
        log.debug({ seat, error }, "has no valid revocation list");
        const isSlow = error instanceof SwarmkeepError && error.code === "timeout";
        if (isSlow && limits !== CRL_DOWNLOAD) attempts.push({ seat, limits: CRL_DOWNLOAD });
      }
    }
  }

  #putList(name: FileName, content: Uint8Array): Promise<void> {
    return this.#options.files.put(name, content, (stored) => this.#isOwn(stored));
  }

  /** Returns the number of a stored CRL, or 0 if it is of earlier group keys: their thief can have signed any number. */
  #numberOf(name: FileName): number | undefined {
    const file = this.#options.files.get(name);
    return file && (this.#isOwn(file) ? file.number : 0);
  }

  /** Whether this committee's group key has signed a CRL. */
  #isOwn(file: PublishedFile): boolean {
    const { trust, checks } = this.#options;
    return isSignedBy(file, trust.keys.ed25519, checks.device);
  }

  async #signList(kind: ListKind, head: DrlHead, signal: AbortSignal, isNewer: () => boolean): Promise<void> {
    await this.#options.wait.forRecords();
    // Build the CRL before the first signing request. Skip it if there is none, as for an early delta CRL.
    const [single, selection] = [this.agreement.propose(head), await this.#serialsOf(head.number).propose()];
    if ((await this.#list(kind, head.number, single, selection)) === undefined) return;
    const name = FILE[kind] as FileName;
    await this.#staggered(
      kind,
      head.number,
      head.number,
      signal,
      () => isNewer() || this.#numberOf(name) === head.number,
    );
  }

  #signAuthority(headNumber: number, signal: AbortSignal): Promise<void> {
    return this.#obtain("authority", headNumber, signal, () => this.#hasAuthority());
  }

  /** Never rejects, since the mesh works without a link. */
  async #signLink(headNumber: number, signal: AbortSignal): Promise<void> {
    const wanted = this.#link();
    if (wanted === undefined || this.#isLinkUnsafe()) return;
    await this.#obtain("link", headNumber, signal, () => this.#has("link", wanted)).catch((error: unknown) => {
      if (!signal.aborted) this.#options.log.warn({ error }, "the link certificate was not signed");
    });
  }

  /** Obtains a certificate. It is signed once per generation, so first try to fetch it from other members. */
  async #obtain(
    name: "authority" | "link",
    headNumber: number,
    signal: AbortSignal,
    done: () => boolean,
  ): Promise<void> {
    const { peers, committee, log } = this.#options;
    const { generation } = committee;
    const kind = FROST_KIND[name];
    for (const seat of peers.seats) {
      if (done()) return;
      try {
        const content = await peers.get(seat, CA_PATH[name], { signal });
        await this.take({ kind, number: generation, signature: decodeX509Certificate(content, name).signature });
      } catch (error) {
        signal.throwIfAborted();
        log.debug({ seat, name, error }, "has no such certificate");
      }
    }
    await this.#staggered(kind, generation, headNumber, signal, done);
  }

  async #signRoots(headNumber: number, signal: AbortSignal): Promise<void> {
    const { roots, committee } = this.#options;
    const { generation } = committee;
    if (roots === undefined) return;
    const hasFirst = (): boolean => {
      const wanted = firstAuthorityOf(roots, generation);
      return wanted === undefined || this.#has("firstAuthority", wanted);
    };
    const hasHistory = (): boolean => roots.isSigned(generation);
    if (!hasFirst()) await this.#staggered(FROST_KIND.firstAuthority, generation, headNumber, signal, hasFirst);
    if (!hasHistory()) await this.#staggered(FROST_KIND.rootHistory, generation, headNumber, signal, hasHistory);
  }

  async #staggered(
    kind: ResultKind,
    number: number,
    headNumber: number,
    signal: AbortSignal,
    done: () => boolean,
  ): Promise<void> {
    const work = async (): Promise<void> => {
      this.#leading = headNumber;
      const { peers } = this.#options;
      const signature = await this.#collect(kind, number, signal);
      await this.take({ kind, number, signature });
      const body = encodeFrostResult({ kind, number, signature });
      const sent = Promise.allSettled(peers.seats.map((seat) => peers.post(seat, CA_PATH.frostResult, body, signal)));
      // The lists follow the head, and must not wait for the timeout of a silent member.
      if (kind !== FROST_KIND.head) await sent;
    };
    if (this.#leading !== headNumber) await this.#options.staggered(headNumber, signal, done, work);
    else if (!done()) await work();
  }

  /**
   * Collects a signature. If signers find a proposed CRL incomplete, retries once with the revoked certificates that
   * were missing.
   */
  async #collect(kind: ResultKind, number: number, signal: AbortSignal): Promise<Uint8Array> {
    const isList = kind === FROST_KIND.crl || kind === FROST_KIND.deltaCrl;
    const sign = async (): Promise<Uint8Array> => {
      const order = { kind, number, request: isList ? await this.#proposal(number) : undefined };
      return (await signByCommittee({ ...this.#options, topics: this.topics }, order, signal)).signature;
    };
    try {
      return await sign();
    } catch (error) {
      if (!refusalsIn(error).some(({ code }) => code === "list-incomplete")) throw error;
      await this.#options.replication.refresh();
      return sign();
    }
  }

  async #proposal(number: number): Promise<Uint8Array | undefined> {
    const { reports } = await this.#serialsOf(number).propose();
    return encodeCrlProposal({ single: this.agreement.propose(this.#head(number)).digest, reports });
  }

  #serialsOf(number: number): SerialAgreement {
    const { lists, signingStatus } = this.#options;
    const head = { ...this.#head(number) };
    if (this.#serials?.head.number === number) return this.#serials;
    const { finalised } = signingStatus.inOffice();
    // A report from before the head's block would deny the serials of devices that were revoked since.
    if (finalised.number < head.blockNumber) throw unknown(`this member has not read the block of head ${number}`);
    const listed = () => lists.devicesOf(head, finalised);
    return (this.#serials = new SerialAgreement(this.#options, head, listed, (crowded) => (this.#crowded = crowded)));
  }

  #head(number: number): DrlHead {
    const { heads, trust, checks } = this.#options;
    const newest = heads.newestBy(trust, checks);
    if (newest?.head.number === number) return newest.head;
    throw unknown(`head ${number} is not the newest one at this member`);
  }

  async #list(
    kind: ListKind,
    number: number,
    single: Listed,
    { ordinals }: Selection,
  ): Promise<Uint8Array | undefined> {
    const { lists, signingStatus } = this.#options;
    const { finalised } = signingStatus.inOffice();
    return lists.toSign(kind, this.#head(number), finalised, single, ordinals);
  }

  #authority(generation: number): Uint8Array {
    const { committee, signingStatus } = this.#options;
    if (generation !== committee.generation)
      throw unknown(`generation ${generation} is not the one in office at this member`);
    return neededAuthority(signingStatus.projection, generation).toSign;
  }

  /** Returns the link's TBSCertificate during the transition period of a re-key. */
  #link(): Uint8Array | undefined {
    const { committee, signingStatus, clock } = this.#options;
    const { projection } = signingStatus;
    const former = committee.generation > 1 ? formerKeys(projection, committee.generation, seconds(clock)) : undefined;
    return former && linkToSign(neededAuthority(projection, committee.generation).crossCertificate, former);
  }

  /** The new CRL omits single revocations by the previous keys, so a link would make those certificates valid again. */
  #isLinkUnsafe(): boolean {
    const { committee, revoked, clock } = this.#options;
    return revoked.hasAnyOf(committee.generation - 1, seconds(clock));
  }

  #hasAuthority(): boolean {
    return this.#has("authority", this.#authority(this.#options.committee.generation));
  }

  #has(name: FileName, wanted: Uint8Array): boolean {
    const tbs = this.#options.files.get(name)?.tbs;
    return tbs !== undefined && equalBytes(tbs, wanted);
  }
}

function ofRoot(message: Uint8Array | undefined): { readonly message: Uint8Array } {
  if (message !== undefined) return { message };
  throw unknown("this member has not seen that change of the root");
}

function badSignature(name: FileName, number: number): SwarmkeepError {
  return new SwarmkeepError(`the Ed25519 signature of ${name} ${number} is invalid`, {
    kind: "refused",
    code: "bad-head-signature",
    advice: "Create it again with other members.",
  });
}

function unknown(message: string): SwarmkeepError {
  return new SwarmkeepError(message, {
    kind: "refused",
    code: "statement-unknown",
    advice: "Try again in a moment, or request the newest head.",
  });
}
