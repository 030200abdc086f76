/**
 * A fleet's tally: the few numbers of each device from which its state follows (docs/protocol/device-lists.md, section
 * 7). It has times and no states, so it stays right while time passes and devices are revoked. Entries may be added
 * repeatedly and in any order.
 */
import { RECORD_KEPT } from "../../ca/record/entries.js";
import { isSecondHolder } from "../../ca/record/second-holder.js";
import type { DeviceRefusal, IssuedCertificate } from "../record-merging.js";
import type { IndexRange } from "./answers.js";
import type { Ending } from "./chain-ends.js";
import { refusedUpTo } from "./device-state.js";

/** Times are seconds since 1970, and 0 stands for none. */
export const TALLY_COLUMNS = [
  // The newest confirmed certificate. Its lifetime is 0 if the record lacks it; `twin` is one of `TWIN` or the twin's end.
  "notBefore",
  "lifetime",
  "twin",
  // The start of the newest certificate that too few members vouch for.
  "unconfirmed",
  // The greatest `refusedUpTo` of its refusals.
  "refused",
  // The ends of its warnings.
  "clone",
  "secondHolder",
  "reenrolment",
] as const;
type Column = (typeof TALLY_COLUMNS)[number];

/**
 * - `doubtful`: the device's newest certificate is unconfirmed
 * - `refused`: it was refused after its newest certificate, and members still keep the refusal
 * - `clone`, `reenrolment`: it has this warning unless it is revoked
 */
type Mark = "doubtful" | "refused" | "clone" | "reenrolment";

const TWIN = { none: 0, ofAgent: 1, ofClient: 2 } as const;
const LATEST = 2 ** 32 - 1;

export const sizeOf = (batches: readonly IndexRange[]): number =>
  batches.reduce((sum, { from, to }) => sum + to - from, 0);

/** How far a tally has followed the members' record. */
export interface TallyProgress {
  /** When the last reading began. */
  readonly read: number;
  /** When the last reading of all devices began. */
  readonly swept: number;
  /** The time from which entries were read while a member was missing; null if none were. */
  readonly partial: number | null;
  /**
   * Whether a member was missing from the last reading of all devices, or from the repeat of a partial reading, or a
   * later reading has skipped the history of a device.
   */
  readonly isDoubted: boolean;
  /** `begins` of the members' record. */
  readonly begins: number;
}

export class Tally {
  /** Ascending. */
  readonly batches: readonly IndexRange[];
  /** Each has a number for each device, in the order of the batches. */
  readonly columns: Readonly<Record<Column, Uint32Array>>;
  progress: TallyProgress;
  /** The position of each batch's first device in a column. */
  readonly #starts: number[] = [];

  /** @param earlier the columns of a tally of the first of these batches */
  constructor(batches: readonly IndexRange[], progress: TallyProgress, earlier?: Tally["columns"]) {
    [this.batches, this.progress] = [batches, progress];
    let size = 0;
    for (const { from, to } of batches) {
      this.#starts.push(size);
      size += to - from;
    }
    const columnOf = (name: Column): Uint32Array => {
      if (earlier?.[name].length === size) return earlier[name];
      const column = new Uint32Array(size);
      column.set(earlier?.[name] ?? []);
      return column;
    };
    this.columns = Object.fromEntries(TALLY_COLUMNS.map((name) => [name, columnOf(name)])) as Tally["columns"];
  }

  /** Returns a device's position in the columns. It is -1 for a device of no batch, which typed arrays ignore. */
  #at(index: number): number {
    for (let [low, high] = [0, this.batches.length]; low < high;) {
      const middle = (low + high) >>> 1;
      const { from, to } = this.batches[middle] as IndexRange;
      if (index < from) high = middle;
      else if (index >= to) low = middle + 1;
      else return (this.#starts[middle] as number) + index - from;
    }
    return -1;
  }

  #get(column: Column, index: number): number {
    return this.columns[column][this.#at(index)] ?? 0;
  }

