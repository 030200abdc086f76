/**
 * The state machine of one member in one key ceremony (docs/protocol/committee.md, section 1). It performs no I/O.
 *
 * The caller feeds in the ledger's events, and calls `step` after new events and as time passes. A step returns the
 * state to write to disk (if changed), and the effects to execute afterwards. So every commitment is on disk before it
 * is sent, and a member that was stopped at any point resumes from its stored state and the ledger's events. Dealers
 * and receivers are the same set in a key generation, and may differ in a resharing.
 */
import { bytesToNumberBE, equalBytes, type Randomness } from "../../../base/crypto/bytes.js";
import { makeDealing, type Dealing } from "../../../base/crypto/dealing.js";
import { commit, decodeScalar, ed, encodeScalar, g1, randomScalar } from "../../../base/crypto/group.js";
import { decodeCommitments, judgeDealing, type Commitments, type Judgement } from "../../../base/crypto/judging.js";
import { showMalformed } from "../../../base/crypto/malformation.js";
import { openShare } from "../../../base/crypto/opening.js";
import {
  aggregationWeights,
  combineShares,
  deriveGroupKeys,
  outcomeHash,
  qualifiedHash,
  verificationPath,
  verificationRoot,
  type GroupKeys,
} from "../../../base/crypto/outcome.js";
import { blsKeyHash, g1ToEip2537 } from "../../../base/crypto/points.js";
import { wipe, type SharePair } from "../../../base/crypto/sealing.js";
import type { CeremonyContext } from "../../../base/crypto/transcript.js";
import { domainSeparator, statementDigest } from "../../../base/statements/eip712.js";
import { quorumOf } from "../../../base/statements/quorum.js";
import type { CeremonyEffect } from "./effects.js";
import { CeremonyError } from "./errors.js";
import type { Account, CeremonyEvent } from "./events.js";
import { newState, type CeremonyState } from "./state.js";
import { CeremonyView, sameCase } from "./view.js";

/** The committee in office, which deals in a resharing. */
export interface Incumbents {
  /** The members' accounts; seat 1 is at index 0. */
  readonly accounts: readonly Account[];
  readonly keys: GroupKeys;
  /** This member's shares, if it is in the committee and has them. */
  readonly shares?: SharePair | undefined;
}

export interface MemberSetup {
  readonly account: Account;
  readonly ceremony: bigint;
  readonly meshId: Uint8Array;
  readonly chainId: bigint;
  /** Address of the KeyCeremony contract, 20 bytes. */
  readonly contract: Uint8Array;
  /** Generation and epoch in office, which the activation follows; zero before the first. */
  readonly office: { readonly generation: bigint; readonly epoch: bigint };
  /** Required for a resharing. */
  readonly incumbents?: Incumbents;
  /**
   * Whether new keys are the plain sum of the dealings, as at contracts before release 5. Ignored once the
   * ceremony has ended, since the ledger then has the outcome's hash.
   */
  readonly sumsDealings?: boolean;
  readonly random: Randomness;
  /** Seconds after which the next member calls `advance` if the previous one does not; 10 by default. */
  readonly advanceDelay?: number;
}

export interface CeremonyStep {
  /** Must be on disk before any of the effects. The same object as before if nothing changed. */
  readonly state: CeremonyState;
  readonly effects: readonly CeremonyEffect[];
}

interface Outcome {
  /** Hash that identifies the set of dealers whose dealings make up this outcome. */
  readonly qualified: Uint8Array;
  readonly keys: GroupKeys;
  readonly hash: Uint8Array;
  readonly edWeights: readonly bigint[] | undefined;
}

export class CeremonyMember {
  readonly view = new CeremonyView();
  readonly #setup: MemberSetup;
  #state: CeremonyState;
  /** When this member first saw that all have acted in the phase that ends at `deadline`. */
  #allActed: { readonly deadline: number; readonly since: number } | undefined;
  /** Results of checking the dealings of the current attempt, by dealer. */
  readonly #judgements = new Map<number, Judgement>();
  #outcome: Outcome | undefined;

  constructor(setup: MemberSetup, stored?: CeremonyState) {
    if (stored !== undefined && stored.ceremony !== setup.ceremony) {
      throw new CeremonyError(
        "state",
        `the stored state belongs to ceremony ${stored.ceremony}, not ${setup.ceremony}`,
      );
    }
    this.#setup = setup;
    this.#state = stored ?? newState(setup.ceremony);
  }

