/**
 * The agent's clock: that of the machine, corrected by a quorum of members if it is wrong (docs/protocol/agent.md).
 * The correction is not stored, since the machine's clock may differ again at the next start.
 */
import { randomBytes } from "@noble/hashes/utils.js";

import { encodeCbor } from "../../base/encoding/cbor.js";
import type { SignatureChecks } from "../../base/encoding/signatures.js";
import { RemoteError } from "../../base/net/error-body.js";
import { type Clock, seconds } from "../../base/runtime/clock.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { retry } from "../../base/runtime/retry.js";
import { WorkQueue } from "../../base/runtime/work-queue.js";
import { quorumOf } from "../../base/statements/quorum.js";
import { when } from "../../base/statements/time.js";
import { GatherError, gather } from "../../committee/core/gather.js";
import { TIME_TOLERANCE, agreedTime } from "../../ca/core/agreed-time.js";
import type { MeshTrust } from "../../ca/core/bundle.js";
import type { CommitteeMember } from "../../ca/core/committee-list.js";
import { CA_PATH } from "../../ca/core/paths.js";
import { TIME_NONCE_LENGTH, verifySignedTime } from "../../ca/core/signed-time.js";
import { isCrowded } from "./refusals.js";
import type { Transport } from "./transport.js";
import type { ClientAnswer } from "../../base/net/client.js";

const MILLISECONDS = {
  /** Minimum interval between time requests to the same committee. */
  rest: 30_000,
  patience: 1_500,
  /** Minimum wait after members have rate-limited this address. */
  crowded: 10_000,
} as const;
/** Enough for 10,000 devices that start together behind one address. */
const CROWDED_ATTEMPTS = 20;

const OF_TIME: ReadonlySet<string> = new Set(["not-yet-valid", "expired", "head-stale", "head-future", "clock-skew"]);

/** Returns whether a wrong clock would explain an error. */
export function isAboutTime(error: unknown): boolean {
  if (error instanceof GatherError) return error.failures.some((failure) => isAboutTime(failure.error));
  return error instanceof SwarmkeepError && OF_TIME.has(error.code);
}

/**
 * Returns the current time in seconds, but no earlier than the committee list's issue time. Otherwise a device that
 * boots offline with its clock at 1970 would think that a replaced root's overlap still lasts.
 */
export function timeSince({ committee }: MeshTrust, clock: Clock): number {
  return Math.max(seconds(clock), committee?.issued ?? 0);
}

export interface MeshClockOptions {
  readonly machine: Clock;
  readonly transport: Transport;
  readonly checks: Pick<SignatureChecks, "bls">;
  /** Returns numbers in [0, 1), to spread devices over members. By default they are asked in the order of their seats. */
  readonly random?: () => number;
  /** The index of the device, so that members add news of its fleet to their answers. */
  readonly device?: number;
  readonly onAnswer?: (seat: number, answer: ClientAnswer) => void;
  readonly onWarning?: ((warning: SwarmkeepError) => void) | undefined;
  /** A monotonic clock, in milliseconds. */
  readonly steady?: () => number;
}

export class MeshClock implements Clock {
  readonly #options: MeshClockOptions;
  readonly #steady: () => number;
  readonly #asking = new WorkQueue();
  readonly #closing = new AbortController();
  #offset = 0;
  /** The system clock minus the monotonic clock, at the last reading. */
  #lead: number;
  #last: { readonly committee: string; readonly at: number; readonly isAnswered: boolean } | undefined;
  #corrections = 0;
  #isDoubted = false;
  #isMeshDissolved = false;

  constructor(options: MeshClockOptions) {
    this.#options = options;
    this.#steady = options.steady ?? (() => performance.now());
    this.#lead = options.machine.now() - this.#steady();
  }

