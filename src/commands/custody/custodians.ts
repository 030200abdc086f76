/** `keys custodians`: the custodians of a key, or the candidates for a new one, with the client's trust in each. */
import type { Command } from "commander";

import { toHex0x } from "../../base/encoding/hex.js";
import type { AttestationRequirement } from "../../custody/core/attested.js";
import { exclusion, judgeCandidates } from "../../custody/client/choosing.js";
import { type KeyAccess, currentRecord, inspectKey } from "../../custody/client/custody-keys.js";
import type { Examined } from "../../custody/client/examination.js";
import { keyStanding } from "../../custody/client/key-standing.js";
import { custodianText } from "../../custody/core/mandate.js";
import { type CommandContext, action, alignColumns, warnAfterSuccess } from "../../terminal/command.js";
import { usingKey } from "./access.js";
import { ONLY_ATTESTED, parseRequirement, warnOfIdleAttested } from "./attested-options.js";
import { MEASURED_HEADER, type Measured, attestationText, machineFields, measuredCells } from "./machine-fields.js";
import { type CandidateOptions, candidatesOption, parseCandidateOptions } from "./options.js";

interface Row extends Measured {
  readonly examined: Examined;
  readonly state: string;
  readonly problem?: string | undefined;
  readonly shares?: number;
  readonly operator?: string | undefined;
  readonly region?: string | undefined;
}

export function registerCustodians(group: Command): void {
  group
    .command("custodians")
    .description(
      "list a key's custodians with trust, latency, bandwidth and attestation; without a name, the candidates for new keys",
    )
    .argument("[name]")
    .addOption(candidatesOption("ask those in this file instead of those that offer themselves on the ledger"))
    .option("--attested <digest...>", "appraisal policies: trust machines that satisfy one more; excludes nobody")
    .option(ONLY_ATTESTED, "say which candidates `keys create` would refuse with this option")
    .action(
      action<CandidateOptions>(async (context, options, name) => {
        const onlyAttested = await parseRequirement(context, options.onlyAttested);
        await usingKey(context, name, async (access) => {
          const rows = await (name === undefined
            ? candidateRows(context, access, options, onlyAttested)
            : keyRows(context, access, name));
          const header = ["custodian", ...(name === undefined ? [] : ["shares"]), ...MEASURED_HEADER, "state"];
          context.print(
            { name, custodians: rows.map(fieldsOf) },
            rows.length === 0 ? "no candidates" : alignColumns([header, ...rows.map(cellsOf)]).join("\n"),
          );
        });
      }),
    );
}

function fieldsOf({ examined, ...row }: Row) {
  const { pin, endpoint, device } = examined.target;
  return { pin: toHex0x(pin), endpoint, device, ...row, ...machineFields(examined) };
}

function cellsOf(row: Row): string[] {
  const { examined, shares, state } = row;
  const problem = shares === undefined ? undefined : (row.problem ?? machineFields(examined).ineligible);
  return [
    custodianText(examined.target),
    ...(shares === undefined ? [] : [String(shares)]),
    ...measuredCells(row, attestationText(examined)),
    problem === undefined ? state : `${state}: ${problem}`,
  ];
}

/** Returns a row for each of a key's custodians, followed by its standby custodians. */
async function keyRows(context: CommandContext, access: KeyAccess, name: string): Promise<readonly Row[]> {
  const record = await currentRecord(access.folder, name);
  const [reports, { custodians, warnings }] = await Promise.all([
    inspectKey(access, record),
    keyStanding(access, name, record),
  ]);
  for (const warning of warnings) warnAfterSuccess(context, warning);
  return custodians.map((examined, i) => {
    const { state, problem, shares } = reports[i] ?? { state: "standby", problem: examined.silence, shares: 0 };
    const { trust, latency, bandwidth } = examined;
    return { examined, state, problem, shares, trust, milliseconds: latency && Math.round(latency), bandwidth };
  });
}

async function candidateRows(
  context: CommandContext,
  access: KeyAccess,
  options: CandidateOptions,
  onlyAttested: AttestationRequirement | undefined,
): Promise<readonly Row[]> {
  const { candidates, failure } = await judgeCandidates(access, {
    ...(await parseCandidateOptions(options)),
    onlyAttested,
  });
  if (failure !== undefined) warnAfterSuccess(context, failure);
  warnOfIdleAttested(context, options, candidates);
  return candidates.map((one) => {
    const { examined, operator, region, trust, latency, bandwidth, verdict } = one;
    const state = verdict === "behind" ? "available" : exclusion(one);
    return { examined, state, operator, region, trust: trust.score, milliseconds: latency, bandwidth };
  });
}
