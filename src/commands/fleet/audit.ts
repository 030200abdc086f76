/** `swarmkeep fleet audit`, which exports the audit record, and the task of `fleet run` that keeps it. */
import { type Command, Option } from "commander";

import { pause } from "../../base/runtime/clock.js";
import { parseDuration } from "../../base/runtime/option-values.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { when } from "../../base/statements/time.js";
import { withLedger } from "../../committee/client/ledger.js";
import type { RegistrarFolder } from "../../fleet/registrar-folder.js";
import { collectAudit } from "../../registrar/audit/collect.js";
import { historyOf } from "../../registrar/audit/device-history.js";
import { type AuditEntry, type AuditGap, GAP_REASONS } from "../../registrar/audit/entries.js";
import { auditEntries, auditGaps } from "../../registrar/audit/read.js";
import { openAuditSources } from "../../registrar/audit/sources.js";
import { AuditStore, collectedUntil } from "../../registrar/audit/store.js";
import { type CommandContext, action, asSwarmkeepError } from "../../terminal/command.js";
import { fleetNumber } from "../shared/fleet-option.js";
import { withSharedRegistrar } from "../shared/sessions.js";
import { nowSeconds } from "../shared/trust.js";
import type { DaemonTask } from "./daemon-task.js";
import { sinceOf } from "./follow.js";
import { type Column, formatOf, listingText, safeJson, writeAll } from "./listing.js";
import { DEVICE, namedDevices } from "./named-devices.js";
import { warn } from "../shared/warning.js";

const FORMATS = ["jsonl", "csv", "excel"] as const;
/** Pause between two collections. Members answer for the last ten minutes from a small table. */
const ROUND_MILLISECONDS = 300_000;

interface AuditOptions {
  readonly fleet?: string;
  readonly device?: string;
  readonly since?: string;
  readonly until?: string;
  readonly format: (typeof FORMATS)[number];
  readonly offline?: boolean;
}

export interface KeepOptions {
  readonly audit?: boolean;
  readonly auditRetention?: string;
}

export function registerAudit(group: Command): void {
  group
    .command("audit")
    .description(
      "export each issuance, revocation, hold, release and joint shard version, with names, key and who ordered it, and any gaps",
    )
    .option("--fleet <fleet>", "only entries of this fleet")
    .option("--device <device>", `only entries of this device and its predecessors: ${DEVICE}`)
    .option("--since <time>", "only entries from this time on: a duration such as 2h, a date, or seconds since 1970")
    .option("--until <date>", "only entries before this time, in any form that --since takes")
    .addOption(
      new Option("--format <format>", "JSON lines or CSV; excel is CSV with a byte order mark")
        .choices(FORMATS)
        .default("jsonl"),
    )
    .option("--offline", "export what is stored, without collecting new entries first")
    .action(action(audit));
}

export function withAuditOptions(command: Command): Command {
  return command
    .addOption(
      new Option(
        "--audit-retention <time>",
        "how long the audit record keeps an entry after its certificate's end; by default as last given, or 400d",
      ).conflicts("audit"),
    )
    .option("--no-audit", "collect no audit record");
}

function collect(registrar: RegistrarFolder, options: Parameters<typeof collectAudit>[2]): Promise<void> {
  return withLedger(registrar.mesh, async (ledger) =>
    collectAudit(registrar.folder, await openAuditSources(ledger, registrar), options),
  );
}

/** @throws SwarmkeepError `bad-duration` */
export function auditTask(options: KeepOptions): DaemonTask {
  const limits = { minimum: 86_400, maximum: 36_500 * 86_400 };
  const given = options.auditRetention;
  const retention = given === undefined ? undefined : parseDuration(given, "--audit-retention", limits);
  return async ({ context, registrar, gauges, signal }) => {
    if (options.audit === false) return;
    const { folder } = registrar;
    const help = "Time until which the audit record is collected";
    const collected = gauges.metrics.gauge("swarmkeep_fleet_audit_timestamp_seconds", help, ["fleet"]);
    // Gaps from before the start were reported then, and every export has them.
    let known: ReadonlySet<string> | undefined;
    const gapsIn = (store: AuditStore): string[] => store.gaps().map(gapInWords);
    const report = (error: unknown): void => {
      if (!signal.aborted) warn(context, `the audit record is not up to date: ${asSwarmkeepError(error).message}`);
    };
    async function round(): Promise<void> {
      known ??= await AuditStore.use(
        folder,
        async (store) => {
          if (retention !== undefined) await store.setRetention(retention);
          return new Set(gapsIn(store));
        },
        signal,
      );
      await collect(registrar, { signal }).catch(report);
      const [gaps, progress] = await AuditStore.use(
        folder,
        (store) => [gapsIn(store), store.progress()] as const,
        signal,
      );
      collected.reset();
      for (const one of progress) collected.set({ fleet: one.fleet }, collectedUntil(one));
      for (const gap of gaps) if (!known.has(gap)) warn(context, gap);
      known = new Set(gaps);
    }
    while (!signal.aborted) {
      await round().catch(report);
      await pause(ROUND_MILLISECONDS, signal);
    }
  };
}

