/** Signature that proves that the new shares work: new members vote on the activation, and one of them submits it. */
import type { Bls } from "../../../base/crypto/bls.js";
import { INTERFACES } from "../../../ledger/contracts.js";
import { publicKeyStruct, signatureStruct } from "../../../ledger/points.js";
import type { Projection } from "../../../ledger/projection.js";
import { VOTE_KIND } from "../../core/member-messages.js";
import type { CeremonyEffect } from "../../core/ceremony/effects.js";
import { staggerPosition } from "../../core/stagger.js";
import type { Clock } from "../../../base/runtime/clock.js";
import type { Logger } from "../../../base/runtime/log.js";
import type { Committee } from "./committee.js";
import { type MemberChannel, registeredPeers } from "../network/peers.js";
import type { Signer } from "../signing/signer.js";
import { type VoteRecord, Voting } from "../signing/voting.js";

export type ActivationEffect = Extract<CeremonyEffect, { name: "sign-activation" }>;

/** Additional requirement of a re-key: a signature of the new keys by the keys in office. */
export interface SuccessionVote {
  /** Digest of the statement KeySuccession, 32 bytes. */
  readonly digest: Uint8Array;
  /** Votes of the committee in office, if this member is in it. */
  readonly voting: () => Voting | undefined;
}

export interface ActivatingOptions {
  readonly projection: Projection;
  /** Whether the ceremony is a recovery requested by the root CA. */
  readonly isRecovery: boolean;
  /** Undefined if the keys do not change, are the first, or belong to a recovery. */
  readonly succession: SuccessionVote | undefined;
  readonly record: VoteRecord;
  readonly channel: MemberChannel;
  readonly bls: Bls;
  readonly clock: Clock;
  readonly log: Logger;
  /** Seconds between the attempts of members. */
  readonly staggerSeconds: number;
}

export interface ActivationCall {
  readonly contract: "ceremony" | "generations";
  readonly data: string;
}

/** Activation of one attempt. */
export class Activating {
  readonly ceremony: bigint;
  readonly attempt: number;
  readonly voting: Voting;
  readonly #options: ActivatingOptions;
  /**
   * Number of occupied seats. Empty seats come last and get no position, since waiting for them could outlast the
   * phase.
   */
  readonly #members: number;
  readonly #stop = new AbortController();
  #signature: Uint8Array | undefined;
  /** Signature by the previous keys, in a re-key. */
  #succession: Uint8Array | undefined;
  #succeeding = false;
  /** Ledger time since which the activation can be sent. */
  #readySince: number | undefined;

  /** @param signer with the new shares, erased after the vote */
  constructor(effect: ActivationEffect, committee: Committee, signer: Signer, options: ActivatingOptions) {
    const { projection, record, channel, bls, clock, log } = options;
    this.ceremony = effect.ceremony;
    this.attempt = effect.attempt;
    this.#options = options;
    this.#members = committee.accounts.size;
    const peers = registeredPeers(projection, committee.accounts, signer.seat, channel);
    this.voting = new Voting({ committee, signer, peers, record, bls, clock, log });
    const number = activationNumber(effect.ceremony, effect.attempt);
    this.voting
      .decide(VOTE_KIND.activation, number, effect.digest, this.#stop.signal)
      .then(
        (signature) => {
          this.#signature = signature;
        },
        (error: unknown) => log.debug({ error }, "the attempt was not activated"),
      )
      .finally(() => {
        signer.wipe();
        peers.close();
      });
  }

  /** Returns the activating call once this member's stagger delay is over. */
  due(effect: ActivationEffect, now: number): ActivationCall | undefined {
    if (this.#signature === undefined || !effect.ready) return undefined;
    const { succession } = this.#options;
    if (succession !== undefined && this.#succession === undefined) {
      this.#voteOnSuccession(succession);
      return undefined;
    }
    this.#readySince ??= now;
    const position = staggerPosition(effect.receiver, effect.attempt, this.#members);
    if (now < this.#readySince + position * this.#options.staggerSeconds) return undefined;
    const outcome = {
      verificationRoot: effect.verificationRoot,
      blsKey: publicKeyStruct(effect.outcome.bls),
      edKey: effect.outcome.ed25519,
    };
    const values = [effect.ceremony, effect.attempt, outcome, signatureStruct(this.#signature)];
    if (this.#options.isRecovery) {
      const data = INTERFACES.generations.encodeFunctionData("activateRecovery", values);
      return { contract: "generations", data };
    }
    if (this.#succession === undefined) {
      return { contract: "ceremony", data: INTERFACES.ceremony.encodeFunctionData("activate", values) };
    }
    const all = [...values, signatureStruct(this.#succession)];
    return { contract: "generations", data: INTERFACES.generations.encodeFunctionData("activateRekey", all) };
  }

  /**
   * Votes on the succession. This is the last step, so that the old keys never endorse keys that fail to take office.
   */
  #voteOnSuccession({ digest, voting }: SuccessionVote): void {
    const book = voting();
    if (book === undefined || this.#succeeding) return;
    this.#succeeding = true;
    book.decide(VOTE_KIND.succession, Number(this.ceremony), digest, this.#stop.signal).then(
      (signature) => {
        this.#succession = signature;
      },
      (error: unknown) => {
        this.#succeeding = false;
        this.#options.log.debug({ error }, "the keys in office did not sign the new ones");
      },
    );
  }

  stop(why: string): void {
    this.#stop.abort(new Error(why));
  }
}

/**
 * Returns a distinct vote number for each attempt of a ceremony, so that members can vote again after a failed attempt.
 */
function activationNumber(ceremony: bigint, attempt: number): number {
  return Number(ceremony) * 2 ** 20 + attempt;
}
