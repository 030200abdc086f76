/**
 * Provides each committee with one key for anonymous credentials (docs/protocol/anonymous-credentials.md, section
 * 2). Members stagger their proposals of keys, and sign every correct one; the ledger takes the first. A committee
 * replaces its key only if a member proves that it was dealt a bad share. A proposal here is a set of dealings that a
 * member asks the others to sign as the next key.
 */
import { randomBytes } from "node:crypto";

import { sha256 } from "@noble/hashes/sha2.js";
import { bytesToHex } from "@noble/hashes/utils.js";

import type { Bls } from "../../../base/crypto/bls.js";
import { equalBytes } from "../../../base/crypto/bytes.js";
import { WorkQueue } from "../../../base/runtime/work-queue.js";
import type { NewestKey, SignedKey } from "../../ledger/anonymous-credentials.js";
import { ATTESTATION_PATH } from "../../core/paths.js";
import {
  type CheckedContribution,
  type KeyHolder,
  type KeyRound,
  contribute,
  isJustified,
  isSameRound,
  keyStatement,
  wrongDealings,
} from "../../core/anonymous/key-dealing.js";
import {
  type Complaint,
  DEALINGS_BYTES,
  decodeKeyProposal,
  encodeContribution,
  encodeProposalAnswer,
} from "../../core/anonymous/messages.js";
import { gather } from "../../../committee/core/gather.js";
import { staggerPosition } from "../../../committee/core/stagger.js";
import type { Logger } from "../../../base/runtime/log.js";
import { SwarmkeepError } from "../../../base/statements/errors.js";
import {
  type Committee,
  type FinalisedBlock,
  type Peers,
  type SigningStatus,
  Stagger,
  notInOffice,
} from "../../../committee/node/published.js";
import type { DealingFiles } from "./dealing-files.js";
import { type OpenedKey, openKey } from "./opening.js";
import { proposeKey } from "./proposing.js";

/** The contract AnonymousCredentials. */
export interface KeyLedger {
  /** The contract's EIP-712 domain separator. */
  readonly separator: Uint8Array;
  newest(finalised: FinalisedBlock): Promise<NewestKey>;
  /** Whether a block that may not be final has a key with this number. */
  has(number: number): Promise<boolean>;
  set(key: SignedKey, signal: AbortSignal): Promise<void>;
}

export interface KeyKeeperOptions {
  readonly ledger: KeyLedger;
  readonly signingStatus: SigningStatus;
  /** Returns the identity keys of a committee's seats. */
  readonly identities: (committee: Committee) => KeyRound["identities"];
  /** This validator's private identity key. */
  readonly secret: Uint8Array;
  /** Returns the other members while this one is in office and may sign. */
  readonly peers: () => Peers | undefined;
  readonly files: DealingFiles;
  /** Seconds between the attempts of two members. */
  readonly staggerSeconds: number;
  readonly bls: Bls;
  readonly log: Logger;
}

/** Seconds between readings of the ledger while this member has its shares: the key then rarely changes. */
const READING_SECONDS = 10;
/**
 * Maximum pause between two attempts to propose a key, in seconds. The pause doubles with each attempt, because on busy
 * machines concurrent proposals make each other time out.
 */
const LONGEST_PAUSE = 300;

/** This member's work on the next key. */
interface NextKey {
  readonly round: KeyRound;
  readonly known: Map<number, CheckedContribution | null>;
  /**
   * This member's encoded contribution. Dealing again after a restart is safe: only dealings named on the ledger are
   * used.
   */
  own?: Uint8Array;
  /**
   * The last proposal that this member signed, with its decrypted shares. It is cached because it usually becomes the
   * key, and verifying it again takes seconds in a large committee.
   */
  signed?: { readonly hash: Uint8Array; readonly seat: number; readonly opened: OpenedKey };
  attempts: number;
}

export class KeyKeeper {
  readonly #options: KeyKeeperOptions;
  readonly #stagger: Stagger;
  readonly #stop = new AbortController();
  #newest: NewestKey | undefined;
  #readAt = 0;
  #opened: OpenedKey | undefined;
  #next: NextKey | undefined;
  #running: Promise<void> | undefined;
  /** Proposals are checked sequentially, so that concurrent requests cannot exceed the limit on stored proposals. */
  readonly #judging = new WorkQueue();

  constructor(options: KeyKeeperOptions) {
    this.#options = options;
    this.#stagger = new Stagger(options.staggerSeconds);
  }

