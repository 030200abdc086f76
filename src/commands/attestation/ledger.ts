/** `attest log` and `attest policy set | show`: the log of attestation records, and policies of fleets, on the ledger. */
import type { Command } from "commander";

import { fromHex0x, toHex0x } from "../../base/encoding/hex.js";
import { decodePolicy, encodePolicy, policyDigest } from "../../attestation/evidence/policy.js";
import { formatPolicyFile, parsePolicyFile } from "../../attestation/evidence/policy-file.js";
import { type LogHead, readBatches, readLogTotals } from "../../attestation/ledger/attestation-log.js";
import { allowanceFor } from "../../attestation/ledger/policy-schedule.js";
import {
  setAppraisalPolicy,
  withAttestationLog,
  type OpenLog,
  policyOfFleet,
} from "../../attestation/client/attestation-log.js";
import * as v from "../../base/encoding/schema.js";
import { withLedger, withSender } from "../../committee/client/ledger.js";
import { PUBLIC_FILE, readIfPresent } from "../../base/runtime/atomic-file.js";
import { writeOutput } from "../../base/runtime/output.js";
import { expectAgents } from "../../fleet/agent-need.js";
import { batchesFolder } from "../../fleet/registrar-folder.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { type MeshFile, readMeshFile } from "../../base/runtime/mesh-file.js";
import { type CommandContext, action, describe, readInput } from "../../terminal/command.js";
import { FLEET, fleetNumber } from "../shared/fleet-option.js";
import { meshFileOf, text, withSharedRegistrar } from "../shared/sessions.js";

const MESH_OPTION = ["--mesh <file>", "the mesh file; by default the one in the founder's folder"] as const;

export function registerLog(group: Command): void {
  group
    .command("log")
    .description("verify the log of attestation records on the ledger, from the last verified head on")
    .option(...MESH_OPTION)
    .option("--head <file>", "the last verified head; written after each run")
    .action(action(followLog));
}

export function registerFleetPolicy(policy: Command): void {
  policy
    .command("set")
    .description("set the appraisal policy of a fleet on the ledger, as its registrar")
    .argument("[file]", "the policy; with --none its devices need not attest")
    .requiredOption("--fleet <fleet>", FLEET)
    .option("--none", "remove the policy")
    .option("--mesh <file>", "a newer mesh file than that of the registrar's folder")
    .action(action(setPolicy));
  policy
    .command("show")
    .description("show the appraisal policy of a fleet, as in its last final block")
    .requiredOption("--fleet <fleet>", FLEET)
    .option(...MESH_OPTION)
    .option("--out <file>", "write the policy to this file")
    .action(action(showPolicy));
}

interface SetOptions {
  readonly fleet: string;
  readonly none?: boolean;
  readonly mesh?: string;
}

async function setPolicy(context: CommandContext, options: SetOptions, file?: string): Promise<void> {
  const fleetId = await fleetNumber(context, options.fleet);
  if ((file === undefined) !== (options.none === true)) {
    throw new SwarmkeepError(file === undefined ? "no policy was given" : "a policy and --none contradict each other", {
      kind: "usage",
      code: "policy-missing",
      advice: "Give the file of the policy, or --none to remove the fleet's policy.",
    });
  }
  const parsed = file === undefined ? undefined : parsePolicyFile(await readInput(file), file);
  const encoded = parsed === undefined ? new Uint8Array() : encodePolicy(parsed);
  await withSharedRegistrar(context, async (registrar) => {
    const mesh = options.mesh === undefined ? registrar.mesh : await readMeshFile(options.mesh);
    await withLedger(mesh, async (ledger) => {
      if (parsed !== undefined) await expectAgents(batchesFolder(registrar), ledger, fleetId, "appraisal policies");
      const receipt = await withSender(ledger.endpoint, registrar, (sender) =>
        setAppraisalPolicy(ledger, sender, fleetId, encoded),
      );
      const policy = file === undefined ? "none" : toHex0x(policyDigest(encoded));
      const facts = { fleet: fleetId, policy, changed: receipt !== undefined, gas: receipt?.gasUsed ?? 0n };
      context.print(facts, describe(parsed ? { ...facts, deadline: deadlineInWords(parsed.maximumAge) } : facts));
    });
  });
}

