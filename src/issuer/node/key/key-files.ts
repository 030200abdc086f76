/**
 * This validator's shares of the P-256 issuer's keys, and the issuer records (the committee's signed, public
 * descriptions of each sharing) that it knows, in one sealed file each. Nothing else of threshold ECDSA reaches the
 * disk.
 */
import { readdir } from "node:fs/promises";
import { join } from "node:path";

import { bytesToHex } from "@noble/hashes/utils.js";

import { eraseFile } from "../../../base/runtime/atomic-file.js";
import type { Logger } from "../../../base/runtime/log.js";
import type { Sealer } from "../../../base/runtime/sealed-file.js";
import { WorkQueue } from "../../../base/runtime/work-queue.js";
import { SwarmkeepError } from "../../../base/statements/errors.js";
import { expectRoomForProposal } from "../../../committee/core/proposal-limit.js";
import {
  type IssuerRecord,
  type SignedIssuerRecord,
  decodeIssuerRecord,
  decodeRecordPayload,
  encodeIssuerRecord,
  recordDigest,
  recordPayload,
} from "../../core/record.js";

/** A share is stored before its record is signed, and is kept even if this member never sees that signature. */
export interface HeldShare {
  readonly record: IssuerRecord;
  /** The seat that proposed this sharing. */
  readonly proposer: number;
  /** 32 bytes, overwritten when the share is erased. */
  readonly secret: Uint8Array;
}

export interface KeyFilesOptions {
  readonly folder: string;
  readonly sealer: Sealer;
  readonly log: Logger;
  /** `failpoint` of src/base/runtime, unless several validators run in one process. */
  readonly failpoint: (name: string) => void;
}

const NAME = /^[0-9a-f]{64}\.(share|record)$/;

const ids = new WeakMap<IssuerRecord, string>();

/** Returns the digest of a record in hexadecimal digits. */
export function idOf(record: IssuerRecord): string {
  const id = ids.get(record) ?? bytesToHex(recordDigest(record));
  ids.set(record, id);
  return id;
}

export class KeyFiles {
  readonly #options: KeyFilesOptions;
  readonly #shares = new Map<string, HeldShare>();
  /** Signed records by digest, in the order in which they were stored. */
  readonly #records = new Map<string, SignedIssuerRecord>();
  /** Serialises changes, so that concurrent requests cannot exceed the limit on the shares stored for one proposer. */
  readonly #changes = new WorkQueue();

  private constructor(options: KeyFilesOptions) {
    this.#options = options;
  }

  /**
   * Loads the key files. Damaged files, such as those left by an interrupted erasure, are erased: the next handover
   * replaces them.
   * @throws errors of files
   */
  static async open(options: KeyFilesOptions): Promise<KeyFiles> {
    const files = new KeyFiles(options);
    for (const name of await readdir(options.folder)) {
      if (!NAME.test(name)) continue;
      try {
        await files.#read(name);
      } catch (error) {
        if (!(error instanceof SwarmkeepError) || error.code !== "sealed-file-damaged") throw error;
        options.log.warn({ error }, "erasing a damaged file of the P-256 issuer's key");
        await eraseFile(join(options.folder, name));
      }
    }
    return files;
  }

  shares(): HeldShare[] {
    return [...this.#shares.values()];
  }

  /** Returns the signed records, those of later epochs first, and within an epoch the last one stored. */
  records(): SignedIssuerRecord[] {
    return [...this.#records.values()].toReversed().sort((a, b) => b.generation - a.generation || b.epoch - a.epoch);
  }

  shareOf(record: IssuerRecord): HeldShare | undefined {
    return this.#shares.get(idOf(record));
  }

  isSigned(record: IssuerRecord): boolean {
    return this.#records.has(idOf(record));
  }

  /** Stores a copy of the share. @throws SwarmkeepError `too-many-proposals`, and those of files */
  storeShare({ record, proposer, secret }: HeldShare): Promise<void> {
    const { failpoint } = this.#options;
    const share = { record, proposer, secret: Uint8Array.from(secret) };
    return this.#changes.run(async () => {
      if (this.shareOf(record) !== undefined) return;
      const { number, generation, epoch } = record;
      const made = this.shares().filter(
        ({ record: other, proposer: seat }) =>
          seat === proposer && other.number === number && other.generation === generation && other.epoch === epoch,
      );
      expectRoomForProposal(made.length, proposer, number, "of the P-256 issuer");
      const content = Buffer.concat([share.secret, Uint8Array.of(proposer), recordPayload(record)]);
      try {
        failpoint("issuer.before-share");
        await this.#write(`${idOf(record)}.share`, content);
        failpoint("issuer.after-share");
      } finally {
        content.fill(0);
      }
      this.#shares.set(idOf(record), share);
    });
  }

  /** Stores a signed record, which the caller must have verified. */
  storeRecord(record: SignedIssuerRecord): Promise<void> {
    const { failpoint } = this.#options;
    return this.#changes.run(async () => {
      if (this.isSigned(record)) return;
      failpoint("issuer.before-record");
      await this.#write(`${idOf(record)}.record`, encodeIssuerRecord(record));
      failpoint("issuer.after-record");
      this.#records.set(idOf(record), record);
    });
  }

  eraseShare({ record, secret }: HeldShare): Promise<void> {
    const { folder, failpoint } = this.#options;
    return this.#changes.run(async () => {
      failpoint("issuer.before-erase");
      await eraseFile(join(folder, `${idOf(record)}.share`));
      failpoint("issuer.after-erase");
      this.#shares.delete(idOf(record));
      secret.fill(0);
    });
  }

  forgetRecord(record: IssuerRecord): Promise<void> {
    return this.#changes.run(async () => {
      await eraseFile(join(this.#options.folder, `${idOf(record)}.record`));
      this.#records.delete(idOf(record));
    });
  }

  /** Waits for changes under way, and erases the shares from memory. */
  close(): Promise<void> {
    return this.#changes.run(() => {
      for (const { secret } of this.#shares.values()) secret.fill(0);
      this.#shares.clear();
    });
  }

  #write(name: string, content: Uint8Array): Promise<void> {
    const { folder, sealer } = this.#options;
    return sealer.write(join(folder, name), `issuer ${name}`, content);
  }

  async #read(name: string): Promise<void> {
    const { folder, sealer } = this.#options;
    const content = await sealer.read(join(folder, name), `issuer ${name}`);
    if (name.endsWith(".record")) {
      const record = decodeIssuerRecord(content);
      this.#records.set(idOf(record), record);
      return;
    }
    const record = decodeRecordPayload(content.slice(33));
    this.#shares.set(idOf(record), { record, proposer: content[32] as number, secret: content.slice(0, 32) });
    content.fill(0);
  }
}
