/**
 * Constants of the draw (docs/protocol/committee.md, section 2; a test compares them with
 * `contracts/libraries/SumTree.sol`).
 */
export const SORTITION = {
  /** Leaves of the sum tree, 8^5. */
  capacity: 32_768,
  /** The largest weight of one candidate, 2^17 - 1, so that the sum of all stays below 2^32. */
  maximumWeight: 131_071,
} as const;

/** Factors of a candidate's weight (`contracts/libraries/CandidateWeight.sol`). */
export const WEIGHT = {
  /** Weight of the minimum stake with the best quality and reputation. */
  units: 1_000n,
  /** The weight factors for the worst grade (0), in 256ths. The best grade (15) has the factor 256. */
  leastQuality: 128n,
  leastReputation: 192n,
  one: 256n,
  /** Reputation of a candidate that was never in office. */
  neutral: 8,
} as const;