function deadlineInWords(maximumAge: number): string {
  const hours = Math.floor(allowanceFor(maximumAge) / 3_600);
  return `devices that have not attested, such as EST and ACME clients, are held from ${hours} hours after the fleet's first policy`;
}

interface ShowOptions {
  readonly fleet: string;
  readonly mesh?: string;
  readonly out?: string;
}

async function showPolicy(context: CommandContext, options: ShowOptions): Promise<void> {
  const readMesh = (): Promise<MeshFile> => meshFileOf(context, options.mesh);
  const fleetId = await fleetNumber(context, options.fleet, { mesh: readMesh });
  await withAttestationLog(await readMesh(), async (log) => {
    const found = await policyOfFleet(log, fleetId);
    const policy = formatPolicyFile(decodePolicy(found.encoded));
    const { version, digest, blockNumber: block } = found;
    if (options.out === undefined) return context.print({ version, digest, block, policy }, policy.trimEnd());
    await writeOutput(options.out, policy, PUBLIC_FILE);
    const facts = { version, digest, block, file: options.out };
    context.print(facts, describe(facts));
  });
}

/**
 * Parses a file with a "head" of the attestation log: the log's state as an earlier command saw it.
 * @throws SwarmkeepError `head-damaged`
 */
function parseHead(content: string, path: string): LogHead {
  const damaged = (problem: string): SwarmkeepError =>
    new SwarmkeepError(`${path} is not a head of the attestation log: ${problem}`, {
      kind: "usage",
      code: "head-damaged",
      advice: "Delete the file to verify the log from its beginning, or get the head from somebody whom you trust.",
      details: { path },
    });
  const schema = v.object({
    number: v.integer(),
    block: v.integer(),
    head: v.text("0x and 64 hexadecimal digits", /^0x[0-9a-f]{64}$/i),
  });
  const { number, block, head } = v.readEdited(schema, content, damaged);
  return { number, blockNumber: block, digest: fromHex0x(head) };
}

/**
 * Counts the attestation records, and the batches in which they were posted, that the log has gained since its state
 * `trusted`. Without such a state, reports the ledger's proven totals.
 */
async function addedSince(log: OpenLog, trusted: LogHead | undefined) {
  if (trusted !== undefined && trusted.number > 0) {
    const batches = await readBatches(log, trusted, log.block);
    const newRecords = batches.reduce((sum, batch) => sum + batch.records, 0);
    return { newest: batches.at(-1) ?? trusted, newBatches: batches.length, newRecords };
  }
  const totals = await readLogTotals(log, log.block);
  const newest = { ...totals, blockNumber: totals.blockNumber || log.ledger.mesh.deployedBlock };
  return { newest, newBatches: totals.number, newRecords: totals.allRecords };
}

async function followLog(
  context: CommandContext,
  options: { readonly mesh?: string; readonly head?: string },
): Promise<void> {
  const mesh = await meshFileOf(context, options.mesh);
  const stored = options.head === undefined ? undefined : await readIfPresent(options.head, 4_096);
  const trusted = stored === undefined ? undefined : parseHead(text(stored), options.head as string);
  await withAttestationLog(mesh, async (log) => {
    const { newest, ...added } = await addedSince(log, trusted);
    const { number, blockNumber: block, digest } = newest;
    const head = { number, block, head: toHex0x(digest) };
    if (options.head !== undefined) {
      await writeOutput(options.head, `${JSON.stringify(head, undefined, 2)}\n`, PUBLIC_FILE);
    }
    const facts = { ...head, ...added };
    context.print(facts, describe(facts));
  });
}
