/** The values of one setting in one fleet: those that the registrar has stored, and the planned changes. */
import { pageOf } from "../ca/core/names/device-page.js";
import { type SerialNumbers, type StoredSerials, storedSerials } from "./serial-file.js";
import type { Setting } from "./setting-kinds.js";

/** A value that a device cannot get, and the device that is entitled to it. */
export interface Conflict {
  readonly holder: number;
  readonly value: string;
}

/** Finds devices by their value, in a table that only grows. */
class ByKey {
  readonly #indexes = new Map<string, number[]>();
  readonly #values: SerialNumbers;
  readonly #setting: Setting;
  /** Continues with the entries that the table has gained, as long as it is never advanced past the end. */
  readonly #unread: Iterator<[number, string]>;
  #read = 0;

  constructor(values: SerialNumbers, setting: Setting) {
    [this.#values, this.#setting, this.#unread] = [values, setting, values.entries()];
  }

  get(wanted: string): readonly number[] {
    for (; this.#read < this.#values.size; this.#read++) {
      const [index, value] = this.#unread.next().value as [number, string];
      const key = this.#setting.keyOf(value);
      if (this.#indexes.get(key)?.push(index) === undefined) this.#indexes.set(key, [index]);
    }
    return this.#indexes.get(wanted) ?? [];
  }
}

/** Kept for as long as a stored table stays in memory. */
const storedByKey = new WeakMap<SerialNumbers, ByKey>();

export class SettingTable {
  readonly setting: Setting;
  readonly fleetId: number;
  readonly stored: StoredSerials;
  /** New values by device index; an empty text removes a value. */
  readonly changed = new Map<number, string>();
  /** The pages of all devices that were passed to `set`, changed or not. */
  readonly pages = new Set<number>();
  #claimants: ByKey | undefined;

  constructor(setting: Setting, fleetId: number, stored: StoredSerials) {
    [this.setting, this.fleetId, this.stored] = [setting, fleetId, stored];
  }

  static async open(folder: string, setting: Setting, fleetId: number): Promise<SettingTable> {
    return new SettingTable(setting, fleetId, await storedSerials(folder, fleetId, setting.kind));
  }

  set(index: number, value: string): void {
    this.pages.add(pageOf(index));
    this.#claimants = undefined;
    if (value === (this.stored.serials.get(index) ?? "")) this.changed.delete(index);
    else this.changed.set(index, value);
  }

  /** Returns a device's value after the changes. */
  valueOf(index: number): string | undefined {
    return (this.changed.get(index) ?? this.stored.serials.get(index)) || undefined;
  }

  /** Yields the devices that have a value after the changes: first those that have had it before. */
  *holdersOf(key: string): Generator<number> {
    const { serials } = this.stored;
    const holders = storedByKey.get(serials) ?? new ByKey(serials, this.setting);
    storedByKey.set(serials, holders);
    for (const index of holders.get(key)) if (!this.changed.has(index)) yield index;
    yield* this.#claimantsOf(key);
  }

  *#claimantsOf(key: string): Generator<number> {
    this.#claimants ??= new ByKey(new Map(this.changed), this.setting);
    for (const index of this.#claimants.get(key)) if (this.changed.has(index)) yield index;
  }

  /**
   * Drops each change that would give a device the value of another. Such a device keeps its stored value, which a
   * third device may in turn have wanted. Devices can exchange their values.
   * @param holderOf returns the device that is entitled to a value
   * @returns the conflict of each dropped change, by device index
   */
  dropConflicts(holderOf: (key: string) => number | undefined): Map<number, Conflict> {
    const conflicts = new Map<number, Conflict>();
    const waiting = [...this.changed.keys()];
    for (const index of waiting) {
      const value = this.changed.get(index);
      if (!value) continue;
      const holder = holderOf(this.setting.keyOf(value));
      if (holder === undefined || holder === index) continue;
      conflicts.set(index, { holder, value });
      this.changed.delete(index);
      const kept = this.stored.serials.get(index);
      for (const other of kept === undefined ? [] : this.#claimantsOf(this.setting.keyOf(kept))) waiting.push(other);
    }
    return conflicts;
  }
}
