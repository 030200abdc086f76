/**
 * Creates objects due at ticks: heads of the revocation list, checkpoints, the committee list (docs/protocol/ledger.md,
 * section 1.7; docs/protocol/certificates.md, section 1). Each is a function of the finalised chain, so members agree
 * without communication; they vote, and the first member in the stagger collects the Ed25519 signature and posts to the
 * ledger. If it does not, the next one does.
 */
import { fromHex0x } from "../../../base/encoding/hex.js";
import {
  type CommitteeList,
  committeeListPayload,
  committeeListToSign,
  encodeCommitteeList,
  listedEndpoint,
  listedScope,
} from "../../core/committee-list.js";
import { type DrlHead, type HeadTrust, drlHeadToSign } from "../../core/drl.js";
import type { SignatureChecks } from "../../../base/encoding/signatures.js";
import { blockTime } from "../../../ledger/block-time.js";
import { INTERFACES, contractsAt } from "../../../ledger/contracts.js";
import { LedgerError } from "../../../ledger/errors.js";
import { signatureStruct } from "../../../ledger/points.js";
import type { Projection } from "../../../ledger/projection.js";
import type { TransactionSender } from "../../../ledger/sender.js";
import type { LedgerSource } from "../../../ledger/source.js";
import { type DueHead, TickClock, type TickParameters, headTimes, tickAt } from "../../../ledger/ticks.js";
import { POSTING_STAGGER, type PostEvery } from "../../../committee/client/running-costs.js";
import { VOTE_KIND } from "../../../committee/core/member-messages.js";
import { staggerPosition } from "../../../committee/core/stagger.js";
import type { Clock } from "../../../base/runtime/clock.js";
import { writeAtomically } from "../../../base/runtime/atomic-file.js";
import type { Logger } from "../../../base/runtime/log.js";
import { COSE_ALG } from "../../../base/statements/cose.js";
import { statementDigest } from "../../../base/statements/eip712.js";
import {
  type Committee,
  type FinalisedBlock,
  type MeshContext,
  type Peers,
  type Signer,
  type SigningStatus,
  type Voting,
  rotationPhase,
} from "../../../committee/node/published.js";
import { type HeadStore, ListTree } from "./head-store.js";
import { FrostObjects, type FrostObjectsOptions } from "./frost-objects.js";
import { isDailyCheckpoint, isHeadNeeded } from "./posting.js";
import { RevocationFiles } from "./revocation-files.js";
import type { X509Files } from "./x509-files.js";

/** Minimum milliseconds between the attempts of two members. */
const STAGGER_MILLISECONDS = 1_000 * POSTING_STAGGER.seconds;

export interface HeadMakerOptions extends Pick<
  FrostObjectsOptions,
  "revoked" | "replication" | "roots" | "issued" | "inheritance" | "carried"
> {
  readonly context: MeshContext;
  readonly projection: Projection;
  readonly signingStatus: SigningStatus;
  readonly source: LedgerSource;
  readonly sender: TransactionSender;
  readonly committee: Committee;
  readonly signer: Signer;
  readonly voting: Voting;
  readonly peers: Peers;
  readonly heads: HeadStore;
  readonly files: X509Files;
  /** File of the signed committee list. */
  readonly listPath: string;
  readonly checks: SignatureChecks;
  readonly clock: Clock;
  readonly log: Logger;
  readonly postEvery: PostEvery;
  /** Timestamp of the block in which the anchor accepted the mesh's genesis. Ticks are counted from this time. */
  readonly start: number;
  /** Timestamp of the block in which the committee took office. */
  readonly since: number;
}

export class HeadMaker {
  readonly #options: HeadMakerOptions;
  readonly #ticks: TickClock;
  readonly #tree: ListTree;
  readonly #stop = new AbortController();
  /** The last processed tick. */
  #done = 0;
  #deciding = new AbortController();
  /** Aborted when a newer head is due, or the validator stops. */
  #signal = AbortSignal.any([this.#deciding.signal, this.#stop.signal]);
  /** Objects signed with the Ed25519 group key. */
  readonly frost: FrostObjects;

