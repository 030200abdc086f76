/**
 * Reads the devices of a registrar's folder, with their "labels" (serial number, MAC address and name) and the other
 * columns of their inventory. Needs no passphrase and no lock. Batches without an inventory have devices without
 * labels.
 */
import { join } from "node:path";

import type { DeviceKey } from "../../base/encoding/cose-key.js";
import { type BatchFacts, type BatchFolder, decodeRecord } from "../batch-folder.js";
import { type SerialNumbers, storedSerials } from "../serial-file.js";
import { BLOCK_ROWS, INVENTORY_FILE, type InventoryFile, hashOf, openInventoryFile } from "./inventory-file.js";
import { type KnownBatch, knownBatches } from "./known-batches.js";
import { type LabelKind, addKinds, kindsOfBatch } from "./label-kinds.js";
import { LABELS, type Label, type LabelHeadings, comparable } from "./labels.js";
import { visitRows } from "./stored-rows.js";

export interface InventoryDevice {
  /** The index may change until the batch is registered. */
  readonly index: number;
  /** The name of the device's batch. */
  readonly batch: string;
  /** Undefined until its batch is registered. */
  readonly fleetId: number | undefined;
  readonly key: DeviceKey;
  /** One of the `JOIN_METHOD` bits. */
  readonly joinMethod: number;
  /** The serial number set with `fleet serials`, or else the one in the inventory. */
  readonly serial: string | undefined;
  /** In the form `02:00:5e:00:00:01`. */
  readonly mac: string | undefined;
  readonly name: string | undefined;
  /**
   * All other columns by their headings, also empty ones. The object has no prototype, since users choose the headings.
   */
  readonly columns: Readonly<Record<string, string>>;
  /** Absent if the batch has no inventory, or one that stores no headings. */
  readonly labelHeadings?: LabelHeadings | undefined;
}

export interface InventoryBatch {
  readonly name: string;
  readonly facts: BatchFacts;
  readonly hasInventory: boolean;
  /** Headings of the other columns, in the order of the list. */
  readonly columns: readonly string[];
}

/** Selects batches; by default all, also those that are not registered. */
export interface BatchSelection {
  readonly fleetId?: number | undefined;
  readonly batch?: string | undefined;
}

export interface LabelMatch {
  readonly device: InventoryDevice;
  readonly by: Label;
}

/** The batches at the time of opening. All methods throw SwarmkeepError `inventory-damaged`, `batch-damaged`. */
export interface Inventory {
  /** Registered batches first, then unregistered ones, each sorted by first index. */
  readonly batches: readonly InventoryBatch[];
  /** Yields devices in the order of `batches`, from the index `from`. Reads 256 at a time. */
  devices(selection?: BatchSelection & { readonly from?: number | undefined }): AsyncIterable<InventoryDevice>;
  /**
   * Returns the device with an index. Prefers a registered batch, since unregistered ones may claim the same indexes.
   */
  device(index: number, selection?: BatchSelection): Promise<InventoryDevice | undefined>;
  /** Works like `device` for many indexes, and reads no block twice. */
  devicesAt(indexes: readonly number[], selection?: BatchSelection): Promise<Map<number, InventoryDevice>>;
  /**
   * Returns up to `MAXIMUM_MATCHES` devices with this whole text as a label, each once: by serial number, MAC, then
   * name.
   */
  find(text: string, selection?: BatchSelection): Promise<LabelMatch[]>;
  /** Works like `find` for each text, with one pass over the batches for each of `labels`. */
  findAll(texts: readonly string[], selection?: BatchSelection, labels?: readonly Label[]): Promise<LabelMatch[][]>;
  /** Passes each device that has a serial number, in the order of `devices`, which takes several times as long. */
  visitSerials(selection: BatchSelection, visit: (index: number, serial: string) => void): Promise<void>;
  /** Returns the kinds of labels in the batches, and among the registered serial numbers of their fleets. */
  labelKinds(selection?: BatchSelection): Promise<ReadonlySet<LabelKind>>;
}

export const MAXIMUM_MATCHES = 100;
const NO_SERIALS: SerialNumbers = new Map();

type Batch = InventoryBatch & KnownBatch;

/** The values of one label that a search asks for. */
interface Wanted {
  readonly by: Label;
  /** By the value in the form of `comparable`: the matches of each text that has it. */
  readonly matches: ReadonlyMap<string | undefined, readonly LabelMatch[][]>;
  readonly hashes: ReadonlySet<number>;
}

