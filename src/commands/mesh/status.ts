/** `swarmkeep mesh status`: the state of a mesh for people, and with `--check` for monitors. */
import type { Command } from "commander";

import { uplink } from "../../base/net/link-speed.js";
import { untilAborted } from "../../base/runtime/clock.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { parseDuration } from "../../base/runtime/option-values.js";
import { type MeshLedger, withLedger } from "../../committee/client/ledger.js";
import {
  type MeshStatus,
  describeStatus,
  expectSigning,
  meshStatus,
  failureOfMesh,
} from "../../operator/mesh/mesh-status.js";
import { type CommandContext, action } from "../../terminal/command.js";
import { meshFileOf } from "../shared/sessions.js";
import { deadlineStatus } from "./deadlines.js";
import { issuerStatus } from "./issuer.js";
import { leftOutStatus } from "./left-out.js";
import { localNames } from "./operator-names.js";
import { describeFailure } from "../../ca/core/time-left.js";
import { nowSeconds } from "../shared/trust.js";
import { LedgerError } from "../../ledger/errors.js";

/** The time that the process has for printing its error after `--wait`. */
const LAST_MILLISECONDS = 500;

interface StatusOptions {
  readonly mesh?: string;
  readonly check?: boolean;
  readonly wait?: string;
}

export function registerStatus(group: Command): void {
  group
    .command("status")
    .description("show the state of a mesh, its validators with their operators' names, and which of them answer")
    .option("--mesh <file>", "mesh.json; by default that of the data folder")
    .option(
      "--check",
      "exit with a failure if too few validators are ready to sign and new enough, a consortium's ledger has halted, or a part of the status is unknown",
    )
    .option("--wait <time>", "exit with a failure if the ledger and the validators have not answered by then")
    .action(action(status));
}

async function status(context: CommandContext, { check = false, wait, ...options }: StatusOptions): Promise<void> {
  const seconds = wait === undefined ? undefined : parseDuration(wait, "--wait", { minimum: 1, maximum: 3_600 });
  const deadline = seconds === undefined ? undefined : AbortSignal.timeout(1_000 * seconds);
  const show = async (ledger: MeshLedger): Promise<void> => {
    const known = await localNames(context);
    const rest = issuerStatus(ledger).then((issuer) =>
      Promise.all([issuer, deadlineStatus(ledger, issuer.deadlines), leftOutStatus(ledger)]),
    );
    const [found, [{ report, lines }, ending, leftOut]] = await Promise.all([meshStatus(ledger, known, rest), rest]);
    deadline?.throwIfAborted();
    const now = nowSeconds();
    const first = ending.endings && failureOfMesh(found, ending.endings, now);
    context.print(
      {
        ...found,
        timeLeft: first && { ...first, seconds: Math.max(0, first.ends - now) },
        deadlines: ending.report,
        leftOutCertificates: leftOut.report,
        issuer: lines.length === 0 ? undefined : report,
      },
      describeStatus(
        found,
        now,
        [...leftOut.lines, ...lines, ...ending.lines],
        first ? describeFailure(first, now) : "unknown",
      ),
    );
    if (check) expectChecked(found, [ending, leftOut]);
  };
  const mesh = await meshFileOf(context, options.mesh);
  const shown = withLedger(mesh, (ledger) => (check ? uplink.promptly(() => show(ledger)) : show(ledger)));
  await untilAborted(shown, deadline).catch((error: unknown) => {
    if (deadline?.aborted !== true) throw withoutLedger(error) ?? error;
    // Open requests would keep the process, and so its monitor, waiting.
    setTimeout(() => process.exit(), LAST_MILLISECONDS).unref();
    throw new SwarmkeepError(`the mesh has not answered within ${seconds} s`, {
      kind: "network",
      code: "status-late",
      advice: "Check the network to the ledger and the validators, or give a longer --wait.",
      details: { seconds },
    });
  });
}

/** @throws as `expectSigning`; the LedgerError of a part that could not be read */
export function expectChecked(
  found: MeshStatus,
  parts: readonly { readonly failure?: LedgerError | undefined }[],
): void {
  expectSigning(found);
  for (const { failure } of parts) if (failure !== undefined) throw failure;
}

/** The ledger has the validators' addresses, so nothing is known about them without it. */
function withoutLedger(error: unknown): LedgerError | undefined {
  if (!(error instanceof LedgerError) || (error.code !== "refused" && error.code !== "timeout")) return undefined;
  const advice =
    `${error.advice} The validators were not asked; those that lack the ledger too sign no revocation lists. ` +
    "A running explorer, and `swarmkeep doctor` on a device, still show the time left.";
  return new LedgerError(error.code, error.message, error.details, error, advice);
}
