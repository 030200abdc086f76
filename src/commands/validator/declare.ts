/** `swarmkeep validator declare-compromise`: a member confirms that the group keys are compromised. */
import type { Command } from "commander";

import { keyStanding } from "../../committee/client/key-standing.js";
import { declareCompromise } from "../../operator/mesh/recovery.js";
import { action } from "../../terminal/command.js";
import { asValidator } from "../shared/sessions.js";
import { type Consent, YES, confirmPermanent } from "../shared/terminal.js";

export function registerDeclare(group: Command): void {
  group
    .command("declare-compromise")
    .description(
      "confirm on the ledger, as a member of the committee or of a recent one, that the group keys are compromised, as the root CA declared",
    )
    .requiredOption("--mesh <file>", "the mesh file (mesh.json)")
    .option(...YES)
    .action(
      action<Consent & { readonly mesh: string }>(async (context, options) => {
        await asValidator(context, options, async (ledger, sender) => {
          await confirmPermanent(context, options, () => [
            "about to declare the group keys compromised: once over a third of the committee has done so, the ledger disables them",
          ]);
          const { transactionHash: transaction } = await declareCompromise(ledger, sender);
          const { areStolen } = await keyStanding(ledger);
          const disabled = "keys         disabled on the ledger: the founder continues with swarmkeep mesh recover";
          const lines = [`declared     transaction ${transaction}`, ...(areStolen ? [disabled] : [])];
          context.print({ transaction, ...(areStolen && { keysStolen: true }) }, lines.join("\n"));
        });
      }),
    );
}
