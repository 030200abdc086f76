/**
 * Constants for the probe with which members measure a candidate's performance (docs/protocol/committee.md, section
 * 3.1).
 */
export const PROBE = {
  /** Length of a challenge, of the work's result, and of the input of each step. */
  challenge: 32,
  /** Cost of scrypt (RFC 7914): 2 MiB and some milliseconds. */
  work: { n: 2_048, r: 8, p: 1 },
  /** Number of signatures, each over the previous one. */
  steps: 8,
} as const;
