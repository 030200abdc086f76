/** Decides when a member has every record that an earlier committee acknowledged (docs/protocol/replication.md). */
import { quorumOf } from "../../../base/statements/quorum.js";

export interface TermMembers {
  /** The number of the term. */
  readonly number: number;
  readonly seats: number;
  /** In lower case; an empty seat has no account. */
  readonly accounts: readonly string[];
}

/**
 * @param terms the current term, then the earlier ones that are known, newest first
 * @param readyTermOf returns the last term for which a validator is ready; undefined until its records have been read
 */
export function hasEarlierRecords(
  terms: readonly TermMembers[],
  readyTermOf: (account: string) => number | undefined,
): boolean {
  for (const [age, { number, seats, accounts }] of terms.entries()) {
    const { n, f } = quorumOf(seats);
    const read = accounts.map(readyTermOf).filter((term) => term !== undefined);
    // Any n - f members include an honest one of the t that acknowledged a record in this term.
    if (age > 0 && read.length < n - f) return false;
    // More than f ready members include an honest one, which has the records of all terms before this one.
    if (read.filter((term) => term >= number).length > f) return true;
  }
  return true;
}
