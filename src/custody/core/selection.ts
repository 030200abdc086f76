/**
 * Which custodians take part in an operation: the smallest set with enough shares that is expected to answer first, above a floor of trust
 * and bandwidth (docs/protocol.md, section 21.7). Others are asked when one of them takes longer than usual.
 */
import { type KeyPlan, signersOf } from "./plan.js";
import { TRUST_FLOOR } from "./trust.js";

/** What a client knows of a custodian. */
export interface Standing {
  /** Score, 0 to 1. */
  readonly trust: number;
  /** Mean time of an answer and its mean deviation in milliseconds; undefined before the first one, or if it is long ago. */
  readonly latency?: number | undefined;
  readonly deviation?: number | undefined;
  /** Bytes a second; undefined if not measured. */
  readonly bandwidth?: number | undefined;
}

/** In bytes a second: the largest message of an operation arrives within the 5 s that a client waits for an answer. */
export const BANDWIDTH_FLOOR = 16_384;
/** A new connection takes three round trips before the request. */
const ROUND_TRIPS = 4;
/** Deviations from the mean before another custodian is asked too (RFC 6298, section 2). */
const DEVIATIONS = 4;
/** Gateways need this long for a handshake, whatever the latency. */
const MINIMUM_PATIENCE_MILLISECONDS = 250;
const DEFAULT_PATIENCE_MILLISECONDS = 1_500;

export interface Selection {
  /** Positions in the plan of the custodians to ask, those to ask first at the beginning. */
  readonly order: readonly number[];
  /** How many of them are the chosen set. */
  readonly chosen: number;
  /**
   * Further shares to ask at once: one while nothing is known of the chosen set. With any more, custodians to which there is no connection
   * yet would always be late, and never become known.
   */
  readonly spare: number;
  /** Milliseconds after which another share is asked as well. @param position of the custodian in the plan */
  patienceWith(position: number): number;
}

/** Expected milliseconds until a custodian has received a message and answered. Unknown ones come first, so that they become known. */
export function expectedTime({ latency, bandwidth }: Standing, bytes: number): number {
  return latency === undefined ? 0 : latency + (bandwidth === undefined ? 0 : (1_000 * bytes) / bandwidth);
}

export function isAboveFloor({ trust, bandwidth = Infinity }: Standing): boolean {
  return trust >= TRUST_FLOOR && bandwidth >= BANDWIDTH_FLOOR;
}

/**
 * Custodians below the floor are asked last, and not never: the result is verified, so that they can only delay it, and without them
 * the key might be unusable.
 * @param standings of the plan's custodians, in its order
 * @param bytes length of the message that each of them is sent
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
  // The answer is complete when the slowest of the set has answered: nothing is gained by asking only faster ones.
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

/** Custodians from the beginning that together have enough shares. */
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
