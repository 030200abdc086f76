/** `swarmkeep committee ...`: shows the committee and explains its draw. */
import type { Command } from "commander";

import { readDraw, readRotationState } from "../../operator/mesh/rotation-history.js";
import { type Explanation, explainDraw } from "../../committee/core/draw-explanation.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { parseCount } from "../../base/runtime/option-values.js";
import { withLedger } from "../../committee/client/ledger.js";
import { parseAddress } from "../../ledger/address.js";
import { type CommandContext, type Printable, action } from "../../terminal/command.js";
import { meshFileOf } from "../shared/sessions.js";

interface ShowOptions {
  readonly mesh?: string;
}

interface ExplainOptions extends ShowOptions {
  readonly epoch: string;
  readonly account?: string;
}

export function register(group: Command): void {
  group
    .command("show")
    .description("show the committee in office, the current rotation, and the weights of candidates")
    .option("--mesh <file>", "mesh.json; by default the one in the founder's folder")
    .action(action<ShowOptions>(show));
  group
    .command("explain")
    .description("replay the draw of an epoch, and explain why each candidate was drawn or not")
    .requiredOption("--epoch <number>", "epoch of the drawn committee")
    .option("--account <address>", "explain this validator only")
    .option("--mesh <file>", "mesh.json; by default the one in the founder's folder")
    .action(action<ExplainOptions>(explain));
}

async function show(context: CommandContext, options: ShowOptions): Promise<void> {
  const { projection } = await withLedger(await meshFileOf(context, options.mesh), readRotationState);
  const { office, rotation, measurement } = projection;
  const { latest } = rotation;
  const seatOf = (account: string): number => (office?.committee.indexOf(account) ?? -1) + 1;
  const candidates = projection.members().map(({ account, state, stake, jailedUntil }, rank) => ({
    account,
    state: jailedUntil === 0n ? state : "jailed",
    seat: seatOf(account) || null,
    stake,
    quality: measurement.qualityOf(rank),
    reputation: measurement.scoreOf(account),
    weight: rotation.weightOf(rank),
  }));
  const turn =
    latest === undefined
      ? null
      : {
          epoch: latest.epoch,
          seats: latest.seats,
          frozenAtBlock: latest.frozenIn,
          beacon: latest.beacon?.value ?? null,
        };
  const facts = { epoch: office?.epoch ?? null, generation: office?.generation ?? null, turn, candidates };
  const line = (cells: readonly string[]): string =>
    cells
      .map((cell, i) => cell.padEnd([44, 10, 6, 9, 12, 8][i] ?? 0))
      .join("")
      .trimEnd();
  context.print(
    facts,
    [
      office === undefined
        ? "no committee yet"
        : `epoch ${office.epoch}, generation ${office.generation}, ${office.committee.length} seats`,
      turn === null
        ? "no rotation yet"
        : `last rotation: to epoch ${turn.epoch}, ${turn.seats} seats, frozen in block ${turn.frozenAtBlock}, beacon ${turn.beacon ?? "not posted yet"}`,
      line(["candidate", "state", "seat", "quality", "reputation", "weight"]),
      ...candidates.map(({ account, state, seat, quality, reputation, weight }) =>
        line([account, state, ...[seat ?? "-", quality, reputation, weight].map(String)]),
      ),
    ].join("\n"),
  );
}

async function explain(context: CommandContext, options: ExplainOptions): Promise<void> {
  const epoch = BigInt(parseCount(options.epoch, "--epoch"));
  const validator = options.account === undefined ? undefined : parseAddress(options.account, "--account");
  const inputs = await withLedger(await meshFileOf(context, options.mesh), (ledger) => readDraw(ledger, epoch));
  const all = explainDraw(inputs);
  const asked = validator === undefined ? all : all.filter(({ account }) => account === validator);
  if (validator !== undefined && asked.length === 0) {
    throw new SwarmkeepError(`${validator} was not a candidate when epoch ${epoch} was drawn`, {
      kind: "usage",
      code: "no-candidate",
      advice: "Run the command without --account to list the candidates.",
      details: { validator, epoch: String(epoch) },
    });
  }
  context.print(
    { epoch, seats: inputs.seats, beacon: inputs.beacon, candidates: asked.map(printable) },
    asked.map(({ words }) => words).join("\n"),
  );
}

/** Formats an explanation for output. Amounts are in wei, and factors in units of 1/256. */
function printable({ step, weighedBy, made, ...facts }: Explanation): Printable {
  const { stake, quality, reputation } = weighedBy ?? {};
  const { units, qualityFactor, reputationFactor } = made ?? {};
  const weighed = { stake, quality, reputation, units, qualityFactor, reputationFactor };
  return { ...facts, ...weighed, draw: step === undefined ? null : { ...step } };
}
