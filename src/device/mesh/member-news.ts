/**
 * Tracks the members that have confirmed the device's clock and committee list, and sent their news, with its own
 * revocation proof (docs/protocol/agent.md, section 6). Members take turns, so that f of them cannot hide a change.
 */
import { bytesToHex } from "@noble/hashes/utils.js";

import { equalBytes } from "../../base/crypto/bytes.js";
import type { SignatureChecks } from "../../base/encoding/signatures.js";
import type { ClientAnswer } from "../../base/net/client.js";
import { type Clock, seconds } from "../../base/runtime/clock.js";
import { TIME_TOLERANCE } from "../../ca/core/agreed-time.js";
import type { CommitteeMember } from "../../ca/core/committee-list.js";
import { TIME_HEADER, verifyTimeHeader } from "../../ca/core/time-header.js";
import type { Mesh } from "./mesh.js";
import type { Fetching } from "./public-data.js";

export interface MemberNewsOptions {
  readonly mesh: Mesh;
  readonly clock: Clock;
  readonly checks: Pick<SignatureChecks, "bls">;
  /** Called with each answer that counts as a confirmation. */
  readonly onAnswer: (seat: number, answer: ClientAnswer) => void;
}

interface Heard {
  readonly member: CommitteeMember;
  readonly answer: ClientAnswer;
  /** The device's time of the arrival, in milliseconds since 1970. */
  readonly arrival: number;
  /** Milliseconds from the request to the answer, with the handshake. */
  readonly roundTrip: number;
}

/** Announcements are kept by seat, so a confirmation counts only while its member has that seat. */
const keyOf = ({ seat, account }: CommitteeMember): string => `${seat} ${bytesToHex(account)}`;

export class MemberNews {
  readonly #options: MemberNewsOptions;
  /** The time of each member's last confirmation. */
  #confirmed = new Map<string, number>();
  /** The seats of the last t - 1 members that have answered. */
  #recent: readonly number[] = [];
  #isDoubted = false;

  constructor(options: MemberNewsOptions) {
    this.#options = options;
  }

  /** Whether a check has brought no confirmation since `forget` was called. Only a quorum can settle that. */
  get isDoubted(): boolean {
    return this.#isDoubted;
  }

  /**
   * The latest time since which f + 1 members of the stored list have confirmed, in seconds since 1970. One of them is
   * honest, so no earlier change is hidden.
   */
  get since(): number {
    const { mesh, clock } = this.#options;
    if (mesh.trust.committee === undefined) return -Infinity;
    const times = mesh.committee.members.map((member) => this.#confirmed.get(keyOf(member)) ?? -Infinity);
    return times.filter((time) => time <= seconds(clock)).sort((a, b) => b - a)[mesh.quorum.f] ?? -Infinity;
  }

  /** The seat of the member that has answered last. */
  get lastSeat(): number | undefined {
    return this.#recent[0];
  }

  forget(): void {
    this.#confirmed.clear();
    this.#isDoubted = false;
  }

  /** Lets `fetch` ask the next member for the device's proof, and takes the news of that answer. */
  async alongWith<T>(fetch: (fetching: Fetching) => Promise<T>, signal: AbortSignal | undefined): Promise<T> {
    const { mesh, clock } = this.#options;
    let heard: Heard | undefined;
    const onAnswer: Fetching["onAnswer"] = (member, answer, roundTrip) => {
      heard = { member, answer, roundTrip, arrival: clock.now() };
      this.#recent = [...new Set([member.seat, ...this.#recent])].slice(0, mesh.quorum.t - 1);
    };
    const result = await fetch({ spare: 0, last: new Set(this.#recent), onAnswer });
    if (heard === undefined || !(await this.#take(heard, signal))) this.#isDoubted = true;
    return result;
  }

  /** Returns whether the answer is a confirmation, or has led to a newer bundle. */
  async #take(heard: Heard, signal: AbortSignal | undefined): Promise<boolean> {
    const { mesh, onAnswer } = this.#options;
    const { answer, arrival } = heard;
    if (answer.headers?.[TIME_HEADER] === undefined) return false;
    let signed = this.#verified(heard);
    if (signed === undefined) {
      // After a rotation, the validator has another share or none.
      if (!(await mesh.refreshFrom(heard.member, signal))) return false;
      signed = this.#verified(heard);
      if (signed === undefined) return true;
    }
    if (Math.abs(signed.time - arrival) > TIME_TOLERANCE) return false;
    const listed = new Set(mesh.committee.members.map(keyOf));
    this.#confirmed = new Map([...this.#confirmed].filter(([key]) => listed.has(key)));
    this.#confirmed.set(keyOf(signed.member), Math.floor(arrival / 1000));
    onAnswer(signed.member.seat, answer);
    return true;
  }

  /** Returns the sender's entry in the stored list and its time, if the share of that entry has signed the time. */
  #verified({ member: sender, answer, roundTrip }: Heard): { member: CommitteeMember; time: number } | undefined {
    const { mesh, checks } = this.#options;
    const member = mesh.committee.members.find(({ account }) => equalBytes(account, sender.account));
    if (member === undefined) return undefined;
    const request = { member, externalAad: mesh.trust.externalAad, roundTrip };
    const time = verifyTimeHeader(answer.headers?.[TIME_HEADER], request, checks.bls);
    return time === undefined ? undefined : { member, time };
  }
}