  /** Does what is due at a final block, unless an earlier call is still running. Never rejects. */
  advance(finalised: FinalisedBlock): Promise<void> {
    const { log } = this.#options;
    this.#running ??= this.#advance(finalised)
      .catch((error: unknown) => {
        if (!this.#stop.signal.aborted) log.info({ error }, "no key for credentials yet; trying again later");
      })
      .finally(() => (this.#running = undefined));
    return this.#running;
  }

  async close(): Promise<void> {
    this.#stop.abort(new Error("the validator stops"));
    await Promise.all([this.#running, this.#judging.run(() => undefined)]);
  }

  /**
   * Returns the key of the committee in office, with this member's shares.
   * @throws SwarmkeepError `credential-key-pending`, and those of `SigningStatus.inOffice`
   */
  current(): OpenedKey & { readonly shares: NonNullable<OpenedKey["shares"]>; readonly periodSeconds: number } {
    const opened = this.#keyOf(this.#options.signingStatus.inOffice().committee);
    if (opened?.shares === undefined || this.#newest === undefined) throw keyPending();
    return { ...opened, shares: opened.shares, periodSeconds: this.#newest.periodSeconds };
  }

  /** Returns this member's encoded contribution to the next key. @throws SwarmkeepError `credential-key-pending` */
  contribution(epoch: number, number: number): Uint8Array {
    const next = this.#expectNext(epoch, number);
    const random = (length: number): Uint8Array => randomBytes(length);
    return (next.own ??= encodeContribution(contribute(next.round, this.#holder(), this.#options.bls, random)));
  }

  /** Returns stored dealings. @throws SwarmkeepError `credential-key-pending` */
  async dealings(hash: Uint8Array): Promise<Uint8Array> {
    const found = await this.#options.files.read(hash);
    if (found === undefined) throw keyPending();
    return found;
  }

  /**
   * Answers a proposal with this member's partial signature, or with a complaint.
   * @throws SwarmkeepError `credential-key-pending`, `credential-dealings`, `too-many-proposals`; Refusal `malformed`
   */
  judge(proposer: number, body: Uint8Array): Promise<Uint8Array> {
    return this.#judging.run(() => this.#judge(proposer, body));
  }

  async #judge(proposer: number, body: Uint8Array): Promise<Uint8Array> {
    const { signingStatus, files } = this.#options;
    const { signer, committee } = signingStatus.inOffice();
    const { epoch, number, dealings, complaint } = decodeKeyProposal(body);
    const next = this.#expectNext(epoch, number);
    const { round } = next;
    const excluded = this.#excludedBy(committee, complaint);
    const opened = await this.#open(round, dealings);
    if (opened.excluded.join() !== excluded.join()) {
      throw wrongDealings(`they exclude seats [${opened.excluded.join()}] instead of [${excluded.join()}]`);
    }
    if (opened.complaint !== undefined) return encodeProposalAnswer(opened.complaint);
    await files.write(round, proposer, dealings);
    if (signingStatus.inOffice().signer !== signer) throw notInOffice();
    next.signed = { hash: sha256(dealings), seat: signer.seat, opened };
    return encodeProposalAnswer(signer.partial(keyStatement(round, opened.key, dealings)).partial);
  }

  async #open(round: KeyRound, dealings: Uint8Array): Promise<OpenedKey> {
    const holder = this.#holder();
    const signed = this.#next?.signed;
    const isKnown =
      signed?.seat === holder.seat &&
      equalBytes(signed.hash, sha256(dealings)) &&
      isSameRound(signed.opened.round, round);
    return isKnown ? signed.opened : openKey(round, dealings, holder, this.#options.bls);
  }

  /**
   * Returns the seats that must not deal the next key. Each key replacement excludes one more dishonest dealer, so
   * there are at most f replacements in a term.
   */
  #excludedBy(committee: Committee, complaint: Complaint | null): readonly number[] {
    if (this.#newest?.epoch !== committee.epoch) return [];
    const replaced = this.#keyOf(committee);
    if (replaced === undefined) throw keyPending();
    if (complaint === null || !isJustified(replaced.round, replaced.contributions, complaint)) {
      throw wrongDealings(`this committee has key ${replaced.round.number}, and no bad share of it is proven`);
    }
    return [...replaced.excluded, complaint.dealer].toSorted((a, b) => a - b);
  }

  /** Returns the newest key on the ledger if it is this committee's, and this member has its dealings. */
  #keyOf({ epoch }: Committee): OpenedKey | undefined {
    const round = this.#opened?.round;
    return round?.epoch === epoch && round.number === this.#newest?.number ? this.#opened : undefined;
  }

  #holder(): KeyHolder {
    return { seat: this.#options.signingStatus.inOffice().signer.seat, secret: this.#options.secret };
  }

  #roundOf(committee: Committee, number: number): KeyRound {
    const { ledger, identities } = this.#options;
    return { separator: ledger.separator, number, epoch: committee.epoch, identities: identities(committee) };
  }

  #expectNext(epoch: number, number: number): NextKey {
    const { committee } = this.#options.signingStatus.inOffice();
    if (epoch !== committee.epoch || number - 1 !== this.#newest?.number) throw keyPending();
    if (this.#next?.round.epoch !== epoch || this.#next.round.number !== number) {
      this.#next = { round: this.#roundOf(committee, number), known: new Map(), attempts: 0 };
    }
    return this.#next;
  }

  async #advance(finalised: FinalisedBlock): Promise<void> {
    const { ledger, signingStatus, files, log } = this.#options;
    const peers = this.#options.peers();
    if (this.#opened?.round.epoch !== signingStatus.committee?.epoch) this.#opened = undefined;
    // Drop the signed proposal when the epoch ends, because it contains secret shares too.
    if (this.#next?.round.epoch !== signingStatus.committee?.epoch) delete this.#next?.signed;
    if (peers === undefined || this.#stop.signal.aborted) return;
    const { committee } = signingStatus.inOffice();
    if (this.#keyOf(committee)?.shares !== undefined && finalised.timestamp < this.#readAt + READING_SECONDS) return;
    const newest = await ledger.newest(finalised);
    [this.#newest, this.#readAt] = [newest, finalised.timestamp];
    if (newest.periodSeconds === 0) throw noContract();
    if (newest.epoch === committee.epoch && this.#keyOf(committee) === undefined) {
      const round = this.#roundOf(committee, newest.number);
      const dealings = (await files.read(newest.dealingsHash)) ?? (await this.#fetch(round, newest, peers));
      this.#opened = await this.#open(round, dealings);
      this.#next = undefined;
      await files.prune(newest);
      const { complaint } = this.#opened;
      if (complaint === undefined) log.info({ number: newest.number }, "shares of the key for credentials computed");
      else log.warn({ seat: complaint.dealer, number: newest.number }, "a bad share of the key for credentials");
    }
    const opened = this.#keyOf(committee);
    if (opened?.shares === undefined) await this.#propose(committee, peers, opened?.complaint ?? null, finalised);
  }

  async #fetch(round: KeyRound, { dealingsHash }: NewestKey, peers: Peers): Promise<Uint8Array> {
    const path = `${ATTESTATION_PATH.credentialDealings}/${bytesToHex(dealingsHash)}`;
    const ask = async (seat: number, signal: AbortSignal): Promise<Uint8Array> => {
      const answer = await peers.get(seat, path, { signal, maximumAnswerBytes: DEALINGS_BYTES });
      if (equalBytes(sha256(answer), dealingsHash)) return answer;
      throw wrongDealings(`seat ${seat} sent others than those on the ledger`);
    };
    const { parts } = await gather({ members: peers.seats, needed: 1, spare: 0, ask, signal: this.#stop.signal });
    const dealings = parts[0]?.part as Uint8Array;
    await this.#options.files.write(round, 0, dealings);
    return dealings;
  }

  async #propose(
    committee: Committee,
    peers: Peers,
    complaint: Complaint | null,
    block: FinalisedBlock,
  ): Promise<void> {
    const { ledger, bls, log, staggerSeconds } = this.#options;
    const { seat } = this.#holder();
    const next = this.#expectNext(committee.epoch, (this.#newest?.number ?? 0) + 1);
    const { round, known } = next;
    // The contract accepts no key from group keys that are declared stolen.
    if (this.#options.signingStatus.projection.disabledKeys !== undefined) return;
    // Even the first proposer waits for one stagger, so that the other members have read the same blocks.
    const pause = Math.min(2 ** next.attempts, LONGEST_PAUSE / staggerSeconds);
    const position = pause + (complaint === null ? staggerPosition(seat, round.number, committee.quorum.n) : 0);
    if (!this.#stagger.isDue(`${round.epoch}/${round.number}/${next.attempts}`, position, block.timestamp)) return;
    next.attempts++;
    if (await ledger.has(round.number)) return;
    const members: Pick<Peers, "seats" | "get" | "post"> = {
      seats: [seat, ...peers.seats],
      get: async (one, ...rest) =>
        one === seat ? this.contribution(round.epoch, round.number) : peers.get(one, ...rest),
      post: (one, path, body, stop) => (one === seat ? this.judge(seat, body) : peers.post(one, path, body, stop)),
    };
    const { signal } = this.#stop;
    const terms = { round, excluded: this.#excludedBy(committee, complaint), complaint, known };
    await ledger.set(await proposeKey({ ...terms, members, groupKey: committee.blsKey, bls, log, signal }), signal);
  }
}

export function keyPending(): SwarmkeepError {
  return new SwarmkeepError("this member does not have the requested key for credentials yet", {
    kind: "network",
    code: "credential-key-pending",
    advice: "Try again in a minute: each new committee generates a key, and waits until it is final on the ledger.",
  });
}

function noContract(): SwarmkeepError {
  return new SwarmkeepError("the final block has no contract for anonymous credentials at the mesh file's address", {
    kind: "environment",
    code: "credentials-contract-missing",
    advice: "Wait until its deployment is final, or get the mesh file again from the founder.",
  });
}