  constructor(options: HeadMakerOptions) {
    this.#options = options;
    const { genesis } = options.projection;
    if (genesis === undefined) throw new RangeError("heads require the genesis");
    const { parameters } = genesis;
    this.#tree = new ListTree(options.projection);
    this.#ticks = new TickClock(
      {
        start: options.start,
        tickSeconds: Number(parameters.tickSeconds),
        headSeconds: Number(parameters.headSeconds),
        headLifetimeSeconds: Number(parameters.headLifetimeSeconds),
      },
      genesis.blockNumber,
      (number) => options.source.knownTime(number),
    );
    // Earlier group keys have no say about ticks of this term: their thief can have signed any number.
    const earlier = Math.min(options.heads.newest?.head.number ?? 0, tickAt(this.#ticks.parameters, options.since - 1));
    this.#done = this.#ownHead?.number ?? earlier;
    const lists = new RevocationFiles({
      projection: options.projection,
      ticks: this.#ticks,
      generation: options.committee.generation,
      meshId: options.context.meshId,
      timeOf: (block) => blockTime(options.projection, options.source, block),
    });
    this.frost = new FrostObjects({
      ...options,
      lists,
      trust: this.trust,
      staggered: (number, signal, done, work) => this.#staggered(number, signal, done, work),
    });
  }

  get trust(): HeadTrust {
    const { context, committee } = this.#options;
    return {
      revocations: context.separators.revocations,
      externalAad: context.separators.anchor,
      keys: committee.keys,
    };
  }

  /** The newest head, if this committee's group keys have signed it. */
  get #ownHead(): DrlHead | undefined {
    return this.#options.heads.newestBy(this.trust, this.#options.checks)?.head;
  }

  /** Creates the objects that a new finalised block makes due, in the background. */
  async advance(finalised: FinalisedBlock): Promise<void> {
    const { projection, source, log } = this.#options;
    const changed = (from: number, to: number): boolean =>
      projection.listDiffers(from, to) || projection.officeAt(from) !== projection.officeAt(to);
    const due = await this.#ticks.newestDueHead(this.#done, finalised, changed);
    if (due === undefined || this.frost.isAwaited(this.#done, finalised.timestamp)) {
      return this.#completeNewest(finalised);
    }
    // Fetch the block's hash before casting any vote, so that the votes of a tick are cast together and share one disk
    // write and one request.
    const { hash } = await source.knownBlock(due.blockNumber);
    this.#done = due.number;
    // Abandon a head that still lacks a quorum of votes once a newer one is due, since members that return after an
    // outage vote only on the newest.
    this.#deciding.abort(new Error(`head ${due.number} is due`));
    this.#deciding = new AbortController();
    const signal = AbortSignal.any([this.#deciding.signal, this.#stop.signal]);
    this.#signal = signal;
    this.#make(due, hash, signal).catch((error: unknown) => {
      if (!signal.aborted) log.warn({ head: due.number, error }, "a head was not signed");
    });
  }

  close(): void {
    this.#stop.abort(new Error("the validator stops"));
    this.frost.close();
  }

  /** Retries the Ed25519 signatures of the newest head, unless it is superseded, expired or another committee's. */
  #completeNewest({ timestamp }: FinalisedBlock): void {
    const head = this.#ownHead;
    if (head?.number !== this.#done || head.expires <= timestamp || !this.#wasInOffice(head.blockNumber)) return;
    void this.frost.complete(head, this.#signal);
  }

  #wasInOffice(blockNumber: number): boolean {
    const { projection, committee } = this.#options;
    const office = projection.officeAt(blockNumber);
    return Number(office?.generation) === committee.generation && Number(office?.epoch) === committee.epoch;
  }

  async #make(due: DueHead, blockHash: string, signal: AbortSignal): Promise<void> {
    const { projection, postEvery } = this.#options;
    const { parameters } = this.#ticks;
    const posted = goesToLedger(due, projection, parameters, postEvery === "auto" ? 0 : postEvery);
    const isCheckpointPosted = postEvery === "auto" ? isDailyCheckpoint(due.number, parameters) : posted;
    await Promise.all([
      this.#makeHead(due, posted, signal),
      this.#makeList(due.number, due.blockNumber, signal),
      due.scheduled ? this.#makeCheckpoint(due, blockHash, isCheckpointPosted, signal) : undefined,
    ]);
  }

