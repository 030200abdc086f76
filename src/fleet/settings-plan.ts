/**
 * Plans the changes that make a fleet's per-device settings agree with its inventory (docs/other-software/names.md).
 * No two devices of a registrar's folder get the same name or address, unless one of them is revoked.
 */
import { seconds, systemClock } from "../base/runtime/clock.js";
import { SwarmkeepError } from "../base/runtime/errors.js";
import { MAXIMUM_OWN_NAMES } from "../base/statements/x509.js";
import { ownNameUntil, patternName, patternValue } from "../ca/core/names/device-names.js";
import type { RightsBesideHosts } from "../ca/core/names/name-grants.js";
import { applyProfile } from "../ca/core/profiles/device-profile.js";
import { type CertificateProfile, columnsOf } from "../ca/core/profiles/profile.js";
import { withLabelColumns } from "./inventory/label-headings.js";
import { filled, hasColumn, headingsIn } from "./device-columns.js";
import { type Inventory, type InventoryDevice, openInventory } from "./inventory/inventory.js";
import { FORMER_NAME } from "./inventory/labels.js";
import { cleanCell } from "./inventory/list-source.js";
import { cellProblem, cellsOf, pageValueOf } from "./profiles/device-cells.js";
import { notedProfile } from "./profiles/noted-profile.js";
import type { IsRevoked } from "./revocation.js";
import { type SerialNumbers, type ValueSource, fleetsWithValues } from "./serial-file.js";
import { SETTINGS, type SettingName, TEMPLATED, cellsPattern, columnsIn } from "./setting-kinds.js";
import { type Conflict, SettingTable } from "./setting-table.js";

export interface CellsChoice {
  readonly profile: CertificateProfile;
  /** The profile that is in force until the new one is signed. Its cells stay too, if there is room. */
  readonly previous?: CertificateProfile;
}

/** New choices for a whole fleet. A template is text with headings of the inventory in braces; false removes it. */
export interface SettingChoices extends Readonly<Partial<Record<(typeof TEMPLATED)[number], string | false>>> {
  /** Those of the inventory, or a table that overrides them, in which an empty text removes a number. */
  readonly serialNumbers?: "inventory" | SerialNumbers;
  /** The patterns of the fleet's rule on host names, which the caller sends. */
  readonly hostPatterns?: readonly string[];
  /** By default, the cells follow the profile that the folder has noted. */
  readonly profileCells?: CellsChoice;
}

export type SettingsRequest = { readonly fleetId: number } & (
  | {
      /** Limits the work to one batch of the fleet. */
      readonly batch: string;
      /** Whether the caller has just registered the batch, so that the validators have no values for it. */
      readonly isNew?: boolean;
      readonly choices?: undefined;
    }
  | { readonly batch?: undefined; readonly isNew?: undefined; readonly choices?: SettingChoices }
);

export interface PlanProblem {
  readonly setting: SettingName | "hostPatterns";
  readonly device: number;
  readonly error: SwarmkeepError;
  /** Whether the problem is a reason to refuse a choice or a new batch. Otherwise the device only lacks a value. */
  readonly isFatal: boolean;
  /** Whether the device only lacks a cell that it need not have. */
  readonly isEmpty?: boolean;
  /** Set if the problem is that another device has the value. */
  readonly conflict?: Conflict | undefined;
}

export interface SettingPlan {
  readonly table: SettingTable;
  readonly source: ValueSource;
  /** The earliest expiry of the grants that cover the planned values, in seconds since 1970. */
  until: number;
  /** Set if the values are the common names that a batch has brought from its former CA. */
  areFormerNames?: boolean;
}

export interface SettingsPlan {
  readonly settings: Readonly<Record<SettingName, SettingPlan>>;
  readonly problems: readonly PlanProblem[];
}

export interface PlanInputs {
  /** The registrar's data folder. */
  readonly folder: string;
  /** Called at most once, and only if the fleet has names that need a grant. */
  readonly rights: () => Promise<RightsBesideHosts>;
  readonly isRevoked: IsRevoked;
}

