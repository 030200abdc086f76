/** `swarmkeep fleet tighten`: ends the wait of a fleet whose EST clients tightening locks out. */
import type { Command } from "commander";

import { describeLockOut, lockedOutClients } from "../../fleet/locked-out-clients.js";
import { tighten } from "../../registrar/operations/tighten.js";
import { type CommandContext, action } from "../../terminal/command.js";
import { FLEET, fleetNumber } from "../shared/fleet-option.js";
import { type Consent, YES, confirmPermanent } from "../shared/terminal.js";
import { withSession } from "../shared/sessions.js";

export function registerTighten(group: Command): void {
  group
    .command("tighten")
    .description("tighten an older fleet now, even if that locks out the EST clients for which `fleet run` waits")
    .requiredOption("--fleet <fleet>", FLEET)
    .option(...YES)
    .action(action(tightenAndPrint));
}

async function tightenAndPrint(context: CommandContext, options: Consent & { readonly fleet: string }): Promise<void> {
  const fleet = await fleetNumber(context, options.fleet);
  const result = await withSession(context, (session) => {
    const confirm = async (): Promise<void> => {
      const { wallet } = session.registrar;
      const clients = await session.connected(({ ledger }) => lockedOutClients(ledger, wallet, fleet));
      await confirmPermanent(context, options, () => [
        ...(clients.length === 0 ? [] : [describeLockOut(fleet, clients)]),
        `Fleet ${fleet} stays tightened, also after a transfer.`,
      ]);
    };
    return tighten(session, { fleet, confirm });
  });
  const lines = [
    result.already
      ? `unchanged    fleet ${fleet} is already tightened`
      : `tightened    fleet ${fleet}: no TLS handshake replaces an agent's key, and first-boot codes work only in first-boot batches`,
    ...result.missed.map((account) => `not there    ${account} will fetch the record once it is reachable`),
  ];
  context.print(result, lines.join("\n"));
}