  #raise(column: Column, index: number, time: number): void {
    if (time > this.#get(column, index)) this.columns[column][this.#at(index)] = Math.min(time, LATEST);
  }

  addCertificate({
    index,
    notBefore,
    expires = notBefore,
    way,
    hasTwin,
    twinEnd,
    isUnconfirmed,
  }: IssuedCertificate): void {
    if (isUnconfirmed) return this.#raise("unconfirmed", index, notBefore);
    if (notBefore < this.#get("notBefore", index)) return;
    const at = this.#at(index);
    this.columns.notBefore[at] = notBefore;
    this.columns.lifetime[at] = expires - notBefore;
    const twin = twinEnd ?? (!hasTwin ? TWIN.none : way === "own" ? TWIN.ofAgent : TWIN.ofClient);
    this.columns.twin[at] = Math.min(twin, LATEST);
  }

  /** Notes that a certificate after the device's newest one is unconfirmed. */
  addDoubt(index: number): void {
    this.#raise("unconfirmed", index, this.#get("notBefore", index) + 1);
  }

  addClone(index: number, until: number): void {
    this.#raise("clone", index, until);
  }

  addReenrolment({ index, notBefore, expires = notBefore }: IssuedCertificate): void {
    this.#raise("reenrolment", index, expires + RECORD_KEPT.seconds);
  }

  addRefusal(one: DeviceRefusal): void {
    if (isSecondHolder(one) && one.isConfirmed) this.#raise("secondHolder", one.index, one.time + RECORD_KEPT.seconds);
    else this.#raise("refused", one.index, refusedUpTo(one));
  }

  /** Forgets a device's refusals: a report of a second holder ceases to be one when it is confirmed. */
  clearRefusals(index: number): void {
    this.columns.refused[this.#at(index)] = 0;
  }

  /** Returns a device's newest confirmed certificate. */
  newest(index: number): Ending | undefined {
    const at = this.#at(index);
    const notBefore = this.columns.notBefore[at] ?? 0;
    if (notBefore === 0) return undefined;
    const lifetime = this.columns.lifetime[at] as number;
    const twin = this.columns.twin[at] as number;
    return {
      notBefore,
      expires: lifetime === 0 ? undefined : notBefore + lifetime,
      hasTwin: twin !== TWIN.none,
      twinEnd: twin > TWIN.ofClient ? twin : undefined,
      // Only the difference between an agent and other clients matters for a certificate's end.
      way: twin === TWIN.ofAgent ? "own" : "unknown",
    };
  }

  /** Returns the start of a device's newest certificate, confirmed or not; 0 without one. */
  lastStart(index: number): number {
    return Math.max(this.#get("notBefore", index), this.#get("unconfirmed", index));
  }

  has(mark: Mark, index: number, now: number): boolean {
    return this.#test(mark, now)(this.#at(index));
  }

  /** Returns the devices that have a mark, ascending. */
  all(mark: Mark, now: number): number[] {
    const [fits, found] = [this.#test(mark, now), [] as number[]];
    let at = 0;
    for (const { from, to } of this.batches)
      for (let index = from; index < to; index++) if (fits(at++)) found.push(index);
    return found;
  }

  #test(mark: Mark, now: number): (at: number) => boolean {
    const { notBefore, unconfirmed, refused, clone, secondHolder, reenrolment } = this.columns;
    const tests: Record<Mark, (at: number) => boolean> = {
      doubtful: (at) => (unconfirmed[at] ?? 0) > (notBefore[at] ?? 0),
      refused: (at) => (refused[at] ?? 0) >= Math.max(notBefore[at] ?? 0, now - RECORD_KEPT.seconds),
      clone: (at) => (clone[at] ?? 0) > now || (secondHolder[at] ?? 0) >= now,
      reenrolment: (at) => (reenrolment[at] ?? 0) > now,
    };
    return tests[mark];
  }
}
