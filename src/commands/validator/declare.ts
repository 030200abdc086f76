/** `swarmkeep validator declare-compromise`: a member in office confirms that the group keys are compromised. */
import type { Command } from "commander";

import { declareCompromise } from "../../operator/mesh/recovery.js";
import { action } from "../../terminal/command.js";
import { asValidator } from "../shared/sessions.js";

export function registerDeclare(group: Command): void {
  group
    .command("declare-compromise")
    .description(
      "confirm on the ledger, as a member in office, that the group keys are compromised, as the root CA declared",
    )
    .requiredOption("--mesh <file>", "the mesh file (mesh.json)")
    .action(
      action<{ readonly mesh: string }>(async (context, options) => {
        const { transactionHash: transaction } = await asValidator(context, options, declareCompromise);
        context.print({ transaction }, `declared     transaction ${transaction}`);
      }),
    );
}
