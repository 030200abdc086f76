/** `swarmkeep fleet list`, `devices` and `show`: a registrar's devices and their status. */
import type { Command } from "commander";

import { SwarmkeepError } from "../../base/runtime/errors.js";
import { parseDuration } from "../../base/runtime/option-values.js";
import { pasteable } from "../../base/runtime/service-role.js";
import { quotedText } from "../../base/statements/text.js";
import { when } from "../../base/statements/time.js";
import { type CommandContext, action } from "../../terminal/command.js";
import { fleetNumber } from "../shared/fleet-option.js";
import { withSession } from "../shared/sessions.js";
import {
  DEVICE_STATES,
  type DeviceFilter,
  type DeviceReport,
  type DeviceState,
  type DeviceStatus,
  type FleetSummary,
  STOPPED,
} from "../../fleet/answers/answers.js";
import type { RegistrarAnswers } from "../../fleet/answers/registrar-answers.js";
import { grantsAndFleets } from "../../fleet/grants.js";
import { reportedSettings } from "../../fleet/profiles/reported.js";
import { labelOf } from "../../fleet/profiles/standing.js";
import { tighteningsOf } from "../../fleet/tightening.js";
import type { RegistrarSession } from "../../registrar/session.js";
import { warnOfMissingKeys } from "./channel-keys.js";
import { deviceScreen } from "./device-screen.js";
import {
  type Column,
  type Format,
  type FormatOptions,
  formatOf,
  isCsv,
  listingText,
  safeJson,
  withFormats,
  writeAll,
} from "./listing.js";
import { DEVICE } from "./named-devices.js";
import { warn } from "../shared/warning.js";
import { withAnswers } from "../../registrar/answers.js";
import { show } from "../../registrar/operations/show.js";

export interface FilterOptions {
  readonly fleet?: string;
  readonly batch?: string;
  readonly overdue?: boolean;
  readonly neverEnrolled?: boolean;
  readonly revoked?: boolean;
  readonly state?: readonly string[];
  readonly refused?: boolean;
  readonly cloned?: boolean;
  readonly reenrolled?: boolean;
  readonly expiresWithin?: string;
  readonly search?: string;
  readonly where?: readonly string[];
}

export function registerQuestions(group: Command): void {
  withFormats(group.command("list"))
    .description("list your fleets, with the number of devices in each state")
    .action(action(list));
  withFormats(group.command("devices"))
    .description("list your devices; state filters are combined with OR, all other filters with AND")
    .option("--fleet <fleet>", "only devices of this fleet")
    .option("--batch <name>", "only devices of this batch")
    .option("--overdue", "devices that stopped renewing: the states overdue and expired")
    .option("--never-enrolled", "devices that never got a certificate")
    .option("--revoked", "devices that are revoked or held")
    .option("--state <state...>", `devices in these states: ${DEVICE_STATES.join(", ")}`)
    .option("--refused", "only devices that were refused after their newest certificate")
    .option("--cloned", "only devices of which two keys keep renewing, or two parties take joint keys")
    .option("--reenrolled", "only devices that had a certificate, and then enrolled with another key")
    .option("--expires-within <time>", "only devices whose certificate expires within this time, such as 12h")
    .option("--search <text>", "only devices with this text in any column of the inventory")
    .option("--where <column=value...>", "only devices with these cells in the inventory, such as site=Berlin")
    .action(action(devices));
  withFormats(group.command("show"))
    .description("show a device: certificates, last renewal and refusal, revocation, attestation and shards")
    .argument("<device>", DEVICE)
    .action(action(showDevice));
}

function answering(
  context: CommandContext,
  work: (answers: RegistrarAnswers, session: RegistrarSession) => Promise<void>,
): Promise<void> {
  return withSession(context, (session) =>
    withAnswers(session, {}, async (answers) => {
      await work(answers, session);
      for (const warning of answers.warnings()) warn(context, warning);
    }),
  );
}

const timeCell = (time: number | null | undefined): string | undefined => (time ? when(time) : undefined);

/** Null stands for what too few members report. */
type FleetRow = FleetSummary & { readonly tightened: boolean | null; readonly profile: string | null };