const NAMES = ["serialNumbers", ...TEMPLATED, "profileCells"] as const;

/** Returns where each setting's values come from after the choices. */
async function openSettings(folder: string, { fleetId, choices = {} }: SettingsRequest) {
  const plans = await Promise.all(
    NAMES.map(async (name) => {
      const table = await SettingTable.open(folder, SETTINGS[name], fleetId);
      const { pattern, hostPatterns, inventoryFrom, removed } = table.stored;
      const choice = name === "serialNumbers" || name === "profileCells" ? undefined : choices[name];
      // The stored template keeps its spelling, and so its values.
      const chosen = typeof choice === "string" && choice !== pattern ? cleanCell(choice) : choice;
      const source = { pattern: (chosen ?? pattern) || undefined, hostPatterns, inventoryFrom, removed };
      const plan = { table, source, until: Infinity, areFormerNames: false };
      return [name, plan] as const;
    }),
  );
  const settings = Object.fromEntries(plans) as Record<SettingName, (typeof plans)[number][1]>;
  const [serials, hosts] = [settings.serialNumbers, settings.dnsNames.source];
  hosts.hostPatterns = choices.hostPatterns ?? hosts.hostPatterns;
  // A table of an earlier version does not say which numbers were removed, so only later devices are added to it.
  const { serials: stored } = serials.table.stored;
  if (stored.size > 0) serials.source.inventoryFrom ??= [...stored.keys()].reduce((a, b) => Math.max(a, b)) + 1;
  if (hosts.hostPatterns?.some((pattern) => pattern.includes("{serial}"))) serials.source.inventoryFrom = 0;
  if (choices.serialNumbers === "inventory") Object.assign(serials.source, { inventoryFrom: 0, removed: undefined });
  if (choices.profileCells !== undefined)
    settings.profileCells.source.pattern = cellsPattern(columnsFor(choices.profileCells));
  return settings;
}

const columnsFor = ({ profile, previous = profile }: CellsChoice): string[] =>
  [...new Set([...columnsOf(profile), ...columnsOf(previous)])].sort();

const isInUse = ({ pattern, hostPatterns = [], inventoryFrom }: ValueSource): boolean =>
  pattern !== undefined || hostPatterns.length > 0 || inventoryFrom !== undefined;

/** Whether a fleet has a setting that follows its inventory. */
export async function hasDeviceSettings(folder: string, fleetId: number): Promise<boolean> {
  return Object.values(await openSettings(folder, { fleetId })).some(({ source }) => isInUse(source));
}

/** @throws SwarmkeepError if a choice fits no device: `bad-serials`, `bad-common-name`, `bad-host-name` */
export async function planSettings(inputs: PlanInputs, request: SettingsRequest): Promise<SettingsPlan> {
  const settings = await openSettings(inputs.folder, request);
  const { commonNames } = settings;
  if (request.batch !== undefined && commonNames.source.pattern === undefined) {
    const { batches } = await openInventory(inputs.folder, undefined, [request.batch]);
    commonNames.areFormerNames = batches.some(({ columns }) => columns.includes(FORMER_NAME));
  }
  const isUsed = commonNames.areFormerNames || NAMES.some((name) => isInUse(settings[name].source));
  if (request.choices === undefined && !isUsed) {
    return { settings, problems: [] };
  }
  const planner = new Planner(inputs, request, settings);
  await planner.run();
  return { settings, problems: planner.problems };
}

type Settings = Awaited<ReturnType<typeof openSettings>>;

/** The tables from which the host names of one fleet follow. */
interface HostSource {
  readonly listed: SettingTable;
  readonly serials: SettingTable;
  readonly patterns: readonly string[];
}

class Planner {
  readonly problems: PlanProblem[] = [];
  readonly #inputs: PlanInputs;
  readonly #request: SettingsRequest;
  readonly #settings: Settings;
  /** The selected devices that are not revoked. */
  readonly #living = new Set<number>();
  /** The settings for which a device has a cell in the inventory. */
  readonly #found = new Set<SettingName>();
  #removed: ReadonlySet<number> = new Set();
  #rights: Promise<RightsBesideHosts> | undefined;

