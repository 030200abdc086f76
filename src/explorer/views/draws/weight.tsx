/** How stake, quality and reputation give a candidate's weight. */
import type { JSX } from "preact";

import { CLASSES } from "../../../base/statements/classes.js";
import { SORTITION, WEIGHT } from "../../../base/statements/sortition.js";
import { count, ether } from "../../web/format.js";
import { Facts } from "../../web/parts.js";
import type { DrawsOf } from "./view.js";

/** Formats a factor in 256ths. */
const percent = (factor: number | bigint): string =>
  `${Number(((100 * Number(factor)) / Number(WEIGHT.one)).toFixed(1))}%`;

export function WeightRule(): JSX.Element {
  return (
    <p class="quiet">
      A weight is stake × quality × reputation. Each minimum stake counts {count(Number(WEIGHT.units))}, up to{" "}
      {count(SORTITION.maximumWeight)} in all. As their grades rise from 0 to {CLASSES.best}, the factor for quality
      rises from {percent(WEIGHT.leastQuality)} to 100%, and that for reputation from {percent(WEIGHT.leastReputation)}{" "}
      to 100%.
    </p>
  );
}

/** A validator's weight on the ledger, and the one that follows from its present values. */
export function WeightOf({ weight, total, calculation }: Omit<DrawsOf, "items">): JSX.Element {
  const share = total === 0 ? "" : ` (${((100 * weight) / total).toFixed(1)}%)`;
  const onLedger = `On the ledger it weighs ${count(weight)} of ${count(total)}${share}.`;
  if (calculation === undefined) return <p>{onLedger} It is not eligible, so it cannot take a seat.</p>;
  const { stake, minimumStake, quality, reputation, units, qualityFactor, reputationFactor } = calculation;
  const update = " Validators update that before the next draw, unless it lacks a required attestation.";
  return (
    <>
      <Facts
        list={[
          ["Stake", `${ether(stake)}, with a minimum of ${ether(minimumStake)}, counts ${count(units)}`],
          ["Quality", `${quality} of ${CLASSES.best} gives the factor ${percent(qualityFactor)}`],
          ["Reputation", `${reputation} of ${CLASSES.best} gives the factor ${percent(reputationFactor)}`],
          [
            "Weight",
            <>
              {count(units)} × {percent(qualityFactor)} × {percent(reputationFactor)} ={" "}
              <strong>{count(calculation.weight)}</strong>. {onLedger}
              {weight === calculation.weight ? "" : update}
            </>,
          ],
        ]}
      />
      <WeightRule />
    </>
  );
}
