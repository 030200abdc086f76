/**
 * State of a round of measurements on the ledger, on which its next step depends (docs/protocol/committee.md, section
 * 3.4).
 */
import { ZeroAddress } from "ethers";

import type { Round } from "../../../ledger/measurement-projection.js";
import type { Office, Projection } from "../../../ledger/projection.js";
import type { RoundFacts } from "../../core/measurement-round.js";
import { CLASSES, classAt } from "../../../base/statements/classes.js";

/** Unit of fractions in RewardPool.sol. */
const BASIS_POINTS = 10_000n;

/**
 * Collects the state of a measurement round from the projection.
 * @param office the committee of the round's epoch
 */
export function roundFacts(round: Round, office: Office, projection: Projection): RoundFacts {
  const { measurement, rewards } = projection;
  const { epoch, first, sampled, commitDeadline, revealDeadline, committed, reports, result } = round;
  return {
    commitDeadline: Number(commitDeadline),
    revealDeadline: Number(revealDeadline),
    sample: { first, sampled },
    commitments: new Set(committed),
    reports: new Set(reports.keys()),
    isMeasured: result?.isMeasured,
    isCredited: measurement.lastCredited >= epoch,
    isPaid: rewards.lastEpoch >= epoch || !isOwed(round, office, projection),
  };
}

/** Returns whether the pool has rewards for an epoch, with the formula of RewardPool.sol. */
function isOwed({ result }: Round, { committee }: Office, { genesis, rewards }: Projection): boolean {
  const budget = (rewards.unallotted * (genesis?.parameters.rewardBps ?? 0n)) / BASIS_POINTS;
  return committee.some((account, i) => {
    const share = (budget * BigInt(classAt(result?.participation ?? 0n, i))) / BigInt(CLASSES.best * committee.length);
    return account !== ZeroAddress && share > 0n;
  });
}