/**
 * @param path the registrar's data folder
 * @param fleets reads only the batches that are registered in these
 * @param names reads only these batches
 */
export async function openInventory(
  path: string,
  fleets?: readonly number[],
  names?: readonly string[],
): Promise<Inventory> {
  const batches = (await knownBatches(join(path, "batches"), names))
    .filter(({ folder }) => fleets?.some((one) => one === folder.facts.registered?.fleetId) ?? true)
    .map((one) => ({ ...one, facts: one.folder.facts }));
  const rank = ({ facts }: Batch): number => (facts.registered === undefined ? 1 : 0);
  batches.sort((one, other) => rank(one) - rank(other) || one.facts.base - other.facts.base);
  return new FolderInventory(path, batches);
}

function fileOf(folder: BatchFolder): Promise<InventoryFile | undefined> {
  return openInventoryFile(folder.file(INVENTORY_FILE), folder.facts.count);
}

class FolderInventory implements Inventory {
  readonly #path: string;
  readonly #serials = new Map<number, SerialNumbers>();
  readonly #indexes = new Map<SerialNumbers, Map<string | undefined, readonly number[]>>();
  readonly batches: readonly Batch[];

  constructor(path: string, batches: readonly Batch[]) {
    this.#path = path;
    this.batches = batches;
  }

  async *devices(selection: Parameters<Inventory["devices"]>[0] = {}): AsyncGenerator<InventoryDevice> {
    for (const batch of this.#selected(selection)) {
      const file = await fileOf(batch.folder);
      try {
        for (let at = Math.max(0, (selection.from ?? 0) - batch.facts.base); at < batch.facts.count;) {
          const length = Math.min(BLOCK_ROWS - (at % BLOCK_ROWS), batch.facts.count - at);
          const positions = Array.from({ length }, () => at++);
          yield* await this.#read(batch, file, positions);
        }
      } finally {
        await file?.close();
      }
    }
  }

  async device(index: number, selection?: BatchSelection): Promise<InventoryDevice | undefined> {
    return (await this.devicesAt([index], selection)).get(index);
  }

  async devicesAt(indexes: readonly number[], selection: BatchSelection = {}): Promise<Map<number, InventoryDevice>> {
    const [batches, devices] = [this.#selected(selection), new Map<number, InventoryDevice>()];
    for (const [batch, own] of Map.groupBy(indexes, (index) => batches.find((one) => contains(one, index)))) {
      if (batch === undefined) continue;
      const file = await fileOf(batch.folder);
      try {
        for (const positions of inBlocks(own.map((index) => index - batch.facts.base)))
          for (const device of await this.#read(batch, file, positions)) devices.set(device.index, device);
      } finally {
        await file?.close();
      }
    }
    return devices;
  }

  async find(text: string, selection?: BatchSelection): Promise<LabelMatch[]> {
    return (await this.findAll([text], selection))[0] as LabelMatch[];
  }

  async findAll(
    texts: readonly string[],
    selection: BatchSelection = {},
    labels: readonly Label[] = LABELS,
  ): Promise<LabelMatch[][]> {
    const all = texts.map((): LabelMatch[] => []);
    for (const by of labels) {
      const matches = Map.groupBy(all, (_, at) => comparable(by, texts[at]));
      matches.delete(undefined);
      if (matches.size === 0) continue;
      const hashes = new Set([...matches.keys()].map((value) => hashOf(by, value as string)));
      const sent = new Map<SerialNumbers, readonly number[]>();
      for (const batch of this.#selected(selection)) {
        const serials = by === "serial" ? await this.#registered(batch) : NO_SERIALS;
        const indexes = sent.get(serials) ?? this.#holdersIn(serials, [...matches.keys()]);
        sent.set(serials, indexes);
        const positions = indexes.filter((index) => contains(batch, index)).map((index) => index - batch.facts.base);
        if (positions.length === 0 && batch.labelHashes?.some((hash) => hashes.has(hash)) === false) continue;
        await this.#search(batch, { by, matches, hashes }, positions);
      }
    }
    return all;
  }

  async visitSerials(selection: BatchSelection, visit: (index: number, serial: string) => void): Promise<void> {
    for (const batch of this.#selected(selection)) {
      const registered = await this.#registered(batch);
      await visitRows(batch.folder, ({ index, cells }) => {
        const serial = registered.get(index) ?? cells[0];
        if (serial) visit(index, serial);
      });
    }
  }

  async labelKinds(selection: BatchSelection = {}): Promise<ReadonlySet<LabelKind>> {
    const [kinds, tables] = [new Set<LabelKind>(), new Set<SerialNumbers>()];
    for (const batch of this.#selected(selection)) {
      for (const kind of await kindsOfBatch(batch.folder)) kinds.add(kind);
      tables.add(await this.#registered(batch));
    }
    for (const table of tables) for (const serial of table.values()) addKinds(kinds, serial);
    return kinds;
  }

  /**
   * Adds the matches in a batch.
   * @param sent the positions of devices that have a wanted label because it was sent to validators
   */
  async #search(batch: Batch, { by, matches, hashes }: Wanted, sent: readonly number[]): Promise<void> {
    const file = await fileOf(batch.folder);
    try {
      // A name may be that of a million devices. The margin is for those whose label only has the same hash.
      const listed = [...((await file?.candidates(hashes))?.values() ?? [])].flatMap((positions) =>
        positions.slice(0, 2 * MAXIMUM_MATCHES),
      );
      for (const positions of inBlocks([...sent, ...listed])) {
        for (const device of await this.#read(batch, file, positions)) {
          const isSame = ({ device: other }: LabelMatch): boolean =>
            other.batch === device.batch && other.index === device.index;
          for (const own of matches.get(comparable(by, device[by])) ?? [])
            if (own.length < MAXIMUM_MATCHES && !own.some(isSame)) own.push({ device, by });
        }
      }
    } finally {
      await file?.close();
    }
  }

  #selected({ fleetId, batch }: BatchSelection): Batch[] {
    return this.batches.filter(
      ({ name, facts }) =>
        (batch === undefined || name === batch) && (fleetId === undefined || facts.registered?.fleetId === fleetId),
    );
  }

  async #registered({ facts: { registered } }: Batch): Promise<SerialNumbers> {
    if (registered === undefined) return NO_SERIALS;
    const serials =
      this.#serials.get(registered.fleetId) ?? (await storedSerials(this.#path, registered.fleetId)).serials;
    this.#serials.set(registered.fleetId, serials);
    return serials;
  }

