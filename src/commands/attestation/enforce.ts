/**
 * `attest enforce`: puts on hold the devices that failed attestation or did not attest in time, and releases those that
 * have passed since.
 */
import type { Command } from "commander";

import { isRefusedWith } from "../../attestation/ledger/attestation-holds.js";
import { type Enforcement, dueEnforcement } from "../../attestation/client/attestation-holds.js";
import { deadlineSources } from "../../attestation/client/deadline-sources.js";
import { type MeshLedger, withLedger, withSender } from "../../committee/client/ledger.js";
import { readMeshFile } from "../../base/runtime/mesh-file.js";
import { type CommandContext, action, describe } from "../../terminal/command.js";
import { meshFileOf, withSharedRegistrar } from "../shared/sessions.js";

interface EnforceOptions {
  readonly mesh?: string;
  readonly validator?: readonly string[];
  readonly dryRun?: boolean;
}

export function registerEnforce(group: Command): void {
  group
    .command("enforce")
    .description(
      "hold devices that failed or missed their deadline, and release recovered ones, from a registrar's account",
    )
    .option("--mesh <file>", "the mesh file; by default that of the data folder")
    .option("--validator <host:port...>", "validators to ask for the deadlines; by default the committee")
    .option("--dry-run", "send nothing; with --json print the transactions, which any account may send")
    .action(action(enforce));
}

async function dueOn(ledger: MeshLedger, { validator }: EnforceOptions): Promise<Enforcement> {
  return dueEnforcement(ledger, await deadlineSources(ledger, validator));
}

async function enforce(context: CommandContext, options: EnforceOptions): Promise<void> {
  if (options.dryRun === true) {
    const mesh = await meshFileOf(context, options.mesh);
    const { calls, ...facts } = await withLedger(mesh, (ledger) => dueOn(ledger, options));
    return context.print({ ...facts, transactions: calls }, describe({ ...facts, transactions: calls.length }));
  }
  await withSharedRegistrar(context, async (registrar) => {
    const mesh = options.mesh === undefined ? registrar.mesh : await readMeshFile(options.mesh);
    await withLedger(mesh, async (ledger) => {
      const { calls, toHold, toRelease } = await dueOn(ledger, options);
      let gas = 0n;
      await withSender(ledger.endpoint, registrar, async (sender) => {
        for (const call of calls) {
          try {
            gas += (await sender.send({ ...call, action: "enforce deadlines of attestations" })).gasUsed;
          } catch (error) {
            // `NothingToEnforce` means that a committee member has already made the change.
            if (!isRefusedWith(error, "NothingToEnforce")) throw error;
          }
        }
      });
      const facts = { held: toHold, released: toRelease, gas };
      context.print(facts, describe(facts));
    });
  });
}
