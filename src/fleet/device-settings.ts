/**
 * Brings a fleet's per-device settings at the validators up to date with its inventory: serial numbers, common names,
 * host names, IP addresses (docs/other-software/names.md) and the cells of its profile. The caller holds the folder's lock.
 */
import { restoredAt } from "../base/runtime/data-folder.js";
import { SwarmkeepError } from "../base/runtime/errors.js";
import { type Validators, openValidators } from "../ca/client/swarm-signature.js";
import { pageOf } from "../ca/core/names/device-page.js";
import type { MeshLedger } from "../committee/client/ledger.js";
import { givePages } from "./device-pages.js";
import { laterValues } from "./later-values.js";
import type { RegistrarFolder } from "./registrar-folder.js";
import { expectNothingUndone } from "./restored-plan.js";
import { type IsRevoked, readRevoked } from "./revocation.js";
import { hasSource, unsentPages } from "./serial-file.js";
import type { SettingName } from "./setting-kinds.js";
import {
  type PlanInputs,
  type PlanProblem,
  type SettingChoices,
  type SettingPlan,
  type SettingsPlan,
  type SettingsRequest,
  planSettings,
} from "./settings-plan.js";

export const MAXIMUM_PROBLEMS = 100;

export interface SettingsContext extends Pick<PlanInputs, "rights"> {
  readonly ledger: MeshLedger;
  readonly registrar: Pick<RegistrarFolder, "folder" | "wallet">;
  /** Called only if there is something to send. By default, the committee is opened for this update. */
  readonly validators?: (() => Promise<Validators>) | undefined;
  /** By default, the ledger's revocations are read when they are needed. */
  readonly isRevoked?: IsRevoked | undefined;
}

/** A value that a device has not got. The device keeps its previous value, unless its cell is empty. */
export type SettingProblem = {
  readonly setting: PlanProblem["setting"];
  /** The device's index; null if the validators have not accepted the setting's changes. */
  readonly device: number | null;
  readonly code: string;
  readonly message: string;
  readonly advice: string;
};

export type SettingsReport = {
  /** The number of devices whose value has changed, by setting. */
  readonly changed: Readonly<Record<SettingName, number>>;
  /** The earliest expiry of the grants that cover these devices' values, in seconds since 1970. */
  readonly until: Readonly<Partial<Record<SettingName, number>>>;
  /** The first `MAXIMUM_PROBLEMS` of `problemCount`. */
  readonly problems: readonly SettingProblem[];
  readonly problemCount: number;
  /** How many of them are only empty cells for host names or addresses. These come last. */
  readonly emptyCount: number;
  /** Accounts of the members that lack a page. They fetch it from the others. */
  readonly missed: readonly string[];
};

/**
 * Checks a new batch before it is appended, or choices before the caller acts on them. Changes nothing.
 * @throws SwarmkeepError `bad-serials`, `bad-common-name`, `bad-host-name`; Refusal `name-not-allowed`
 */
export async function checkDeviceSettings(context: SettingsContext, request: SettingsRequest): Promise<void> {
  const { problems } = await plan(context, request);
  expectNoFatal(request.choices === undefined ? problems : ofChoices(problems, request));
}

/**
 * Checks that a device's row, which is about to be copied, has the corrections since the folder's backup.
 * @throws SwarmkeepError `folder-outdated`, `too-few-validators`
 */
export async function expectRowCurrent(
  context: SettingsContext,
  { fleetId, batch, index }: { readonly fleetId: number; readonly batch: string; readonly index: number },
): Promise<void> {
  const { ledger, registrar } = context;
  if ((await restoredAt(registrar.folder.path)) === undefined) return;
  // Plans this device alone, even if it is revoked.
  const { settings } = await plan({ ...context, isRevoked: (one) => one !== index }, { fleetId, batch });
  const committee = new Committee(context);
  try {
    // A setting without a value gives the copy none either.
    for (const planned of Object.values(settings).filter(({ table }) => table.valueOf(index) !== undefined)) {
      const choice = { kind: planned.table.setting.kind, fleetId, pages: [pageOf(index)] };
      const sent = (await laterValues(ledger, () => committee.open(), registrar, choice)).get(index);
      if (sent !== undefined) expectNothingUndone(planned, [[index, sent]], false);
    }
  } finally {
    await committee.close();
  }
}

/** Returns all problems for which `checkDeviceSettings` would refuse a new batch. Changes nothing. */
export async function fatalSettingProblems(
  context: SettingsContext,
  request: { readonly fleetId: number; readonly batch: string },
): Promise<PlanProblem[]> {
  return (await plan(context, request)).problems.filter(({ isFatal }) => isFatal);
}

/**
 * Stores and sends the values that differ from the inventory, and the pages that an earlier call could not send. A
 * chosen setting is sent as a whole, as a fleet's new registrar needs it. The work for a batch is in proportion to
 * its size, once this process has read the fleet's tables. The result has the problems of all other settings.
 * @throws LedgerError; SwarmkeepError `folder-outdated`; for a chosen setting the errors of `checkDeviceSettings`, and `too-few-validators`
 */
