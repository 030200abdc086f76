/**
 * `swarmkeep mesh recover`: new group keys requested by the root CA, after the current ones were lost or compromised.
 */
import type { Command } from "commander";

import { namingNotes } from "../../committee/client/older-contracts.js";
import { keyStanding } from "../../committee/client/key-standing.js";
import { parseMember } from "../../operator/mesh/genesis.js";
import { withSender, withLedger } from "../../committee/client/ledger.js";
import { when } from "../../base/statements/time.js";
import { type RecoveryStep, continueRecovery, requestRecovery } from "../../operator/mesh/recovery.js";
import { type CommandContext, action, readInput } from "../../terminal/command.js";
import { text, withOperator } from "../shared/sessions.js";
import { pasteable } from "../../base/runtime/service-role.js";
import { type Consent, YES, confirmPermanent } from "../shared/terminal.js";

interface RecoverOptions extends Consent {
  readonly member?: readonly string[];
  readonly compromised?: boolean;
}

export function registerRecover(group: Command): void {
  group
    .command("recover")
    .description(
      "request new group keys, held by these members, with the root CA's signature; without --member, continue the recovery",
    )
    .option("--member <file...>", "member.json of each validator that will hold the new keys, 4 to 32")
    .option(
      "--compromised",
      "the keys are compromised, which members in office have to confirm; by default they are lost",
    )
    .option(...YES)
    .action(action<RecoverOptions>(recover));
}

function describeSuspects({ removed = [], recent }: RecoveryStep): readonly string[] {
  if (recent === undefined) return [];
  const since = when(recent.since);
  return [
    ...removed.map((account) => `removed      ${account}: if it is honest, admit a new account of its operator`),
    ...recent.grants.map(({ grantId, registrar }) => `grant        ${grantId} of ${registrar}`),
    recent.grants.length === 0
      ? `grants       none was given since ${since}`
      : `grants       these may have been given since ${since}: after the recovery, end those that you do not know with swarmkeep mesh cancel-grant`,
  ];
}

function describeAttestedFleet({ attestedFleet }: RecoveryStep): readonly string[] {
  if (attestedFleet === undefined) return [];
  const { fleetId, isRestored } = attestedFleet;
  const rule = fleetId === 0n ? "need no attestation" : `have to be attested devices of fleet ${fleetId}`;
  const remark = isRestored
    ? "as before the theft"
    : "which the thief may have decided: if that is wrong, propose swarmkeep mesh attested-validators before the next handover";
  return [`attestation  validators ${rule}, ${remark}`];
}

async function recover(context: CommandContext, { member: paths, compromised, yes }: RecoverOptions): Promise<void> {
  const read = async (path: string): Promise<string> => text(await readInput(path, 65_536));
  const members = await Promise.all((paths ?? []).map(async (path) => parseMember(await read(path), path)));
  await withOperator(context, async (operator) =>
    withLedger(await operator.meshFile(), (ledger) =>
      withSender(ledger.endpoint, operator.wallet, async (sender) => {
        for (const line of await namingNotes(ledger)) process.stderr.write(`${pasteable(line)}\n`);
        await confirmPermanent(context, { yes }, () => [
          members.length === 0
            ? "about to continue the recovery, which ends the current group keys and their committee"
            : `about to request new group keys in place of the current ones, held by ${members.map(({ account }) => account).join(", ")}`,
        ]);
        if (members.length === 0) {
          const step = await continueRecovery(ledger, sender);
          const next =
            step.step === "begun"
              ? "next         the members register; then swarmkeep mesh recover again, which starts the ceremony"
              : "next         wait until `swarmkeep mesh status` shows the next generation, then swarmkeep mesh certify";
          const lines = [
            `request      ${step.number}: ${step.step}`,
            ...describeSuspects(step),
            ...describeAttestedFleet(step),
            next,
          ];
          return context.print({ ...step }, lines.join("\n"));
        }
        const isCompromised = compromised === true;
        const { request, receipt } = await requestRecovery(ledger, operator.root, sender, { members, isCompromised });
        const declarations = (await keyStanding(ledger)).areStolen
          ? "nothing: the keys are declared stolen already"
          : "more than a third of the committee to declare: swarmkeep validator declare-compromise";
        const waits = isCompromised
          ? declarations
          : "the end of the window in which the committee can cancel it with swarmkeep mesh cancel-recovery";
        context.print(
          { number: request.number, generation: request.generation, transaction: receipt.transactionHash },
          [
            `request      ${request.number}, for new keys to replace generation ${request.generation}`,
            `waits for    ${waits}`,
            "then         swarmkeep mesh recover",
          ].join("\n"),
        );
      }),
    ),
  );
}
