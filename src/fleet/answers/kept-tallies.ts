/**
 * Keeps the tallies of large fleets between readings, in memory and in `tallies/FLEET.gz` of the registrar's folder.
 * The files are a cache: any process may replace one, and one that is missing or damaged costs a reading of all devices.
 */
import { endianness } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { constants, gunzip, gzip } from "node:zlib";

import { toHex0x } from "../../base/encoding/hex.js";
import * as v from "../../base/encoding/schema.js";
import { makeFolder, readLimited, writeAtomically } from "../../base/runtime/atomic-file.js";
import { TALLIES_FOLDER } from "../registrar-folder.js";
import { type TallyReading, readTally } from "./tally-reading.js";
import { TALLY_COLUMNS, Tally, sizeOf } from "./tally.js";

/** A fleet with fewer devices is read whole each time, which takes about one page. */
const LEAST_DEVICES = 1_000;
/** Commands leave the daily reading of all devices to a daemon, if one runs. */
const SWEEP_SECONDS = { daemon: 86_400, command: 2 * 86_400 } as const;
/** Limits of the file's first line, which is JSON. The columns follow it. */
const HEADER_BYTES = { fixed: 1_024, perBatch: 64 } as const;

const HEADER = v.object({
  form: v.string(),
  batches: v.array(v.object({ from: v.count, to: v.count })),
  progress: v.object({
    read: v.count,
    swept: v.count,
    partial: v.nullable(v.count),
    isDoubted: v.boolean(),
    begins: v.count,
  }),
});

export class KeptTallies {
  readonly #folder: string;
  /** Distinguishes the files of other meshes, versions and processors. */
  readonly #form: string;
  readonly #sweepSeconds: number;
  readonly #tallies = new Map<number, Tally>();

  /** @param path of the registrar's folder */
  constructor(path: string, meshId: Uint8Array, user: keyof typeof SWEEP_SECONDS) {
    this.#folder = join(path, TALLIES_FOLDER);
    this.#form = [toHex0x(meshId), endianness(), ...TALLY_COLUMNS].join(" ");
    this.#sweepSeconds = SWEEP_SECONDS[user];
  }

  /** Returns a fleet's present tally. @throws the errors of `FleetRecord` */
  async read(fleet: number, given: Omit<TallyReading, "sweepSeconds">): Promise<Tally> {
    const reading = { ...given, sweepSeconds: this.#sweepSeconds };
    if (sizeOf(reading.batches) < LEAST_DEVICES) return readTally(reading, undefined);
    const path = join(this.#folder, `${fleet}.gz`);
    const earlier = this.#tallies.get(fleet) ?? (await this.#load(path, reading).catch(() => undefined));
    const tally = await readTally(reading, earlier);
    this.#tallies.set(fleet, tally);
    // A full or read-only disk must not cost the answer.
    await this.#store(path, tally).catch(() => undefined);
    return tally;
  }

  async #load(path: string, fleet: TallyReading): Promise<Tally | undefined> {
    const bytesOf = (batches: Tally["batches"]): number => 4 * TALLY_COLUMNS.length * sizeOf(batches);
    const limit = HEADER_BYTES.fixed + HEADER_BYTES.perBatch * fleet.batches.length + bytesOf(fleet.batches);
    const content = await promisify(gunzip)(await readLimited(path, limit), { maxOutputLength: limit });
    let at = content.indexOf("\n") + 1;
    const header = v.tryJson(HEADER, content.subarray(0, at));
    if (header?.form !== this.#form || content.length !== at + bytesOf(header.batches)) return undefined;
    const tally = new Tally(header.batches, header.progress);
    for (const bytes of columnBytes(tally)) at += content.copy(bytes, 0, at);
    return tally;
  }

  async #store(path: string, tally: Tally): Promise<void> {
    const header = JSON.stringify({ form: this.#form, batches: tally.batches, progress: tally.progress });
    // Gzip files can be concatenated, which spares a copy of the columns.
    async function* packed(): AsyncGenerator<Uint8Array> {
      for (const part of [`${header}\n`, ...columnBytes(tally)])
        yield await promisify(gzip)(part, { level: constants.Z_BEST_SPEED });
    }
    await makeFolder(this.#folder);
    await writeAtomically(path, packed());
  }
}

const columnBytes = ({ columns }: Tally): Uint8Array[] =>
  TALLY_COLUMNS.map((name) => new Uint8Array(columns[name].buffer));
