/** `swarmkeep mesh claim`: the founder's account claims the rest of a dissolved mesh's reward pool. */
import type { Command } from "commander";

import { formatEther } from "../../base/statements/ether.js";
import { withLedger, withSender } from "../../committee/client/ledger.js";
import { claimRest } from "../../operator/validators/rewards.js";
import { type CommandContext, action } from "../../terminal/command.js";
import { withOperator } from "../shared/sessions.js";

export function registerClaim(group: Command): void {
  group
    .command("claim")
    .description("claim the rest of the reward pool, if the founder's account is the beneficiary of the dissolved mesh")
    .action(action(claim));
}

async function claim(context: CommandContext): Promise<void> {
  await withOperator(context, async (operator) =>
    withLedger(await operator.meshFile(), (ledger) =>
      withSender(ledger.endpoint, operator.wallet, async (sender) => {
        const { amount, receipt } = await claimRest(ledger, sender);
        const [account, transaction] = [sender.address, receipt.transactionHash];
        const text = `claimed      ${formatEther(amount)} for ${account}, transaction ${transaction}`;
        context.print({ account, amount, transaction }, text);
      }),
    ),
  );
}
