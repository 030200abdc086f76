/** `swarmkeep fleet follow`: the certificates and refusals of a fleet as JSON lines, for a log collector or `jq`. */
import type { Command } from "commander";

import { SwarmkeepError } from "../../base/runtime/errors.js";
import { parseDuration } from "../../base/runtime/option-values.js";
import { stopOnSignal } from "../../base/runtime/signals.js";
import { quotedText, secondsOf } from "../../base/statements/text.js";
import { type CommandContext, action } from "../../terminal/command.js";
import { FLEET, fleetNumber } from "../shared/fleet-option.js";
import { withSharedRegistrar } from "../shared/sessions.js";
import { nowSeconds } from "../shared/trust.js";
import { withLedger } from "../../committee/client/ledger.js";
import { type FleetLedger, readFleetLedger } from "../../fleet/answers/fleet-ledger.js";
import { FleetRecord, type RecordEvent } from "../../fleet/fleet-record.js";
import { type InventoryDevice, openInventory } from "../../fleet/inventory/inventory.js";
import { safeJson, writeAll } from "./listing.js";
import { warn } from "../shared/warning.js";

interface FollowOptions {
  readonly fleet: string;
  readonly since?: string;
  readonly once?: boolean;
}

export function registerFollow(group: Command): void {
  group
    .command("follow")
    .description("print each certificate and refusal of a fleet as a line of JSON, until stopped")
    .requiredOption("--fleet <fleet>", FLEET)
    .option("--since <time>", "begin earlier: a duration such as 2h, a date (ISO 8601), or seconds since 1970")
    .option("--once", "print the recorded events, by default all of them, and exit")
    .action(action(follow));
}

/** @throws SwarmkeepError `bad-duration` */
export function sinceOf(text: string, now: number, option = "--since"): number {
  if (/^[0-9]+[smhd]$/.test(text)) return Math.max(0, now - parseDuration(text, option));
  const time = text === "0" ? 0 : secondsOf(text);
  if (time !== undefined) return time;
  throw new SwarmkeepError(`${option} must be a duration, a date or seconds since 1970, not ${quotedText(text)}`, {
    kind: "usage",
    code: "bad-duration",
    advice: "Write it as 2h, 2026-01-31, 2026-01-31T12:00:00Z or 1769860800.",
  });
}

async function* recorded(record: FleetRecord, since: number): AsyncGenerator<RecordEvent> {
  for await (const { items } of record.certificates({ since })) {
    for (const item of items) yield { type: "certificate", ...item };
  }
  for await (const { items } of record.refusals({ since })) {
    for (const item of items) yield { type: "refusal", ...item };
  }
}

/**
 * Adds each device's serial number, MAC address and name to the events. Drops unconfirmed refusals of indexes outside
 * the fleet, which one member can invent.
 * @param folder the registrar's data folder
 * @param ledger the state when the command started; later batches are known from the folder
 */
export async function* linesOf(
  events: AsyncIterable<RecordEvent> | Iterable<RecordEvent>,
  folder: string,
  fleet: number,
  ledger: FleetLedger,
): AsyncGenerator<string> {
  const batches = ledger.projection.fleets.get(BigInt(fleet))?.batches ?? [];
  const isRegistered = (index: number): boolean =>
    batches.some(({ base, count }) => base <= index && index < base + count);
  let inventory = await openInventory(folder);
  let device: InventoryDevice | undefined;
  for await (const event of events) {
    const find = () => inventory.device(event.index, { fleetId: fleet });
    if (device?.index !== event.index) device = await find();
    // Reload the inventory: the device's batch may have been added since the command started.
    if (device === undefined) {
      inventory = await openInventory(folder);
      device = await find();
    }
    if (event.type === "refusal" && !event.isConfirmed && device === undefined && !isRegistered(event.index)) continue;
    const { serial: serialNumber = null, mac = null, name = null } = device ?? {};
    // `fleet audit` exports the details.
    yield `${safeJson({ ...event, details: undefined, isTwinConfirmed: undefined, fleet, serialNumber, mac, name })}\n`;
  }
}

async function follow(context: CommandContext, options: FollowOptions): Promise<void> {
  const fleetId = await fleetNumber(context, options.fleet);
  const given = options.since === undefined ? undefined : sinceOf(options.since, nowSeconds());
  await withSharedRegistrar(context, ({ mesh, wallet, folder, address }) =>
    withLedger(mesh, async (ledger) => {
      const record = new FleetRecord({ ledger, wallet, fleetId });
      const events = options.once === true ? recorded(record, given ?? 0) : untilStopped(context, record, given);
      const fleets = await readFleetLedger(ledger, address);
      await writeAll(linesOf(events, folder.path, fleetId, fleets)).finally(() => record.close());
    }),
  );
}

function untilStopped(context: CommandContext, record: FleetRecord, since = nowSeconds()): AsyncIterable<RecordEvent> {
  const stopping = new AbortController();
  stopOnSignal(() => stopping.abort());
  let reported = 0;
  const onProblem = ({ message }: SwarmkeepError): void => {
    // Warn at most once a minute, since during an outage an attempt fails every two seconds.
    if (nowSeconds() < reported + 60) return;
    reported = nowSeconds();
    warn(context, `${message}; trying again`);
  };
  return record.follow({ since, signal: stopping.signal, onProblem });
}
