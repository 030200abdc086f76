/**
 * Rules for the first committee and the start of its key generation, as in KeyCeremony.sol (docs/protocol/committee.md,
 * section 1).
 */

export interface FirstCommittee {
  /** Number of seats of the committee. */
  readonly seats: number;
  /** Whether each member of the genesis list is registered, in its order. */
  readonly isRegistered: readonly boolean[];
  /** Seconds since 1970: the beginning of the mesh, and the current time. */
  readonly start: number;
  readonly now: number;
  /** Period in which seats are reserved for the first members of the list; afterwards its reserves may take them. */
  readonly certificatePeriodSeconds: number;
}

/** Returns whether enough members are registered for the key generation to start. */
export function canStartKeyGeneration(first: FirstCommittee): boolean {
  const { seats, isRegistered, start, now, certificatePeriodSeconds } = first;
  const isHeldOpen = now <= start + certificatePeriodSeconds;
  const counted = isHeldOpen ? isRegistered.slice(0, seats) : isRegistered;
  return seats > 0 && counted.filter((one) => one).length >= seats;
}
