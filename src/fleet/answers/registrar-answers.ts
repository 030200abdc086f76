/**
 * Answers queries about a registrar's devices from its inventory, the ledger and the validators' record of
 * certificates.
 */
import type { Batch, Fleet } from "../../ledger/projection.js";
import { BoundedMap } from "../../base/collections/bounded-map.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { quotedText, visibleText } from "../../base/statements/text.js";
import type { InventoryBatch, InventoryDevice } from "../inventory/inventory.js";
import { comparable, macAddressOf } from "../inventory/labels.js";
import {
  type AttestationStanding,
  DEVICE_STATES,
  type DeviceFilter,
  type DeviceReport,
  type DeviceState,
  type DeviceStatus,
  type FleetAnswers,
  type FleetSummary,
  type IndexRange,
  type KnownDevice,
  type RelatedDevice,
  type Revocation,
  SEARCHED_DEVICES,
  type ShardStanding,
} from "./answers.js";
import { type DeviceFinder, noSuchDevice } from "./device-finder.js";
import {
  type DeviceRecord,
  NO_RECORD,
  type Standing,
  type Validity,
  fitsStanding,
  needsRecord,
  standingOf,
  stateOf,
  withCloneWarning,
  withReenrolmentWarning,
  withRegistrarRemedy,
  withSecondHolder,
} from "./device-state.js";
import type { FleetLedger } from "./fleet-ledger.js";
import type { KeptTallies } from "./kept-tallies.js";
import type { Tally } from "./tally.js";

/** As much of a fleet's record as the counts of its devices need. */
export interface CountedRecord {
  readonly tally: Tally;
  /** Visits each device with the times for which its newest certificate works; null if it has none. */
  eachNewest(range: IndexRange, visit: (index: number, newest: Validity | null) => void): Promise<void>;
}

/** The record of certificates and refused requests, merged from several validators. */
export interface RecordSource {
  /**
   * Returns the devices that have entries, by index.
   * @param index only this device, with all its certificates; otherwise the newest of each suffices
   * @param within without `index`, only the devices in this range
   * @throws SwarmkeepError if too few validators answer
   */
  read(fleet: number, index?: number, within?: IndexRange): Promise<ReadonlyMap<number, DeviceRecord>>;
  /** Reads what is new since the fleet's tally was last read. @throws SwarmkeepError if too few validators answer */
  count(fleet: number, tallies: KeptTallies, now: number): Promise<CountedRecord>;
  warnings(): readonly string[];
}

export interface AnswerSources {
  readonly now: number;
  readonly finder: DeviceFinder;
  readonly ledger: FleetLedger;
  readonly record: RecordSource;
  readonly tallies: KeptTallies;
  attestation(device: KnownDevice): Promise<AttestationStanding>;
  /** @param scope the scope of the device's batch */
  shards(device: KnownDevice, scope: string | undefined): ShardStanding | null;
}

/** A batch on the ledger. */
interface OwnBatch {
  readonly fleet: number;
  readonly base: number;
  readonly count: number;
  /** The batch's local data; undefined if it is missing from the registrar's folder. */
  readonly kept: InventoryBatch | undefined;
}

type Records = ReadonlyMap<number, DeviceRecord>;

/** The part of a fleet's record that `firstDevices` has read last. */
interface ReadRange {
  readonly to: number;
  readonly count: number;
  readonly records: Records | undefined;
  /** Whether one of its devices did not fit the filter, so that the next range has to be larger. */
  hasMisses: boolean;
}

/** Number of ranges of the record that are kept, since the explorer asks one set of answers for a page repeatedly. */
const KEPT_RANGES = 128;
/** Number of unwanted devices from which the inventory is opened anew instead of being read on. */
const SKIPPED_DEVICES = 4_096;

const SECOND_KEYS = ["clone", "reenrolment"] as const;
const SECOND_KEY_WARNINGS = {
  clone: (devices: string) =>
    `two parties take joint keys or two keys keep renewing for ${devices}: \`swarmkeep fleet devices --cloned\` lists them, and \`swarmkeep fleet show\` gives the remedy`,
  reenrolment: (devices: string) =>
    `another key was enrolled for ${devices}: \`swarmkeep fleet devices --reenrolled\` lists them`,
};

const noStates = (): Record<DeviceState, number> =>
  Object.fromEntries(DEVICE_STATES.map((state) => [state, 0])) as Record<DeviceState, number>;

const folded = (text: string | null): string => comparable("name", text ?? "") ?? "";

