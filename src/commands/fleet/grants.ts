/** `swarmkeep fleet grants | hand-over | take`: a registrar's grants, and the fleets under them. */
import type { Command } from "commander";
import { ZeroAddress } from "ethers";

import { parseAddress } from "../../ledger/address.js";
import { GRANT_COUNTING } from "../../ledger/release.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { grantEndText } from "../../base/statements/grant-term.js";
import { type CommandContext, action, alignColumns } from "../../terminal/command.js";
import { fleetNumbers } from "../shared/fleet-option.js";
import { withSharedRegistrar } from "../shared/sessions.js";
import { withLedger, withSender } from "../../committee/client/ledger.js";
import { grantInForce, grantsAndFleets, numbersOf, offerFleet, takeFleet } from "../../fleet/grants.js";
import { nameSpaceOfScope, shownSpaces } from "../../ca/core/names/name-grants.js";
import { type Consent, YES, confirmPermanent } from "../shared/terminal.js";

export function registerGrants(group: Command): void {
  group
    .command("grants")
    .description("list your grants, with what remains of them and their fleets")
    .action(action(list));
  group
    .command("hand-over")
    .description("offer fleets to another registrar; you lose all rights to them when it runs `fleet take`")
    .requiredOption("--fleet <fleet...>", "names or numbers of the fleets")
    .option("--registrar <address>", "account of the other registrar")
    .option("--none", "withdraw the offer")
    .option(...YES)
    .action(action(handOver));
  group
    .command("take")
    .description("put fleets under one of your grants: those offered to you, or your own when their grant ends")
    .requiredOption("--fleet <fleet...>", "names or numbers of the fleets")
    .option("--grant <number>", "the grant to use, if there are several; only later batches count against it")
    .action(action(take));
}

async function list(context: CommandContext): Promise<void> {
  await withSharedRegistrar(context, ({ mesh, address }) =>
    withLedger(mesh, async (ledger) => {
      const all = await grantsAndFleets(ledger);
      const own = [...all.grants.values()].filter(({ registrar }) => registrar === address);
      const grants = await Promise.all(
        own.map(async ({ grantId, scopes, indexes, expiry }) => ({
          grant: Number(grantId),
          scopes: [...scopes].map((scope) => nameSpaceOfScope(scope) ?? scope),
          devices: Number(indexes),
          left: Number((await grantInForce(ledger, grantId)).remaining),
          expires: Number(expiry),
          fleets: [...all.fleets.values()].filter((one) => one.grantId === grantId).map((one) => Number(one.fleetId)),
        })),
      );
      const counting = GRANT_COUNTING[await ledger.release()];
      const rows = grants.map(({ grant, scopes, devices, left, expires, fleets }) => [
        String(grant),
        `${left} of ${devices}`,
        grantEndText(expires),
        fleets.join(", ") || "none",
        shownSpaces(scopes),
      ]);
      const table = alignColumns([["grant", "devices left", "until", "fleets", "scopes"], ...rows]);
      context.print(
        { account: address, grants, counting },
        grants.length === 0
          ? `the account ${address} has no grant`
          : [...table, `At these contracts, ${counting}.`, `Your account is ${address}.`].join("\n"),
      );
    }),
  );
}

interface HandOverOptions extends Consent {
  readonly fleet: readonly string[];
  readonly registrar?: string;
  readonly none?: boolean;
}

async function handOver(context: CommandContext, options: HandOverOptions): Promise<void> {
  if ((options.registrar === undefined) !== (options.none === true)) {
    throw new SwarmkeepError("swarmkeep fleet hand-over requires either --registrar or --none", {
      kind: "usage",
      code: "option-missing",
      advice: "See `swarmkeep fleet hand-over --help`.",
    });
  }
  const to = parseAddress(options.registrar ?? ZeroAddress, "--registrar");
  const fleets = numbersOf(await fleetNumbers(context, options.fleet), "--fleet");
  await withSharedRegistrar(context, (registrar) =>
    withLedger(registrar.mesh, (ledger) =>
      withSender(ledger.endpoint, registrar, async (sender) => {
        const isWithdrawal = to === ZeroAddress;
        if (!isWithdrawal) {
          await confirmPermanent(context, options, () => [
            `about to offer fleet ${fleets.join(", ")} to ${to}: once that account takes the offer, you lose all rights to the devices`,
          ]);
        }
        const [changed, already, transactions]: [number[], number[], string[]] = [[], [], []];
        for (const fleet of fleets) {
          const receipt = await offerFleet(ledger, sender, fleet, to);
          (receipt === undefined ? already : changed).push(Number(fleet));
          if (receipt !== undefined) transactions.push(receipt.transactionHash);
        }
        const [done, same] = isWithdrawal
          ? [`withdrawn    the offer of fleet ${changed.join(", ")}`, "not offered"]
          : [`offered      fleet ${changed.join(", ")} to ${to}`, `already offered to ${to}`];
        context.print(
          {
            fleets: fleets.map(Number),
            registrar: isWithdrawal ? null : to,
            transactions,
            ...(already.length > 0 && { already }),
          },
          [
            ...(changed.length === 0 ? [] : [done]),
            ...(already.length === 0 ? [] : [`unchanged    fleet ${already.join(", ")}: ${same}`]),
            ...(isWithdrawal ? [] : [`next         that registrar: swarmkeep fleet take --fleet ${fleets.join(" ")}`]),
          ].join("\n"),
        );
      }),
    ),
  );
}

async function take(
  context: CommandContext,
  options: { readonly fleet: readonly string[]; readonly grant?: string },
): Promise<void> {
  const fleets = numbersOf(await fleetNumbers(context, options.fleet), "--fleet");
  const [wanted] = numbersOf(options.grant === undefined ? [] : [options.grant], "--grant");
  await withSharedRegistrar(context, (registrar) =>
    withLedger(registrar.mesh, (ledger) =>
      withSender(ledger.endpoint, registrar, async (sender) => {
        const taken: { fleet: number; grant: number; transaction: string }[] = [];
        for (const fleet of fleets) {
          const { grantId, receipt } = await takeFleet(ledger, sender, fleet, wanted);
          taken.push({ fleet: Number(fleet), grant: Number(grantId), transaction: receipt.transactionHash });
        }
        const lines = taken.map(
          ({ fleet, grant, transaction }) => `fleet ${fleet} is under grant ${grant}, transaction ${transaction}`,
        );
        context.print({ taken }, lines.join("\n"));
      }),
    ),
  );
}
