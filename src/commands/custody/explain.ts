/** `keys explain`: why a key has its custodians, and which of them an operation asks first. */
import type { Command } from "commander";

import { toHex0x } from "../../base/encoding/hex.js";
import { type Choice, type ChoiceInputs, type Judged, chooseCustodians } from "../../custody/core/choice.js";
import { selectCustodians } from "../../custody/core/selection.js";
import type { KeyPlan } from "../../custody/core/plan.js";
import type { KeyRecord } from "../../custody/core/record.js";
import { type WeightInputs, fewestWith, weighCustodians } from "../../custody/core/weights.js";
import { exclusion } from "../../custody/client/choosing.js";
import { currentRecord } from "../../custody/client/custody-keys.js";
import type { KeyFolder } from "../../custody/client/key-folder.js";
import { weighingOf } from "../../custody/client/weighing.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { when } from "../../base/statements/time.js";
import { action, alignColumns } from "../../terminal/command.js";
import { usingKey } from "./access.js";
import { rateText, stateText } from "./machine-fields.js";

/** Bytes of a usual message, such as that of an SSH login. */
const USUAL_BYTES = 256;

export function registerExplain(group: Command): void {
  group
    .command("explain")
    .description(
      "explain why a key has its custodians, from the inputs of the choice, and which of them are asked first",
    )
    .argument("<name>")
    .action(
      action(async (context, _options, name = "") => {
        await usingKey(context, name, async ({ folder, custodians: client }) => {
          const { plan } = await currentRecord(folder, name);
          const inputs = await folder.readChoice(name);
          const weighing = await weighingOf(folder, name, plan);
          const standings = (await client.trust?.standings(plan.custodians.map(({ pin }) => pin))) ?? [];
          const { order, chosen } = selectCustodians(plan, standings, USUAL_BYTES);
          const asked = order.map((position, rank) => ({
            endpoint: plan.custodians[position]?.endpoint,
            trust: standings[position]?.trust,
            milliseconds: rounded(standings[position]?.latency),
            first: rank < chosen,
          }));
          const choice = inputs && replay(inputs);
          const first = asked.filter((one) => one.first).map(({ endpoint }) => endpoint);
          const next = `An operation now asks ${first.join(", ")} first${order.length > chosen ? ", and another one for each that takes unusually long" : ""}.`;
          context.print(
            {
              name,
              chosen: inputs && choice ? { ...describeInputs(inputs), ...describeChoice(choice, plan) } : null,
              weights: weighing ? describeWeights(weighing) : null,
              asked,
            },
            [
              ...(inputs && choice ? inWords(inputs, choice, plan) : ["You have named the custodians yourself."]),
              ...(weighing ? weightsInWords(weighing) : []),
              next,
            ].join("\n"),
          );
        });
      }),
    );
}

/** Returns the summary of the custodian choice for `keys create`. It is empty if the user named the custodians. */
export async function choiceNote(folder: KeyFolder, name: string, { plan }: KeyRecord, isChosen: boolean) {
  const inputs = isChosen ? await folder.readChoice(name) : undefined;
  if (inputs === undefined) return {};
  const { candidates } = replay(inputs);
  const chosen = candidates.filter(({ verdict }) => verdict === "chosen");
  const owners = plan.custodians.map(({ pin }) => chosen.find((one) => `0x${one.pin}` === toHex0x(pin))?.operator);
  const heldBy = (operator: string | undefined): number =>
    plan.custodians.reduce(
      (sum, { shares }, i) => sum + (operator !== undefined && owners[i] === operator ? shares : 0),
      0,
    );
  const concentration = Math.max(...owners.map(heldBy));
  return {
    custodians: chosen.map(({ endpoint }) => endpoint),
    standby: plan.mandate?.standby.map(({ endpoint }) => endpoint),
    warning:
      concentration < inputs.threshold
        ? undefined
        : `${concentration} shares have the same operator, who could use the key`,
  };
}