export async function updateDeviceSettings(
  context: SettingsContext,
  request: SettingsRequest,
): Promise<SettingsReport> {
  const { settings, problems } = await plan(context, request);
  expectNoFatal(ofChoices(problems, request));
  const plans = Object.entries(settings) as [SettingName, SettingPlan][];
  const [failures, missed] = [[] as SettingProblem[], new Set<string>()];
  const committee = new Committee(context);
  try {
    for (const [name, one] of plans) {
      // Devices must not be able to enrol before the validators have their former names.
      const isChosen = request.choices?.[name] !== undefined || one.areFormerNames === true;
      try {
        if (request.isNew !== true) await compareWithValidators(context, committee, one, request.choices?.[name]);
        for (const account of await send(context, committee, one, isChosen)) missed.add(account);
      } catch (error) {
        if (isChosen || !(error instanceof SwarmkeepError) || error.code === "folder-outdated") throw error;
        failures.push(reported({ setting: name, device: null, error }));
      }
    }
  } finally {
    await committee.close();
  }
  const [empty, wrong] = [problems.filter(({ isEmpty }) => isEmpty), problems.filter(({ isEmpty }) => !isEmpty)];
  return {
    changed: Object.fromEntries(
      plans.map(([name, { table }]) => [name, table.changed.size]),
    ) as SettingsReport["changed"],
    until: Object.fromEntries(plans.flatMap(([name, { until }]) => (until === Infinity ? [] : [[name, until]]))),
    problems: [
      ...failures,
      ...wrong
        .concat(empty)
        .slice(0, MAXIMUM_PROBLEMS - failures.length)
        .map(reported),
    ],
    problemCount: failures.length + problems.length,
    emptyCount: empty.length,
    missed: [...missed],
  };
}

async function plan(
  { ledger, registrar, rights, isRevoked }: SettingsContext,
  request: SettingsRequest,
): Promise<SettingsPlan> {
  let known: ReturnType<typeof rights> | undefined;
  const inputs = { folder: registrar.folder.path, rights: () => (known ??= rights()) };
  // Revocations matter to a new batch only if it has a problem, and reading them takes longer with every batch.
  if (isRevoked === undefined && request.batch !== undefined) {
    const first = await planSettings({ ...inputs, isRevoked: () => false }, request);
    if (!first.problems.some(({ isFatal }) => isFatal || first.settings.commonNames.areFormerNames)) return first;
  }
  return planSettings({ ...inputs, isRevoked: isRevoked ?? (await readRevoked(ledger)) }, request);
}

const ofChoices = (problems: readonly PlanProblem[], { choices }: SettingsRequest): PlanProblem[] =>
  problems.filter(({ setting }) => choices?.[setting] !== undefined);

function expectNoFatal(problems: readonly PlanProblem[]): void {
  const fatal = problems.find(({ isFatal }) => isFatal);
  if (fatal !== undefined) throw fatal.error;
}

type Failure = Pick<SettingProblem, "setting" | "device"> & Pick<PlanProblem, "error">;

function reported({ setting, device, error: { code, message, advice } }: Failure): SettingProblem {
  return { setting, device, code, message, advice };
}

/**
 * Revoked devices are not planned from the inventory, so they get the validators' values.
 * @throws SwarmkeepError `folder-outdated`, `too-few-validators`
 */
async function compareWithValidators(
  { ledger, registrar, isRevoked: given }: SettingsContext,
  committee: Committee,
  planned: SettingPlan,
  choice: SettingChoices[SettingName],
): Promise<void> {
  const { table } = planned;
  const { setting, fleetId, changed } = table;
  const isWhole = choice !== undefined || planned.areFormerNames === true;
  const pages = [...(isWhole ? table.pages : []), ...[...changed.keys()].map(pageOf)];
  const later = await laterValues(ledger, () => committee.open(), registrar, { kind: setting.kind, fleetId, pages });
  if (later.size === 0) return;
  const isRevoked = given ?? (await readRevoked(ledger));
  const living = [...later].filter(([index]) => !isRevoked(index));
  if (choice !== false) expectNothingUndone(planned, living, choice !== undefined);
  for (const [index, value] of later) if (isRevoked(index)) table.set(index, value);
}

/** @returns the accounts of members that lack a page */
async function send(
  { ledger, registrar }: SettingsContext,
  committee: Committee,
  { table, source }: SettingPlan,
  isChosen: boolean,
): Promise<readonly string[]> {
  const { setting, fleetId, changed, stored, pages } = table;
  const { kind } = setting;
  const isDue = isChosen || !hasSource(stored, source) || changed.size > 0;
  if (!isDue && (await unsentPages(registrar.folder.path, fleetId, kind)).length === 0) return [];
  const resent = isChosen ? pages : [];
  return givePages(ledger, () => committee.open(), registrar, { kind, fleetId, changed, source, resent });
}

/** Opens the committee when it is first needed. */
class Committee {
  readonly #context: SettingsContext;
  #opened: Promise<Validators> | undefined;

  constructor(context: SettingsContext) {
    this.#context = context;
  }

  async open(): Promise<Validators> {
    return this.#context.validators?.() ?? (this.#opened ??= openValidators(this.#context.ledger));
  }

  async close(): Promise<void> {
    (await this.#opened?.catch(() => undefined))?.close();
  }
}
