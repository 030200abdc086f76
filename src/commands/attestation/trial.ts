/** `attest policy trial`: which devices a policy would refuse, before it is set. */
import type { Command } from "commander";

import { SwarmkeepError } from "../../base/runtime/errors.js";
import { readMeshFile } from "../../base/runtime/mesh-file.js";
import { refused } from "../../base/statements/errors.js";
import { when } from "../../base/statements/time.js";
import { signByAccount } from "../../fleet/registrar.js";
import { ATTESTATION_REASON } from "../../ca/core/attestation-record.js";
import { type CommandContext, action, readInput } from "../../terminal/command.js";
import { fleetNumber } from "../shared/fleet-option.js";
import { withSharedRegistrar, withValidators } from "../shared/sessions.js";
import { nowSeconds } from "../shared/trust.js";
import { withLedger } from "../../committee/client/ledger.js";
import { expectFleet } from "../../attestation/client/attestation-log.js";
import { tryPolicy } from "../../attestation/client/policy-rollout.js";
import { type AttestationPolicy, encodePolicy, policyDigest } from "../../attestation/evidence/policy.js";
import { parsePolicyFile } from "../../attestation/evidence/policy-file.js";
import { verdictInWords } from "../../attestation/evidence/words.js";
import { findingsOn, readMachine } from "./machine-files.js";

interface TrialOptions {
  readonly fleet?: string;
  readonly from?: readonly string[];
  readonly mesh?: string;
}

interface Outcome {
  readonly judged: number;
  /** Registered devices of which the committee has no evidence. */
  readonly unknown: number;
  readonly failing: readonly {
    readonly device?: number;
    readonly file?: string;
    readonly issued?: number;
    readonly verdict: string;
  }[];
}

export function registerTrial(policy: Command): void {
  policy
    .command("trial")
    .description("list the devices that a policy would refuse, without setting it; exits with 4 if there are any")
    .argument("<file>", "the policy")
    .option(
      "--fleet <fleet>",
      "as this fleet's registrar, check the latest evidence that its devices sent to the committee",
    )
    .option("--from <file...>", "judge these files instead: evidence or an event log of each machine")
    .option("--mesh <file>", "a newer mesh file than that of the registrar's folder")
    .action(action(trial));
}

async function onFiles(policy: AttestationPolicy, files: readonly string[]): Promise<Outcome> {
  const failing: Outcome["failing"][number][] = [];
  for (const file of files) {
    const machine = await readMachine([file], policy);
    const [finding] = findingsOn(machine, policy);
    if (finding !== undefined)
      failing.push({ file, verdict: verdictInWords({ ...finding, kind: machine.kind.number }) });
  }
  return { judged: files.length, unknown: 0, failing };
}

function onFleet(
  context: CommandContext,
  policy: Uint8Array,
  fleetId: number,
  meshFile: string | undefined,
): Promise<Outcome> {
  return withSharedRegistrar(context, async ({ wallet, mesh }) =>
    withLedger(meshFile === undefined ? mesh : await readMeshFile(meshFile), async (ledger) => {
      await expectFleet(ledger.contracts, fleetId);
      const values = { fleetId, policyHash: policyDigest(policy), issued: nowSeconds() };
      const signature = await signByAccount(ledger, wallet, "fleets", "PolicyTrial", values);
      const { verdicts, devices } = await withValidators(ledger, (validators) =>
        tryPolicy(validators, { ...values, policy, signature }),
      );
      const failing = verdicts
        .filter(({ reason }) => reason !== ATTESTATION_REASON.accepted)
        .map((one) => ({ device: one.index, issued: one.issued, verdict: verdictInWords(one) }));
      return { judged: verdicts.length, unknown: devices - verdicts.length, failing };
    }),
  );
}

async function trial(context: CommandContext, { fleet, from, mesh }: TrialOptions, file = ""): Promise<void> {
  if ((fleet === undefined) === (from === undefined)) {
    throw new SwarmkeepError("a trial needs either --fleet or --from", {
      kind: "usage",
      code: "option-missing",
      advice: "Give the name or number of the fleet, or files with the evidence of its machines.",
    });
  }
  const policy = parsePolicyFile(await readInput(file), file);
  const outcome = await (fleet === undefined
    ? onFiles(policy, from ?? [])
    : onFleet(context, encodePolicy(policy), await fleetNumber(context, fleet), mesh));
  const { judged, unknown, failing } = outcome;
  const lines = failing.map(
    ({ device, file, issued = 0, verdict }) => `${file ?? `device ${device}, as of ${when(issued)}`}: ${verdict}`,
  );
  const others = unknown > 0 ? `; the committee has no recent evidence of the fleet's other ${unknown}` : "";
  const summary = `${failing.length} of ${judged} devices would fail${others}`;
  context.print({ ...outcome }, [...lines, summary].join("\n"));
  if (failing.length === 0) return;
  throw refused(
    "trial-failed",
    `${failing.length} of ${judged} devices would fail under ${file}`,
    "Update these devices first, or add their software with `swarmkeep attest policy add`.",
  );
}