const gapInWords = ({ fleet, time, until, reason }: AuditGap): string =>
  `the audit record of fleet ${fleet} may lack ${reason === "incomplete" ? "fields of " : ""}entries from ${when(time)} to ${when(until)}: ${GAP_REASONS[reason]}`;

type Line = AuditEntry | AuditGap;

const ofEntry =
  (cell: Column<AuditEntry>["cell"]): Column<Line>["cell"] =>
  (line) =>
    line.type === "gap" ? null : cell(line);

const COLUMNS: readonly Column<Line>[] = [
  { heading: "type", cell: ({ type }) => type },
  { heading: "time", cell: ({ time }) => when(time) },
  { heading: "until", cell: (line) => (line.type === "gap" ? when(line.until) : line.expires && when(line.expires)) },
  { heading: "fleet", cell: ({ fleet }) => fleet },
  { heading: "device", cell: ofEntry(({ device }) => device) },
  { heading: "ordered by", cell: ofEntry(({ orderedBy }) => orderedBy ?? "unknown") },
  { heading: "proof", cell: ofEntry(({ proof }) => proof) },
  { heading: "protocol", cell: ofEntry(({ protocol }) => protocol) },
  { heading: "confirmed", cell: ofEntry(({ isConfirmed }) => (isConfirmed ? "yes" : "no")) },
  { heading: "certificate", cell: ofEntry(({ certificate }) => certificate) },
  { heading: "key", cell: ofEntry(({ key }) => key) },
  { heading: "scope", cell: ofEntry(({ scope }) => scope) },
  { heading: "common name", cell: ofEntry(({ commonName }) => commonName) },
  { heading: "serial number", cell: ofEntry(({ serialNumber }) => serialNumber) },
  { heading: "names", cell: ofEntry(({ names }) => names?.join(" ")) },
  { heading: "reason", cell: ({ reason }) => reason },
  { heading: "account", cell: ofEntry(({ account }) => account) },
  { heading: "transaction", cell: ofEntry(({ transaction }) => transaction) },
];

/** Formats an export. The gaps come first, where no reader overlooks them. */
export async function* auditText(
  format: AuditOptions["format"],
  gaps: readonly AuditGap[],
  entries: AsyncIterable<AuditEntry>,
): AsyncGenerator<string> {
  async function* rows(): AsyncGenerator<Line> {
    yield* gaps;
    yield* entries;
  }
  if (format !== "jsonl") yield* listingText(format, { name: "entries", columns: COLUMNS, rows: rows() });
  else for await (const line of rows()) yield `${safeJson(line)}\n`;
}

async function audit(context: CommandContext, options: AuditOptions): Promise<void> {
  const { format } = options;
  if (format !== "jsonl") formatOf(context, { format });
  const [since, until] = (["since", "until"] as const).map((name) => {
    const text = options[name];
    return text === undefined ? undefined : sinceOf(text, nowSeconds(), `--${name}`);
  });
  const fleet = options.fleet === undefined ? undefined : await fleetNumber(context, options.fleet);
  await withSharedRegistrar(context, async (registrar) => {
    const { folder } = registrar;
    const [device] =
      options.device === undefined ? [] : await namedDevices(context, registrar, [options.device], { fleetId: fleet });
    // A failed collection is an error, since the record may not even know all fleets.
    if (options.offline !== true) await collect(registrar, { only: fleet }).catch(notCollected);
    const known = await AuditStore.use(folder, (store) =>
      [...store.progress(), ...store.gaps()].map((one) => one.fleet),
    );
    if (fleet === undefined ? known.length === 0 : !known.includes(fleet)) throw noRecord(fleet);
    const history = device && (await historyOf(folder.path, device));
    const filter = { fleet, devices: history?.devices, since, until };
    const gaps = await auditGaps(folder, filter, nowSeconds(), options.offline === true ? 0 : undefined);
    await writeAll(auditText(format, gaps, auditEntries(folder, filter)));
    for (const warning of [...gaps.map(gapInWords), ...(history?.warnings ?? [])]) warn(context, warning);
  });
}

function notCollected(cause: unknown): never {
  const { message, kind, code, advice, details } = asSwarmkeepError(cause);
  throw new SwarmkeepError(message, {
    kind,
    code,
    details,
    cause,
    advice: kind === "network" ? `${advice} --offline exports the entries that are stored.` : advice,
  });
}

function noRecord(fleet: number | undefined): SwarmkeepError {
  return new SwarmkeepError(
    `this folder has no audit record of ${fleet === undefined ? "any fleet" : `fleet ${fleet}`}`,
    {
      kind: "usage",
      code: "unknown-fleet",
      advice:
        "`swarmkeep fleet list` shows the registrar's fleets. Without --offline, their entries are collected first.",
    },
  );
}
