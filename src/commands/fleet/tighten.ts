/** `swarmkeep fleet tighten`: turns the stricter rules on for existing fleets. */
import type { Command } from "commander";

import { tighteningsOf, untightenedRisk } from "../../fleet/tightening.js";
import { policyOf } from "../../fleet/fleet-policy.js";
import { tighten } from "../../registrar/operations/tighten.js";
import type { RegistrarSession } from "../../registrar/session.js";
import { type CommandContext, action } from "../../terminal/command.js";
import { FLEET, fleetNumber } from "../shared/fleet-option.js";
import { type Consent, YES, confirmPermanent } from "../shared/terminal.js";
import { withSession } from "../shared/sessions.js";
import { warn } from "./named-devices.js";

const SHUT_OUT = "an EST client on a device that runs the agent can no longer get another key by a TLS handshake alone";

export function registerTighten(group: Command): void {
  group
    .command("tighten")
    .description("permanently keep TLS handshakes from replacing agents' keys, and first-boot codes to their batches")
    .requiredOption("--fleet <fleet>", FLEET)
    .option(...YES)
    .action(action(tightenAndPrint));
}

async function tightenAndPrint(context: CommandContext, options: Consent & { readonly fleet: string }): Promise<void> {
  const fleet = await fleetNumber(context, options.fleet);
  const confirm = (): Promise<void> => {
    warn(context, SHUT_OUT);
    return confirmPermanent(context, options, () => [`Fleet ${fleet} stays tightened, also after a transfer.`]);
  };
  const result = await withSession(context, (session) => tighten(session, { fleet, confirm }));
  const lines = [
    result.already
      ? `unchanged    fleet ${fleet} is already tightened`
      : `tightened    fleet ${fleet}: no TLS handshake replaces an agent's key, and first-boot codes work only in first-boot batches`,
    ...result.missed.map((account) => `not there    ${account} will fetch the record once it is reachable`),
  ];
  context.print(result, lines.join("\n"));
}

/**
 * Returns a fleet's state for the output of a registration; `tightened` is null if the members do not report it.
 * @param isNew whether the fleet was registered just now, so that no member has to be asked
 */
export function protectionOf(
  context: CommandContext,
  session: RegistrarSession,
  fleet: number,
  isNew: boolean,
): Promise<{ readonly tightened: boolean | null; readonly lines: readonly string[] }> {
  return session.connected(async ({ ledger }) => {
    const tightened = isNew ? false : ((await tighteningsOf(ledger, [fleet])).get(fleet) ?? null);
    if (tightened === true) return { tightened, lines: ["tightened    yes"] };
    const risk = untightenedRisk(await policyOf(ledger, fleet));
    const lines = [
      `tightened    ${tightened === null ? "unknown: too few validators answer" : `no: ${risk}`}`,
      `protect it   ${context.next(`fleet tighten --fleet ${fleet}`)}`,
    ];
    return { tightened, lines };
  });
}
