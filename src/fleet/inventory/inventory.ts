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
import { LABELS, type Label, comparable } from "./labels.js";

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
  /**
   * Returns up to `MAXIMUM_MATCHES` devices with this whole text as a label, each once: by serial number, MAC, then
   * name.
   */
  find(text: string, selection?: BatchSelection): Promise<LabelMatch[]>;
  /** Returns the kinds of labels in the batches, and among the registered serial numbers of their fleets. */
  labelKinds(selection?: BatchSelection): Promise<ReadonlySet<LabelKind>>;
}

export const MAXIMUM_MATCHES = 100;

type Batch = InventoryBatch & KnownBatch;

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
          const devices = await this.#read(batch, file, at, BLOCK_ROWS - (at % BLOCK_ROWS));
          at += devices.length;
          yield* devices;
        }
      } finally {
        await file?.close();
      }
    }
  }

  async device(index: number, selection: BatchSelection = {}): Promise<InventoryDevice | undefined> {
    const batch = this.#selected(selection).find((one) => contains(one, index));
    if (batch === undefined) return undefined;
    const file = await fileOf(batch.folder);
    return (await this.#read(batch, file, index - batch.facts.base, 1).finally(() => file?.close()))[0];
  }

  async find(text: string, selection: BatchSelection = {}): Promise<LabelMatch[]> {
    const matches: LabelMatch[] = [];
    for (const by of LABELS) {
      const value = comparable(by, text);
      if (value === undefined) continue;
      const hash = hashOf(by, value);
      for (const batch of this.#selected(selection)) {
        const sent = by === "serial" ? await this.#indexesOfRegistered(batch, value) : [];
        const indexes = sent.filter((index) => contains(batch, index));
        if (indexes.length === 0 && batch.labelHashes?.includes(hash) === false) continue;
        for await (const device of this.#labelled(batch, by, value, indexes)) {
          if (matches.some(({ device: { batch: name, index } }) => name === device.batch && index === device.index))
            continue;
          if (matches.push({ device, by }) === MAXIMUM_MATCHES) return matches;
        }
      }
    }
    return matches;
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

  /** @param indexes devices that have the label because it was sent to validators */
  async *#labelled(
    batch: Batch,
    by: Label,
    value: string,
    indexes: readonly number[],
  ): AsyncGenerator<InventoryDevice> {
    const file = await fileOf(batch.folder);
    try {
      for (const index of indexes) yield* await this.#read(batch, file, index - batch.facts.base, 1);
      for await (const position of file?.candidates(by, value) ?? []) {
        yield* (await this.#read(batch, file, position, 1)).filter((device) => comparable(by, device[by]) === value);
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
    if (registered === undefined) return new Map();
    const serials =
      this.#serials.get(registered.fleetId) ?? (await storedSerials(this.#path, registered.fleetId)).serials;
    this.#serials.set(registered.fleetId, serials);
    return serials;
  }

  /** Finds devices by a serial number that was sent to validators. Within a fleet, all but one of them are revoked. */
  async #indexesOfRegistered(batch: Batch, value: string): Promise<readonly number[]> {
    const serials = await this.#registered(batch);
    if (serials.size === 0) return [];
    let indexes = this.#indexes.get(serials);
    if (indexes === undefined) {
      this.#indexes.set(serials, (indexes = new Map()));
      for (const [index, serial] of serials) {
        const label = comparable("serial", serial);
        indexes.set(label, [...(indexes.get(label) ?? []), index]);
      }
    }
    return indexes.get(value) ?? [];
  }

  /** Returns up to `count` devices of one block. */
  async #read(batch: Batch, file: InventoryFile | undefined, from: number, count: number): Promise<InventoryDevice[]> {
    const length = Math.min(count, batch.facts.count - from);
    const records = await batch.folder.someRecords(from, length);
    const rows = await file?.rows(Math.floor(from / BLOCK_ROWS));
    const registered = await this.#registered(batch);
    return Array.from({ length }, (_, i) => {
      const index = batch.facts.base + from + i;
      const { key, joinMethod } = decodeRecord(records, i);
      const [serial, mac, name, ...cells] = rows?.[(from % BLOCK_ROWS) + i] ?? [];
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
      };
    });
  }
}

function contains({ facts: { base, count } }: Batch, index: number): boolean {
  return Number.isInteger(index) && index >= base && index < base + count;
}
