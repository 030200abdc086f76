/**
 * Stores the attestation records that this member has signed until a batch on the ledger includes them. Each record is
 * on disk before the partial signature is sent, so a restart loses none. A full store rejects new records instead of
 * evicting old ones, which a quorum may already have signed. A batch here is a set of attestation records whose Merkle
 * root one transaction appends to the log.
 */
import { PAGE_RECORDS, type PendingPage } from "../core/attestation-batches.js";
import { MAXIMUM_BATCH } from "../core/attestation-chain.js";
import type { Journal } from "../../base/runtime/journal.js";
import { SwarmkeepError } from "../../base/statements/errors.js";
import { type Tenant, TenantCounts, UNKNOWN_TENANT } from "./fair-order.js";
import { LoggedLeaves } from "./logged-leaves.js";
import { hashLeaf, leafOf, summaryOf } from "./record-summary.js";

interface Pending {
  readonly payload: Uint8Array;
  /** The committee's signature, once the device has returned it. */
  signature?: Uint8Array;
  tenant: Tenant;
  /** The pagination cursor. It is stable when other records are added or removed, so that readers skip no record. */
  position: number;
  /** The sequence number of the record's newest journal entry; undefined until the record is on disk. */
  sequence: number | undefined;
  /** Resolves once this record's journal entry is on disk. */
  stored: Promise<unknown>;
}

/**
 * The type of a journal entry, in its first byte. `signed` is followed by a record's payload. `removed` is followed by
 * the number of the last processed batch, and the Merkle leaves of the records that are no longer pending. `proven` is
 * followed by the committee's signature and the payload.
 */
const ENTRY = { signed: 0, removed: 1, proven: 2 } as const;
const LEAF = 32;
const SIGNATURE = 96;
/** Maximum number of leaves in one `removed` entry, since a journal entry has at most 1 MiB. */
const LEAVES_OF_ENTRY = 16_384;
/** Maximum number of pending records per device. */
export const MAXIMUM_OF_DEVICE = 32;
/** Capacity shared by all fleets: a batch that is not final yet, the next batch, and one in reserve. */
export const PENDING_ROOM = 3 * MAXIMUM_BATCH;
/**
 * Ranges of the two numbers that make up a record's `position`. The high part is how many records its fleet had pending
 * when it arrived, so that sorting interleaves the fleets. The low part counts all arrivals. A position has at most 15
 * digits.
 */
const POSITION = { counts: 2 ** 17, arrivals: 2 ** 32 } as const;

export class PendingRecords {
  /** Recently logged records, which must not become pending again. */
  readonly recent = new LoggedLeaves();
  readonly #journal: Journal;
  readonly #room: number;
  /** The pending records, keyed by their leaf in hex, oldest first. */
  readonly #records = new Map<string, Pending>();
  /** Leaves by device, the oldest first. */
  readonly #ofDevice = new Map<number, readonly string[]>();
  readonly #counts = new TenantCounts();
  #tenantOf: (index: number) => Tenant = () => UNKNOWN_TENANT;
  #arrivals = 0;
  /** Number of the last batch on the ledger whose records have been removed from this store. */
  #logged = 0;

  private constructor(journal: Journal, room: number) {
    this.#journal = journal;
    this.#room = room;
  }

  /**
   * Restores the pending records from the journal.
   * @param room records that fleets share
   */
  static async open(journal: Journal, room = PENDING_ROOM): Promise<PendingRecords> {
    const pending = new PendingRecords(journal, room);
    for await (const { sequence, payload: entry } of journal.replay()) {
      // A copy, so that it does not keep the whole segment in memory.
      const content = Uint8Array.from(entry.subarray(1));
      if (entry[0] === ENTRY.signed) pending.#restore(content, sequence);
      else if (entry[0] === ENTRY.proven)
        pending.#restore(content.subarray(SIGNATURE), sequence).signature = content.subarray(0, SIGNATURE);
      else {
        const removed = Buffer.from(content);
        pending.#logged = Number(removed.readBigUInt64BE());
        for (let at = 8; at < removed.length; at += LEAF) pending.#forget(removed.toString("hex", at, at + LEAF));
      }
    }
    return pending;
  }

