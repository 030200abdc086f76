/**
 * Attestation records that this member has signed, until a batch on the ledger has them. On disk before the member's part of
 * the signature is sent, so that a restart loses none.
 */
import { bytesToHex } from "@noble/hashes/utils.js";

import { MAXIMUM_BATCH, attestationLeaf } from "../../protocol/attestation-chain.js";
import { decodeAttestationPayload } from "../../certificate/attestation-record.js";
import type { PendingPage } from "../../protocol/attestation-batches.js";
import type { Journal } from "../../runtime/journal.js";
import { LoggedLeaves } from "./logged-leaves.js";

interface Pending {
  readonly payload: Uint8Array;
  readonly expires: number;
  /** Resolves to its number in the journal, once it is on disk. */
  readonly stored: Promise<number>;
}

/** First byte of an entry in the journal: a signed payload, or a batch with the leaves of own records in it. */
const ENTRY = { signed: 0, logged: 1 } as const;
const LEAF = 32;
/**
 * Pending records of one device. A device that asks only some members gets no record, and such parts are in no batch: they must not
 * displace records of others.
 */
const MAXIMUM_OF_DEVICE = 32;

export class PendingRecords {
  /** Records that are not pending again. */
  readonly recent = new LoggedLeaves();
  readonly #journal: Journal;
  /** By leaf in hexadecimal, the oldest first. */
  readonly #records = new Map<string, Pending>();
  /** Leaves by device, including some that were removed. */
  readonly #ofDevice = new Map<number, readonly string[]>();
  /** Number of the last batch whose records were removed here, and of its entry in the journal. */
  #logged = { number: 0, sequence: 0 };

  private constructor(journal: Journal) {
    this.#journal = journal;
  }

  static async open(journal: Journal): Promise<PendingRecords> {
    const pending = new PendingRecords(journal);
    for await (const { sequence, payload: entry } of journal.replay()) {
      const content = entry.slice(1);
      if (entry[0] === ENTRY.signed) pending.#remember(content, Promise.resolve(sequence));
      else {
        pending.#logged = { number: Number(Buffer.from(content).readBigUInt64BE()), sequence };
        for (let at = 8; at < content.length; at += LEAF)
          pending.#records.delete(bytesToHex(content.subarray(at, at + LEAF)));
      }
    }
    return pending;
  }

  /** Number of the last batch whose records are removed here. */
  get logged(): number {
    return this.#logged.number;
  }

  get size(): number {
    return this.#records.size;
  }

  has(leaf: string): boolean {
    return this.#records.has(leaf);
  }

  /** Payloads by leaf in hexadecimal, the oldest first. */
  payloads(): (readonly [string, Uint8Array])[] {
    return [...this.#records].map(([leaf, { payload }]) => [leaf, payload]);
  }

  /** Returns the records on disk from a position on. */
  async page(from: number): Promise<PendingPage> {
    const payloads: Uint8Array[] = [];
    for (const { payload, stored } of this.#records.values()) {
      const sequence = await stored;
      if (sequence < from) continue;
      if (payloads.length === MAXIMUM_BATCH) return { payloads, next: sequence };
      payloads.push(payload);
    }
    return { payloads, next: null };
  }

  /** Stores a record that this member is about to sign, unless a recent batch has it. Resolves once it is on disk. */
  async add(payload: Uint8Array): Promise<void> {
    const leaf = bytesToHex(attestationLeaf(payload));
    if (this.recent.has(leaf)) return;
    const known = this.#records.get(leaf);
    if (known !== undefined) return void (await known.stored);
    const stored = this.#journal.append(Buffer.concat([Uint8Array.of(ENTRY.signed), payload]));
    this.#remember(payload, stored);
    try {
      await stored;
    } catch (error) {
      // It was not signed, since it is not on disk.
      this.#records.delete(leaf);
      throw error;
    }
  }

  /** Removes the records of a batch that is final on the ledger, and those that have expired. @param now seconds since 1970 */
  async remove(number: number, payloads: readonly Uint8Array[], now: number): Promise<void> {
    this.recent.add(number, payloads);
    const own = [...this.#records.keys()].filter((leaf) => this.recent.has(leaf));
    const entry = Buffer.alloc(9 + LEAF * own.length);
    entry.writeUInt8(ENTRY.logged);
    entry.writeBigUInt64BE(BigInt(number), 1);
    entry.set(Buffer.from(own.join(""), "hex"), 9);
    this.#logged = { number, sequence: await this.#journal.append(entry) };
    for (const leaf of own) this.#records.delete(leaf);
    for (const [leaf, { expires }] of this.#records) if (expires <= now) this.#records.delete(leaf);
    for (const [index, all] of this.#ofDevice) {
      if (!all.some((leaf) => this.#records.has(leaf))) this.#ofDevice.delete(index);
    }
    const [oldest] = this.#records.values();
    await this.#journal.prune(Math.min(this.#logged.sequence, (await oldest?.stored) ?? Infinity));
  }

  #remember(payload: Uint8Array, stored: Promise<number>): void {
    const { index, expires } = decodeAttestationPayload(payload);
    const leaf = bytesToHex(attestationLeaf(payload));
    const ofDevice = (this.#ofDevice.get(index) ?? []).filter((one) => this.#records.has(one));
    if (ofDevice.length >= MAXIMUM_OF_DEVICE) this.#records.delete(ofDevice.shift() as string);
    this.#ofDevice.set(index, [...ofDevice, leaf]);
    this.#records.set(leaf, { payload, expires, stored });
  }
}