const FLEET_COLUMNS: readonly Column<FleetRow>[] = [
  { heading: "fleet", cell: ({ fleet }) => fleet },
  { heading: "scopes", cell: ({ scopes }) => scopes.join(" ") },
  {
    heading: "batches",
    cell: ({ batches }) =>
      batches.map(({ name, base, count }) => `${name ?? "?"} (${base}-${base + count - 1})`).join(" "),
  },
  { heading: "devices", cell: (fleet) => fleet.devices },
  ...DEVICE_STATES.toReversed().map((state): Column<FleetSummary> => ({
    heading: state,
    cell: ({ states }) => states[state],
  })),
  { heading: "tightened", cell: ({ tightened }) => (tightened === null ? "unknown" : tightened ? "yes" : "no") },
  { heading: "profile", cell: ({ profile }) => profile ?? "unknown" },
];

const DEVICE_COLUMNS: readonly Column<DeviceStatus>[] = [
  { heading: "index", cell: ({ index }) => index },
  { heading: "fleet", cell: ({ fleet }) => fleet },
  { heading: "batch", cell: ({ batch }) => batch, isDetail: true },
  { heading: "serial number", cell: ({ serialNumber }) => serialNumber },
  { heading: "mac", cell: ({ mac }) => mac },
  { heading: "name", cell: ({ name }) => name },
  { heading: "state", cell: ({ state }) => state },
  { heading: "certificate", cell: ({ certificate }) => certificate?.serial, isDetail: true },
  { heading: "last issued", cell: ({ lastIssued }) => timeCell(lastIssued), isDetail: true },
  { heading: "expires", cell: ({ certificate }) => timeCell(certificate?.expires) },
  {
    heading: "last refusal",
    cell: ({ lastRefusal: one }) => one && (one.isProven ? one.code : `${one.code} (unproven)`),
  },
  { heading: "refusal time", cell: ({ lastRefusal }) => timeCell(lastRefusal?.time), isDetail: true },
  { heading: "refusal reason", cell: ({ lastRefusal }) => lastRefusal?.reason, isDetail: true },
  { heading: "refusal remedy", cell: ({ lastRefusal }) => lastRefusal?.remedy, isDetail: true },
];

/** Programs read the states in CSV, so only a table adds the warning to them. */
const TABLE_COLUMNS = DEVICE_COLUMNS.map((column): Column<DeviceStatus> =>
  column.heading === "state"
    ? {
        ...column,
        cell: ({ state, clone, reenrolment }) =>
          `${state}${clone ? ", CLONED" : ""}${reenrolment ? ", RE-ENROLLED" : ""}`,
      }
    : column,
);

type CsvRow = DeviceStatus & Pick<DeviceReport, "revocation">;

const CSV_COLUMNS: readonly Column<CsvRow>[] = [
  ...DEVICE_COLUMNS,
  { heading: "revocation", cell: ({ revocation }) => revocation?.kind },
  { heading: "revocation time", cell: ({ revocation }) => timeCell(revocation?.time) },
  { heading: "revocation reason", cell: ({ revocation }) => revocation?.reason },
];

const REPORT_COLUMNS: readonly Column<DeviceReport>[] = [
  ...CSV_COLUMNS,
  { heading: "certificates", cell: ({ certificates }) => certificates.map(({ serial }) => serial).join(" ") },
  { heading: "last renewal", cell: ({ lastRenewal }) => timeCell(lastRenewal) },
  { heading: "attestation", cell: ({ attestation }) => attestation.state },
  { heading: "shards", cell: ({ shards }) => shards?.state },
];

/** Appends the inventory's columns. A heading that clashes with a built-in column, such as `state`, gets a suffix. */
function withInventory<Row extends DeviceStatus>(
  own: readonly Column<Row>[],
  headings: readonly string[],
): Column<Row>[] {
  const taken = new Set(own.map(({ heading }) => heading));
  const others = headings.map((heading): Column<Row> => ({
    heading: taken.has(heading.toLowerCase()) ? `${heading} (inventory)` : heading,
    cell: ({ columns }) => (Object.hasOwn(columns, heading) ? columns[heading] : undefined),
    isDetail: true,
  }));
  return [...own, ...others];
}

