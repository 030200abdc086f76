/**
 * Limits how often a member may start ("propose") the generation or resharing of a key whose dealings do not go through
 * the ledger: the keys for anonymous credentials and for the P-256 issuer (docs/protocol/anonymous-credentials.md,
 * section 2; docs/protocol/issuer.md, section 3).
 */
import { refused } from "../../base/statements/errors.js";

/**
 * Maximum proposals by one seat for one key in one term. An honest member needs one proposal, plus one for each
 * dishonest dealer, and more after restarts. Old proposals are never evicted, because their proposer could still
 * publish them.
 */
export const MAXIMUM_PROPOSALS = 32;

/**
 * Rejects another proposal from a seat that has reached the limit.
 * @param purpose completes "key 3 ..."
 * @throws SwarmkeepError `too-many-proposals`
 */
export function expectRoomForProposal(stored: number, proposer: number, number: number, purpose: string): void {
  if (stored < MAXIMUM_PROPOSALS) return;
  throw refused(
    "too-many-proposals",
    `seat ${proposer} has already made ${MAXIMUM_PROPOSALS} proposals for key ${number} ${purpose}`,
    "Wait for the proposal of another member.",
    { proposer, number },
  );
}