  now(): number {
    const machine = this.#options.machine.now();
    const jump = machine - this.#steady() - this.#lead;
    this.#lead += jump;
    if (Math.abs(jump) > TIME_TOLERANCE) {
      this.#last = undefined;
      // A jump close to the offset means that the system clock was fixed. Other jumps may come from a suspend, during
      // which the monotonic clock stops.
      if (Math.abs(jump - this.#offset) <= TIME_TOLERANCE + Math.abs(this.#offset) / 100) this.#offset = 0;
    }
    return machine + this.#offset;
  }

  sleep(milliseconds: number, signal?: AbortSignal): Promise<void> {
    return this.#options.machine.sleep(milliseconds, signal);
  }

  /** The machine's clock, without the correction. */
  get machine(): Clock {
    return this.#options.machine;
  }

  /** Returns whether an error about time has caused a check since the last call. */
  takeDoubt(): boolean {
    const isDoubted = this.#isDoubted;
    this.#isDoubted = false;
    return isDoubted;
  }

  /** Whether more than f members have refused the last request for the time because the mesh is dissolved. */
  get isMeshDissolved(): boolean {
    return this.#isMeshDissolved;
  }

  /** Repeats work once if it fails, and the clock was corrected meanwhile. */
  async repeating<T>(work: () => Promise<T>): Promise<T> {
    const before = this.#corrections;
    try {
      return await work();
    } catch (error) {
      if (this.#corrections === before) throw error;
      return work();
    }
  }

  /** Returns to the machine's clock, after any check that is under way. */
  forget(): Promise<void> {
    return this.#asking.run(async () => {
      [this.#offset, this.#last] = [0, undefined];
      this.#corrections++;
    });
  }

  close(): void {
    this.#closing.abort();
  }

  /**
   * Asks the committee of a verified bundle, and returns whether a quorum has agreed on the time.
   * @param isNeeded whether to wait for members that have too many requests. A routine check must not delay a renewal
   * @throws the signal's reason
   */
  check(trust: MeshTrust, signal?: AbortSignal, isNeeded = false): Promise<boolean> {
    this.#isDoubted ||= isNeeded;
    const stop = AbortSignal.any([this.#closing.signal, ...(signal ? [signal] : [])]);
    return retry(() => this.#check(trust, stop), {
      attempts: isNeeded ? CROWDED_ATTEMPTS : 1,
      signal: stop,
      clock: this,
      delayAfter: (error) => (error instanceof GatherError ? MILLISECONDS.crowded * (1 + Math.random()) : undefined),
    }).catch((error: unknown) => {
      if (error instanceof GatherError) return false;
      throw error;
    });
  }

  /**
   * Makes one attempt to correct the clock, unless this committee was asked recently.
   * @throws GatherError if members have too many requests
   */
  #check(trust: MeshTrust, signal: AbortSignal): Promise<boolean> {
    return this.#asking.run(async () => {
      const committee = `${trust.generation}/${trust.committee?.tick}/${trust.committee?.issued}`;
      // Reading the clock detects a jump, which invalidates the cached answer.
      this.now();
      const last = this.#last;
      if (last?.committee === committee && this.#steady() < last.at + MILLISECONDS.rest) return last.isAnswered;
      const error = await this.#errorByQuorum(trust, signal);
      if (error !== undefined && error !== 0) this.#correct(error);
      this.#last = { committee, at: this.#steady(), isAnswered: error !== undefined };
      return error !== undefined;
    });
  }

  #correct(error: number): void {
    const own = this.now();
    const [time, machine] = [own - error, own - this.#offset];
    this.#offset = Math.round(time - machine);
    this.#corrections++;
    if (Math.abs(this.#offset) <= TIME_TOLERANCE) return;
    const details = { machine: Math.floor(machine / 1000), validators: Math.floor(time / 1000) };
    this.#options.onWarning?.(
      new SwarmkeepError(
        `this machine's clock shows ${when(details.machine)}, so the agent uses the validators' time, ${when(details.validators)}`,
        {
          kind: "environment",
          code: "device-clock-wrong",
          advice: "Set the machine's clock: other programs verify certificates by it.",
          details,
        },
      ),
    );
  }

  /**
   * Asks further members until t answers agree, and returns the error of this clock in milliseconds. Warns if members
   * have answered but do not agree.
   */
  async #errorByQuorum(trust: MeshTrust, signal: AbortSignal | undefined): Promise<number | undefined> {
    const members = trust.committee?.members;
    if (members === undefined) return undefined;
    const drawn = members.map((member) => ({ member, place: this.#options.random?.() ?? 0 }));
    const shuffled = drawn.sort((a, b) => a.place - b.place).map(({ member }) => member);
    const { f, t } = quorumOf(members.length);
    const leads: number[] = [];
    const agreedError = (): number | undefined => {
      const own = this.now() - this.#steady();
      const agreed = agreedTime(own, leads, members.length);
      return agreed === undefined ? undefined : own - agreed;
    };
    this.#isMeshDissolved = false;
    try {
      await gather({
        members: shuffled.filter(({ endpoint }) => endpoint !== ""),
        needed: t,
        spare: 0,
        ask: async (member, stop) => leads.push(await this.#leadOf(member, trust, stop)),
        // Giving up one member makes `gather` ask the next. Its answer stays in `leads`, since it may be an honest one.
        findInvalid: (parts) =>
          agreedError() === undefined
            ? parts.slice(0, 1).map(({ member }) => ({ member, error: differing(leads, t) }))
            : [],
        patienceMilliseconds: MILLISECONDS.patience,
        ...(signal && { signal }),
      });
      return agreedError();
    } catch (error) {
      if (!(error instanceof GatherError) || isCrowded(error)) throw error;
      this.#isMeshDissolved = error.failures.filter((one) => reportsDissolution(one.error)).length > f;
      if (spanOf(leads) > TIME_TOLERANCE) this.#options.onWarning?.(differing(leads, t));
      return undefined;
    }
  }

  /** Returns a member's time minus the local monotonic time. */
  async #leadOf(member: CommitteeMember, { externalAad }: MeshTrust, signal: AbortSignal): Promise<number> {
    const { transport, checks, device } = this.#options;
    const path = device === undefined ? CA_PATH.time : `${CA_PATH.time}?device=${device}`;
    // Authenticate the member by its pinned key, because a certificate cannot be validated before the time is known.
    const client = transport(member.endpoint, { kind: "pin", pin: member.tlsPin });
    const nonce = randomBytes(TIME_NONCE_LENGTH);
    let sent: number | undefined;
    // The client calls this after the handshake, which therefore does not count as delay.
    const body = async (): Promise<Uint8Array> => {
      sent ??= this.#steady();
      return encodeCbor(nonce);
    };
    const answer = await client.request({ method: "POST", path, body, signal }).finally(() => client.close());
    const received = this.#steady();
    const roundTrip = received - (sent ?? -Infinity);
    const time = verifySignedTime(answer.body, { member, externalAad, nonce, roundTrip }, checks.bls);
    this.#options.onAnswer?.(member.seat, answer);
    return time - received;
  }
}

const reportsDissolution = (error: unknown): boolean => error instanceof RemoteError && error.code === "mesh-dissolved";

const spanOf = (leads: readonly number[]): number => Math.max(...leads) - Math.min(...leads);

function differing(leads: readonly number[], needed: number): SwarmkeepError {
  const spanSeconds = Math.round(spanOf(leads) / 1000);
  return new SwarmkeepError(
    `the times of ${leads.length} validators differ by up to ${spanSeconds} s, and fewer than ${needed} agree, so the agent keeps its clock`,
    {
      kind: "network",
      code: "members-time-differs",
      advice: "Check this machine's clock, and ask the mesh's operators to run `swarmkeep doctor`.",
      details: { answers: leads.length, needed, spanSeconds },
    },
  );
}
