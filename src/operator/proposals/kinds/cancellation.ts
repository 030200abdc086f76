/** Cancellations: the committee, which still has its keys, cancels a recovery that the root CA requested. */
import { SwarmkeepError } from "../../../base/runtime/errors.js";
import { when } from "../../../base/statements/time.js";
import { type MeshLedger, blockTime } from "../../../committee/client/ledger.js";
import { RELEASES } from "../../../ledger/release.js";
import { RECOVERY_STAGE } from "../../../ledger/open-recovery.js";
import { type Proposal, ProposalKind, outdated } from "../proposal-kind.js";

interface CancellationFields {
  /** Number of the request. */
  readonly number: bigint;
}

export type CancellationProposal = Proposal<"RecoveryCancellation", CancellationFields>;

/** Upper bound for request numbers, small enough to be exact in JSON. Each request needs a root CA signature. */
const MAXIMUM_NUMBER = 2 ** 32;

export const CANCELLATION = new ProposalKind<"RecoveryCancellation", CancellationFields, object>({
  // Stored proposal files have this name, so it differs from the command's.
  name: "objection",
  statements: ["RecoveryCancellation"],
  whileMoving: true,
  command: {
    name: "cancel-recovery",
    description: "propose to cancel a recovery; with --statement, collect the committee's signature and submit it",
    options: [],
  },
  propose: async (ledger) => ({ number: await cancellableRequest(ledger) }),
  read: (file) => ({ number: file.count("number", MAXIMUM_NUMBER) }),
  describe: ({ meshId, chainId, recovery, number }) => [
    `The mesh ${meshId}`,
    `  of        chain ${chainId}, recovery at ${recovery}`,
    `  cancels   the root CA's request ${number} for new group keys: the current ones are neither lost nor compromised`,
  ],
  // The statement has no expiry, so a signature for a later number could be kept until the keys are really lost.
  async expectCurrent({ contracts }, { number }) {
    const { number: newest } = await contracts.recovery.standing();
    if (number > newest) throw outdated(`it cancels request ${number}, which the root CA has not made`);
  },
  call: ({ number }) => ({ method: "cancelRecovery", values: [number], action: "cancel the recovery" }),
});

/**
 * Returns the number of the request that the committee may cancel now. @throws SwarmkeepError `no-recovery`, with the
 * reason
 */
async function cancellableRequest(ledger: MeshLedger): Promise<bigint> {
  const { contracts, endpoint } = ledger;
  const { cancelsLate } = RELEASES[await ledger.release()];
  const { number, generation, until, isCompromised, stage } = await contracts.recovery.standing();
  const refused = (what: string, advice: string): SwarmkeepError =>
    new SwarmkeepError(what, { kind: "usage", code: "no-recovery", advice, details: { number } });
  const nothing = "There is nothing to cancel.";
  const isOfOthers = generation !== (await contracts.groupKeys.generation());
  if (stage === RECOVERY_STAGE.none || isOfOthers) {
    throw refused("the root CA has not requested a replacement of the current group keys", nothing);
  }
  if (stage === RECOVERY_STAGE.cancelled)
    throw refused(`the committee has already cancelled request ${number}`, nothing);
  if (stage === RECOVERY_STAGE.expired) throw refused(`request ${number} has expired`, nothing);
  if (cancelsLate && !isCompromised) return number;
  const tooLate = "Its members generate new keys: `swarmkeep mesh status` shows when they are in office.";
  if (stage === RECOVERY_STAGE.begun) throw refused(`request ${number} has begun`, tooLate);
  if (isCompromised) {
    const advice =
      "It begins only if more than a third of the committee declare the compromise: without that, no action is needed.";
    throw refused(
      `request ${number} states that the keys are compromised, so that their signature proves nothing`,
      advice,
    );
  }
  const now = await blockTime(endpoint, "latest");
  if (now <= Number(until)) return number;
  throw refused(`request ${number} could be cancelled until ${when(Number(until))}`, tooLate);
}
