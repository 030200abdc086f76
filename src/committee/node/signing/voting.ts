/**
 * Swarm signatures over ordered statements. Each member builds the statement from the finalised ledger, records its
 * vote, and sends its partial signature to the others until the signature is complete. A member that votes late gets
 * the complete signature as the response.
 */
import { combineVerified, verifyPartial } from "../../../base/crypto/threshold-bls.js";
import type { Bls } from "../../../base/crypto/bls.js";
import { equalBytes } from "../../../base/crypto/bytes.js";
import type { Vote, VoteKind } from "../../core/member-messages.js";
import type { Participation } from "../../core/participation.js";
import { VoteStore } from "../../core/votes.js";
import { type Clock, pause } from "../../../base/runtime/clock.js";
import { failpoint } from "../../../base/runtime/failpoint.js";
import type { Journal } from "../../../base/runtime/journal.js";
import type { Logger } from "../../../base/runtime/log.js";
import { SwarmkeepError } from "../../../base/statements/errors.js";
import type { Committee } from "../office/committee.js";
import type { Peers } from "../network/peers.js";
import { type Signer, statementId } from "./signer.js";
import { VoteOutbox } from "./vote-outbox.js";

/** Milliseconds between attempts to send a vote that a member did not accept. */
const RETRY = { first: 200, most: 2_000 } as const;
/** Milliseconds until an accepted vote is sent again: a member that restarts has lost the votes of others. */
const REPEAT = 5_000;
/** Maximum number of votes in memory; older statements are never signed again, since their numbers only rise. */
const REMEMBERED_VOTES = 512;

/** u8 kind | u64 number | 32 bytes statement id */
const RECORD_LENGTH = 1 + 8 + 32;

function voteName(kind: VoteKind, number: number): string {
  return `${kind}:${number}`;
}

/** Votes of this member, on disk, so that it never votes for two statements of one kind and number. */
export class VoteRecord {
  readonly #journal: Journal;
  /** Votes in the order in which they were cast. `stored` resolves to the journal sequence number once on disk. */
  readonly #votes = new Map<string, { readonly id: Uint8Array; readonly stored: Promise<number> }>();

  private constructor(journal: Journal) {
    this.#journal = journal;
  }

  static async open(journal: Journal): Promise<VoteRecord> {
    const record = new VoteRecord(journal);
    for await (const { sequence, payload } of journal.replay()) {
      const bytes = Buffer.from(payload);
      const name = voteName(bytes.readUInt8(0) as VoteKind, Number(bytes.readBigUInt64BE(1)));
      const id = Uint8Array.from(bytes.subarray(9, RECORD_LENGTH));
      record.#votes.set(name, { id, stored: Promise.resolve(sequence) });
    }
    return record;
  }

  /** Records a vote. Repeating the same one succeeds. @throws SwarmkeepError `already-voted` */
  async claim(kind: VoteKind, number: number, id: Uint8Array): Promise<void> {
    const name = voteName(kind, number);
    const before = this.#votes.get(name);
    if (before !== undefined) {
      if (equalBytes(before.id, id)) return void (await before.stored);
      throw new SwarmkeepError(`this member already voted for another statement of kind ${kind} and number ${number}`, {
        kind: "refused",
        code: "already-voted",
        advice: "The ledger's finalised history has changed: find the cause before this member signs again.",
      });
    }
    const bytes = Buffer.alloc(RECORD_LENGTH);
    bytes.writeUInt8(kind, 0);
    bytes.writeBigUInt64BE(BigInt(number), 1);
    bytes.set(id, 9);
    failpoint("voting.before-append");
    // Recorded in memory first, so that no second statement is accepted while the disk is busy.
    const stored = this.#journal.append(bytes);
    this.#votes.set(name, { id, stored });
    try {
      await stored;
    } catch (error) {
      // The vote was not sent, since it is not on disk.
      this.#votes.delete(name);
      throw error;
    }
    failpoint("voting.after-append");
    await this.#forget();
  }

  async #forget(): Promise<void> {
    const excess = [...this.#votes].slice(0, Math.max(0, this.#votes.size - REMEMBERED_VOTES));
    for (const [name] of excess) this.#votes.delete(name);
    const [oldest] = this.#votes.values();
    if (excess.length > 0 && oldest !== undefined) await this.#journal.prune(await oldest.stored);
  }
}

export interface VotingOptions {
  readonly committee: Committee;
  readonly signer: Signer;
  readonly peers: Peers;
  readonly record: VoteRecord;
  readonly bls: Bls;
  readonly clock: Clock;
  readonly log: Logger;
  /** Records which members vote. */
  readonly participation?: Participation;
}

