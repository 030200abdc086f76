/** `swarmkeep validator history | claim`: a validator's performance and its rewards. */
import type { Command } from "commander";

import { claimRewards } from "../../operator/validators/rewards.js";
import { readRotationHistory, readRotationState } from "../../operator/mesh/rotation-history.js";
import { describeHistory, validatorHistory } from "../../operator/validators/validator-history.js";
import { formatEther } from "../../base/statements/ether.js";
import { withLedger } from "../../committee/client/ledger.js";
import { parseAddress } from "../../ledger/address.js";
import { action } from "../../terminal/command.js";
import { FORMER, type MemberOptions, asValidator, meshFileOf } from "../shared/sessions.js";

interface HistoryOptions {
  readonly all?: boolean;
  readonly account: string;
  readonly mesh?: string;
}

export function registerRewards(group: Command): void {
  group
    .command("history")
    .description("show a validator's quality, reputation, epochs in office, rewards and slashes")
    .requiredOption("--account <address>", "account of the validator")
    .option("--all", "all epochs instead of the newest 16 or more; needs a node with the whole history")
    .option("--mesh <file>", "mesh.json; by default the one in the founder's folder")
    .action(
      action<HistoryOptions>(async (context, options) => {
        const account = parseAddress(options.account, "--account");
        const mesh = await meshFileOf(context, options.mesh);
        const { projection, snapshotBlock } = await withLedger(mesh, async (ledger) =>
          options.all === true
            ? { projection: await readRotationHistory(ledger), snapshotBlock: undefined }
            : readRotationState(ledger),
        );
        const history = validatorHistory(projection, account);
        const fromEpoch = snapshotBlock === undefined ? undefined : projection.offices()[0]?.epoch;
        const note =
          fromEpoch === undefined ? "" : `\nEpochs and fines before epoch ${fromEpoch} are shown with --all.`;
        context.print({ ...history, ...(fromEpoch !== undefined && { fromEpoch }) }, describeHistory(history) + note);
      }),
    );
  group
    .command("claim")
    .description("claim the rewards of this validator")
    .requiredOption("--mesh <file>", "the mesh file (mesh.json)")
    .option("--former", FORMER)
    .action(
      action<MemberOptions>(async (context, options) => {
        await asValidator(context, options, async (ledger, sender) => {
          const { amount, receipt } = await claimRewards(ledger, sender);
          const { transactionHash: transaction } = receipt;
          context.print(
            { account: sender.address, amount, transaction },
            `claimed      ${formatEther(amount)} for ${sender.address}, transaction ${transaction}`,
          );
        });
      }),
    );
}