  /** Finds devices by a serial number that was sent to validators. Within a fleet, all but one of them are revoked. */
  #holdersIn(serials: SerialNumbers, values: readonly (string | undefined)[]): readonly number[] {
    if (serials.size === 0) return [];
    let indexes = this.#indexes.get(serials);
    if (indexes === undefined) {
      this.#indexes.set(serials, (indexes = new Map()));
      for (const [index, serial] of serials) {
        const label = comparable("serial", serial);
        indexes.set(label, [...(indexes.get(label) ?? []), index]);
      }
    }
    return values.flatMap((value) => indexes.get(value) ?? []);
  }

  /** @param positions within one block, ascending */
  async #read(batch: Batch, file: InventoryFile | undefined, positions: readonly number[]): Promise<InventoryDevice[]> {
    const [from, last] = [positions[0] as number, positions.at(-1) as number];
    const records = await batch.folder.someRecords(from, last - from + 1);
    const rows = await file?.rows(Math.floor(from / BLOCK_ROWS));
    const registered = await this.#registered(batch);
    return positions.map((position) => {
      const index = batch.facts.base + position;
      const { key, joinMethod } = decodeRecord(records, position - from);
      const [serial, mac, name, ...cells] = rows?.[position % BLOCK_ROWS] ?? [];
      const columns = Object.create(null) as Record<string, string>;
      file?.columns.forEach((heading, column) => (columns[heading] = cells[column] ?? ""));
      return {
        index,
        batch: batch.name,
        fleetId: batch.facts.registered?.fleetId,
        key,
        joinMethod,
        serial: registered.get(index) ?? (serial || undefined),
        mac: mac || undefined,
        name: name || undefined,
        columns,
        ...(file?.labelHeadings && { labelHeadings: file.labelHeadings }),
      };
    });
  }
}

/** Sorts positions, and groups them by their block. */
function inBlocks(positions: readonly number[]): Iterable<readonly number[]> {
  const sorted = [...new Set(positions)].sort((one, other) => one - other);
  return Map.groupBy(sorted, (position) => Math.floor(position / BLOCK_ROWS)).values();
}

function contains({ facts: { base, count } }: Batch, index: number): boolean {
  return Number.isInteger(index) && index >= base && index < base + count;
}
