/** A store that has all its records in memory, and shows a record only once it is on disk. */
import { basename, join } from "node:path";

import { hexToBytes } from "@noble/hashes/utils.js";

import { Pace } from "../../../base/runtime/pace.js";
import { GROUP_COUNT, type ListingEntry } from "../../core/replication.js";
import { type RecordFiles, readLeniently } from "./record-files.js";
import { type RecordKind, ReplicatedStore, type Stored, damagedFile, groupOf, shortHash } from "./replicated-store.js";

interface Group<T> {
  readonly byId: Map<string, Stored<T>>;
  sorted?: { readonly entries: readonly Stored<T>[]; readonly digest: Uint8Array } | undefined;
}

const EMPTY_GROUP = { entries: [], digest: shortHash("") };

export class RecordStore<T> extends ReplicatedStore<T> {
  readonly files: RecordFiles;
  readonly #byKey = new Map<string, Stored<T>>();
  readonly #groups = Array.from({ length: GROUP_COUNT }, (): Group<T> => ({ byId: new Map() }));
  readonly #listeners = new Set<{ changed(added: T | undefined, removed: T | undefined): void }>();
  #digest: Uint8Array | undefined;

  constructor(kind: RecordKind<T>, files: RecordFiles) {
    super(kind);
    this.files = files;
  }

  /** Reads the files, whose records were checked when they were stored. @throws SwarmkeepError `record-damaged` */
  async load(): Promise<void> {
    for (const path of await this.files.list(this.files.path)) {
      try {
        for (const encoded of await this.files.read(path)) {
          const entry = this.decode(encoded);
          this.#set(entry, entry);
        }
      } catch (cause) {
        throw damagedFile(path, this.kind.name, cause);
      }
    }
  }

  /** The number of stored records, including those whose signer has lost its authority. */
  get size(): number {
    return this.#byKey.size;
  }

  /** Returns all stored records, including those whose signer has lost its authority. */
  all(): Stored<T>[] {
    return [...this.#byKey.values()];
  }

  override find(key: string): Stored<T> | undefined {
    return this.ifInForce(this.#byKey.get(key));
  }

  findId(id: string): Stored<T> | undefined {
    return this.ifInForce(this.#group(groupOf(id)).byId.get(id));
  }

  /** Calls `changed` after each change is on disk. @returns a function that unsubscribes */
  onChange(changed: (added: T | undefined, removed: T | undefined) => void): () => void {
    const listener = { changed };
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /** Returns the digest of a group's ids and precedences. */
  groupDigest(number: number): Uint8Array {
    return this.#sorted(number).digest;
  }

  /**
   * Lists a group in the order of its ids, with undefined for a record that has ended or lost its authority.
   * @param after an id, or the empty string
   */
  *listGroup(number: number, after: string, now: number): Iterable<ListingEntry | undefined> {
    for (const { id } of this.#sorted(number).entries.filter((entry) => entry.id > after)) {
      const found = this.findId(id);
      yield found && !this.kind.hasEnded?.(found.record, now)
        ? { id: hexToBytes(id), precedence: found.precedence }
        : undefined;
    }
  }

  digest(): Uint8Array {
    return (this.#digest ??= shortHash(Buffer.concat(this.#groups.map((_, number) => this.groupDigest(number)))));
  }

  async *readCopy(folder: string): AsyncIterable<readonly Uint8Array[] | undefined> {
    const paths = await this.files.list(join(folder, basename(this.files.path))).catch(() => []);
    yield* readLeniently(paths, this.files.read);
  }

  async flush(): Promise<void> {}

  sweep(time: number): Promise<void> {
    return this.writes.run(async () => {
      const pace = new Pace("urgent");
      const ended: Stored<T>[] = [];
      for (const entry of this.kind.hasEnded ? this.all() : []) {
        if (this.kind.hasEnded?.(entry.record, time)) ended.push(entry);
        await pace.step();
      }
      await this.#write(new Map(ended.map(({ key }) => [key, undefined])));
      for (const entry of ended) this.#set(entry, undefined);
    });
  }

  protected holds(id: string): boolean {
    return this.#group(groupOf(id)).byId.has(id);
  }

  protected async write(winners: readonly Stored<T>[]): Promise<void> {
    const changes = new Map<string, Stored<T> | undefined>(winners.map((entry) => [entry.key, entry]));
    for (const key of this.#surplusWith(winners)) {
      if (this.#byKey.has(key)) changes.set(key, undefined);
      else changes.delete(key);
    }
    await this.#write(new Map([...changes].map(([key, entry]) => [key, entry?.encoded])));
    for (const [key, entry] of changes) this.#set(entry ?? (this.#byKey.get(key) as Stored<T>), entry);
  }

  #group(number: number): Group<T> {
    return this.#groups[number] as Group<T>;
  }

  /** Returns the records of a group in the order of their ids, and a digest of the ids and precedences. */
  #sorted(number: number): NonNullable<Group<T>["sorted"]> {
    const group = this.#group(number);
    if (group.byId.size === 0) return EMPTY_GROUP;
    if (group.sorted !== undefined) return group.sorted;
    const entries = [...group.byId.values()].sort((a, b) => (a.id < b.id ? -1 : 1));
    const digest = shortHash(entries.map(({ id, precedence }) => `${id} ${precedence[0]} ${precedence[1]}\n`).join(""));
    return (group.sorted = { entries, digest });
  }

  /** Returns the keys for which there is no room if these records are stored. */
  #surplusWith(entries: readonly Stored<T>[]): string[] {
    if (this.kind.surplusOf === undefined || entries.every(({ key }) => this.#byKey.has(key))) return [];
    const replaced = new Set(entries.map(({ key }) => key));
    const records = [...this.all().filter(({ key }) => !replaced.has(key)), ...entries].map(({ record }) => record);
    return this.kind.surplusOf(records).map((record) => this.kind.keyOf(record));
  }

  async #write(changes: Map<string, Uint8Array | undefined>): Promise<void> {
    if (changes.size === 0) return;
    await this.files.write(changes, () => [
      ...this.all().flatMap(({ key, encoded }) => (changes.has(key) ? [] : [encoded])),
      ...[...changes.values()].filter((encoded) => encoded !== undefined),
    ]);
  }

  #set({ key, id }: Stored<T>, entry: Stored<T> | undefined): void {
    const [group, removed] = [this.#group(groupOf(id)), this.#byKey.get(key)];
    if (entry === undefined) {
      this.#byKey.delete(key);
      group.byId.delete(id);
    } else {
      this.#byKey.set(key, entry);
      group.byId.set(id, entry);
    }
    [group.sorted, this.#digest] = [undefined, undefined];
    for (const { changed } of this.#listeners) changed(entry?.record, removed?.record);
  }
}
