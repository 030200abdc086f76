/**
 * Collects the dealings of t members and the swarm's signature over their key. Members that send invalid dealings or
 * bad shares are replaced by others. A proposal here is a set of dealings that a member asks the others to sign as the
 * next key.
 */
import { sha256 } from "@noble/hashes/sha2.js";

import type { Bls } from "../../../base/crypto/bls.js";
import {
  type PartialSignature,
  type SharedBlsKey,
  combinePartials,
  verifyPartial,
} from "../../../base/crypto/threshold-bls.js";
import type { SignedKey } from "../../ledger/anonymous-credentials.js";
import { ATTESTATION_PATH } from "../../core/paths.js";
import {
  type CheckedContribution,
  type KeyRound,
  checkContribution,
  isJustified,
  keyOf,
  keyStatement,
  wrongDealings,
} from "../../core/anonymous/key-dealing.js";
import {
  type Complaint,
  decodeContribution,
  decodeProposalAnswer,
  encodeKeyDealings,
  encodeKeyProposal,
} from "../../core/anonymous/messages.js";
import { gather } from "../../../committee/core/gather.js";
import type { Logger } from "../../../base/runtime/log.js";
import type { Peers } from "../../../committee/node/published.js";

export interface Proposing {
  readonly round: KeyRound;
  /** All members including this one, which comes first. */
  readonly members: Pick<Peers, "seats" | "get" | "post">;
  readonly groupKey: SharedBlsKey;
  /**
   * Seats that must not deal. If this key replaces one of the same committee, `complaint` accuses the newly excluded
   * seat.
   */
  readonly excluded: readonly number[];
  readonly complaint: Complaint | null;
  /** Contributions for this round by seat, from earlier attempts: null for a dealer that is known to be dishonest. */
  readonly known: Map<number, CheckedContribution | null>;
  readonly bls: Bls;
  readonly log: Logger;
  readonly signal: AbortSignal;
}

async function collect({ round, members, groupKey, excluded, known, bls, signal }: Proposing) {
  const path = `${ATTESTATION_PATH.credentialContribution}?epoch=${round.epoch}&number=${round.number}`;
  const ask = async (seat: number, stop: AbortSignal): Promise<CheckedContribution> => {
    const before = known.get(seat);
    if (before) return before;
    const contribution = decodeContribution(await members.get(seat, path, { signal: stop }));
    if (contribution.dealer !== seat) throw wrongDealings(`seat ${seat} sent those of seat ${contribution.dealer}`);
    const checked = checkContribution(round, contribution, bls);
    stop.throwIfAborted();
    known.set(seat, checked);
    return checked;
  };
  const dealers = members.seats.filter((seat) => !excluded.includes(seat) && known.get(seat) !== null);
  const { parts } = await gather({ members: dealers, needed: groupKey.t, spare: 0, ask, signal });
  return parts.map(({ part }) => part).toSorted((a, b) => a.dealer - b.dealer);
}

/**
 * Collects t dealings and returns their key with the committee's signature.
 * @throws GatherError if too few members deal or sign; the signal's reason
 */
export async function proposeKey(proposing: Proposing): Promise<SignedKey> {
  const { round, members, groupKey, excluded, complaint, known, bls, log, signal } = proposing;
  const { number, epoch } = round;
  // Each retry excludes another dishonest dealer, so the loop terminates.
  for (;;) {
    const contributions = await collect(proposing);
    const dealings = encodeKeyDealings({ excluded, contributions });
    const { key } = keyOf(round, contributions);
    const message = keyStatement(round, key, dealings);
    const body = encodeKeyProposal({ number, epoch, dealings, complaint });
    const isConvicted = (): boolean => contributions.some(({ dealer }) => known.get(dealer) === null);
    const ask = async (seat: number, stop: AbortSignal): Promise<PartialSignature> => {
      const answer = decodeProposalAnswer(await members.post(seat, ATTESTATION_PATH.credentialKey, body, stop));
      if (answer instanceof Uint8Array) {
        if (verifyPartial(bls, groupKey, message, { seat, signature: answer })) return { seat, signature: answer };
      } else if (isJustified(round, contributions, answer)) {
        log.warn({ seat: answer.dealer, number }, "a member dealt a bad share of a key for credentials");
        known.set(answer.dealer, null);
      }
      throw new Error(`seat ${seat} did not sign the key for credentials`);
    };
    try {
      // Ask all members instead of only t. Each checks its own shares, so most bad shares are found before the key is
      // on the ledger.
      const { seats } = members;
      const asking = { members: seats, needed: groupKey.t, spare: seats.length, ask, isFinal: isConvicted, signal };
      const partials = (await gather(asking)).parts.map(({ part }) => part);
      return { number, key, dealingsHash: sha256(dealings), signature: combinePartials(partials, bls) };
    } catch (error) {
      if (signal.aborted || !isConvicted()) throw error;
    }
  }
}
