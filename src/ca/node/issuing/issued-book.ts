/**
 * Records of signed certificates: this validator signs at most one certificate of each form for (device, period, k) and
 * for (member, period, k). A record is on disk before the signature is sent, so that neither a crash nor a second
 * request leads to another signature. Records taken over from the previous committee have the same effect.
 */
import { createHash } from "node:crypto";

import { equalBytes } from "../../../base/crypto/bytes.js";
import type { IssuedRecord } from "../../core/issued-serials.js";
import type { DeviceSerial } from "../../core/issuance-rules.js";
import type { Journal } from "../../../base/runtime/journal.js";
import { failpoint } from "../../../base/runtime/failpoint.js";
import { SwarmkeepError } from "../../../base/statements/errors.js";

/** Two forms of one certificate: each serial has one of each. */
export const FORM = { compact: 0, x509: 1 } as const;
export type Form = (typeof FORM)[keyof typeof FORM];

/**
 * Members use serials like devices, with indexes above those of devices, in the order of their admission, which never
 * changes.
 */
export const MEMBER_SERIALS = 2 ** 47;

/** In records, the first bit of k is the form: quotas are below 2^16. */
const X509_BIT = 2 ** 31;

/** u48 index | u48 period | u32 k | SHA-256 of the signed bytes; one more byte if it was taken over */
const RECORD_LENGTH = 6 + 6 + 4 + 32;

interface StoredRecord extends IssuedRecord {
  readonly inherited: boolean;
}

function encodeRecord({ index, period, k, digest, inherited }: StoredRecord): Uint8Array {
  const record = Buffer.alloc(RECORD_LENGTH + (inherited ? 1 : 0));
  record.writeUIntBE(index, 0, 6);
  record.writeUIntBE(period, 6, 6);
  record.writeUInt32BE(k, 12);
  record.set(digest, 16);
  return record;
}

function decodeRecord(bytes: Uint8Array): StoredRecord {
  const inherited = bytes.length === RECORD_LENGTH + 1;
  if (bytes.length !== RECORD_LENGTH && !inherited) {
    throw new SwarmkeepError(
      `a record of an issued certificate has ${bytes.length} bytes instead of ${RECORD_LENGTH}`,
      {
        kind: "environment",
        code: "journal-damaged",
        advice: "Restore the folder `issued` from a backup of this validator, or stop it until the next period.",
      },
    );
  }
  const record = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
  return {
    index: record.readUIntBE(0, 6),
    period: record.readUIntBE(6, 6),
    k: record.readUInt32BE(12),
    digest: Uint8Array.from(bytes.subarray(16, RECORD_LENGTH)),
    inherited,
  };
}

function digestOf(message: Uint8Array): Uint8Array {
  return Uint8Array.from(createHash("sha256").update(message).digest());
}

interface Claim {
  readonly digest: Uint8Array;
  /** Signed by members of the previous committee, and possibly not by this one. */
  readonly inherited: boolean;
  /** Resolves when the record is on disk. */
  readonly stored: Promise<unknown>;
}

/** Records of one device in one period, by k. */
type Serials = Map<number, Claim>;

export class IssuedBook {
  readonly #journal: Journal;
  readonly #periods = new Map<number, Map<number, Serials>>();
  /** The first record of each period, which determines the records that can be deleted. */
  readonly #begins = new Map<number, number>();
  /** All records in order of arrival. */
  #order: IssuedRecord[] = [];
  #count = 0;

  private constructor(journal: Journal) {
    this.#journal = journal;
  }

  static async open(journal: Journal): Promise<IssuedBook> {
    const book = new IssuedBook(journal);
    for await (const { sequence, payload } of journal.replay()) {
      const { digest, inherited, ...serial } = decodeRecord(payload);
      book.#begin(serial.period, sequence);
      book.#serials(serial).set(serial.k, { digest, inherited, stored: Promise.resolve() });
      book.#order.push({ ...serial, digest });
      if (!inherited) book.#count += 1;
    }
    return book;
  }

  /** Number of stored certificates that this validator helped to sign. */
  get count(): number {
    return this.#count;
  }

  /**
   * Claims the serial for `message`, durably. A repeated claim for the same bytes succeeds. @throws SwarmkeepError
   * `serial-taken` with the next free k
   */
  async claim(given: DeviceSerial, message: Uint8Array, form: Form = FORM.compact): Promise<void> {
    const serial = { ...given, k: given.k + form * X509_BIT };
    const digest = digestOf(message);
    const serials = this.#serials(serial);
    const taken = serials.get(serial.k);
    if (taken !== undefined) {
      if (!equalBytes(taken.digest, digest)) throw serialTaken(given, nextOf(serials));
      await taken.stored;
      return;
    }
    await this.#take(serial, digest, false);
  }