  async #makeHead(due: DueHead, posted: boolean, signal: AbortSignal): Promise<void> {
    const { voting, heads, checks, log } = this.#options;
    const head = this.#head(due.number, due.blockNumber);
    const digest = drlHeadToSign(COSE_ALG.bls, head, this.trust);
    const bls = await voting.decide(VOTE_KIND.head, due.number, digest, signal);
    await heads.put({ head, bls, ed25519: null }, this.trust, checks);
    log.info(
      { head: head.number, words: head.words, block: head.blockNumber, scheduled: due.scheduled },
      "head signed",
    );
    const post = async (): Promise<void> => {
      if (posted || (await this.#isNeeded(head))) await this.#postHead(head, bls, signal);
    };
    await Promise.all([this.frost.sign(head, signal), post()]);
  }

  /**
   * Whether to post a head in `auto` mode. A failing or lying RPC endpoint can only cause one extra post, or leave the
   * post to other members.
   */
  async #isNeeded(head: DrlHead): Promise<boolean> {
    const { postEvery, context, source, projection, committee, clock, start } = this.#options;
    const parameters = projection.genesis?.parameters;
    if (postEvery !== "auto" || parameters === undefined) return false;
    const age = clock.now() / 1_000 - head.issued;
    const found = await contractsAt(context.addresses, source.endpoint.provider)
      .revocations.latestHead()
      .catch(() => undefined);
    if (found === undefined) return true;
    const posted = { root: fromHex0x(found.root), words: Number(found.words), expires: Number(found.expires) };
    return isHeadNeeded(head, posted, { chainId: context.chainId, seats: committee.quorum.n, parameters, start }, age);
  }

  #head(number: number, blockNumber: number): DrlHead {
    const tree = this.#tree.at(blockNumber);
    return { number, root: tree.root(), words: tree.words, blockNumber, ...headTimes(this.#ticks.parameters, number) };
  }

  /** Executes `work` after this member's stagger delay, unless it is done by then. */
  async #staggered(
    number: number,
    signal: AbortSignal,
    done: () => boolean,
    work: () => Promise<void>,
    milliseconds = STAGGER_MILLISECONDS,
  ): Promise<void> {
    const { committee, signer, clock } = this.#options;
    await clock.sleep(staggerPosition(signer.seat, number, committee.quorum.n) * milliseconds, signal);
    if (!done()) await work();
  }