export class RegistrarAnswers implements FleetAnswers {
  readonly now: number;
  readonly #sources: AnswerSources;
  readonly #batches: readonly OwnBatch[];
  readonly #records = new Map<number, Promise<Records>>();
  readonly #ranges = new BoundedMap<string, Promise<Records>>(KEPT_RANGES);
  readonly #counted = new Map<number, Promise<CountedRecord | undefined>>();
  readonly #warnings = new Set<string>();

  constructor(sources: AnswerSources) {
    this.now = sources.now;
    this.#sources = sources;
    const { batches } = sources.finder.inventory;
    const own = ({ fleetId, base, count }: Batch): OwnBatch => ({
      fleet: Number(fleetId),
      base: Number(base),
      count: Number(count),
      kept: batches.find(({ facts }) => facts.registered?.fleetId === Number(fleetId) && facts.base === Number(base)),
    });
    this.#batches = sources.ledger.fleets
      .flatMap((fleet) => fleet.batches.map(own))
      .toSorted((a, b) => a.base - b.base);
  }

  warnings(): readonly string[] {
    return [...this.#warnings, ...this.#sources.record.warnings()];
  }

  async fleets(): Promise<readonly FleetSummary[]> {
    this.#warnOfUnregistered();
    const summaries: FleetSummary[] = [];
    for (const fleet of this.#sources.ledger.fleets) summaries.push(await this.#summary(fleet));
    return summaries;
  }

  async countStates(fleet: number, range: IndexRange): Promise<FleetSummary["states"]> {
    return this.#states(await this.#countedOf(fleet), [range]);
  }

  async countRefused(fleet: number): Promise<number | null> {
    return (await this.#countedOf(fleet))?.tally.all("refused", this.now).length ?? null;
  }

  async *devices(filter: DeviceFilter = {}): AsyncGenerator<DeviceStatus> {
    const batches = this.#selected(filter);
    const fitsLabels = labelFilter(filter, this.headings(filter));
    if (filter.batch === undefined) this.#warnOfUnregistered();
    // Fetch all records before the first device is yielded, so that a failure cannot leave a partly printed list.
    const records = new Map<number, Records | undefined>();
    for (const fleet of new Set(batches.map((batch) => batch.fleet))) {
      const record = this.#recordOf(fleet);
      records.set(fleet, await (needsRecord(filter) ? record : this.#ifAvailable(fleet, record)));
    }
    for (const batch of batches) {
      for await (const device of this.#devicesOf(batch, filter.from ?? 0)) {
        const standing = this.#standing(records.get(batch.fleet), device.index);
        if (fitsStanding(filter, standing, this.now) && fitsLabels(device)) yield { ...device, ...standing };
      }
    }
  }

  async *firstDevices(filter: DeviceFilter, expected: number): AsyncGenerator<DeviceStatus> {
    const { from = 0 } = filter;
    const batches = this.#selected(filter).filter(({ base, count }) => base + count > from);
    const fitsLabels = labelFilter(filter, this.headings(filter));
    if (filter.batch === undefined) this.#warnOfUnregistered();
    const ranges = new Map<number, ReadRange>();
    for (const batch of batches) {
      const { fleet } = batch;
      for await (const device of this.#candidatesOf(batch, filter)) {
        if (!fitsLabels(device)) continue;
        let range = ranges.get(fleet);
        if (range === undefined || device.index >= range.to) {
          const count = range?.hasMisses === true ? 4 * range.count : expected;
          const own = batches.filter((one) => one.fleet === fleet);
          // Members refuse a request for a single device until its registration is final.
          const within = { from: device.index, to: Math.max(endAfter(own, device.index, count), device.index + 2) };
          const record = this.#ranges.remember(`${fleet} ${within.from} ${within.to}`, () =>
            this.#sources.record.read(fleet, undefined, within),
          );
          const records = await (needsRecord(filter) ? record : this.#ifAvailable(fleet, record));
          range = { to: within.to, count, records, hasMisses: false };
          ranges.set(fleet, range);
        }
        const standing = this.#standing(range.records, device.index);
        if (fitsStanding(filter, standing, this.now)) yield { ...device, ...standing };
        else range.hasMisses = true;
      }
    }
  }

  /** Yields a batch's devices. If its fleet has been counted, it skips those that the counts exclude from a filter. */
  async *#candidatesOf(
    batch: OwnBatch,
    { from = 0, states, refused, cloned }: DeviceFilter,
  ): AsyncGenerator<KnownDevice> {
    const counted = states || refused || cloned ? await this.#counted.get(batch.fleet) : undefined;
    if (counted === undefined) return yield* this.#devicesOf(batch, from);
    const { tally, eachNewest } = counted;
    const indexes: number[] = [];
    await eachNewest({ from: Math.max(from, batch.base), to: batch.base + batch.count }, (index, newest) => {
      if (states?.includes(stateOf(this.#sources.ledger.listing(index), newest, this.now)) === false) return;
      if (refused === true && !tally.has("refused", index, this.now)) return;
      if (cloned !== true || tally.has("clone", index, this.now)) indexes.push(index);
    });
    for (let next = 0; next < indexes.length;) {
      const first = next;
      for await (const device of this.#devicesOf(batch, indexes[next] as number)) {
        if (device.index === indexes[next]) {
          next++;
          yield device;
        }
        if ((indexes[next] ?? Infinity) > device.index + SKIPPED_DEVICES) break;
      }
      if (next === first) return;
    }
  }

  /** Returns the headings of the additional inventory columns in the batches that the filter selects. */
  headings(filter: DeviceFilter): readonly string[] {
    return [...new Set(this.#selected(filter).flatMap(({ kept }) => kept?.columns ?? []))];
  }

  async find(name: string | number): Promise<KnownDevice> {
    return this.#known((await this.#sources.finder.find(name)).index);
  }

  fleetNames(): ReadonlyMap<number, string> {
    const names = new Map<number, string>();
    for (const { fleet, kept } of this.#batches)
      if (kept !== undefined && !names.has(fleet)) names.set(fleet, kept.name);
    return names;
  }

  async known(indexes: readonly number[]): Promise<readonly KnownDevice[]> {
    return this.#registered([...(await this.#sources.finder.inventory.devicesAt(indexes)).values()]);
  }

  async search(texts: readonly string[], limit: number): Promise<readonly KnownDevice[]> {
    const { inventory } = this.#sources.finder;
    const whole = await inventory.findAll(texts);
    const searches = texts.map((text, at) => ({
      part: /^\d*$/.test(folded(text)) ? undefined : folded(text),
      found: new Map(this.#registered(whole[at]?.map(({ device }) => device) ?? []).map((one) => [one.index, one])),
    }));
    const isOpen = ({ part, found }: (typeof searches)[number]): boolean => part !== undefined && found.size < limit;
    let left = SEARCHED_DEVICES;
    for await (const device of inventory.devices()) {
      if (left-- === 0 || !searches.some(isOpen)) break;
      const labels = `${folded(device.serial ?? null)}\n${folded(device.name ?? null)}`;
      for (const { part, found } of searches.filter(isOpen))
        if (labels.includes(String(part))) for (const one of this.#registered([device])) found.set(one.index, one);
    }
    return searches.flatMap(({ found }) => [...found.values()].slice(0, limit));
  }

  /** Leaves out devices whose batch is not on the ledger, since their indexes may belong to others. */
  #registered(devices: readonly InventoryDevice[]): KnownDevice[] {
    return devices.flatMap((device) => {
      const batch = this.#batches.find(({ kept }) => kept?.name === device.batch);
      return batch === undefined ? [] : known(batch, device.index, device);
    });
  }

  async report(index: number): Promise<DeviceReport> {
    const { ledger, record, attestation, shards } = this.#sources;
    const device = await this.#known(index);
    const { kept } = this.#batchOf(index);
    const [records, revocation, attested, predecessor, successor] = await Promise.all([
      this.#ifAvailable(device.fleet, record.read(device.fleet, index)),
      ledger.revocation(index),
      attestation(device),
      this.#related(device.fleet, kept?.facts.replaces),
      this.#related(device.fleet, this.#batches.find((one) => one.kept?.facts.replaces === index)?.base),
    ]);
    const { certificates } = records?.get(index) ?? NO_RECORD;
    const standing = this.#standing(records, index);
    return {
      ...device,
      ...standing,
      certificates,
      lastRenewal: certificates.length > 1 ? standing.lastIssued : null,
      revocation,
      attestation: attested,
      shards: shards(device, kept?.facts.scope),
      predecessor,
      successor,
    };
  }

  revocation(index: number): Promise<Revocation | null> {
    return this.#sources.ledger.revocation(index);
  }

  async #related(fleet: number, index: number | undefined): Promise<RelatedDevice | null> {
    if (index === undefined) return null;
    const records = await this.#ifAvailable(fleet, this.#sources.record.read(fleet, index));
    const { certificates } = records?.get(index) ?? NO_RECORD;
    return {
      index,
      serialNumber: (await this.#sources.finder.inventory.device(index, { fleetId: fleet }))?.serial ?? null,
      state: this.#standing(records, index).state,
      certificates,
      revocation: await this.revocation(index),
    };
  }

  async #summary({ fleetId, policy }: Fleet): Promise<FleetSummary> {
    const fleet = Number(fleetId);
    const batches = this.#selected({ fleet });
    const counted = await this.#countedOf(fleet);
    const states = await this.#states(
      counted,
      batches.map(({ base, count }) => ({ from: base, to: base + count })),
    );
    const [cloned = 0] = SECOND_KEYS.map((kind) => {
      const devices = counted?.tally.all(kind, this.now) ?? [];
      const count = devices.length - this.#sources.ledger.revokedAmong(devices).length;
      this.#warnOfSecondKey(fleet, kind, count);
      return count;
    });
    return {
      fleet,
      scopes: policy.scopes,
      batches: batches.map(({ kept, base, count }) => ({ name: kept?.name ?? null, base, count })),
      devices: batches.reduce((sum, { count }) => sum + count, 0),
      states,
      cloned,
    };
  }

  async #states(counted: CountedRecord | undefined, ranges: readonly IndexRange[]): Promise<FleetSummary["states"]> {
    const states = noStates();
    const visit = (index: number, newest?: Validity | null): void => {
      states[stateOf(this.#sources.ledger.listing(index), newest, this.now)] += 1;
    };
    for (const range of ranges) {
      if (counted !== undefined) await counted.eachNewest(range, visit);
      else for (let index = range.from; index < range.to; index++) visit(index);
    }
    return states;
  }

  #countedOf(fleet: number): Promise<CountedRecord | undefined> {
    const { record, tallies } = this.#sources;
    const counted = this.#counted.get(fleet) ?? this.#ifAvailable(fleet, record.count(fleet, tallies, this.now));
    this.#counted.set(fleet, counted);
    return counted;
  }

  #standing(records: Records | undefined, index: number): Standing {
    const listing = this.#sources.ledger.listing(index);
    const record = records && withRegistrarRemedy(records.get(index) ?? NO_RECORD, listing, index);
    const standing = withCloneWarning(standingOf(listing, record, this.now), record?.clone, index, this.now);
    return withReenrolmentWarning(
      withSecondHolder(standing, record?.secondHolder, index),
      record?.reenrolment,
      this.now,
    );
  }

  #recordOf(fleet: number): Promise<Records> {
    const records =
      this.#records.get(fleet) ?? this.#sources.record.read(fleet).then((all) => this.#warnOfSecondKeys(fleet, all));
    this.#records.set(fleet, records);
    return records;
  }

  #warnOfSecondKeys(fleet: number, records: Records): Records {
    for (const kind of SECOND_KEYS) {
      let count = 0;
      for (const [index, record] of records)
        if ((record[kind] ?? record.secondHolder) && this.#standing(records, index)[kind]) count += 1;
      this.#warnOfSecondKey(fleet, kind, count);
    }
    return records;
  }

  #warnOfSecondKey(fleet: number, kind: (typeof SECOND_KEYS)[number], count: number): void {
    const devices = `${count} ${count === 1 ? "device" : "devices"} of fleet ${fleet}`;
    if (count > 0) this.#warnings.add(SECOND_KEY_WARNINGS[kind](devices));
  }

  async #ifAvailable<T>(fleet: number, records: Promise<T>): Promise<T | undefined> {
    try {
      return await records;
    } catch (error) {
      if (!(error instanceof SwarmkeepError)) throw error;
      this.#warnings.add(`the certificates of fleet ${fleet} are unknown: ${error.message}`);
      return undefined;
    }
  }

  async *#devicesOf(batch: OwnBatch, from: number): AsyncGenerator<KnownDevice> {
    const { base, count, kept } = batch;
    if (kept === undefined) {
      this.#warnings.add(
        `this folder lacks the batch of devices ${base} to ${base + count - 1}, so their serial numbers and names are unknown`,
      );
      for (let index = Math.max(base, from); index < base + count; index++) yield known(batch, index, undefined);
      return;
    }
    for await (const device of this.#sources.finder.inventory.devices({ batch: kept.name, from })) {
      yield known(batch, device.index, device);
    }
  }

  async #known(index: number): Promise<KnownDevice> {
    const batch = this.#batchOf(index);
    const { inventory } = this.#sources.finder;
    return known(batch, index, batch.kept && (await inventory.device(index, { batch: batch.kept.name })));
  }

  #batchOf(index: number): OwnBatch {
    const batch = this.#batches.find(({ base, count }) => base <= index && index < base + count);
    if (batch !== undefined) return batch;
    const { fleets } = this.#sources.finder;
    if (fleets !== undefined) throw noSuchDevice(String(index), undefined, fleets);
    throw usage("no-such-device", `this registrar has no device ${index}`, "`swarmkeep fleet list` shows its indexes.");
  }

  #selected({ fleet, batch }: DeviceFilter): readonly OwnBatch[] {
    const ofFleet = this.#batches.filter((one) => fleet === undefined || one.fleet === fleet);
    if (fleet !== undefined && ofFleet.length === 0) {
      throw usage("unknown-fleet", `this registrar has no fleet ${fleet}`, "`swarmkeep fleet list` shows its fleets.");
    }
    const selected = ofFleet.filter(({ kept }) => batch === undefined || kept?.name === batch);
    if (batch === undefined || selected.length > 0) return selected;
    const owner = fleet === undefined ? "this registrar" : `fleet ${fleet}`;
    const message = `${owner} has no registered batch ${quotedText(batch)}`;
    throw usage("no-batch", message, "`swarmkeep fleet list` shows the batches of each fleet.");
  }