/** @throws SwarmkeepError `choice-damaged` */
function replay(inputs: ChoiceInputs): Choice {
  try {
    return chooseCustodians(inputs);
  } catch (cause) {
    throw new SwarmkeepError("the inputs of the choice are damaged", {
      kind: "environment",
      code: "choice-damaged",
      advice: "Restore the folder `choices` of the client from a backup. The key works without it.",
      cause,
    });
  }
}

function describeInputs({ count, threshold, trust, candidates }: ChoiceInputs) {
  return {
    time: when(trust.time),
    count,
    threshold,
    candidates: candidates.length,
    observations: trust.observations.length,
    seeds: trust.seeds.size,
  };
}

function describeChoice({ candidates, limit, concentration }: Choice, plan: KeyPlan) {
  return {
    limit,
    concentration,
    judged: candidates.map((one) => ({
      pin: `0x${one.pin}`,
      endpoint: one.endpoint,
      verdict: one.verdict,
      reason: reasonOf(one, limit),
      trust: one.trust.score,
      recommended: one.trust.recommended,
      milliseconds: one.time,
      bandwidth: one.bandwidth,
      attestation: one.attestation,
      operator: one.operator,
      region: one.region,
      version: one.version,
      hasShares: isIn(plan, one),
    })),
  };
}

function inWords(inputs: ChoiceInputs, { candidates, limit, concentration }: Choice, plan: KeyPlan): string[] {
  const { count, shares = count, threshold, trust } = inputs;
  const chosen = candidates.filter(({ verdict }) => verdict === "chosen");
  const since = chosen.filter((one) => !isIn(plan, one)).map(({ endpoint }) => endpoint);
  return [
    `On ${when(trust.time)}, ${count} of ${candidates.length} candidates were chosen for ${shares} shares, of which ${threshold} use the key.`,
    `Order: trust in tenths, then the expected time of an answer. One operator or region gets at most ${limit} shares while there are others.`,
    ...(concentration > limit
      ? [`One operator has ${concentration} of the shares, because there were too few others.`]
      : []),
    "",
    ...alignColumns(
      candidates.map((one) => [one.endpoint, one.verdict === "chosen" ? "chosen" : "not chosen", reasonOf(one, limit)]),
    ),
    "",
    ...(since.length === 0 ? [] : [`Replaced since then: ${since.join(", ")}.`]),
  ];
}

function describeWeights(inputs: WeightInputs) {
  const weights = weighCustodians(inputs);
  return {
    time: when(inputs.trust.time),
    fewest: fewestWith(
      weights.map(({ shares }) => shares),
      inputs.threshold,
    ),
    custodians: weights.map(({ endpoint, operator, trust, shares }) => ({ endpoint, operator, trust, shares })),
  };
}

function weightsInWords(inputs: WeightInputs): string[] {
  const { time, fewest, custodians } = describeWeights(inputs);
  return [
    `On ${time}, ${inputs.shares} shares were divided by trust. It takes at least ${fewest} custodians to use the key.`,
    "",
    ...alignColumns(
      custodians.map(({ endpoint, trust, shares }) => [
        endpoint,
        `trust ${trust}`,
        `${shares} ${shares === 1 ? "share" : "shares"}`,
      ]),
    ),
    "",
  ];
}

function reasonOf(one: Judged, limit: number): string {
  const { verdict, trust, time, operator, region } = one;
  if (verdict === "unusable" || verdict === "distrusted" || verdict === "slow") return exclusion(one);
  const { bandwidth, attestation } = one;
  const facts = [
    `trust ${trust.score}, ${time} ms`,
    ...(bandwidth === undefined ? [] : [rateText(bandwidth)]),
    ...(attestation === undefined ? [] : [`attestation: ${stateText(attestation)}`]),
  ].join(", ");
  if (verdict === "operator") return `${facts}; its operator ${operator} already has ${limit}`;
  if (verdict === "region") return `${facts}; its region ${region} already has ${limit}`;
  return verdict === "behind" ? `${facts}; those before it were enough` : facts;
}

function isIn({ custodians }: KeyPlan, { pin }: Judged): boolean {
  return custodians.some((one) => toHex0x(one.pin) === `0x${pin}`);
}

function rounded(value: number | undefined): number | undefined {
  return value === undefined ? undefined : Math.round(value);
}