  /** Processes the next event of the ledger. @throws CeremonyError, like `CeremonyView.apply` */
  apply(event: CeremonyEvent): void {
    if (event.ceremony !== this.#setup.ceremony) {
      throw new CeremonyError(
        "order",
        `${event.name} belongs to ceremony ${event.ceremony}, not ${this.#setup.ceremony}`,
      );
    }
    const { attempt } = this.view;
    this.view.apply(event);
    if (this.view.kind === "resharing" && this.#setup.incumbents === undefined) {
      throw new CeremonyError("order", "a resharing requires the committee in office: read it from GroupKeys first");
    }
    if (this.view.attempt !== attempt) this.#forgetAttempt();
  }

  /**
   * Returns the state to store and the effects to execute at `now` (Unix time in seconds, the ledger's clock).
   * @throws CeremonyError `keys-changed` if a resharing would change the group keys: then nothing is acknowledged. Once
   *   this member is due to advance the ceremony, that effect is returned instead of any error
   */
  step(now: number): CeremonyStep {
    // The stored state belongs to a later attempt, whose events have not been read yet.
    if (this.#state.attempt > this.view.attempt) return { state: this.#state, effects: [] };
    if (this.#state.attempt < this.view.attempt) this.#state = newState(this.#setup.ceremony, this.view.attempt);

    const advance = this.#advance(now);
    try {
      const effects = this.#effects(now);
      return { state: this.#state, effects: [...effects, ...advance] };
    } catch (error) {
      // A failure that follows from the ledger's events hits all honest members, and only the next attempt ends it.
      if (advance.length === 0) throw error;
      return { state: this.#state, effects: advance };
    }
  }

  /**
   * Returns whether this member's account has accepted a seat with a receiving key that this process lacks. Call it
   * after `step`. It is false once the attempt has ended, since the secret is erased then.
   */
  hasForeignKey(): boolean {
    const { view } = this;
    if (view.phase === "active" || view.phase === "failed" || this.#state.attempt !== view.attempt) return false;
    return view.keyOf(this.#setup.account) !== undefined && this.#usableSecret() === undefined;
  }

  /** Returns the keys derived from the selected dealings; undefined before the `Closed` event. */
  outcome(): GroupKeys | undefined {
    return this.view.counted.length === 0 ? undefined : this.#deriveOutcome()?.keys;
  }

  /**
   * Adopts shares that others have repaired for this member's seat in the committee that took office.
   * @returns the state to store before they are used
   * @throws CeremonyError `keys-changed` for another seat's shares, `order` for a member without a seat
   */
  adopt(shares: SharePair): CeremonyState {
    const receiver = this.#receiverSeat();
    const outcome = this.#deriveOutcome();
    if (receiver === undefined || outcome === undefined || this.view.phase !== "active") {
      throw new CeremonyError("order", "shares can be repaired only for a seat of the committee in office");
    }
    this.#take(receiver, outcome, shares);
    return this.#state;
  }

  #effects(now: number): CeremonyEffect[] {
    switch (this.view.phase) {
      case "accept":
        return now > this.view.deadline ? [] : this.#accept();
      case "deal":
        return now > this.view.deadline ? [] : this.#deal();
      case "complain":
        return now > this.view.deadline ? [] : this.#complain();
      case "acknowledge":
        return this.#acknowledge(now);
      case "active":
        this.#holdShares();
        this.#eraseOneTimeSecrets();
        return [];
      case "failed":
        if (this.#state.receivingSecret ?? this.#state.held) {
          this.#state = newState(this.#setup.ceremony, this.view.attempt);
        }
        return [];
      case "none":
        return [];
    }
  }

  /** Returns the effect that accepts a seat. Its one-time receiving key is generated once for each attempt. */
  #accept(): CeremonyEffect[] {
    const { account, random } = this.#setup;
    const seat = this.view.placeOf(account);
    if (seat === undefined || this.view.keyOf(account) !== undefined) return [];
    if (this.#state.receivingSecret === undefined) {
      this.#state = { ...this.#state, receivingSecret: encodeScalar(randomScalar(g1, random)) };
    }
    const key = g1ToEip2537(commit(g1, bytesToNumberBE(this.#state.receivingSecret as Uint8Array)));
    return [{ name: "accept", ...this.#attempt(), seat, key }];
  }

  /** Returns the dealing, created once in an attempt and posted until the ledger has it. */
  #deal(): CeremonyEffect[] {
    const { incumbents, random } = this.#setup;
    const seat = this.#dealerSeat();
    if (seat === undefined || this.view.dealings.has(seat) || this.view.hasRepeatedAccount()) return [];
    const resharing = this.view.kind === "resharing";
    if (resharing && incumbents?.shares === undefined) return [];
    if (this.#state.dealing === undefined) {
      const receivers = this.view.receivingKeys();
      const input = { context: this.#context(), dealer: seat, t: this.view.t, receivers, random };
      const constants = resharing && incumbents?.shares && constantsOf(incumbents.shares);
      this.#state = { ...this.#state, dealing: makeDealing(constants ? { ...input, constants } : input) };
    }
    const opening = resharing && incumbents ? verificationPath(incumbents.keys.verificationKeys, seat) : [];
    return [{ name: "deal", ...this.#attempt(), seat, dealing: this.#state.dealing as Uint8Array, opening }];
  }

  /**
   * Verifies every dealing that is not disqualified. Returns complaints about invalid dealings, or else an
   * acknowledgement of the outcome.
   */
  #complain(): CeremonyEffect[] {
    const { random } = this.#setup;
    const receiver = this.#receiverSeat();
    const secret = this.#usableSecret();
    if (receiver === undefined || secret === undefined || this.view.acknowledged.has(receiver)) return [];
    const complaints: CeremonyEffect[] = [];
    for (const dealer of this.view.goodDealers()) {
      const dealing = this.#dealingOf(dealer);
      const judgement = this.#judge(dealer, receiver, secret);
      if (judgement.verdict === "malformed") {
        const malformation = showMalformed(dealing, judgement);
        complaints.push({ name: "malformed", ...this.#attempt(), dealer, malformation });
      } else if (judgement.verdict === "bad-share") {
        const defect = judgement.kind;
        const opening = openShare(this.#context(), dealer, dealing, receiver, secret, defect, random);
        complaints.push({ name: "complain", ...this.#attempt(), dealer, receiver, defect, opening });
      }
    }
    return complaints.length > 0 ? complaints : this.#acknowledgeOnce(this.#holdShares());
  }

  /**
   * Returns this member's acknowledgement if it is still missing, and the signature that proves that the shares work.
   */
  #acknowledge(now: number): CeremonyEffect[] {
    const outcome = this.#holdShares();
    const receiver = this.#receiverSeat();
    if (outcome === undefined || receiver === undefined) return [];
    const root = verificationRoot(outcome.keys.verificationKeys);
    return [
      ...(now > this.view.deadline ? [] : this.#acknowledgeOnce(outcome)),
      {
        name: "sign-activation",
        ...this.#attempt(),
        receiver,
        outcome: outcome.keys,
        verificationRoot: root,
        digest: this.#activationDigest(outcome.keys, root),
        ready: this.view.acknowledgementsOf(outcome.hash) >= quorumOf(this.view.n).a,
      },
    ];
  }

  #acknowledgeOnce(outcome: Outcome | undefined): CeremonyEffect[] {
    const receiver = this.#receiverSeat();
    if (outcome === undefined || receiver === undefined || this.view.acknowledged.has(receiver)) return [];
    if (this.view.hasRepeatedAccount()) return [];
    const dealings = this.view.goodDealers();
    return [{ name: "acknowledge", ...this.#attempt(), receiver, dealings, outcomeHash: outcome.hash }];
  }

  /**
   * Returns the call for the next phase after the deadline, or when all members have acted. Members stagger it so that
   * only one pays.
   */
  #advance(now: number): CeremonyEffect[] {
    const { view } = this;
    const position = this.#staggerPosition();
    if (position === undefined || !["accept", "deal", "complain", "acknowledge"].includes(view.phase)) return [];
    // A disqualified dealing voids earlier acknowledgements, so "everybody has acted" can become false again.
    if (!this.#everybodyActed() || this.#allActed?.deadline !== view.deadline) this.#allActed = undefined;
    if (this.#everybodyActed()) this.#allActed ??= { deadline: view.deadline, since: now };
    const wait = position * (this.#setup.advanceDelay ?? 10);
    const due = now > view.deadline + wait || (this.#allActed !== undefined && now >= this.#allActed.since + wait);
    return due ? [{ name: "advance", ceremony: view.ceremony }] : [];
  }

  #everybodyActed(): boolean {
    const { view } = this;
    switch (view.phase) {
      case "accept":
        return view.invited.every((account) => account !== undefined && view.keys.has(account));
      case "deal":
        return view.dealings.size === this.#dealers().length;
      case "complain":
        return view.acknowledged.size === view.seated.length;
      default:
        return false;
    }
  }

  /**
   * Returns 0 for the member that is first to advance, 1 for the next, and so on; each attempt begins with another
   * member. In a resharing, members of the committee in office alternate with the new ones: an unavailable new
   * committee must not stop the ceremony.
   */
  #staggerPosition(): number | undefined {
    const receivers = (this.view.phase === "accept" ? this.view.invited : this.view.seated).filter(
      (account) => account !== undefined,
    );
    const dealers = this.view.kind === "resharing" ? this.#dealers().map(sameCase) : [];
    const longer = Math.max(receivers.length, dealers.length);
    const members = new Set(Array.from({ length: longer }, (_, i) => [receivers[i], dealers[i]]).flat());
    members.delete(undefined);
    const index = [...members].indexOf(sameCase(this.#setup.account));
    return index < 0 ? undefined : (index + this.view.attempt) % members.size;
  }

  /**
   * Stores the combined shares in the state, if this member got a valid share of every counted dealing.
   * @returns their outcome; `undefined` if this member has no shares
   */
  #holdShares(): Outcome | undefined {
    const receiver = this.#receiverSeat();
    if (receiver === undefined) return undefined;
    const outcome = this.#deriveOutcome();
    if (outcome === undefined || this.#holds(outcome)) return outcome;
    const secret = this.#usableSecret();
    if (secret === undefined) return undefined;
    const received: SharePair[] = [];
    const counted = this.#counted();
    for (const dealer of counted) {
      const judgement = this.#judge(dealer, receiver, secret);
      // This member missed its chance to complain. Without a valid share from this dealer, it cannot sign in this
      // committee.
      if (judgement.verdict !== "good") return undefined;
      received.push(judgement.shares);
    }
    this.#take(receiver, outcome, combineShares(this.view.kind, counted, received, outcome.edWeights));
    return outcome;
  }

  /**
   * Checks this member's new shares, and puts them into the state.
   * @throws CeremonyError `keys-changed` if the shares do not match the seat's verification keys
   */
  #take(receiver: number, outcome: Outcome, shares: SharePair): void {
    const own = outcome.keys.verificationKeys[receiver - 1];
    const fits =
      own !== undefined &&
      equalBytes(g1.encode(commit(g1, decodeScalar(g1, shares.g1))), own.g1) &&
      equalBytes(ed.encode(commit(ed, decodeScalar(ed, shares.ed25519))), own.ed25519);
    if (!fits) throw new CeremonyError("keys-changed", "the combined shares do not match their verification keys");
    this.#state = { ...this.#state, held: { seat: receiver, outcomeHash: outcome.hash, shares } };
  }

  #holds({ hash }: Outcome): boolean {
    const { held } = this.#state;
    return held !== undefined && equalBytes(held.outcomeHash, hash);
  }

  /**
   * Returns the dealers whose dealings are combined into the keys. Before the `Closed` event, this assumes that no more
   * complaints arrive. Empty if there are too few valid dealings.
   */
  #counted(): readonly number[] {
    const { view } = this;
    if (view.phase !== "complain") return view.counted;
    const dealers = view.kind === "resharing" ? (this.#setup.incumbents?.keys.verificationKeys.length ?? 0) : view.n;
    const needed = quorumOf(dealers).t;
    const good = view.goodDealers();
    return good.length < needed ? [] : good.slice(0, needed);
  }

  /**
   * Returns group keys and verification keys; `undefined` if too few dealings count, or one of their commitments does
   * not decode.
   */
  #deriveOutcome(): Outcome | undefined {
    const { view } = this;
    const counted = this.#counted();
    if (counted.length === 0) return undefined;
    const qualified = qualifiedHash(view.ceremony, view.attempt, counted);
    const isActivated = ({ hash }: Outcome): boolean => equalBytes(hash, view.activation?.outcomeHash ?? hash);
    const known = this.#outcome;
    if (known !== undefined && equalBytes(known.qualified, qualified) && isActivated(known)) return known;
    const committed: Commitments[] = [];
    for (const dealer of counted) {
      const decoded = decodeCommitments(this.#dealingOf(dealer));
      if ("kind" in decoded) return undefined;
      committed.push(decoded);
    }
    const derive = (isWeighted: boolean): Outcome => {
      const edWeights = isWeighted ? aggregationWeights(counted, committed) : undefined;
      const keys = deriveGroupKeys(view.kind, counted, committed, view.n, edWeights);
      return { qualified, keys, hash: outcomeHash(qualified, keys), edWeights };
    };
    const isWeighted = view.kind === "generation" && this.#setup.sumsDealings !== true;
    const expected = derive(isWeighted);
    const outcome = view.kind === "resharing" || isActivated(expected) ? expected : derive(!isWeighted);
    const { keys } = outcome;
    const before = this.#setup.incumbents?.keys;
    if (
      view.kind === "resharing" &&
      !(before && equalBytes(before.bls, keys.bls) && equalBytes(before.ed25519, keys.ed25519))
    ) {
      throw new CeremonyError("keys-changed", "the resharing would change the group keys, so it is not acknowledged");
    }
    this.#outcome = outcome;
    return outcome;
  }

  #judge(dealer: number, receiver: number, secret: bigint): Judgement {
    const known = this.#judgements.get(dealer);
    if (known !== undefined) return known;
    const judgement = judgeDealing(this.#context(), dealer, this.#dealingOf(dealer), receiver, secret);
    this.#judgements.set(dealer, judgement);
    return judgement;
  }

  #dealingOf(dealer: number): Dealing {
    const dealing = this.view.dealings.get(dealer);
    if (dealing === undefined) throw new CeremonyError("order", `the dealing of seat ${dealer} was not read`);
    return dealing;
  }

  /**
   * Returns the receiving secret if it matches the key on the ledger: a member restored from an old copy may have lost
   * it.
   */
  #usableSecret(): bigint | undefined {
    const { receivingSecret } = this.#state;
    if (receivingSecret === undefined) return undefined;
    const secret = decodeScalar(g1, receivingSecret);
    return this.view.keyOf(this.#setup.account)?.equals(commit(g1, secret)) ? secret : undefined;
  }

  #eraseOneTimeSecrets(): void {
    const { ceremony, attempt, held, receivingSecret, dealing } = this.#state;
    const { activation } = this.view;
    this.#forgetJudgements();
    if ((receivingSecret ?? dealing) === undefined) return;
    const isInOffice = held && activation && equalBytes(held.outcomeHash, activation.outcomeHash);
    this.#state = isInOffice ? { ceremony, attempt, held } : { ceremony, attempt };
  }

  #forgetAttempt(): void {
    this.#forgetJudgements();
    this.#outcome = undefined;
  }

  #forgetJudgements(): void {
    for (const judgement of this.#judgements.values()) if (judgement.verdict === "good") wipe(judgement.shares);
    this.#judgements.clear();
  }

  #activationDigest(keys: GroupKeys, root: Uint8Array): Uint8Array {
    const { chainId, contract, meshId, office } = this.#setup;
    return statementDigest(domainSeparator({ chainId, verifyingContract: contract, meshId }), "Activation", {
      generation: office.generation + (this.view.kind === "generation" ? 1n : 0n),
      epoch: office.epoch + 1n,
      qualified: this.view.qualified,
      verificationRoot: root,
      blsKeyHash: blsKeyHash(keys.bls),
      edKey: keys.ed25519,
    });
  }

  #dealers(): readonly Account[] {
    return this.view.kind === "resharing" ? (this.#setup.incumbents?.accounts ?? []) : this.view.seated;
  }

  #dealerSeat(): number | undefined {
    const index = this.#dealers().map(sameCase).indexOf(sameCase(this.#setup.account));
    return index < 0 ? undefined : index + 1;
  }

  #receiverSeat(): number | undefined {
    return this.view.seatOf(this.#setup.account);
  }

  #attempt(): { readonly ceremony: bigint; readonly attempt: number } {
    return { ceremony: this.view.ceremony, attempt: this.view.attempt };
  }

  #context(): CeremonyContext {
    const { meshId, contract } = this.#setup;
    return { meshId, contract, ...this.#attempt() };
  }
}

function constantsOf(shares: SharePair): { readonly g1: bigint; readonly ed25519: bigint } {
  return { g1: decodeScalar(g1, shares.g1), ed25519: decodeScalar(ed, shares.ed25519) };
}