  constructor(inputs: PlanInputs, request: SettingsRequest, settings: Settings) {
    [this.#inputs, this.#request, this.#settings] = [inputs, request, settings];
  }

  async run(): Promise<void> {
    const { folder, isRevoked } = this.#inputs;
    const { fleetId, batch } = this.#request;
    const selection = batch === undefined ? { fleetId } : { batch };
    const inventory = await openInventory(folder, undefined, batch === undefined ? undefined : [batch]);
    this.#takeSerialTable(inventory);
    const profile = (this.#request.choices?.profileCells ?? (await notedProfile(folder, fleetId)))?.profile;
    for await (const device of inventory.devices(selection)) {
      // The index in an unregistered batch may be that of another device.
      if (device.fleetId !== undefined && isRevoked(device.index)) continue;
      this.#living.add(device.index);
      this.#planSerial(device);
      const { table } = this.#settings.serialNumbers;
      const serial = table.changed.get(device.index) || device.serial;
      for (const name of TEMPLATED) await this.#planValue(name, { ...device, serial });
      await this.#planCells({ ...device, serial }, profile);
    }
    this.#expectChoicesFit();
    this.#dropConflicts("serialNumbers", (key) => this.#firstLiving(this.#settings.serialNumbers.table.holdersOf(key)));
    for (const name of ["commonNames", "addresses"] as const) {
      const tables = this.#settings[name].table.changed.size === 0 ? [] : await this.#tablesOf(name);
      this.#dropConflicts(name, (key) => this.#firstLiving(...tables.map((table) => table.holdersOf(key))));
    }
    await this.#planHosts();
  }

  /** Applies serial numbers from a table. A fleet that begins with a table takes only later batches from the inventory. */
  #takeSerialTable({ batches }: Inventory): void {
    const { source } = this.#settings.serialNumbers;
    const given = this.#request.choices?.serialNumbers;
    const removed = new Set(source.removed);
    if (given !== undefined && given !== "inventory") {
      for (const [index, text] of given) {
        if (text === "") removed.add(index);
        else removed.delete(index);
        if (text === "") this.#settings.serialNumbers.table.set(index, "");
        else if (!this.#inputs.isRevoked(index)) this.#setSerial(index, text, true);
      }
      const last = batches.findLast(({ facts }) => facts.registered?.fleetId === this.#request.fleetId)?.facts;
      source.inventoryFrom ??= last === undefined ? 0 : last.base + last.count;
      source.removed = [...removed];
    }
    this.#removed = removed;
  }

  #planSerial({ index, serial }: InventoryDevice): void {
    const { table, source } = this.#settings.serialNumbers;
    if (index < (source.inventoryFrom ?? Infinity) || this.#removed.has(index)) return;
    const given = this.#request.choices?.serialNumbers;
    if (typeof given === "object" && given.has(index)) return;
    if (serial === undefined) return this.#note("serialNumbers", index, `device ${index} has no serial number`, false);
    this.#found.add("serialNumbers");
    if (given === "inventory" || table.valueOf(index) === undefined)
      this.#setSerial(index, serial, given === "inventory");
  }

  #setSerial(index: number, text: string, isFatal: boolean): void {
    const { table } = this.#settings.serialNumbers;
    this.#trying("serialNumbers", index, isFatal, () => table.set(index, table.setting.valueOf(text, index)));
  }

  async #planValue(name: (typeof TEMPLATED)[number], device: InventoryDevice): Promise<void> {
    const [plan, { index }] = [this.#settings[name], device];
    const { table, source } = plan;
    const pattern = plan.areFormerNames && device.columns[FORMER_NAME] ? `{${FORMER_NAME}}` : source.pattern;
    if (pattern === undefined) {
      if (this.#request.choices?.[name] === false) table.set(index, "");
      return;
    }
    const { setting } = table;
    const headings = headingsIn(pattern);
    const result = filled(pattern, withLabelColumns(device, headings, headingsIn(table.stored.pattern)));
    if ("lack" in result) {
      // Batches without the headings of their labels were accepted without the column.
      const lacksColumn = device.labelHeadings !== undefined && !headings.every((one) => hasColumn(device, one));
      const isFatal = setting.isRequired || lacksColumn;
      if (!isFatal) table.set(index, "");
      return this.#note(name, index, result.lack, isFatal, !isFatal);
    }
    this.#found.add(name);
    const rights = await (this.#rights ??= this.#inputs.rights());
    // A device that cannot keep its former name moves in with the default one.
    this.#trying(name, index, !plan.areFormerNames, () => {
      const value = setting.valueOf(result.text, index);
      plan.until = Math.min(plan.until, setting.until?.(value, rights) ?? Infinity);
      table.set(index, value);
    });
  }

  /** A cell is sent also without a grant: validators leave its part out until the grant exists. */
  async #planCells(listed: InventoryDevice, profile: CertificateProfile | undefined): Promise<void> {
    const [plan, { index }, choice] = [this.#settings.profileCells, listed, this.#request.choices?.profileCells];
    const columns = columnsIn(plan.source.pattern);
    if (columns.length === 0) return plan.table.valueOf(index) === undefined ? undefined : plan.table.set(index, "");
    const own = profile === undefined ? columns : columnsOf(profile);
    const device = withLabelColumns(listed, [...columns, ...own], columnsIn(plan.table.stored.pattern));
    const cells = cellsOf(own, device);
    plan.table.set(index, pageValueOf(cellsOf(columns, device)) || pageValueOf(cells));
    if (profile === undefined) return;
    const rights = await (this.#rights ??= this.#inputs.rights());
    // The caller has checked a new profile. One that it only restores must not wait for a single device.
    this.#trying("profileCells", index, choice === undefined, () => {
      const { omissions, until } = applyProfile({ profile, cells, rights: () => rights }, seconds(systemClock));
      const problem = cellProblem(profile, device, `device ${index}`) ?? omissions[0];
      if (problem !== undefined) throw problem;
      plan.until = Math.min(plan.until, until);
    });
  }

  #expectChoicesFit(): void {
    const { fleetId, choices = {} } = this.#request;
    for (const name of NAMES) {
      if (typeof choices[name] !== "string" || this.#found.has(name)) continue;
      const lack = this.problems.find(({ setting }) => setting === name)?.error;
      throw lack ?? SETTINGS[name].bad(`this folder has no device of fleet ${fleetId} that is not revoked`);
    }
    const { pattern, hostPatterns = [] } = this.#settings.dnsNames.source;
    if (pattern === undefined || hostPatterns.length < MAXIMUM_OWN_NAMES) return;
    throw SETTINGS.dnsNames.bad(
      `a device has up to ${MAXIMUM_OWN_NAMES} own DNS names, not those of ${hostPatterns.length} patterns and a column`,
    );
  }

  /** Keeps the names from the inventory apart from each other, and from those that patterns give. */
  async #planHosts(): Promise<void> {
    const { dnsNames, serialNumbers } = this.#settings;
    const patterns = dnsNames.source.hostPatterns ?? [];
    if (dnsNames.table.changed.size + patterns.length === 0) return;
    const sources: HostSource[] = [];
    for (const listed of await this.#tablesOf("dnsNames")) {
      if (listed === dnsNames.table) sources.push({ listed, serials: serialNumbers.table, patterns });
      else {
        const serials = await SettingTable.open(this.#inputs.folder, SETTINGS.serialNumbers, listed.fleetId);
        sources.push({ listed, serials, patterns: listed.stored.hostPatterns ?? [] });
      }
    }
    // With one pattern and no names from an inventory, only a serial number can repeat, which was checked before.
    const isAlone = sources.length === 1 && patterns.length === 1 && dnsNames.source.pattern === undefined;
    const { batches } = isAlone ? { batches: [] } : await openInventory(this.#inputs.folder);
    const isInFleet = (index: number, fleet: number): boolean =>
      (fleet === this.#request.fleetId && this.#living.has(index)) ||
      batches.some(
        ({ facts: { registered, base, count } }) =>
          registered?.fleetId === fleet && base <= index && index < base + count,
      );
    function* holdersOf(name: string): Generator<number> {
      for (const { serials, patterns: own } of sources) {
        for (const pattern of own) {
          const value = patternValue(pattern, name);
          if (value === undefined) continue;
          if (pattern.includes("{serial}")) yield* serials.holdersOf(value);
          else if (String(Number(value)) === value && isInFleet(Number(value), serials.fleetId)) yield Number(value);
        }
      }
      for (const { listed } of sources) yield* listed.holdersOf(name);
    }
    this.#dropConflicts("dnsNames", (name) => this.#firstLiving(holdersOf(name)));
    for (const pattern of patterns) {
      const rights = await (this.#rights ??= this.#inputs.rights());
      for (const index of this.#living) this.#checkPatternName(pattern, index, rights, holdersOf);
    }
  }

  #checkPatternName(
    pattern: string,
    index: number,
    rights: RightsBesideHosts,
    holdersOf: (name: string) => Iterable<number>,
  ): void {
    const { table: serials } = this.#settings.serialNumbers;
    const name = patternName(pattern, index, serials.valueOf(index));
    if (name === undefined) {
      const problem = `device ${index} gets no name from ${pattern}: its serial number is missing or too long`;
      return this.#note("hostPatterns", index, problem, false);
    }
    this.#trying("hostPatterns", index, false, () => ownNameUntil(name, rights));
    for (const other of holdersOf(name)) {
      if (other === index || !this.#isLiving(other)) continue;
      // Without its serial number, the device does not get this name.
      const isOfSerial = pattern.includes("{serial}") && serials.changed.delete(index);
      const conflict = { holder: other, value: name };
      const isChosen = this.#request.choices?.hostPatterns !== undefined;
      return this.#note(isOfSerial && !isChosen ? "serialNumbers" : "hostPatterns", index, conflict, true);
    }
  }

  /** Returns the tables of a setting for all fleets of the folder; the planned one comes last. */
  async #tablesOf(name: SettingName): Promise<SettingTable[]> {
    const [{ folder }, { table }] = [this.#inputs, this.#settings[name]];
    const others = (await fleetsWithValues(folder, table.setting.kind)).filter((one) => one !== table.fleetId);
    return [...(await Promise.all(others.map((one) => SettingTable.open(folder, table.setting, one)))), table];
  }

  #isLiving(index: number): boolean {
    return this.#living.has(index) || !this.#inputs.isRevoked(index);
  }

  #firstLiving(...groups: Iterable<number>[]): number | undefined {
    for (const group of groups) for (const index of group) if (this.#isLiving(index)) return index;
    return undefined;
  }

  #dropConflicts(name: SettingName, holderOf: (key: string) => number | undefined): void {
    const { table, areFormerNames } = this.#settings[name];
    for (const [index, conflict] of table.dropConflicts(holderOf)) this.#note(name, index, conflict, !areFormerNames);
  }

  #note(
    setting: PlanProblem["setting"],
    device: number,
    problem: string | Conflict,
    isFatal: boolean,
    isEmpty = false,
  ): void {
    const { bad } = SETTINGS[setting === "hostPatterns" ? "dnsNames" : setting];
    // A million devices may have the same problem, and few are shown.
    this.problems.push({
      setting,
      device,
      isFatal,
      isEmpty,
      conflict: typeof problem === "string" ? undefined : problem,
      get error() {
        if (typeof problem === "string") return bad(problem);
        return bad(`devices ${problem.holder} and ${device} would both be ${problem.value}`);
      },
    });
  }

  #trying(setting: PlanProblem["setting"], device: number, isFatal: boolean, work: () => unknown): void {
    try {
      work();
    } catch (error) {
      if (!(error instanceof SwarmkeepError)) throw error;
      this.problems.push({ setting, device, error, isFatal });
    }
  }
}
