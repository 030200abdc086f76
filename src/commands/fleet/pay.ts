/** `swarmkeep fleet pay`: pays a registrar's contribution to the reward pool. */
import type { Command } from "commander";

import { withSender, withLedger } from "../../committee/client/ledger.js";
import { payIntoPool } from "../../operator/validators/rewards.js";
import { formatEther } from "../../base/statements/ether.js";
import { parseCount } from "../../base/runtime/option-values.js";
import { type CommandContext, action, parseAmount } from "../../terminal/command.js";
import { withSharedRegistrar } from "../shared/sessions.js";

const U32 = 0xffff_ffff;

export function registerPay(group: Command): void {
  group
    .command("pay")
    .description("pay into the reward pool of the validators in office")
    .requiredOption("--amount <amount>", "amount with its unit, such as 0.5ETH or 20gwei")
    .option("--grant <number>", "the grant to pay for, if there are several")
    .action(action(pay));
}

async function pay(
  context: CommandContext,
  options: { readonly amount: string; readonly grant?: string },
): Promise<void> {
  const amount = parseAmount(options.amount, "--amount");
  const grantId = options.grant === undefined ? undefined : BigInt(parseCount(options.grant, "--grant", U32));
  await withSharedRegistrar(context, (registrar) =>
    withLedger(registrar.mesh, (ledger) =>
      withSender(ledger.endpoint, registrar, async (sender) => {
        const paid = await payIntoPool(ledger, sender, { amount, grantId });
        const { transactionHash: transaction } = paid.receipt;
        context.print(
          { grantId: paid.grantId, amount, unallotted: paid.unallotted, transaction },
          [
            `paid         ${formatEther(amount)} for grant ${paid.grantId}, transaction ${transaction}`,
            `pool         ${formatEther(paid.unallotted)} for future epochs`,
          ].join("\n"),
        );
      }),
    ),
  );
}
