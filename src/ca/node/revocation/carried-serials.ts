/**
 * Carries the serials of one head's CRL over to later heads, for a member whose record has gaps
 * (docs/protocol/certificates.md, section 4.1). A serial that t members have denied cannot be issued while its device
 * stays listed. The serials have a file of their own, since they must outlast the database, and finding their devices
 * from the CRL would take a hash for every possible serial.
 */
import { createHash } from "node:crypto";

import { readIfPresent, writeAtomically } from "../../../base/runtime/atomic-file.js";
import type { Logger } from "../../../base/runtime/log.js";
import { WorkQueue } from "../../../base/runtime/work-queue.js";
import type { Quorum } from "../../../base/statements/quorum.js";
import { periodsOf } from "../../core/crl.js";
import {
  MAXIMUM_REPORT_LENGTH,
  type Ordinals,
  decodeOrdinals,
  encodeOrdinals,
  indexAt,
  positionAt,
} from "../../core/crl-reports.js";
import { CRL_ROOM } from "../../core/crl-room.js";
import { type HeadDevice, type ListedDevices, STATE } from "./listed-devices.js";
import { undenied } from "./selection.js";

/** The file has a digest, the head's time and block as doubles, and the ordinals. These are the offsets. */
const AT = { issued: 32, block: 40, ordinals: 48 } as const;

/** Returns the only positions that a device can have used, or undefined if the earlier list did not cover it. */
export type Carried = (device: HeadDevice) => readonly number[] | undefined;

export interface CarriedSerialsOptions {
  readonly path: string;
  /** The group key and the contract of the revocation list. Serials that were kept under others are ignored. */
  readonly binding: readonly Uint8Array[];
  readonly log: Logger;
}

export class CarriedSerials {
  readonly #options: CarriedSerialsOptions;
  readonly #disk = new WorkQueue();

  constructor(options: CarriedSerialsOptions) {
    this.#options = options;
  }

  /** Stores what a head's verified reports leave undenied. A failure is only logged, since the earlier file stays true. */
  async keep(listed: ListedDevices, reports: readonly Ordinals[], quorum: Pick<Quorum, "t">): Promise<void> {
    // A full report may have been cut, and then denies certificates that exist.
    const whole = reports.filter(({ length }) => length < CRL_ROOM);
    if (whole.length < quorum.t) return;
    const ordinals = undenied(whole, quorum);
    if (ordinals.length > CRL_ROOM) return;
    const file = Buffer.concat([Buffer.alloc(AT.ordinals), encodeOrdinals(ordinals)]);
    file.writeDoubleBE(listed.head.issued, AT.issued);
    file.writeDoubleBE(listed.head.blockNumber, AT.block);
    await this.#disk
      .run(async () => {
        file.set(await this.#digest(file, listed));
        await writeAtomically(this.#options.path, file);
      })
      .catch((error: unknown) => this.#options.log.warn({ error }, "the serials of a CRL were not stored"));
  }

  /**
   * Returns undefined if the file is missing, damaged, or not of an earlier head on this ledger.
   * @param earliest the earliest time of that head, in seconds since 1970
   */
  async read(listed: ListedDevices, earliest = 0): Promise<Carried | undefined> {
    const stored = await this.#disk
      .run(() => readIfPresent(this.#options.path, MAXIMUM_REPORT_LENGTH))
      .catch(() => undefined);
    if (stored === undefined || stored.length < AT.ordinals) return undefined;
    const file = Buffer.from(stored);
    if (!file.subarray(0, AT.issued).equals(await this.#digest(file, listed))) return undefined;
    const [issued, block] = [file.readDoubleBE(AT.issued), file.readDoubleBE(AT.block)];
    if (issued < earliest || issued > listed.head.issued || block > listed.head.blockNumber) return undefined;
    const ordinals = decodeOrdinals(file.subarray(AT.ordinals));
    return (device) => {
      const { index, state, listedIn, since, periods, quota } = device;
      // A device that was released in between can have new certificates. `listedIn` is then that of its latest hold.
      if (state === STATE.released || listedIn > block || since > issued) return undefined;
      const own = ordinals.subarray(firstFrom(ordinals, index), firstFrom(ordinals, index + 1));
      if (own.length === 0) return [];
      // Positions shift as periods expire.
      const earlier = periodsOf(device, issued, listed.times);
      return Array.from(own, positionAt)
        .map((at) => periods.indexOf(earlier[Math.floor(at / quota)] ?? -1) * quota + (at % quota))
        .filter((position) => position >= 0);
    };
  }

  /**
   * Also covers what gives the ordinals their meaning, since a chain can lose final blocks and a mesh change its
   * periods.
   */
  async #digest(file: Buffer, listed: ListedDevices): Promise<Buffer> {
    const [hash, block] = [createHash("sha256"), file.readDoubleBE(AT.block)];
    for (const part of [...this.#options.binding, JSON.stringify(listed.times)]) hash.update(part);
    for await (const word of listed.words()) {
      const bits = listed.ledger.projection.bitmap.effective(word, block);
      if (bits !== 0n) hash.update(`${word} ${bits},`);
    }
    return hash.update(file.subarray(AT.issued)).digest();
  }
}

/** Returns the offset of the first ordinal of this device or a later one. */
function firstFrom(ordinals: Ordinals, index: number): number {
  let [low, high] = [0, ordinals.length];
  while (low < high) {
    const middle = (low + high) >> 1;
    if (indexAt(ordinals[middle] as number) < index) low = middle + 1;
    else high = middle;
  }
  return low;
}
