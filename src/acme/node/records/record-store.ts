/**
 * Stores one kind of ACME record in memory, with a file for each record. Changes apply in memory immediately, so
 * callers must await `flush` before a response reveals them.
 */
import { type Hash, createHash } from "node:crypto";
import { readdir, rm } from "node:fs/promises";
import { join } from "node:path";
import { setImmediate } from "node:timers/promises";

import { bytesToHex, hexToBytes } from "@noble/hashes/utils.js";

import { BoundedMap } from "../../../base/collections/bounded-map.js";
import { equalBytes } from "../../../base/crypto/bytes.js";
import { readLimited, writeAtomically } from "../../../base/runtime/atomic-file.js";
import { inParallel } from "../../../base/runtime/in-parallel.js";
import { WorkQueue } from "../../../base/runtime/work-queue.js";
import { SwarmkeepError } from "../../../base/statements/errors.js";
import type { Quorum } from "../../../base/statements/quorum.js";
import { GROUPS, type HandoverPage, RECORD_LIMITS, type RecordKind } from "../../core/records.js";

/**
 * Storage limits per kind of record. A device gets a quarter of its fleet's limit, so that one credential cannot lock
 * out the others.
 */
export const ROOM = {
  fleet: { records: 4_096, bytes: 32 << 20 },
  device: { records: 1_024, bytes: 8 << 20 },
} as const;
export type Room = Readonly<Record<keyof typeof ROOM, { readonly records: number; readonly bytes: number }>>;
export type Unit = keyof Room["fleet"];

const FILE = /^[0-9a-f]{64}\.cbor$/;
export const FILES_AT_ONCE = 16;
/** Size of the cache of verified records. Most members report the same bytes. */
const KEPT_VERDICTS = 256;
/** Maximum time for which checking stored records may block the event loop. */
const BUSY_MILLISECONDS = 20;

export interface Held {
  /** 32 bytes in hexadecimal, like each of `names`. */
  readonly id: string;
  /** The lookup names under which the record is indexed. */
  readonly names: readonly string[];
  /** The fleet and device to whose storage limits the record is charged. */
  readonly fleetId: number;
  readonly index: number;
  readonly encoded: Uint8Array;
  /** SHA-256 of `encoded`, in hexadecimal. */
  readonly digest: string;
}

/** Thresholds for merging: more than f reports include an honest one, and t reports override the local record. */
export interface Votes extends Pick<Quorum, "f" | "t"> {
  /**
   * Set only when reading a committee that was removed from office: the records from its members that are in office
   * now.
   */
  readonly staying?: ReadonlySet<Held>;
}

export const digestOf = (content: Uint8Array | string): string => createHash("sha256").update(content).digest("hex");

export abstract class AcmeRecordStore<Item extends Held = Held> {
  abstract readonly kind: RecordKind;
  readonly #folder: string;
  readonly #room: Room;
  readonly #items = new Map<string, Item>();
  readonly #byDigest = new Map<string, Item>();
  readonly #byName = new Map<string, Set<Item>>();
  readonly #byFleet = new Map<number, Set<Item>>();
  readonly #verified: Map<string, Item> = new BoundedMap(KEPT_VERDICTS);
  readonly #unwritten = new Set<string>();
  readonly #writing = new WorkQueue();

  constructor(folder: string, room: Room = ROOM) {
    this.#folder = folder;
    this.#room = room;
  }

  /** Decodes a record. @param isOwn skips the signatures and the ledger, for a file of this validator */
  protected abstract read(encoded: Uint8Array, isOwn: boolean): Item;

  /** Merges the reported versions of one record with the local version. @param reports at most one per member */
  protected abstract mergeReports(own: Item | undefined, reports: readonly Item[], quorum: Votes): void;

  /** Whether a record is obsolete, and need not be replicated. @param record stored, or encoded and unverified */
  protected abstract hasEnded(record: Item | Uint8Array): boolean;