async function list(context: CommandContext, options: FormatOptions): Promise<void> {
  const format = formatOf(context, options);
  await answering(context, async (answers, session) => {
    const fleets = await answers.fleets();
    const numbers = fleets.map(({ fleet }) => fleet);
    const [states, settings] = await session.connected(async ({ ledger }) => {
      const all = [...(await grantsAndFleets(ledger)).fleets.values()];
      const listed = all.filter(({ fleetId }) => numbers.includes(Number(fleetId)));
      return Promise.all([tighteningsOf(ledger, numbers), reportedSettings(ledger, listed)]);
    });
    const rows = fleets.map((one) => {
      const reported = settings.get(one.fleet);
      const profile = reported?.isInForce ? labelOf(reported.settings.profile) : null;
      return { ...one, tightened: states.get(one.fleet) ?? null, profile };
    });
    await writeAll(listingText(format, { name: "fleets", columns: FLEET_COLUMNS, rows }));
    await warnOfMissingKeys(context, session.registrar);
  });
}

async function devices(context: CommandContext, options: FilterOptions & FormatOptions): Promise<void> {
  const format = formatOf(context, options);
  const fleet = options.fleet === undefined ? undefined : await fleetNumber(context, options.fleet);
  const filter = { ...filterOf(options), fleet };
  await answering(context, (answers) => writeAll(devicesText(answers, filter, format)));
}

/** Formats the device list. Only CSV includes revocation times, which cost one ledger request for each block. */
export function devicesText(answers: RegistrarAnswers, filter: DeviceFilter, format: Format): AsyncGenerator<string> {
  const [name, headings, rows] = ["devices", answers.headings(filter), answers.devices(filter)];
  if (!isCsv(format)) return listingText(format, { name, columns: withInventory(TABLE_COLUMNS, headings), rows });
  async function* withRevocations(): AsyncGenerator<CsvRow> {
    for await (const row of rows) yield { ...row, revocation: await answers.revocation(row.index) };
  }
  return listingText(format, { name, columns: withInventory(CSV_COLUMNS, headings), rows: withRevocations() });
}

async function showDevice(context: CommandContext, options: FormatOptions, device = ""): Promise<void> {
  const format = formatOf(context, options);
  const { device: report, now, warnings } = await withSession(context, (session) => show(session, { device }));
  if (isCsv(format)) {
    const columns = withInventory(REPORT_COLUMNS, Object.keys(report.columns));
    await writeAll(listingText(format, { name: "devices", columns, rows: [report] }));
  } else process.stdout.write(`${format === "json" ? safeJson(report) : pasteable(deviceScreen(report, now))}\n`);
  for (const warning of warnings) warn(context, warning);
}

/** @throws SwarmkeepError `bad-filter`, `bad-duration` */
export function filterOf(options: Omit<FilterOptions, "fleet">): DeviceFilter {
  const { batch, refused, cloned, reenrolled, expiresWithin, search, where, state = [] } = options;
  const states: DeviceState[] = state.map(stateOf);
  if (options.overdue === true) states.push(...STOPPED);
  if (options.neverEnrolled === true) states.push("never-enrolled");
  if (options.revoked === true) states.push("revoked", "held");
  return {
    batch,
    states: states.length === 0 ? undefined : states,
    refused,
    cloned,
    reenrolled,
    expiresWithin: expiresWithin === undefined ? undefined : parseDuration(expiresWithin, "--expires-within"),
    search,
    where: where?.map(conditionOf),
  };
}

function stateOf(text: string): DeviceState {
  const state = DEVICE_STATES.find((one) => one === text);
  if (state !== undefined) return state;
  throw badFilter(`${quotedText(text)} is not a state`, `Use one of ${DEVICE_STATES.join(", ")}.`);
}

function conditionOf(text: string): readonly [string, string] {
  const at = text.indexOf("=");
  if (at > 0) return [text.slice(0, at), text.slice(at + 1)];
  throw badFilter(`--where takes a column and a value, not ${quotedText(text)}`, "Write it as in site=Berlin.");
}

function badFilter(message: string, advice: string): SwarmkeepError {
  return new SwarmkeepError(message, { kind: "usage", code: "bad-filter", advice });
}
