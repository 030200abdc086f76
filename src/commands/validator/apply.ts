/** `swarmkeep validator apply`: registers a gateway as a candidate for the committee, based on its certificate. */
import type { Command } from "commander";

import { readPassphrase } from "../../base/runtime/passphrase.js";
import { shellWord } from "../../base/statements/shell.js";
import { action } from "../../terminal/command.js";
import { asValidator } from "../shared/sessions.js";

interface ApplyOptions {
  readonly mesh: string;
  readonly deviceFolder: string;
  readonly devicePassphraseFile?: string;
}

export function registerApply(group: Command): void {
  group
    .command("apply")
    .description("request admission of this validator as a gateway's candidate, with the gateway's certificate")
    .requiredOption("--mesh <file>", "the mesh file (mesh.json)")
    .requiredOption("--device-folder <folder>", "data folder of the enrolled gateway")
    .option("--device-passphrase-file <file>", "passphrase of that folder; by default that of the validator's folder")
    .action(
      action<ApplyOptions>(async (context, options) => {
        // Loaded on demand: `validator run` would keep a device's modules in memory.
        const { openDevice } = await import("../../device/open.js");
        const { applyAsCandidate } = await import("../../device/candidate.js");
        await asValidator(context, options, async (ledger, sender) => {
          const { deviceFolder: device, devicePassphraseFile: file } = options;
          const passphrase =
            file === undefined ? await context.passphrase(device) : await readPassphrase({ file }, device);
          const { agent } = await openDevice(device, passphrase);
          try {
            const { index, receipt } = await applyAsCandidate(ledger, agent, sender);
            context.print(
              { account: sender.address, device: index, transaction: receipt.transactionHash },
              [
                `admitted     ${sender.address}, as the candidate of device ${index}`,
                `next         ${context.next(`validator run --mesh ${shellWord(options.mesh)}`)}: registers with its stake`,
              ].join("\n"),
            );
          } finally {
            await agent.close();
          }
        });
      }),
    );
}
