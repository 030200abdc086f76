/** `keys show`: the newest version of a key, its policy, and the state of its custodians. */
import type { Command } from "commander";

import { toHex0x } from "../../base/encoding/hex.js";
import { PUBLIC_FILE } from "../../base/runtime/atomic-file.js";
import { writeOutput } from "../../base/runtime/output.js";
import { when } from "../../base/statements/time.js";
import { requirementText } from "../../custody/core/attested.js";
import { type KeyRecord, encodeRecord } from "../../custody/core/record.js";
import { descendsByMandate } from "../../custody/core/succession.js";
import {
  type CustodianReport,
  type KeyAccess,
  currentRecord,
  inspectKey,
  storedRecord,
} from "../../custody/client/custody-keys.js";
import { type KeyStanding, keyStanding } from "../../custody/client/key-standing.js";
import { custodianText } from "../../custody/core/mandate.js";
import { replacementsOf } from "../../custody/client/replacements.js";
import { type CommandContext, action, warnAfterSuccess } from "../../terminal/command.js";
import { usingKey } from "./access.js";
import { changeText, describeMandate, describePolicy, printKey, recoveryNote } from "./describe.js";
import { attestationText, machineFields, rateText } from "./machine-fields.js";

type Examined = KeyStanding["custodians"][number];

export function registerShow(group: Command): void {
  group
    .command("show")
    .description("show a key's newest version, its policy, its repairs, and which of its custodians can sign")
    .argument("<name>")
    .option("--out <file>", "write the key's record, which other clients need to use the key (`keys add`)")
    .action(
      action<{ readonly out?: string }>((context, { out }, name = "") =>
        usingKey(context, name, (access) => show(context, access, name, out)),
      ),
    );
}

async function show(context: CommandContext, access: KeyAccess, name: string, out: string | undefined): Promise<void> {
  const { folder } = access;
  const known = await storedRecord(folder, name);
  const record = await currentRecord(folder, name);
  if (out !== undefined) await writeOutput(out, encodeRecord(record), PUBLIC_FILE);
  const [reports, { requirement, custodians, warnings }, listed] = await Promise.all([
    inspectKey(access, record),
    keyStanding(access, name, record),
    listing(context, access, record),
  ]);
  for (const warning of warnings) warnAfterSuccess(context, warning);
  const replaced = await replacementsOf(
    folder,
    descendsByMandate(record.plan, known.plan) ? [known, record] : [record],
  );
  const described = reports.map((report, i) => describeCustodian(report, custodians[i] as Examined));
  printKey(
    context,
    name,
    record,
    {
      ...listed,
      customer: toHex0x(record.plan.customer),
      onlyAttested: requirement && requirementText(requirement),
      policy: describePolicy(record.plan.policy),
      ...(await recoveryNote(folder, name, record)),
      mandate: describeMandate(record.plan),
      replaced: replaced.length === 0 ? undefined : replaced.map((one) => ({ ...one })),
      custodians: described,
      warnings: warnings.length === 0 ? undefined : warnings.map(({ message }) => message),
    },
    {
      ...(listed.waiting !== undefined && { directory: "has an earlier version" }),
      replaced: replaced.flatMap(({ custodian, by, version }) => [custodian, `  by ${by}, in version ${version}`]),
      custodians: described.map(({ milliseconds, ...one }, i) => ({
        ...one,
        // List each change once, below, instead of repeating its whole policy for every custodian.
        changes: one.changes.length || undefined,
        trust: one.trust?.toFixed(2),
        bandwidth: one.bandwidth && rateText(one.bandwidth),
        latency: milliseconds === undefined ? undefined : `${milliseconds} ms`,
        attestation: attestationText(custodians[i] as Examined),
        excluded: undefined,
      })),
      changes: [...new Set(reports.flatMap(({ changes }) => changes.map((one) => changeText(record, one))))],
      warnings: undefined,
    },
  );
}

/** Compares the record with the ledger, and says what a version that custodians have made still waits for. */
async function listing(context: CommandContext, { directory }: KeyAccess, record: KeyRecord) {
  const state = await directory?.reader.listingOf(record);
  const { version, mandate } = record.plan;
  const listed = state === "other" ? (await directory?.reader.entryOf(record))?.version : undefined;
  const isWaiting = mandate?.isListed === true && listed !== undefined && listed < version;
  return {
    directory: state,
    waiting: isWaiting
      ? `the shares of version ${listed} work until the customer lists version ${version}, as \`${context.next("keys run")}\` does every half hour`
      : undefined,
  };
}

function describeCustodian(report: CustodianReport, examined: Examined) {
  const { pin, endpoint, device, shares, state, problem, deletion, changes } = report;
  const { trust, latency, bandwidth } = examined;
  return {
    pin: toHex0x(pin),
    endpoint,
    device,
    shares,
    state,
    problem,
    ...machineFields(examined),
    trust,
    milliseconds: latency && Math.round(latency),
    bandwidth,
    deletion: deletion === 0 ? undefined : when(deletion),
    changes: changes.map(({ plan, missing, due }) => ({
      customer: toHex0x(plan.customer),
      custodians: plan.custodians.map((one) => `${custodianText(one)},${one.shares}`),
      policy: describePolicy(plan.policy),
      missingApprovals: missing,
      from: missing === 0 ? when(due) : undefined,
    })),
  };
}
