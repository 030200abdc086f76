/** The revoked, held and recently released devices of a head, one word of the ledger's bitmap at a time. */
import { Pace } from "../../../base/runtime/pace.js";
import type { ListedBit } from "../../../ledger/bitmap.js";
import type { Batch, Fleet, Projection } from "../../../ledger/projection.js";
import { type ListedDevice, isX509Offered, periodsOf } from "../../core/crl.js";
import { type Ordinals, indexAt, positionAt } from "../../core/crl-reports.js";
import type { DrlHead } from "../../core/drl.js";
import type { CrlTimes, Lifetimes } from "../../core/periods.js";
import { crlTimesOf } from "../issuing/fleet-periods.js";
import { shareOfFleet } from "./revoked-room.js";

export const WORD_DEVICES = 256;

/** The states of a device, in the order in which their entries get room. */
export const STATE = { revoked: 0, held: 1, released: 2 } as const;

/** The evidence that a serial was used, strongest first: the records of more than f members, any record, or a gap. */
const EVIDENCE = { confirmed: 0, recorded: 1, gap: 2 } as const;

/** Returns the drop order of an entry in a `CrlRoom`. */
export const dropOrderOf = ({ state }: HeadDevice, evidence: keyof typeof EVIDENCE): number =>
  state + EVIDENCE[evidence] * (STATE.released + 1);

/** A device that can have unexpired X.509 certificates. */
export interface HeadDevice extends ListedDevice {
  readonly state: (typeof STATE)[keyof typeof STATE];
  /** The result of `periodsOf`; not empty. */
  readonly periods: readonly number[];
  readonly registrar: string;
  /** The block of its batch's registration. */
  readonly registeredIn: number;
  /** The block whose time is `since`. */
  readonly listedIn: number;
}

export interface LedgerTimes {
  readonly projection: Projection;
  /** Returns the time of a finalised block in seconds since 1970. */
  readonly timeOf: (block: number) => Promise<number>;
}

/** The values that the devices of a batch have in common. */
interface BatchFacts extends Lifetimes, Pick<HeadDevice, "registrar" | "registeredIn"> {
  readonly end: number;
}

export class ListedDevices {
  readonly ledger: LedgerTimes;
  readonly head: Pick<DrlHead, "issued" | "blockNumber">;
  readonly times: CrlTimes;
  readonly #baseBlock: number | undefined;
  #uncopied: readonly Fleet[] | undefined;

  /** @param baseBlock the block of the delta CRL's base, if the head has a delta CRL */
  constructor(ledger: LedgerTimes, head: ListedDevices["head"], baseBlock: number | undefined) {
    [this.ledger, this.head, this.#baseBlock] = [ledger, head, baseBlock];
    this.times = crlTimesOf(ledger.projection);
  }

  /** Yields the words that can have such devices, ascending. */
  async *words(): AsyncGenerator<number> {
    const pace = new Pace("urgent");
    for (const word of this.ledger.projection.bitmap.touchedWords()) {
      await pace.step();
      yield word;
    }
  }

  /** Returns a word's devices that are listed at the head, and then those that were released since the base. */
  async inWord(word: number): Promise<HeadDevice[]> {
    const [{ bitmap }, { blockNumber }] = [this.ledger.projection, this.head];
    const released = this.#baseBlock === undefined ? [] : bitmap.releasedBetween(word, this.#baseBlock, blockNumber);
    const holds = released.map((bit) => ({ ...bit, held: true }));
    const listed = await this.#devices(word, bitmap.listedSince(word, blockNumber));
    return listed.concat(await this.#devices(word, holds, STATE.released));
  }

  /** Returns a word's devices that were listed at the delta CRL's base. */
  atBase(word: number): Promise<HeadDevice[]> {
    return this.#devices(word, this.ledger.projection.bitmap.listedSince(word, this.#baseBlock ?? 0));
  }

  /** Yields the devices of each word. With `ordinals`, it yields only their devices, each with its `positions`. */
  async *selected(ordinals?: Ordinals): AsyncGenerator<{ readonly word: number; readonly devices: HeadDevice[] }> {
    let at = 0;
    for await (const word of this.words()) {
      if (ordinals === undefined) {
        yield { word, devices: await this.inWord(word) };
        continue;
      }
      const byIndex = new Map<number, number[]>();
      for (let ordinal; indexAt((ordinal = ordinals[at] ?? Infinity)) < (word + 1) * WORD_DEVICES; at++) {
        const [index, position] = [indexAt(ordinal), positionAt(ordinal)];
        if (byIndex.get(index)?.push(position) === undefined) byIndex.set(index, [position]);
      }
      if (byIndex.size === 0) continue;
      const found = (await this.inWord(word)).filter(({ index }) => byIndex.has(index));
      yield { word, devices: found.map((device) => Object.assign(device, { positions: byIndex.get(device.index) })) };
    }
  }

  /** Counts the possible serials of all devices, but stops once there are more than `limit`. */
  async countPossible(limit: number): Promise<number> {
    let count = 0;
    for await (const { devices } of this.selected()) {
      for (const { periods, quota } of devices) count += periods.length * quota;
      if (count > limit) break;
    }
    return count;
  }

  async #devices(word: number, bits: readonly ListedBit[], given?: HeadDevice["state"]): Promise<HeadDevice[]> {
    const devices: HeadDevice[] = [];
    let batch: BatchFacts | undefined;
    // Neighbours are often listed in the same block, and then have the same periods.
    let last: { block: number; since: number; periods: number[] } | undefined;
    for (const { bit, since: listedIn, held } of bits) {
      const index = WORD_DEVICES * word + bit;
      if (batch === undefined || index >= batch.end) [batch, last] = [this.#batchOf(BigInt(index)), undefined];
      // A batch's last word can have bits without a device.
      if (batch === undefined) continue;
      if (last?.block !== listedIn) {
        const since = await this.ledger.timeOf(listedIn);
        const isOffered = isX509Offered(batch, this.times);
        const periods = isOffered ? periodsOf({ ...batch, since }, this.head.issued, this.times) : [];
        last = { block: listedIn, since, periods };
      }
      if (last.periods.length === 0) continue;
      const { maximumLifetime, quota, registrar, registeredIn } = batch;
      const { since, periods } = last;
      const state = given ?? (held ? STATE.held : STATE.revoked);
      devices.push({ index, since, held, state, periods, maximumLifetime, quota, registrar, registeredIn, listedIn });
    }
    return devices;
  }

  /** Finds a device's batch, also if a move did not copy it. */
  #batchOf(index: bigint): BatchFacts | undefined {
    const { projection } = this.ledger;
    const hasDevice = ({ base, count }: Batch): boolean => base <= index && index < base + count;
    const copied = projection.batchOf(index);
    const fleet = copied
      ? projection.fleets.get(copied.fleetId)
      : (this.#uncopied ??= projection.uncopiedFleets()).find(({ batches }) => batches.some(hasDevice));
    const batch = copied ?? fleet?.batches.find(hasDevice);
    if (fleet === undefined || batch === undefined) return undefined;
    return {
      maximumLifetime: Number(fleet.policy.maximumLifetime),
      quota: Number(fleet.policy.quota),
      registrar: shareOfFleet(fleet),
      registeredIn: batch.blockNumber,
      end: Number(batch.base + batch.count),
    };
  }
}
