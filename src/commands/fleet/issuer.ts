/** `swarmkeep fleet issuer`: the issuer of a fleet's X.509 certificates. */
import type { Command } from "commander";

import { when } from "../../base/statements/time.js";
import { type CommandContext, action } from "../../terminal/command.js";
import { FLEET, fleetNumber } from "../shared/fleet-option.js";
import { choose, parseIssuer } from "../shared/options.js";
import { withRegistrar, withValidators } from "../shared/sessions.js";
import { withLedger } from "../../committee/client/ledger.js";
import { fleetIssuerOf, giveFleetIssuer } from "../../fleet/fleet-issuer.js";
import { type FleetIssuer, NO_CHOICE } from "../../issuer/core/fleet-issuer.js";

interface IssuerOptions {
  readonly default?: string;
  readonly uriName?: string;
}

export function registerIssuer(group: Command): void {
  group
    .command("issuer")
    .description("set the default issuer of a fleet's X.509 certificates; without an option, show it")
    .argument("<fleet>", FLEET)
    .option("--default <issuer>", "issuer for clients that do not request one: ed25519, or p256 (experimental)")
    .option(
      "--uri-name <choice>",
      "keep or omit the SPIFFE URI in P-256 certificates; wolfSSL 5.5 refuses those with it",
    )
    .action(action(issuer));
}

async function issuer(context: CommandContext, options: IssuerOptions, fleet = ""): Promise<void> {
  const fleetId = await fleetNumber(context, fleet, { what: "<fleet>" });
  const changes = {
    ...(options.default !== undefined && { issuer: parseIssuer(options.default, "--default") }),
    ...(options.uriName !== undefined && {
      uriName: choose({ keep: true, omit: false }, options.uriName, "--uri-name"),
    }),
  };
  await withRegistrar(context, ({ mesh, wallet }) =>
    withLedger(mesh, (ledger) =>
      withValidators(ledger, async (validators) => {
        if (Object.keys(changes).length === 0) {
          return print(context, fleetId, await fleetIssuerOf(ledger, validators, wallet, fleetId), []);
        }
        const given = await giveFleetIssuer(ledger, validators, wallet, fleetId, changes);
        const missed = given.validators.filter(({ error }) => error !== undefined).map(({ account }) => account);
        print(context, fleetId, given.choice, missed);
      }),
    ),
  );
}

function print(
  context: CommandContext,
  fleet: number,
  choice: FleetIssuer | undefined,
  missed: readonly string[],
): void {
  const { issuer: name, uriName } = choice ?? NO_CHOICE;
  const lines = [
    `default      ${name === "p256" ? "p256, experimental: f + 1 members of one committee could compute its key" : name}`,
    `URI name     ${uriName ? "kept in P-256 certificates; wolfSSL 5.5 refuses them" : "omitted from P-256 certificates"}`,
    choice === undefined
      ? "since        the fleet was registered; no choice is set"
      : `since        ${when(choice.issued)}; an agent follows it from its first start after its next certificate`,
    ...missed.map((account) => `not there    ${account} does not have it yet, and will fetch it from other members`),
  ];
  context.print({ fleet, default: name, uriName, issued: choice?.issued ?? null, missed }, lines.join("\n"));
}
