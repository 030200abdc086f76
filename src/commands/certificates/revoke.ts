/** `swarmkeep revoke`: a registrar revokes, holds or releases devices of its fleets. */
import type { Command } from "commander";

import type { Receipt, TransactionSender } from "../../ledger/sender.js";
import { type MeshLedger, withSender, withLedger } from "../../committee/client/ledger.js";
import {
  type Revoked,
  holdDevices,
  partsToHold,
  partsToRevoke,
  revokeDevices,
  revokedAlready,
} from "../../fleet/revocation.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { REVOCATION_REASON_NAMES, revocationReason } from "../../base/statements/revocation-reason.js";
import { type CommandContext, action } from "../../terminal/command.js";
import { progressOf } from "../../terminal/progress.js";
import { withSharedRegistrar, withValidators } from "../shared/sessions.js";
import { YES } from "../shared/terminal.js";
import { type FoundDevice, deviceInWords } from "../../fleet/answers/device-finder.js";
import { DEVICE, confirmDevices, labelsOf, namedDevices } from "../fleet/named-devices.js";

interface RevokeOptions {
  readonly device: readonly string[];
  readonly yes?: boolean;
  readonly reason: string;
  readonly hold?: boolean;
  readonly release?: boolean;
}

export function register(group: Command): void {
  group
    .description("permanently revoke devices of your fleets, or hold and release them")
    .requiredOption("--device <device...>", `the devices, each by ${DEVICE}`)
    .option("--reason <reason>", REVOCATION_REASON_NAMES.join(", "), "unspecified")
    .option("--hold", "suspend the devices until they are released")
    .option("--release", "end a hold")
    .option("--yes", YES)
    .action(action(revoke));
}

async function revoke(context: CommandContext, options: RevokeOptions): Promise<void> {
  const reason = revocationReason(options.reason);
  if (options.hold === true && options.release === true) {
    throw usage("option-conflict", "--hold and --release exclude each other");
  }
  const kind = options.hold === true ? "hold" : options.release === true ? "release" : undefined;
  await withSharedRegistrar(context, async (registrar) => {
    const devices = await namedDevices(context, registrar, options.device);
    const indexes = devices.map(({ index }) => index);
    if (kind === undefined) await confirmDevices(context, "revoke permanently", devices, options.yes === true);
    await withLedger(registrar.mesh, (ledger) =>
      withSender(ledger.endpoint, registrar, async (sender) => {
        if (kind !== undefined) return hold(context, ledger, sender, kind, devices);
        const already = await revokedAlready(ledger, indexes);
        const before = already.length === 0 ? [] : [`before       ${already.join(", ")}: already revoked`];
        const wanted = without(indexes, already);
        if (wanted.length === 0) return context.print({ revoked: [], already }, before.join("\n"));
        const done = await withValidators(ledger, (validators) =>
          inParts(context, partsToRevoke(wanted), (part) =>
            revokeDevices(ledger, validators, sender, registrar.wallet, { indexes: part, reason }),
          ),
        );
        const seconds = (milliseconds: number): string => `${(milliseconds / 1000).toFixed(1)} s`;
        const [signedAfter, minedAfter] = [sum(done, "signedAfter"), sum(done, "minedAfter")];
        const { transaction, gasUsed, transactions, blockNumber } = summary(done.map(({ receipt }) => receipt));
        context.print(
          {
            revoked: wanted,
            already,
            transaction,
            gasUsed,
            signedAfter,
            minedAfter,
            ...transactions,
            ...labelsOf(devices),
          },
          [
            ...before,
            `revoked      ${wanted.join(", ")}`,
            `signed       by the committee after ${seconds(signedAfter)}`,
            `on ledger    ${seconds(minedAfter)} later, block ${blockNumber}, ${gasUsed} gas`,
            "verifiers    refuse the devices from the next revocation head on",
          ].join("\n"),
        );
      }),
    );
  });
}

async function hold(
  context: CommandContext,
  ledger: MeshLedger,
  sender: TransactionSender,
  kind: "hold" | "release",
  devices: readonly FoundDevice[],
): Promise<void> {
  const indexes = devices.map(({ index }) => index);
  const parts = await partsToHold(ledger, indexes);
  const receipts = await inParts(context, parts, (part) => holdDevices(ledger, sender, kind, part));
  const { transaction, gasUsed, transactions } = summary(receipts);
  const done = kind === "hold" ? "held" : "released";
  const labels = labelsOf(devices);
  const listed = labels.labels === undefined ? indexes : devices.map(deviceInWords);
  context.print({ [done]: indexes, transaction, gasUsed, ...transactions, ...labels }, `${done}: ${listed.join(", ")}`);
}

/**
 * Processes groups of devices in sequence, one transaction each. Completed groups stay valid if a later one fails, and
 * are skipped when the command is repeated.
 */
async function inParts<T>(
  { globals }: CommandContext,
  parts: readonly (readonly number[])[],
  work: (part: readonly number[]) => Promise<T>,
): Promise<T[]> {
  const progress = progressOf(globals, process.stderr);
  const done: T[] = [];
  for (const [i, part] of parts.entries()) {
    const detail = `${part.length} devices, ${part[0]} to ${part.at(-1)}`;
    const step = async (): Promise<{ detail: string; value: T }> => ({ detail, value: await work(part) });
    done.push(parts.length === 1 ? await work(part) : await progress.step(`${i + 1} of ${parts.length}`, step));
  }
  return done;
}

function without(indexes: readonly number[], others: readonly number[]): number[] {
  const left = new Set(others);
  return indexes.filter((index) => !left.has(index));
}

function sum(done: readonly Revoked[], field: "signedAfter" | "minedAfter"): number {
  return done.reduce((total, one) => total + one[field], 0);
}

/** Returns the last transaction with the total gas, and a list if there are several. */
function summary(receipts: readonly Receipt[]) {
  const last = receipts.at(-1) as Receipt;
  const hashes = receipts.map(({ transactionHash }) => transactionHash);
  return {
    transaction: last.transactionHash,
    blockNumber: last.blockNumber,
    gasUsed: receipts.reduce((total, one) => total + one.gasUsed, 0n),
    transactions: receipts.length === 1 ? {} : { transactions: hashes },
  };
}

function usage(code: string, message: string): SwarmkeepError {
  return new SwarmkeepError(message, { kind: "usage", code, advice: "See `swarmkeep revoke --help`." });
}
