/**
 * Sizes of a committee, which are computed and not configurable (docs/protocol/statements.md, section 1;
 * `contracts/libraries/Quorum.sol`).
 */
export interface Quorum {
  /** Seats of the committee. */
  readonly n: number;
  /** Members that may be faulty: floor((n - 1) / 3). */
  readonly f: number;
  /** Shares in a signature: floor((n + f) / 2) + 1, so that any two signatures have a common honest signer. */
  readonly t: number;
  /** Acknowledgements that put a committee into office: n - f. */
  readonly a: number;
}

/** The smallest committee that tolerates a fault. */
export const MINIMUM_COMMITTEE = 4;
/**
 * The smallest committee for open admission: the probability that an attacker with a fifth of the weight gets t seats
 * in a year of daily epochs is below 1e-5 (`npm run simulate -- sybil`; docs/security/committee.md).
 */
export const MINIMUM_OPEN_COMMITTEE = 31;
/** Value of the parameter `admission` if any account that stakes is a candidate. */
export const OPEN_ADMISSION = 1;
/**
 * The largest committee. A dealing grows with the seats, and a larger one would exceed the project's targets for gas.
 */
export const MAXIMUM_COMMITTEE = 32;

/** @throws RangeError if `n` is not an integer from 4 to 32. */
export function quorumOf(n: number): Quorum {
  if (!Number.isInteger(n) || n < MINIMUM_COMMITTEE || n > MAXIMUM_COMMITTEE) {
    throw new RangeError(`a committee has ${MINIMUM_COMMITTEE} to ${MAXIMUM_COMMITTEE} seats, not ${n}`);
  }
  const f = Math.floor((n - 1) / 3);
  return { n, f, t: Math.floor((n + f) / 2) + 1, a: n - f };
}

/**
 * Returns the answers on which more than `f` members agree, each once, in the order of their first appearance. At most
 * `f` members lie, so an honest member has given each of them.
 * @param answers must not contain the same answer of one member twice
 * @param keyOf returns equal keys, as a Map compares them, for answers that agree; by default the answer itself
 */
export function agreedByMoreThan<Answer>(
  f: number,
  answers: Iterable<Answer>,
  keyOf: (answer: Answer) => unknown = (answer) => answer,
): Answer[] {
  const groups = new Map<unknown, { readonly first: Answer; count: number }>();
  for (const answer of answers) {
    const key = keyOf(answer);
    const group = groups.get(key);
    if (group === undefined) groups.set(key, { first: answer, count: 1 });
    else group.count++;
  }
  return [...groups.values()].filter(({ count }) => count > f).map(({ first }) => first);
}