  /** Checks that `claim` would succeed now, and records nothing. @throws SwarmkeepError `serial-taken` with the next free k */
  expectFree(serial: DeviceSerial, message: Uint8Array, form: Form = FORM.compact): void {
    const serials = this.#periods.get(serial.period)?.get(serial.index);
    const taken = serials?.get(serial.k + form * X509_BIT);
    if (serials && taken && !equalBytes(taken.digest, digestOf(message))) throw serialTaken(serial, nextOf(serials));
  }

  /** Takes over records of the previous committee, durably. Serials that are already claimed do not change. */
  async inherit(records: readonly IssuedRecord[]): Promise<void> {
    const added = records.filter((record) => !this.#serials(record).has(record.k));
    await Promise.all(added.map(({ digest, ...serial }) => this.#take(serial, digest, true)));
  }

  /**
   * All records. Positions in this array never change: later ones are appended, and `forgetBefore` creates a new array.
   */
  get records(): readonly IssuedRecord[] {
    return this.#order;
  }

  async #take(serial: DeviceSerial, digest: Uint8Array, inherited: boolean): Promise<void> {
    const serials = this.#serials(serial);
    failpoint("issued.before-append");
    // Recorded in memory first, so that a second request cannot claim the serial while the disk is busy.
    const stored = this.#journal.append(encodeRecord({ ...serial, digest, inherited }));
    serials.set(serial.k, { digest, inherited, stored });
    try {
      this.#begin(serial.period, await stored);
    } catch (error) {
      serials.delete(serial.k);
      throw error;
    }
    this.#order.push({ ...serial, digest });
    if (!inherited) this.#count += 1;
    failpoint("issued.after-append");
  }

  /** Returns whether this validator has signed `message` for the device in a stored period, with any serial. */
  hasSigned(index: number, message: Uint8Array): boolean {
    const digest = digestOf(message);
    for (const devices of this.#periods.values()) {
      for (const claim of devices.get(index)?.values() ?? []) {
        if (!claim.inherited && equalBytes(claim.digest, digest)) return true;
      }
    }
    return false;
  }

  /** Returns the first k of a device in a period for which no certificate of either form is recorded. */
  nextSerial(index: number, period: number): number {
    const taken = this.#periods.get(period)?.get(index)?.keys() ?? [];
    return [...taken].reduce((next, k) => Math.max(next, (k % X509_BIT) + 1), 0);
  }

  /** Deletes periods before `period`, on disk as well: nothing more is signed for them. */
  async forgetBefore(period: number): Promise<void> {
    let forgotten = false;
    for (const old of this.#periods.keys()) forgotten = (old < period && this.#periods.delete(old)) || forgotten;
    if (!forgotten) return;
    for (const old of this.#begins.keys()) if (old < period) this.#begins.delete(old);
    this.#order = this.#order.filter((record) => record.period >= period);
    await this.#journal.prune(Math.min(this.#journal.nextSequence, ...this.#begins.values()));
  }

  /** Returns SHA-256 of the messages that this validator signed in a period, in order of device and k. */
  digests(period: number): Uint8Array[] {
    return [...(this.#periods.get(period) ?? [])]
      .toSorted(([a], [b]) => a - b)
      .flatMap(([, serials]) => [...serials].toSorted(([a], [b]) => a - b).map(([, claim]) => claim))
      .filter(({ inherited }) => !inherited)
      .map(({ digest }) => digest);
  }

  #begin(period: number, sequence: number): void {
    this.#begins.set(period, Math.min(sequence, this.#begins.get(period) ?? Infinity));
  }

  #serials({ index, period }: DeviceSerial): Serials {
    let devices = this.#periods.get(period);
    if (devices === undefined) this.#periods.set(period, (devices = new Map()));
    let serials = devices.get(index);
    if (serials === undefined) devices.set(index, (serials = new Map()));
    return serials;
  }
}

/** Returns the next k that is free in both forms. */
function nextOf(serials: Serials): number {
  return Math.max(...[...serials.keys()].map((k) => k % X509_BIT)) + 1;
}

/**
 * Error for a serial that stands for other bytes. Causes: the device lost the record of its last request (`request.json`, an
 * old backup) and asks with other times or another key; it runs twice; or it was served by the previous committee. It
 * continues with `next` by itself (`src/ca/client/device/refusals.ts`), and the number is lost from its quota.
 */
function serialTaken({ index, period, k }: DeviceSerial, next: number): SwarmkeepError {
  return new SwarmkeepError(
    `another certificate was already signed for device ${index}, period ${period}, number ${k}`,
    {
      kind: "refused",
      code: "serial-taken",
      advice:
        "Do nothing if it happens once: the agent repeats the request with the next number, as other clients have to. It happens after a device lost the record of its last request, and after a change of the committee. If it repeats, two copies of the device run: stop one.",
      details: { next },
    },
  );
}

/** Claims the serial of an X.509 certificate, permanently. */
export function claimCertificate(issued: IssuedBook, serial: DeviceSerial, tbs: Uint8Array): () => Promise<void> {
  return () => issued.claim(serial, tbs, FORM.x509);
}
