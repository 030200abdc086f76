/**
 * The records of one kind that this validator holds: all in memory, and each in a file. Decisions are made in memory, at once; `flush` has
 * to resolve before an answer shows them.
 */
import { type Hash, createHash } from "node:crypto";
import { readdir, rm } from "node:fs/promises";
import { join } from "node:path";
import { setImmediate } from "node:timers/promises";

import { bytesToHex, hexToBytes } from "@noble/hashes/utils.js";

import { BoundedMap } from "../../../../base/collections/bounded-map.js";
import { equalBytes } from "../../../../base/crypto/bytes.js";
import { readLimited, writeAtomically } from "../../../../base/runtime/atomic-file.js";
import { inParallel } from "../../../../base/runtime/in-parallel.js";
import { WorkQueue } from "../../../../base/runtime/work-queue.js";
import { SwarmkeepError } from "../../../../base/statements/errors.js";
import type { Quorum } from "../../../../base/statements/quorum.js";
import { GROUPS, type HandoverPage, RECORD_LIMITS, type RecordKind } from "../../../core/acme/records.js";

/** For the records of each kind. A device has a quarter of its fleet's room, so that one credential cannot lock out the others. */
export const ROOM = {
  fleet: { records: 4_096, bytes: 32 << 20 },
  device: { records: 1_024, bytes: 8 << 20 },
} as const;
export type Room = Readonly<Record<keyof typeof ROOM, { readonly records: number; readonly bytes: number }>>;
export type Unit = keyof Room["fleet"];

const FILE = /^[0-9a-f]{64}\.cbor$/;
export const FILES_AT_ONCE = 16;
/** Most members report the same bytes. */
const KEPT_VERDICTS = 256;
/** For which checks of stored records may block the event loop. */
const BUSY_MILLISECONDS = 20;

export interface Held {
  /** Hexadecimal, 32 bytes, like names. */
  readonly id: string;
  /** Under which it is found. */
  readonly names: readonly string[];
  /** The fleet and the device whose room it takes. */
  readonly fleetId: number;
  readonly index: number;
  readonly encoded: Uint8Array;
  /** Of `encoded`. */
  readonly digest: string;
}

/** The weight of reports: more than f include an honest member's, and t override this member's record. */
export interface Votes extends Pick<Quorum, "f" | "t"> {
  /** Only for an ousted committee: the records of those of its members that are in office now. */
  readonly staying?: ReadonlySet<Held>;
}

export const digestOf = (content: Uint8Array | string): string => createHash("sha256").update(content).digest("hex");

export abstract class Shelf<Item extends Held = Held> {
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

  /** Decides what to hold of one record. @param reports at most one of each member */
  protected abstract settle(own: Item | undefined, reports: readonly Item[], quorum: Votes): void;

  /** Whether a record is of no use to a member that lacks it. @param record held, or encoded and not verified */
  protected abstract hasEnded(record: Item | Uint8Array): boolean;

  /** @throws SwarmkeepError `record-damaged` */
  async load(): Promise<void> {
    const names = (await readdir(this.#folder)).filter((name) => FILE.test(name));
    await inParallel(names, FILES_AT_ONCE, async (name) => {
      const path = join(this.#folder, name);
      try {
        this.#enter(this.read(await readLimited(path, RECORD_LIMITS.bytes), true));
      } catch (cause) {
        throw new SwarmkeepError(`${path} is not a record of ACME`, {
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
      // A copy, since a decoded record is a view of its whole message.
      const item =
        this.#byDigest.get(digest) ?? this.#verified.get(digest) ?? this.read(Uint8Array.from(encoded), false);
      // A part that was left out may be valid after the next block.
      if (item.encoded.length === encoded.length) this.#verified.set(digest, item);
      return item;
    } catch (error) {
      if (error instanceof SwarmkeepError) return undefined;
      throw error;
    }
  }

  /**
   * Takes over what members report, one list each. Room goes first to `staying` records, then to those that more members have.
   * @param _name given if each list has all records of its member under this name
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
      if (items.some(({ digest }) => digest !== own?.digest)) this.settle(own, items, quorum);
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

  /** Returns the next records of the groups whose digests are not these. */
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

  /** Returns the records that members compare, by identifier. The first check of a record takes milliseconds. */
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
