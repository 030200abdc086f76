/** Asks the other members in office for their state. Up to f false answers change none of the results. */
import { type Clock, seconds, steadySeconds } from "../../../base/runtime/clock.js";
import { CLOCK_SKEW_SECONDS } from "../../../base/statements/cose.js";
import { MAXIMUM_REPORT_BYTES, REPORT_PATH, type StatusReport, decodeStatusReport } from "../../core/condition.js";
import type { Peers } from "../network/peers.js";
import { pollMembers } from "../network/polling.js";
import { reportedOperator } from "../../core/operator-name.js";

/** The timeout is long enough for all members of a new committee to take office, which they do seconds apart. */
const WAITS = { patienceMilliseconds: 8_000, graceMilliseconds: 1_000 } as const;
/**
 * The round trip above which this member counts as slow. A device allows 10 s for a request on a new connection, which
 * takes three round trips.
 */
export const SLOW_SECONDS = 3;

export interface RollCallOptions {
  readonly peers: Pick<Peers, "seats" | "get">;
  readonly quorum: { readonly t: number; readonly f: number };
  readonly clock: Clock;
  readonly signal: AbortSignal;
}

export interface Roll {
  /** The number of other members that are able to sign, beyond those that a signature with this one needs. */
  readonly spare: number;
  /** The seats of the other members that are not able to sign, without those that only wait for them. */
  readonly missingSeats: readonly number[];
  /** The unverified names that members report for their operators, by seat. */
  readonly names: ReadonlyMap<number, string | undefined>;
  /** Names the missing members if the others are too few to sign with this one. */
  readonly shortage: string | undefined;
  /** Seconds by which this clock is ahead, if it differs too much from those of a majority; negative if it is behind. */
  readonly clockAhead: number | undefined;
  /** Seconds by which this clock is ahead of those of more than f members, also within the tolerance; never negative. */
  readonly lead: number;
  /** Whether even the fastest answer took more than `SLOW_SECONDS`. */
  readonly isSlow: boolean;
  /** The highest block number and head number that more than f members have reached; 0 if too few respond. */
  readonly finalisedBlock: number;
  readonly headNumber: number;
}

/** Asks the other members for their status and summarises the responses. @throws the signal's reason */
export async function callRoll({ peers, quorum: { t, f }, clock, signal }: RollCallOptions): Promise<Roll> {
  const reports = new Map<number, StatusReport & { readonly ahead: number; readonly took: number }>();
  const names = new Map<number, string | undefined>();
  async function ask(seat: number, over: AbortSignal): Promise<number> {
    const [asked, begun] = [seconds(clock), steadySeconds(clock)];
    const body = await peers.get(seat, REPORT_PATH, {
      signal: over,
      maximumAnswerBytes: MAXIMUM_REPORT_BYTES,
      onHeaders: (headers) => names.set(seat, reportedOperator(headers)),
    });
    const report = decodeStatusReport(body);
    // The other clock was read at some moment between the request and the answer.
    const ahead = Math.max(0, asked - report.time) + Math.min(0, seconds(clock) - report.time);
    reports.set(seat, { ...report, ahead, took: steadySeconds(clock) - begun });
    if (!report.condition.isAble) throw new RangeError(`seat ${seat} cannot sign`);
    return seat;
  }
  const able = await pollMembers({ seats: peers.seats, ask, needed: t - 1, ...WAITS, clock, signal });

  const unable = peers.seats.filter((seat) => !able.includes(seat));
  // A member that only waits for the quorum has not caused its loss, so its operator gets no alert.
  const causes = unable.filter((seat) => reports.get(seat)?.condition.cause !== "quorum");
  const missing = unable.map((seat) => `seat ${seat} ${reports.has(seat) ? "does not sign" : "is unreachable"}`);
  const all = [...reports.values()];
  const reached = (values: number[]): number => values.toSorted((a, b) => b - a)[f] ?? 0;
  const differing = all.map(({ ahead }) => ahead).filter((ahead) => Math.abs(ahead) > CLOCK_SKEW_SECONDS);
  return {
    spare: able.length - (t - 1),
    missingSeats: causes.length > 0 ? causes : unable,
    names,
    shortage:
      able.length >= t - 1
        ? undefined
        : `a signature needs ${t} members, but ${missing.join(", ") || "too many seats are empty"}`,
    clockAhead: differing.length > Math.max(f, (all.length + 1) / 2) ? reached(differing) : undefined,
    lead: Math.max(0, reached(all.map(({ ahead }) => ahead))),
    isSlow: all.length > f && all.every(({ took }) => took > SLOW_SECONDS),
    finalisedBlock: reached(all.map(({ finalisedBlock }) => finalisedBlock)),
    headNumber: reached(all.map(({ headNumber }) => headNumber)),
  };
}
