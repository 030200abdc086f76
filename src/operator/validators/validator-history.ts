/** History of a validator on the ledger: its state, its epochs in office, rewards and slashes. */
import type { Projection } from "../../ledger/projection.js";
import { candidateWeight } from "../../base/statements/weight.js";
import { CLASSES, classAt } from "../../base/statements/classes.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { formatEther } from "../../base/statements/ether.js";

/** An epoch in which the account had a seat. */
export type ServedEpoch = {
  readonly epoch: bigint;
  readonly seat: number;
  /** The validator's participation class and its resulting reputation score; null if the epoch was not measured. */
  readonly participated: number | null;
  readonly score: number | null;
  /** Whether the validator reported its measurements. */
  readonly reported: boolean;
  /** In wei. */
  readonly earned: bigint;
};

/** A round in which it was measured as a candidate. */
export type MeasuredRound = {
  readonly epoch: bigint;
  readonly quality: number;
};

const OFFENCES = ["bad dealing", "bad complaint", "missing dealing", "equivocation"] as const;

/**
 * Collects one validator's history from the projection.
 * @throws SwarmkeepError `no-candidate`
 */
export function validatorHistory(projection: Projection, account: string) {
  const key = account.toLowerCase();
  const rank = projection.members().findIndex((one) => one.account.toLowerCase() === key);
  const member = projection.members()[rank];
  if (member === undefined) {
    throw new SwarmkeepError(`${account} is not a candidate of this mesh`, {
      kind: "usage",
      code: "no-candidate",
      advice: "`swarmkeep committee show` lists the candidates.",
      details: { account },
    });
  }
  const { measurement, rewards, rotation } = projection;
  const credits = new Map(measurement.creditsOf(account).map((credit) => [credit.epoch, credit]));
  const served = projection.offices().flatMap(({ epoch, committee }): ServedEpoch[] => {
    const seat = committee.findIndex((one) => one.toLowerCase() === key) + 1;
    if (seat === 0) return [];
    const { participated = null, score = null } = credits.get(epoch) ?? {};
    const reported = measurement.rounds.get(epoch)?.reports.has(seat) ?? false;
    return [{ epoch, seat, participated, score, reported, earned: rewards.earnedIn(epoch, account) }];
  });
  const rounds = [...measurement.rounds.values()].flatMap(({ epoch, first, sampled, result }): MeasuredRound[] => {
    const wasMeasured = result?.isMeasured === true && rank >= first && rank < first + sampled;
    return wasMeasured ? [{ epoch, quality: classAt(result.qualities, rank - first) }] : [];
  });
  const inputs = projection.weightInputsOf(rank, member);
  return {
    account: member.account,
    rank,
    state: member.jailedUntil === 0n ? member.state : ("jailed" as const),
    stake: member.stake,
    quality: inputs.quality,
    reputation: inputs.reputation,
    weight: rotation.weightOf(rank),
    weightIfRefreshed: candidateWeight(inputs).weight,
    served,
    rounds,
    ...rewards.earningsOf(account),
    fines: projection.slashes
      .filter((slash) => slash.account.toLowerCase() === key)
      .map(({ offence, amount, blockNumber }) => ({
        offence: OFFENCES[Number(offence)] ?? `offence ${offence}`,
        amount,
        blockNumber,
      })),
  };
}

export type ValidatorHistory = ReturnType<typeof validatorHistory>;

/** Formats the history as text: the current state, then a line for each epoch. */
export function describeHistory(history: ValidatorHistory): string {
  const { account, state, stake, quality, reputation, weight, weightIfRefreshed, served, rounds, fines } = history;
  const becomes = weight === weightIfRefreshed ? "" : `, ${weightIfRefreshed} after a refresh`;
  const measured = served.filter(({ participated }) => participated !== null).length;
  return [
    // The registration of an admitted candidate may not be final yet: then its stake is unknown.
    `validator    ${account}, ${state}, ${state === "admitted" ? "stake unknown until its registration is final" : `stake ${formatEther(stake)}`}`,
    `quality      ${quality} of ${CLASSES.best}${rounds.length === 0 ? ", not measured yet" : `, measured in ${rounds.length} rounds`}`,
    `reputation   ${reputation} of ${CLASSES.best}${measured === 0 ? ", the initial value" : `, from ${measured} epochs in office`}`,
    `weight       ${weight}${becomes}`,
    `rewards      ${formatEther(history.earned)} earned, ${formatEther(history.owed)} of it to claim`,
    ...mergedEpochs(history),
    ...fines.map(
      ({ offence, amount, blockNumber }) =>
        `slashed      ${formatEther(amount)} for ${offence}, in block ${blockNumber}`,
    ),
  ].join("\n");
}

function mergedEpochs({ served, rounds }: ValidatorHistory): string[] {
  const epochs = new Map<bigint, string[]>();
  for (const { epoch, seat, participated, score, reported, earned } of served) {
    const did =
      participated === null
        ? "not measured"
        : `participation ${participated} of ${CLASSES.best}, reputation ${score} since`;
    const paid = earned === 0n ? [] : [`earned ${formatEther(earned)}`];
    epochs.set(epoch, [`seat ${seat}`, did, ...(reported ? [] : ["no report"]), ...paid]);
  }
  for (const { epoch, quality } of rounds)
    epochs.set(epoch, [...(epochs.get(epoch) ?? []), `quality ${quality} since`]);
  return [...epochs]
    .toSorted(([a], [b]) => Number(a - b))
    .map(([epoch, facts]) => `epoch ${String(epoch).padEnd(6)} ${facts.join(", ")}`);
}