  #warnOfUnregistered(): void {
    for (const batch of this.#sources.finder.inventory.batches) {
      if (this.#batches.some(({ kept }) => kept === batch)) continue;
      this.#warnings.add(`the batch ${batch.name} is not registered, so its ${batch.facts.count} devices are left out`);
    }
  }
}

/** Returns the index that follows `count` devices of the batches from the index `from` on, or their last device. */
function endAfter(batches: readonly OwnBatch[], from: number, count: number): number {
  let [end, left] = [from, count];
  for (const batch of batches) {
    const first = Math.max(batch.base, from);
    const taken = Math.min(left, batch.base + batch.count - first);
    if (taken > 0) [end, left] = [first + taken, left - taken];
  }
  return end;
}

function known({ fleet, kept }: OwnBatch, index: number, device: InventoryDevice | undefined): KnownDevice {
  const { serial = null, mac = null, name = null, columns = {} } = device ?? {};
  return { index, fleet, batch: kept?.name ?? null, serialNumber: serial, mac, name, columns };
}

/** @throws SwarmkeepError `no-such-column` */
function labelFilter({ search, where = [] }: DeviceFilter, headings: readonly string[]): (one: KnownDevice) => boolean {
  const conditions = where.map(([heading, value]) => cellCondition(headings, heading, value));
  if (search !== undefined) {
    const [part, address] = [folded(search), macAddressOf(search)];
    const digits = /^[0-9a-f:.-]{4,}$/.test(part) ? part.replace(/[:.-]/g, "") : "";
    conditions.push(
      ({ serialNumber, mac, name, columns }) =>
        mac === address ||
        (digits !== "" && mac?.replaceAll(":", "").includes(digits) === true) ||
        [serialNumber, mac, name, ...Object.values(columns)].some((cell) => folded(cell).includes(part)),
    );
  }
  return (device) => conditions.every((fits) => fits(device));
}

function cellCondition(headings: readonly string[], heading: string, value: string): (one: KnownDevice) => boolean {
  const [wanted, cell] = [folded(heading), folded(value)];
  const own = headings.filter((one) => folded(one) === wanted);
  if (own.length > 0) {
    return ({ columns }) => own.some((one) => Object.hasOwn(columns, one) && folded(columns[one] ?? "") === cell);
  }
  if (wanted === "mac") return ({ mac }) => (mac ?? "") === (macAddressOf(value) ?? cell);
  if (wanted === "name") return ({ name }) => folded(name) === cell;
  if (wanted === "serial" || wanted === "serial number") return ({ serialNumber }) => folded(serialNumber) === cell;
  const advice = `Use one of ${visibleText(["serial", "mac", "name", ...headings].join(", "))}.`;
  throw usage("no-such-column", `the inventory has no column ${quotedText(heading)}`, advice);
}

function usage(code: string, message: string, advice: string): SwarmkeepError {
  return new SwarmkeepError(message, { kind: "usage", code, advice });
}
