/**
 * The records of revoked certificates that a validator has (docs/protocol.md, section 8.3): on disk, and learned from
 * the members, also while it is not in office.
 */
import { bytesToHex } from "@noble/hashes/utils.js";

import { encodeCbor } from "../../../base/encoding/cbor.js";
import { Refusal } from "../../../base/encoding/refusal.js";
import type { DeviceSignatures } from "../../../base/encoding/signatures.js";
import { overloaded } from "../../../base/net/server-errors.js";
import { readIfPresent, writeAtomically } from "../../../base/runtime/atomic-file.js";
import { WorkQueue } from "../../../base/runtime/work-queue.js";
import { SwarmkeepError } from "../../../base/statements/errors.js";
import type { CalledRoute, Peers } from "../../../committee/node/published.js";
import { CA_PATH } from "../../core/paths.js";
import {
  MAXIMUM_REVOKED,
  MAXIMUM_REVOKED_LENGTH,
  type RevokedCertificate,
  decodeRevokedCertificates,
  encodeRevokedCertificates,
  revocationToSign,
  revokedDigest,
} from "../../core/revoked-certificates.js";

/** Seconds for which a record stays after its last list: heads have the time of the finalised block, which lags. */
const KEPT_SECONDS = 86_400;
/** Limit in bytes of a posted record. */
const RECORD_BYTES = 256;

export interface RevokedBookOptions {
  readonly path: string;
  readonly externalAad: Uint8Array;
  /** Returns the group keys in office; undefined before the ledger was read. */
  readonly keys: () => { readonly generation: number; readonly keys: { readonly ed25519: Uint8Array } } | undefined;
  readonly signatures: DeviceSignatures;
  readonly nowSeconds: () => number;
}

/** Serials in certificates lack their leading zeros. */
export const serialName = (serial: Uint8Array): string => bytesToHex(serial).replace(/^0+/, "").padStart(32, "0");

interface Content {
  /** By `serialName`, ascending. */
  readonly records: ReadonlyMap<string, RevokedCertificate>;
  readonly encoded: Uint8Array;
  readonly digest: string;
}

function contentOf(given: readonly RevokedCertificate[]): Content {
  const named = given.map((record) => [serialName(record.serial), record] as const);
  const records = new Map(named.toSorted(([a], [b]) => (a < b ? -1 : Number(a > b))));
  const all = [...records.values()];
  return { records, encoded: encodeRevokedCertificates(all), digest: bytesToHex(revokedDigest(all)) };
}

export class RevokedBook {
  readonly #options: RevokedBookOptions;
  readonly #writes = new WorkQueue(1, () => overloaded(1));
  #content: Content;

  private constructor(options: RevokedBookOptions, stored: readonly RevokedCertificate[]) {
    this.#options = options;
    this.#content = contentOf(stored);
  }

  /** @throws SwarmkeepError `revoked-file-damaged` */
  static async open(options: RevokedBookOptions): Promise<RevokedBook> {
    const { path } = options;
    const stored = await readIfPresent(path, MAXIMUM_REVOKED_LENGTH);
    try {
      return new RevokedBook(options, stored === undefined ? [] : decodeRevokedCertificates(stored));
    } catch (cause) {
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
    return this.#content.records.has(serialName(serial));
  }

  /** Returns the records of the group keys in office that have not ended at this time, ascending by serial. */
  current(time: number): RevokedCertificate[] {
    const generation = this.#options.keys()?.generation;
    return [...this.#content.records.values()].filter((one) => one.generation === generation && time < one.until);
  }

  /** @throws Refusal `bad-signature` unless the group key in office has signed the record */
  verify(record: RevokedCertificate): void {
    const { externalAad, keys, signatures } = this.#options;
    const [message, key] = [revocationToSign(externalAad, record), keys()?.keys.ed25519];
    const known = this.#content.records.get(serialName(record.serial));
    if (known !== undefined && Buffer.from(message).equals(revocationToSign(externalAad, known))) return;
    if (key !== undefined && signatures.verifyEd25519(key, message, record.signature)) return;
    throw new Refusal("bad-signature", "the record of a revoked certificate is not signed by the group key in office");
  }

  /**
   * Stores records durably. Of two for one serial the earlier one stays, so that all validators keep the same.
   * @throws Refusal `bad-signature` at the first invalid one, which bounds the work for a dishonest sender
   */
  async take(records: readonly RevokedCertificate[]): Promise<void> {
    const { path, nowSeconds } = this.#options;
    const isKept = ({ until }: RevokedCertificate): boolean => nowSeconds() < until + KEPT_SECONDS;
    const news = new Map(
      records.filter((one) => isKept(one) && this.#isNew(one)).map((one) => [serialName(one.serial), one]),
    );
    if (news.size === 0) return;
    for (const record of news.values()) this.verify(record);
    await this.#writes.run(async () => {
      const all = [...this.#content.records.values(), ...[...news.values()].filter((one) => this.#isNew(one))];
      const content = contentOf(all.filter(isKept).slice(0, MAXIMUM_REVOKED));
      await writeAtomically(path, content.encoded);
      this.#content = content;
    });
  }

  #isNew({ serial, generation, revoked }: RevokedCertificate): boolean {
    const known = this.#content.records.get(serialName(serial));
    return (
      known === undefined || (generation === known.generation ? revoked < known.revoked : generation > known.generation)
    );
  }

  /** Stores the records of other validators. Unavailable and dishonest ones change nothing. */
  async learn(peers: Pick<Peers, "seats" | "get">, signal: AbortSignal): Promise<void> {
    const path = `${CA_PATH.revokedCertificates}?unless=${this.#content.digest}`;
    const ask = async (seat: number): Promise<void> => {
      const answer = await peers.get(seat, path, { signal, maximumAnswerBytes: MAXIMUM_REVOKED_LENGTH });
      const generation = this.#options.keys()?.generation;
      await this.take(decodeRevokedCertificates(answer).filter((one) => one.generation === generation));
    };
    await Promise.allSettled(peers.seats.map(ask));
  }

  get routes(): CalledRoute[] {
    const path = CA_PATH.revokedCertificates;
    return [
      {
        method: "GET",
        path,
        handle: ({ query }) => {
          const { digest, encoded } = this.#content;
          return { body: query.get("unless") === digest ? encodeRevokedCertificates([]) : encoded };
        },
      },
      {
        method: "POST",
        path,
        bodyBytes: RECORD_BYTES,
        handle: async ({ body }) => {
          const records = decodeRevokedCertificates(body);
          const wasKnown = records.every(({ serial }) => this.has(serial));
          await this.take(records);
          return { body: encodeCbor(wasKnown) };
        },
      },
    ];
  }
}
