/** Storage slots of the AttestationLog. */
import { mappingSlot } from "./storage-layout.js";

/** Slot 0 of the log is the mapping of used statements. */
export const ATTESTATION_SLOTS = {
  /** uint64 number, blockNumber and records from bit 0; and the digest. */
  head: [1n, 2n],
  /** uint64 version, blockNumber and term from bit 0; and the digest. */
  policy: (fleetId: bigint): readonly [bigint, bigint] => {
    const first = mappingSlot(fleetId, 3n);
    return [first, first + 1n];
  },
  held: (word: number): bigint => mappingSlot(BigInt(word), 4n),
  /** uint64 validatorFleet and decisions from bit 0. */
  decisions: 6n,
} as const;