  /** Number of the last batch on the ledger whose records have been removed from this store. */
  get logged(): number {
    return this.#logged;
  }

  get size(): number {
    return this.#records.size;
  }

  has(leaf: string): boolean {
    return this.#records.has(leaf);
  }

  /** Whether the record is pending, with the committee's signature. */
  hasSignature(leaf: string): boolean {
    return this.#records.get(leaf)?.signature !== undefined;
  }

  /** Stores the committee's verified signature of a record, if that is pending. Resolves once it is on disk. */
  async addSignature(leaf: string, signature: Uint8Array): Promise<void> {
    const record = this.#records.get(leaf);
    // A logged record's removal may be in the journal already, and a later entry would restore the record.
    if (record === undefined || this.recent.has(leaf)) return;
    record.signature = Uint8Array.from(signature);
    try {
      await this.#store(record);
    } catch (error) {
      delete record.signature;
      throw error;
    }
  }

  /**
   * Replaces each payload by this store's equal copy, if it has one. Hashes and decoded fields are cached per object,
   * so this avoids computing them again.
   */
  reuse(payloads: readonly Uint8Array[]): readonly Uint8Array[] {
    return payloads.map((payload) => this.#records.get(hashLeaf(payload))?.payload ?? payload);
  }

  /** Payloads on disk, the oldest first. */
  payloads(): Uint8Array[] {
    return this.#onDisk().map(({ payload }) => payload);
  }

  /** Assigns records to the fleets of their devices, which are unknown until the ledger has been read. */
  assign(tenantOf: (index: number) => Tenant): void {
    this.#tenantOf = tenantOf;
    for (const record of this.#records.values()) {
      const tenant = tenantOf(summaryOf(record.payload).index);
      if (tenant.fleetId === record.tenant.fleetId) continue;
      this.#counts.change(record.tenant, -1);
      Object.assign(record, this.#placed(tenant));
    }
  }

  /** Returns the records on disk from a position on. Fleets take turns, so that a reader who stops early has records of each. */
  page(from: number): PendingPage {
    const rest = this.#onDisk().filter(({ position }) => position >= from);
    rest.sort((a, b) => a.position - b.position);
    const records = rest.slice(0, PAGE_RECORDS);
    const page = { payloads: records.map(({ payload }) => payload), next: rest[PAGE_RECORDS]?.position ?? null };
    const signatures = records.map(({ signature = null }) => signature);
    return signatures.some((one) => one !== null) ? { ...page, signatures } : page;
  }

  /**
   * Stores a record that this member is about to sign, unless a recent batch has it. Resolves once it is on disk.
   * @throws SwarmkeepError `records-waiting` if its device or fleet has too many; those of the journal
   */
  async add(payload: Uint8Array): Promise<void> {
    const leaf = leafOf(payload);
    if (this.recent.has(leaf)) return;
    const known = this.#records.get(leaf);
    if (known !== undefined) return void (await known.stored);
    this.#expectRoom(summaryOf(payload).index);
    const record = this.#remember(payload);
    record.stored = this.#store(record);
    try {
      await record.stored;
    } catch (error) {
      // The write failed, so the record will not be signed.
      this.#forget(leaf);
      throw error;
    }
  }

  /** Removes the records of a batch that is final on the ledger. */
  async remove(number: number, payloads: readonly Uint8Array[]): Promise<void> {
    this.recent.add(number, payloads);
    await this.#remove(
      [...this.#records.keys()].filter((leaf) => this.recent.has(leaf)),
      number,
    );
  }

  /** Removes records that no batch will have. */
  async discard(payloads: readonly Uint8Array[]): Promise<void> {
    if (payloads.length > 0) await this.#remove(payloads.map(leafOf), this.#logged);
  }

  async #remove(leaves: readonly string[], number: number): Promise<void> {
    let sequence: number;
    let rest = leaves;
    do {
      const part = rest.slice(0, LEAVES_OF_ENTRY);
      rest = rest.slice(LEAVES_OF_ENTRY);
      // Only the last journal entry carries the new batch number, so that a crash midway makes the batch be processed
      // again.
      const logged = rest.length === 0 ? number : this.#logged;
      const entry = Buffer.alloc(9 + LEAF * part.length);
      entry.writeUInt8(ENTRY.removed);
      entry.writeBigUInt64BE(BigInt(logged), 1);
      entry.write(part.join(""), 9, "hex");
      sequence = await this.#journal.append(entry);
      this.#logged = logged;
      for (const leaf of part) this.#forget(leaf);
    } while (rest.length > 0);
    await this.#compact(sequence);
  }

  /**
   * Deletes old journal segments. The journal is pruned only from its start, so one old pending record would keep all
   * later segments; such records are first appended again.
   * @param newest number of the entry that has the last batch's number
   */
  async #compact(newest: number): Promise<void> {
    const oldest = newest - 2 * Math.max(this.#room, this.#records.size);
    const old = this.#onDisk().filter(({ sequence = Infinity }) => sequence < oldest);
    await Promise.all(old.map((record) => this.#store(record)));
    // Records that are not on disk yet follow entry `newest`.
    let first = newest;
    for (const { sequence = Infinity } of this.#records.values()) first = Math.min(first, sequence);
    await this.#journal.prune(first);
  }

  #onDisk(): Pending[] {
    return [...this.#records.values()].filter(({ sequence }) => sequence !== undefined);
  }

  async #store(record: Pending): Promise<void> {
    const { payload, signature } = record;
    const head = signature === undefined ? [Uint8Array.of(ENTRY.signed)] : [Uint8Array.of(ENTRY.proven), signature];
    record.sequence = await this.#journal.append(Buffer.concat([...head, payload]));
  }

  #expectRoom(index: number): void {
    if ((this.#ofDevice.get(index)?.length ?? 0) >= MAXIMUM_OF_DEVICE) {
      throw recordsWaiting(`device ${index} has ${MAXIMUM_OF_DEVICE} attestation records`, index);
    }
    const tenant = this.#tenantOf(index);
    if (this.#records.size < this.#room || this.#counts.hasRoom(tenant, this.#room)) return;
    throw recordsWaiting(`fleet ${tenant.fleetId} has its whole share of ${this.#room} attestation records`, index);
  }

  #restore(payload: Uint8Array, sequence: number): Pending {
    const known = this.#records.get(leafOf(payload));
    if (known === undefined) {
      const ofDevice = this.#ofDevice.get(summaryOf(payload).index) ?? [];
      // A journal of Swarmkeep 0.2.0 has no entry for the oldest record that its writer evicted to make room.
      if (ofDevice.length >= MAXIMUM_OF_DEVICE) this.#forget(ofDevice[0] as string);
    }
    return Object.assign(known ?? this.#remember(payload), { sequence });
  }

  #remember(payload: Uint8Array): Pending {
    const { index } = summaryOf(payload);
    const record = { payload, ...this.#placed(this.#tenantOf(index)), sequence: undefined, stored: Promise.resolve() };
    this.#ofDevice.set(index, [...(this.#ofDevice.get(index) ?? []), leafOf(payload)]);
    this.#records.set(leafOf(payload), record);
    return record;
  }

  /** Increments a tenant's record count, and returns the new record's position. */
  #placed(tenant: Tenant): Pick<Pending, "tenant" | "position"> {
    const count = Math.min(this.#counts.change(tenant, 1), POSITION.counts);
    return { tenant, position: count * POSITION.arrivals + (this.#arrivals++ % POSITION.arrivals) };
  }

  #forget(leaf: string): void {
    const record = this.#records.get(leaf);
    if (record === undefined) return;
    this.#records.delete(leaf);
    this.#counts.change(record.tenant, -1);
    const { index } = summaryOf(record.payload);
    const others = (this.#ofDevice.get(index) ?? []).filter((one) => one !== leaf);
    if (others.length > 0) this.#ofDevice.set(index, others);
    else this.#ofDevice.delete(index);
  }
}

function recordsWaiting(message: string, index: number): SwarmkeepError {
  return new SwarmkeepError(`${message} that are waiting to be added to the attestation log`, {
    kind: "network",
    code: "records-waiting",
    advice: "Attest again when the next batch of records is final, and less often from then on.",
    details: { index },
  });
}