  /**
   * Reads all records from the folder.
   * @throws SwarmkeepError `record-damaged`
   */
  async load(): Promise<void> {
    const names = (await readdir(this.#folder)).filter((name) => FILE.test(name));
    await inParallel(names, FILES_AT_ONCE, async (name) => {
      const path = join(this.#folder, name);
      try {
        this.#enter(this.read(await readLimited(path, RECORD_LIMITS.bytes), true));
      } catch (cause) {
        throw new SwarmkeepError(`${path} is not a valid ACME record`, {
          kind: "environment",
          code: "record-damaged",
          advice: "Delete the file and start again: the validator fetches the record from the other members.",
          cause,
        });
      }
    });
  }

  get(id: string): Item | undefined {
    return this.#items.get(id);
  }

  named(name: string): Item[] {
    return [...(this.#byName.get(name) ?? [])].sort((a, b) => (a.id < b.id ? -1 : 1));
  }

  /** Verifies a record of another validator. @returns undefined for an invalid one */
  verified(encoded: Uint8Array, { skipsEnded = false } = {}): Item | undefined {
    const digest = digestOf(encoded);
    try {
      if (skipsEnded && this.hasEnded(this.#byDigest.get(digest) ?? encoded)) return undefined;
      // Copy the bytes, since a view would keep the whole message in memory.
      const item =
        this.#byDigest.get(digest) ?? this.#verified.get(digest) ?? this.read(Uint8Array.from(encoded), false);
      // Do not cache a record from which verification has dropped a request. That request's credential may become valid
      // with the next block.
      if (item.encoded.length === encoded.length) this.#verified.set(digest, item);
      return item;
    } catch (error) {
      if (error instanceof SwarmkeepError) return undefined;
      throw error;
    }
  }

  /**
   * Merges the members' reports, one list per member. If space is short, `staying` records have priority, then the
   * records that more members report.
   * @param _name set if each list contains all of its member's records under this lookup name
   */
  take(reports: readonly (readonly Item[])[], quorum: Votes, _name?: string): void {
    const byId = new Map<string, Item[]>();
    for (const report of reports) {
      for (const [id, item] of new Map(report.map((one) => [one.id, one])))
        byId.set(id, [...(byId.get(id) ?? []), item]);
    }
    const isStaying = (items: Item[]): number => Number(items.some((one) => quorum.staying?.has(one)));
    for (const [id, items] of [...byId].sort(([, a], [, b]) => isStaying(b) - isStaying(a) || b.length - a.length)) {
      const own = this.get(id);
      if (items.some(({ digest }) => digest !== own?.digest)) this.mergeReports(own, items, quorum);
    }
  }

  /** Resolves when all changes so far are on disk. After an error, the next call writes them again. */
  flush(): Promise<void> {
    return this.#writing.run(async () => {
      await inParallel([...this.#unwritten], FILES_AT_ONCE, async (id) => {
        const [path, item] = [join(this.#folder, `${id}.cbor`), this.get(id)];
        await (item === undefined ? rm(path, { force: true }) : writeAtomically(path, item.encoded));
        if (this.get(id) === item) this.#unwritten.delete(id);
      });
    });
  }

  /** Returns a digest of each group of records. */
  async digests(): Promise<Uint8Array> {
    return digestsOf(await this.#offered());
  }

  /** Returns the next page of records from the groups whose local digests differ from `digests`. */
  async page(digests: Uint8Array, after: Uint8Array | null): Promise<Omit<HandoverPage, "known">> {
    const offered = await this.#offered();
    const [own, from] = [digestsOf(offered), after === null ? "" : bytesToHex(after)];
    const part = (all: Uint8Array, id: string): Uint8Array =>
      all.subarray(groupOf(id) * GROUPS.digestBytes, (groupOf(id) + 1) * GROUPS.digestBytes);
    const records: Uint8Array[] = [];
    let [size, last] = [0, from];
    for (const { id, encoded } of offered) {
      if (id <= from || equalBytes(part(own, id), part(digests, id))) continue;
      size += encoded.length;
      if (records.length === RECORD_LIMITS.page || size > RECORD_LIMITS.named * RECORD_LIMITS.bytes) {
        return { records, next: hexToBytes(last) };
      }
      records.push(encoded);
      last = id;
    }
    return { records, next: null };
  }

  protected all(): Item[] {
    return [...this.#items.values()];
  }

  protected ofFleet(fleetId: number): Item[] {
    return [...(this.#byFleet.get(fleetId) ?? [])];
  }

  /** Returns the limit that a record would exceed in the place of its previous version; undefined if it fits. */
  protected excess(
    item: Item,
    units: readonly Unit[] = ["records", "bytes"],
  ): { whose: keyof Room; unit: Unit; limit: number } | undefined {
    const fleet = [item, ...this.ofFleet(item.fleetId).filter(({ id }) => id !== item.id)];
    const sharing = { device: fleet.filter(({ index }) => index === item.index), fleet };
    for (const unit of units) {
      for (const whose of ["device", "fleet"] as const) {
        const used = sharing[whose].reduce((sum, { encoded }) => sum + (unit === "bytes" ? encoded.length : 1), 0);
        if (used > this.#room[whose][unit]) return { whose, unit, limit: this.#room[whose][unit] };
      }
    }
    return undefined;
  }

  protected put(item: Item): void {
    if (this.get(item.id)?.digest === item.digest) return;
    this.remove(item.id);
    this.#enter(item);
  }

  protected remove(id: string): void {
    this.#unwritten.add(id);
    const item = this.get(id);
    if (item === undefined) return;
    this.#items.delete(id);
    this.#byDigest.delete(item.digest);
    this.#byFleet.get(item.fleetId)?.delete(item);
    for (const name of item.names) {
      const others = this.#byName.get(name);
      others?.delete(item);
      if (others?.size === 0) this.#byName.delete(name);
    }
  }

  #enter(item: Item): void {
    this.#items.set(item.id, item);
    this.#byDigest.set(item.digest, item);
    this.#byFleet.set(item.fleetId, (this.#byFleet.get(item.fleetId) ?? new Set<Item>()).add(item));
    for (const name of item.names) this.#byName.set(name, (this.#byName.get(name) ?? new Set<Item>()).add(item));
  }

  /**
   * Returns the records to replicate, sorted by ID. Yields to the event loop, since a first check takes milliseconds.
   */
  async #offered(): Promise<Item[]> {
    const offered: Item[] = [];
    let since = performance.now();
    for (const item of this.all()) {
      if (!this.hasEnded(item)) offered.push(item);
      if (performance.now() - since < BUSY_MILLISECONDS) continue;
      await setImmediate();
      since = performance.now();
    }
    return offered.sort((a, b) => (a.id < b.id ? -1 : 1));
  }
}

function digestsOf(sorted: readonly Held[]): Uint8Array {
  const hashes: Hash[] = [];
  for (const { id, digest } of sorted) (hashes[groupOf(id)] ??= createHash("sha256")).update(digest);
  const empty = createHash("sha256").digest();
  const all = Array.from({ length: GROUPS.number }, (_, group) => hashes[group]?.digest() ?? empty);
  return Uint8Array.from(Buffer.concat(all.map((digest) => digest.subarray(0, GROUPS.digestBytes))));
}

const groupOf = (id: string): number => Number.parseInt(id.slice(0, 2), 16);
