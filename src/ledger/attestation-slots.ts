/** Storage slots of the AttestationLog. */
import { mappingSlot } from "./storage-layout.js";

/** The slots begin at 1, because slot 0 holds the mapping in which the contract marks signed statements as used. */
export const ATTESTATION_SLOTS = {
  /**
   * The log's newest state, in two slots: the uint64 fields number, blockNumber and records, packed from bit 0, and
   * then the digest.
   */
  head: [1n, 2n],
  /** Two slots: the uint64 fields version, blockNumber and term, packed from bit 0, and then the digest. */
  policy: (fleetId: bigint): readonly [bigint, bigint] => {
    const first = mappingSlot(fleetId, 3n);
    return [first, first + 1n];
  },
  held: (word: number): bigint => mappingSlot(BigInt(word), 4n),
  /** Two uint64 fields, packed from bit 0: `validatorFleet`, and `decisions`, which counts how often it was set. */
  decisions: 6n,
} as const;
