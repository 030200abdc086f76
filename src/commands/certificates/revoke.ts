/** `swarmkeep revoke`: a registrar revokes, holds or releases devices of its fleets. */
import type { Command } from "commander";

import type { ChangeResult, PartRunner } from "../../registrar/operations/changes.js";
import { hold } from "../../registrar/operations/hold.js";
import { release } from "../../registrar/operations/release.js";
import { type RevokeResult, revoke } from "../../registrar/operations/revoke.js";
import { possibleCopy } from "../../registrar/possible-copies.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { REVOCATION_REASON_NAMES, revocationReason } from "../../base/statements/revocation-reason.js";
import { type CommandContext, action } from "../../terminal/command.js";
import { progressOf } from "../../terminal/progress.js";
import { withSession } from "../shared/sessions.js";
import { type Consent, YES } from "../shared/terminal.js";
import { type FoundDevice, deviceInWords } from "../../fleet/answers/device-finder.js";
import { DEVICE, confirmDevices, labelsOf, namedDevices } from "../fleet/named-devices.js";
import { warn } from "../shared/warning.js";
import { warnIfUnlisted } from "./unlisted-change.js";

interface RevokeOptions extends Consent {
  readonly device: readonly string[];
  readonly reason: string;
  readonly hold?: boolean;
  readonly release?: boolean;
}

export function register(group: Command): void {
  group
    .description("permanently revoke devices of your fleets, or hold and release them")
    .requiredOption("--device <device...>", `the devices, each by ${DEVICE}`)
    .option("--reason <reason>", REVOCATION_REASON_NAMES.join(", "), "unspecified")
    .option("--hold", "suspend the devices until they are released")
    .option("--release", "end a hold")
    .option(...YES)
    .action(action(change));
}

async function change(context: CommandContext, options: RevokeOptions): Promise<void> {
  const { reason } = options;
  revocationReason(reason);
  if (options.hold === true && options.release === true) {
    throw usage("option-conflict", "--hold and --release exclude each other");
  }
  await withSession(context, async (session) => {
    const devices = await namedDevices(context, session.registrar, options.device);
    const [request, runPart] = [{ devices: devices.map(({ index }) => index) }, withProgress(context)];
    if (options.hold === true) {
      const result = await hold(session, request, runPart);
      printHolds(context, devices, result, { held: result.held });
      for (const warning of result.warnings) warn(context, warning);
    } else if (options.release === true) {
      const result = await release(session, request, runPart);
      printHolds(context, devices, result, { released: result.released }, result.heldForAttestation);
    } else {
      await confirmDevices(context, "revoke permanently", devices, options);
      const result = await revoke(session, { ...request, reason }, runPart);
      printRevocation(context, devices, result);
      for (const warning of result.warnings) warn(context, warning);
    }
    await warnIfUnlisted(context, session);
    const copy = options.release === true ? undefined : await possibleCopy(session, devices);
    if (copy !== undefined) throw copy;
  });
}

function printRevocation(context: CommandContext, devices: readonly FoundDevice[], result: RevokeResult): void {
  const { revoked, already, signedAfter, minedAfter } = result;
  const before = already.length === 0 ? [] : [`before       ${already.join(", ")}: already revoked`];
  if (revoked.length === 0) return context.print({ revoked, already }, before.join("\n"));
  const seconds = (milliseconds: number): string => `${(milliseconds / 1000).toFixed(1)} s`;
  const sent = summary(result);
  context.print(
    { revoked, already, ...sent, signedAfter, minedAfter, ...labelsOf(devices) },
    [
      ...before,
      `revoked      ${revoked.join(", ")}`,
      `signed       by the committee after ${seconds(signedAfter)}`,
      `on ledger    ${seconds(minedAfter)} later, block ${result.transactions.at(-1)?.block}, ${sent.gasUsed} gas`,
      "verifiers    refuse the devices from the next revocation head on",
    ].join("\n"),
  );
}

function printHolds(
  context: CommandContext,
  devices: readonly FoundDevice[],
  result: ChangeResult,
  changed: { readonly held: readonly number[] } | { readonly released: readonly number[] },
  heldForAttestation: readonly number[] = [],
): void {
  const { already } = result;
  const named = new Map(devices.map((one) => [one.index, one]));
  const labels = labelsOf(devices);
  const line = (state: string, indexes: readonly number[]): string[] => {
    const listed =
      labels.labels === undefined ? indexes : indexes.map((one) => deviceInWords(named.get(one) as FoundDevice));
    return indexes.length === 0 ? [] : [`${state}: ${listed.join(", ")}`];
  };
  const lines =
    "held" in changed
      ? [line("held", changed.held), line("unchanged, already held", already)]
      : [line("released", changed.released), line("unchanged, not held by you", already)];
  context.print(
    {
      ...changed,
      ...(already.length > 0 && { already }),
      ...(heldForAttestation.length > 0 && { heldForAttestation }),
      ...summary(result),
      ...labels,
    },
    [...lines, line("still refused, until an attestation is passed", heldForAttestation)].flat().join("\n"),
  );
}

/** Prints a line for each transaction, if there are several. */
function withProgress({ globals }: CommandContext): PartRunner {
  const progress = progressOf(globals, process.stderr);
  return ({ number, parts, devices }, send) => {
    if (parts === 1) return send();
    const detail = `${devices.length} devices, ${devices[0]} to ${devices.at(-1)}`;
    return progress.step(`${number} of ${parts}`, async () => ({ detail, value: await send() }));
  };
}

/** Returns the last transaction with the total gas, and a list if there are several. */
function summary({ transactions }: ChangeResult) {
  const hashes = transactions.map(({ hash }) => hash);
  return {
    transaction: hashes.at(-1),
    gasUsed: hashes.length === 0 ? undefined : transactions.reduce((total, one) => total + BigInt(one.gasUsed), 0n),
    ...(hashes.length > 1 && { transactions: hashes }),
  };
}

function usage(code: string, message: string): SwarmkeepError {
  return new SwarmkeepError(message, { kind: "usage", code, advice: "See `swarmkeep revoke --help`." });
}