  async #postHead(head: DrlHead, bls: Uint8Array, signal: AbortSignal): Promise<void> {
    const { projection } = this.#options;
    const isPosted = (): boolean => (projection.latestHead?.number ?? 0n) >= BigInt(head.number);
    const post = () => this.#send("post a revocation head", "postHead", [head, signatureStruct(bls)], signal);
    await this.#staggered(head.number, signal, isPosted, post, await this.#postingStagger(head.blockNumber));
  }

  async #makeCheckpoint(
    { number, blockNumber }: DueHead,
    hash: string,
    posted: boolean,
    signal: AbortSignal,
  ): Promise<void> {
    const { voting, context, projection } = this.#options;
    const checkpoint = { number, blockNumber, blockHash: fromHex0x(hash) };
    const digest = statementDigest(context.separators.revocations, "Checkpoint", checkpoint);
    const signature = await voting.decide(VOTE_KIND.checkpoint, number, digest, signal);
    if (!posted) return;
    const isPosted = (): boolean => (projection.latestCheckpoint?.number ?? 0n) >= BigInt(number);
    const post = () =>
      this.#send("post a checkpoint", "postCheckpoint", [checkpoint, signatureStruct(signature)], signal);
    await this.#staggered(number, signal, isPosted, post, await this.#postingStagger(blockNumber));
  }

  /** Returns the delay between members' attempts to post, from the mean block interval since the genesis. */
  async #postingStagger(blockNumber: number): Promise<number> {
    const { source, projection, start } = this.#options;
    const { timestamp } = await source.knownBlock(blockNumber);
    return postingStagger(timestamp - start, blockNumber - (projection.genesis?.blockNumber ?? 0));
  }

  async #send(
    action: string,
    name: "postHead" | "postCheckpoint",
    values: unknown[],
    signal: AbortSignal,
  ): Promise<void> {
    const { sender, context, log } = this.#options;
    const data = INTERFACES.revocations.encodeFunctionData(name, values);
    try {
      const { transactionHash, gasUsed } = await sender.send({
        to: context.addresses.revocations,
        data,
        action,
        signal,
      });
      log.info({ action, transactionHash, gasUsed: gasUsed.toString() }, "sent");
    } catch (error) {
      // NotNewer means that another member's post is in the newest block, but is not final yet.
      const isKnown = error instanceof LedgerError && error.details["error"] === "NotNewer";
      log[isKnown ? "debug" : "info"]({ action, error }, isKnown ? "posted by another member" : "not sent");
    }
  }

  /**
   * Signs the committee list with every head, so that devices can tell its age. Skips blocks at which another committee
   * was in office: that committee signs the list, and no member may sign two lists for one tick.
   */
  async #makeList(tick: number, blockNumber: number, signal: AbortSignal): Promise<void> {
    const { voting, context, projection, committee, listPath, log } = this.#options;
    const { generation, epoch } = committee;
    if (!this.#wasInOffice(blockNumber)) return;
    const members = listedMembers(projection, committee, blockNumber);
    const { issued } = headTimes(this.#ticks.parameters, tick);
    const payload = committeeListPayload({ generation, epoch, tick, issued, members });
    const message = committeeListToSign(context.separators.anchor, payload);
    const signature = await voting.decide(VOTE_KIND.committeeList, tick, message, signal);
    await writeAtomically(listPath, encodeCommitteeList(payload, signature));
    log.debug({ tick, members: members.length }, "committee list signed");
  }
}

/**
 * Returns the milliseconds between members' attempts at a transaction. A member that sends while another one's
 * transaction is pending pays for one that the contract refuses.
 */
export function postingStagger(seconds: number, blocks: number): number {
  return blocks > 0
    ? Math.max(STAGGER_MILLISECONDS, (POSTING_STAGGER.blocks * 1_000 * seconds) / blocks)
    : STAGGER_MILLISECONDS;
}

/**
 * Returns the committee at a block for the list: every seat, so that its size is known; an empty seat has no contact.
 */
function listedMembers(projection: Projection, committee: Committee, block: number): CommitteeList["members"] {
  return committee.keys.verificationKeys.map(({ seat, g1, ed25519 }) => {
    const account = committee.accounts.get(seat);
    const contact = account === undefined ? undefined : projection.memberAt(account, block)?.contact;
    return {
      seat,
      account: account === undefined ? new Uint8Array(20) : fromHex0x(account),
      endpoint: listedEndpoint(contact?.endpoint ?? ""),
      tlsPin: contact === undefined ? new Uint8Array(32) : fromHex0x(contact.tlsPin),
      scope: listedScope(contact?.scope ?? ""),
      blsKey: g1,
      ed25519Key: ed25519,
    };
  });
}

/**
 * Returns whether a head is posted to the ledger. A probation ends only when a head with at least a required number is
 * posted. So during a probation every such head is posted, including urgent ones, which may displace all scheduled
 * heads.
 * @param postEvery otherwise every n-th scheduled head is posted; 0 for none
 */
export function goesToLedger(
  { number, scheduled }: Pick<DueHead, "number" | "scheduled">,
  projection: Projection,
  { tickSeconds, headSeconds }: Pick<TickParameters, "tickSeconds" | "headSeconds">,
  postEvery: number,
): boolean {
  const { office } = projection;
  const owed = office === undefined ? undefined : projection.takeoverOf(office)?.probationHead;
  if (owed !== undefined && rotationPhase(projection) === "probation" && BigInt(number) >= owed) return true;
  return scheduled && postEvery > 0 && ((number * tickSeconds) / headSeconds) % postEvery === 0;
}
