/** The records of revoked certificates that a validator has (docs/protocol/certificates.md, section 4.3). */
import { bytesToHex } from "@noble/hashes/utils.js";

import { encodeCbor } from "../../../base/encoding/cbor.js";
import { Refusal } from "../../../base/encoding/refusal.js";
import type { DeviceSignatures } from "../../../base/encoding/signatures.js";
import { overloaded } from "../../../base/net/server-errors.js";
import { SwarmkeepError } from "../../../base/statements/errors.js";
import { type CalledRoute, notInOffice } from "../../../committee/node/published.js";
import { CA_PATH } from "../../core/paths.js";
import {
  MAXIMUM_REVOKED,
  MAXIMUM_REVOKED_LENGTH,
  type RevokedCertificate,
  decodeRevokedCertificate,
  decodeRevokedCertificates,
  encodeRevokedCertificate,
  revocationToSign,
} from "../../core/revoked-certificates.js";
import { listFile } from "../replication/record-files.js";
import { RecordStore } from "../replication/record-store.js";
import { type RecordKind, isDamaged, lowestFirst } from "../replication/replicated-store.js";
import { type Fleets, surplusOf } from "./revoked-room.js";

/** Seconds for which a record is retained after it expires, since CRLs use the lagging time of the finalised block. */
const KEPT_SECONDS = 86_400;
/** Limit in bytes of a posted record. */
const RECORD_BYTES = 256;

export interface RevokedStoreOptions {
  readonly path: string;
  readonly externalAad: Uint8Array;
  /** Returns the group keys in office; undefined before the ledger was read. */
  readonly keys: () => { readonly generation: number; readonly keys: { readonly ed25519: Uint8Array } } | undefined;
  readonly projection: Fleets;
  readonly signatures: DeviceSignatures;
  /** Whether this validator is in the committee that it follows. */
  readonly hasSeat: () => boolean;
  /** The number of records that fit; by default `MAXIMUM_REVOKED`. */
  readonly room?: number;
}

/** Returns a serial as 32 hexadecimal digits, restoring the leading zeros that DER drops. */
export const serialName = (serial: Uint8Array): string => bytesToHex(serial).replace(/^0+/, "").padStart(32, "0");

export class RevokedStore {
  readonly store: RecordStore<RevokedCertificate>;
  readonly #options: RevokedStoreOptions;
  /** Computed on demand, and cleared on each change. */
  #cached: RevokedCertificate[] | undefined;

  private constructor(options: RevokedStoreOptions) {
    this.#options = options;
    const kind: RecordKind<RevokedCertificate> = {
      name: "revoked-certificates",
      decode: decodeRevokedCertificate,
      keyOf: ({ serial }) => serialName(serial),
      precedenceOf: ({ generation, revoked }) => [generation, lowestFirst(revoked)],
      check: (record) => this.verify(record),
      isInForce: ({ generation }) => generation === options.keys()?.generation,
      hasEnded: ({ until }, time) => until + KEPT_SECONDS <= time,
      surplusOf: (records) => surplusOf(records, options.projection, options.room ?? MAXIMUM_REVOKED),
    };
    this.store = new RecordStore(kind, listFile(options.path, MAXIMUM_REVOKED_LENGTH));
    this.store.onChange(() => (this.#cached = undefined));
  }

  /** Loads the revoked certificates from disk. @throws SwarmkeepError `revoked-file-damaged` */
  static async open(options: RevokedStoreOptions): Promise<RevokedStore> {
    const { path } = options;
    const book = new RevokedStore(options);
    try {
      await book.store.load();
      return book;
    } catch (cause) {
      if (!isDamaged(cause)) throw cause;
      throw new SwarmkeepError(`${path} has invalid content`, {
        kind: "environment",
        code: "revoked-file-damaged",
        advice: "Remove it: the validator fetches the records from the members.",
        details: { path },
        cause,
      });
    }
  }

  has(serial: Uint8Array): boolean {
    return this.#find(serial) !== undefined;
  }

  /** Returns the revocation records of the current key generation that are unexpired at `time`, sorted by serial. */
  current(time: number): RevokedCertificate[] {
    const generation = this.#options.keys()?.generation;
    return this.#sorted().filter((one) => one.generation === generation && time < one.until);
  }

  /** Returns whether a record of this key generation is unexpired at `time`, even if its keys were replaced. */
  hasAnyOf(generation: number, time: number): boolean {
    return this.#sorted().some((one) => one.generation === generation && time < one.until);
  }

  /**
   * Verifies the revocation record of one certificate.
   * @throws Refusal `bad-signature` unless the group key in office has signed the record
   */
  verify(record: RevokedCertificate): void {
    const { externalAad, keys, signatures } = this.#options;
    const [message, key] = [revocationToSign(externalAad, record), keys()?.keys.ed25519];
    const known = this.#find(record.serial);
    if (known !== undefined && Buffer.from(message).equals(revocationToSign(externalAad, known))) return;
    if (key !== undefined && signatures.verifyEd25519(key, message, record.signature)) return;
    throw new Refusal("bad-signature", "the record of a revoked certificate is not signed by the group key in office");
  }

  /**
   * Stores records durably. Of two for one serial the earlier one stays, so that all validators keep the same.
   * @returns whether each serial has a record now, which only a full share of a full store prevents
   * @throws Refusal `bad-signature` at the first invalid one, which bounds the work for a dishonest sender
   */
  async take(records: readonly RevokedCertificate[]): Promise<boolean> {
    const isNew = ({ serial, revoked }: RevokedCertificate): boolean =>
      revoked < (this.#find(serial)?.revoked ?? Infinity);
    const news = new Map(records.filter(isNew).map((one) => [serialName(one.serial), one]));
    return !(await this.store.put([...news.values()].map(encodeRevokedCertificate))).includes(undefined);
  }

  /**
   * Stores records as one of the t members that acknowledge them. A validator that has left office refuses, since the
   * next committee may have read its records already.
   * @throws SwarmkeepError `not-in-office`, `overloaded`, and as `take`
   */
  async acknowledge(records: readonly RevokedCertificate[]): Promise<void> {
    if (!(await this.take(records))) throw overloaded(KEPT_SECONDS);
    if (!this.#options.hasSeat()) throw notInOffice();
  }

  #find(serial: Uint8Array): RevokedCertificate | undefined {
    return this.store.find(serialName(serial))?.record;
  }

  #sorted(): RevokedCertificate[] {
    return (this.#cached ??= this.store
      .all()
      .sort((a, b) => (a.key < b.key ? -1 : 1))
      .map(({ record }) => record));
  }

  /** The route that accepts revoked certificates. */
  get routes(): CalledRoute[] {
    return [
      {
        method: "POST",
        path: CA_PATH.revokedCertificates,
        bodyBytes: RECORD_BYTES,
        handle: async ({ body }) => {
          const records = decodeRevokedCertificates(body);
          const wasKnown = records.every(({ serial }) => this.has(serial));
          await this.acknowledge(records);
          return { body: encodeCbor(wasKnown) };
        },
      },
    ];
  }
}
