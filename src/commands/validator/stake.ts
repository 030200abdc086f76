/** `swarmkeep validator stake | exit | withdraw | unjail`: management of a validator's stake. */
import type { Command } from "commander";

import { addStake, exitInWords, leaveJail, startExit, withdrawStake } from "../../operator/validators/stake.js";
import { formatEther } from "../../base/statements/ether.js";
import { when } from "../../base/statements/time.js";
import { action, parseAmount } from "../../terminal/command.js";
import { FORMER, type MemberOptions, asValidator } from "../shared/sessions.js";
import { type Consent, YES, confirmPermanent } from "../shared/terminal.js";

export function registerStake(group: Command): void {
  const command = (words: string, description: string): Command =>
    group.command(words).description(description).requiredOption("--mesh <file>", "the mesh file (mesh.json)");

  command("stake", "add to the stake of this validator")
    .requiredOption("--amount <amount>", "amount with its unit, such as 5ETH")
    .action(
      action<MemberOptions & { readonly amount: string }>(async (context, { amount, ...options }) => {
        const wei = parseAmount(amount, "--amount");
        await asValidator(context, options, async (ledger, sender) => {
          const { stake, receipt } = await addStake(ledger, sender, wei);
          const { transactionHash: transaction } = receipt;
          context.print(
            { account: sender.address, stake, transaction },
            `staked       ${formatEther(stake)} now, transaction ${transaction}`,
          );
        });
      }),
    );
  const atFormer = (command: Command): Command =>
    command
      .option("--former", FORMER)
      .option("--abandoned <address>", "use the contracts of a move that was given up, by their trust anchor");
  atFormer(command("exit", "leave the mesh permanently; the stake can be withdrawn after the unbonding time"))
    .option(...YES)
    .action(
      action<MemberOptions & Consent>((context, options) =>
        asValidator(context, options, async (ledger, sender) => {
          await confirmPermanent(context, options, () => exitInWords(ledger, sender));
          const { withdrawable, receipt } = await startExit(ledger, sender);
          const { transactionHash: transaction } = receipt;
          const then =
            withdrawable === 0
              ? "the stake is bound by a seat; afterwards, withdraw starts the unbonding time"
              : `the stake can be withdrawn from ${when(withdrawable)} on`;
          context.print(
            { account: sender.address, withdrawable, transaction },
            `exiting      ${then}, transaction ${transaction}`,
          );
        }),
      ),
    );
  atFormer(
    command(
      "withdraw",
      "withdraw the stake of a validator that has left; if it had a seat when it left, the first call starts the unbonding time",
    ),
  ).action(
    action<MemberOptions>((context, options) =>
      asValidator(context, options, async (ledger, sender) => {
        const { receipt, ...done } = await withdrawStake(ledger, sender);
        const { transactionHash: transaction } = receipt;
        if ("withdrawable" in done) {
          const { withdrawable } = done;
          context.print(
            { account: sender.address, withdrawable, transaction },
            `unbonding    nothing is paid yet: the unbonding time has started, withdraw again from ${when(withdrawable)} on, transaction ${transaction}`,
          );
          return;
        }
        const { amount } = done;
        context.print(
          { account: sender.address, amount, transaction },
          `withdrawn    ${formatEther(amount)} to ${sender.address}, transaction ${transaction}`,
        );
      }),
    ),
  );
  command("unjail", "become a candidate again after the jail term").action(
    action<MemberOptions>((context, options) =>
      asValidator(context, options, async (ledger, sender) => {
        const { receipt } = await leaveJail(ledger, sender);
        const { transactionHash: transaction } = receipt;
        context.print(
          { account: sender.address, transaction },
          `released     ${sender.address} is a candidate again, transaction ${transaction}`,
        );
      }),
    ),
  );
}
