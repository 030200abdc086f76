/** The limit of proposals for a key that members deal without a ceremony (docs/protocol.md, sections 26.2 and 27.3). */
import { refused } from "../../base/statements/errors.js";

/**
 * Proposals of one seat for one key in one term. A correct member needs one more than there are dishonest dealers, and others after
 * restarts. None is deleted to make room: its proposer could still publish it.
 */
export const MAXIMUM_PROPOSALS = 32;

/** @param purpose completes "key 3 ..." @throws SwarmkeepError `too-many-proposals` */
export function expectRoomForProposal(stored: number, proposer: number, number: number, purpose: string): void {
  if (stored < MAXIMUM_PROPOSALS) return;
  throw refused(
    "too-many-proposals",
    `seat ${proposer} has already made ${MAXIMUM_PROPOSALS} proposals for key ${number} ${purpose}`,
    "Wait for the proposal of another member.",
    { proposer, number },
  );
}