/** The votes of one committee. */
export class Voting {
  readonly #options: VotingOptions;
  readonly #book: VoteStore;
  readonly #outbox: VoteOutbox;
  readonly #waiting = new Map<string, (signature: Uint8Array) => void>();

  constructor(options: VotingOptions) {
    this.#options = options;
    const { committee, bls, participation, log } = options;
    this.#outbox = new VoteOutbox(options.peers);
    this.#book = new VoteStore({
      threshold: committee.quorum.t,
      seats: [...committee.blsKey.verificationKeys.keys()],
      verify: (seat, message, signature) => verifyPartial(bls, committee.blsKey, message, { seat, signature }),
      combine: (message, partials) =>
        combineVerified(
          bls,
          committee.blsKey,
          message,
          [...partials].map(([seat, signature]) => ({ seat, signature })),
        ),
      onInvalid(statement, seat) {
        participation?.withdraw(statement, seat);
        log.warn({ seat, statement }, "a vote is invalid");
      },
    });
  }

  /**
   * Votes for a statement and waits for the swarm signature over it.
   * @param signal ends the wait, for instance when a newer statement replaces this one
   * @throws SwarmkeepError `already-voted`; the signal's reason
   */
  async decide(kind: VoteKind, number: number, message: Uint8Array, signal: AbortSignal): Promise<Uint8Array> {
    const name = voteName(kind, number);
    const signature = await this.#decide(name, { kind, number }, message, signal);
    this.#options.participation?.decided(name);
    return signature;
  }

  async #decide(
    name: string,
    { kind, number }: Pick<Vote, "kind" | "number">,
    message: Uint8Array,
    signal: AbortSignal,
  ): Promise<Uint8Array> {
    const { record, signer, peers } = this.#options;
    await record.claim(kind, number, statementId(message));
    this.#book.propose(name, message);
    const part = signer.partial(message);
    const vote = { kind, number, ...part };
    const own = this.#book.add(name, part.seat, part.partial);
    if (own.kind === "complete") return own.signature;

    const done = new AbortController();
    const stop = AbortSignal.any([signal, done.signal]);
    try {
      return await new Promise<Uint8Array>((resolve, reject) => {
        this.#waiting.set(name, resolve);
        signal.addEventListener("abort", () => reject(signal.reason as Error), { once: true });
        if (signal.aborted) reject(signal.reason as Error);
        for (const seat of peers.seats) void this.#give(seat, vote, message, resolve, { signal, stop });
      });
    } finally {
      this.#waiting.delete(name);
      done.abort();
    }
  }

  /**
   * Processes another member's vote.
   * @param from account of the validator that sent it: a vote counts as participation of its sender's seat only. Late
   * votes are not verified
   * @returns the signature if it is complete
   * @throws SwarmkeepError `vote-refused`
   */
  receive({ kind, number, seat, partial }: Vote, from: string): Uint8Array | undefined {
    const { participation, committee } = this.#options;
    const name = voteName(kind, number);
    const outcome = this.#book.add(name, seat, partial);
    const isOwn = committee.accounts.get(seat)?.toLowerCase() === from.toLowerCase();
    if (outcome.kind !== "refused" && isOwn) participation?.voted(name, seat);
    if (outcome.kind === "complete") {
      this.#waiting.get(name)?.(outcome.signature);
      return outcome.signature;
    }
    if (outcome.kind === "waiting") return undefined;
    throw new SwarmkeepError(`the vote of seat ${seat} on ${name} was not counted: ${outcome.reason}`, {
      kind: "refused",
      code: outcome.reason === "unknown-statement" ? "statement-unknown" : "vote-refused",
      advice: "Send it again when this member has read further blocks.",
    });
  }

  /**
   * Sends a vote. It is not cancelled when it is no longer needed, so that others record this member's participation.
   */
  async #give(
    seat: number,
    vote: Vote,
    message: Uint8Array,
    finish: (signature: Uint8Array) => void,
    { signal, stop }: { readonly signal: AbortSignal; readonly stop: AbortSignal },
  ): Promise<void> {
    const { clock, bls, committee } = this.#options;
    for (let delay: number = RETRY.first; !stop.aborted; delay = Math.min(delay * 2, RETRY.most)) {
      const receipt = await this.#outbox.send(seat, vote, signal);
      // The signature is no longer awaited, for example because another member's answer has completed it.
      if (stop.aborted) return;
      if (receipt instanceof Uint8Array && bls.verify(committee.keys.bls, message, receipt)) return finish(receipt);
      // The member is unavailable or behind if it has not counted the vote.
      await pause(receipt === false ? delay : REPEAT, stop, clock);
    }
  }
}
