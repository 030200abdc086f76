/**
 * Which custodians take part in an operation: the smallest set with enough shares that is expected to answer first,
 * above a floor of trust and bandwidth (docs/protocol/custody.md, section 7). Others are asked when one of them
 * takes longer than usual.
 */
import { type KeyPlan, signersOf } from "./plan.js";
import { TRUST_FLOOR } from "./trust.js";

/** A custodian's trust score and measured performance. */
export interface Standing {
  /** Score, 0 to 1. */
  readonly trust: number;
  /** Mean response time and its mean deviation in milliseconds; undefined if there is no recent measurement. */
  readonly latency?: number | undefined;
  readonly deviation?: number | undefined;
  /** Bytes a second; undefined if not measured. */
  readonly bandwidth?: number | undefined;
}

/**
 * Minimum bandwidth in bytes per second, at which the largest message still arrives within the client's 5 s timeout.
 */
export const BANDWIDTH_FLOOR = 16_384;
/** Round trips for a request on a new connection: three to connect, and one for the request. */
const ROUND_TRIPS = 4;
/**
 * Another custodian is asked too once a response is this many mean deviations later than usual (RFC 6298, section 2).
 */
const DEVIATIONS = 4;
/**
 * Shortest wait before another custodian is asked. Gateways need this long for a TLS handshake, whatever the latency.
 */
const MINIMUM_PATIENCE_MILLISECONDS = 250;
const DEFAULT_PATIENCE_MILLISECONDS = 1_500;

export interface Selection {
  /** The custodians' indexes in the plan, in the order in which to ask them. */
  readonly order: readonly number[];
  /** Number of leading entries of `order` that together hold enough shares. */
  readonly chosen: number;
  /**
   * Number of extra shares to ask immediately: 1 if no chosen custodian has been measured, otherwise 0. With more,
   * custodians without an open connection would always lose the race and never be measured.
   */
  readonly spare: number;
  /** Milliseconds after which another share is asked as well. @param position the custodian's index in the plan */
  patienceWith(position: number): number;
}

/** Estimates a custodian's response time in milliseconds. Returns 0 if it is unmeasured, so that it is tried first. */
export function expectedTime({ latency, bandwidth }: Standing, bytes: number): number {
  return latency === undefined ? 0 : latency + (bandwidth === undefined ? 0 : (1_000 * bytes) / bandwidth);
}

export function isAboveFloor({ trust, bandwidth = Infinity }: Standing): boolean {
  return trust >= TRUST_FLOOR && bandwidth >= BANDWIDTH_FLOOR;
}

/**
 * Orders the custodians for an operation. Those below the trust or bandwidth floor come last but are not excluded:
 * results are verified, so they can only cause delay, and the key may need them.
 * @param standings one for each custodian, in the plan's order
 * @param bytes length of the message sent to each custodian
 */
export function selectCustodians(
  plan: Pick<KeyPlan, "custodians" | "threshold"> & Partial<Pick<KeyPlan, "kind">>,
  standings: readonly Standing[],
  bytes: number,
): Selection {
  const needed = signersOf({ kind: "ed25519", ...plan });
  const all = plan.custodians.map(({ shares }, position) => {
    const standing = standings[position] ?? { trust: 1 };
    return { position, shares, standing, time: expectedTime(standing, bytes), isGood: isAboveFloor(standing) };
  });
  const byTime = all.toSorted((a, b) => Number(b.isGood) - Number(a.isGood) || a.time - b.time);
  // The slowest required custodian determines the total time. Among all that are at least as fast, prefer those with
  // most shares.
  const slowest = byTime[countUntil(byTime, needed) - 1];
  const fastest = byTime.filter(({ isGood, time }) => isGood !== slowest?.isGood || time <= slowest.time);
  const bySize = fastest.toSorted((a, b) => Number(b.isGood) - Number(a.isGood) || b.shares - a.shares);
  const chosen = bySize.slice(0, countUntil(bySize, needed));
  const rest = byTime.filter((one) => !chosen.includes(one));
  return {
    order: [...chosen, ...rest].map(({ position }) => position),
    chosen: chosen.length,
    spare: chosen.every(({ standing }) => standing.latency === undefined) ? 1 : 0,
    patienceWith: (position) => patienceWith(standings[position], bytes),
  };
}

/** Counts how many leading custodians are needed to reach `threshold` shares. */
function countUntil(custodians: readonly { readonly shares: number }[], threshold: number): number {
  let shares = 0;
  const last = custodians.findIndex((one) => (shares += one.shares) >= threshold);
  return last === -1 ? custodians.length : last + 1;
}

function patienceWith(standing: Standing | undefined, bytes: number): number {
  if (standing?.latency === undefined) return DEFAULT_PATIENCE_MILLISECONDS;
  const usual = ROUND_TRIPS * standing.latency + DEVIATIONS * (standing.deviation ?? 0);
  return Math.max(MINIMUM_PATIENCE_MILLISECONDS, usual + expectedTime(standing, bytes) - standing.latency);
}
