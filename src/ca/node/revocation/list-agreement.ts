/**
 * Agrees on the individually revoked certificates in a head's CRLs (docs/protocol/certificates.md, section 4.3). Each
 * such revocation is a record signed by the committee. The coordinator proposes a set of records by its digest. A
 * signer accepts the set if the committee has signed each record, and it includes all records that the signer knew when
 * it learned of the head. Records that arrive later, or that a dishonest member shows only to some, therefore cannot
 * block a CRL. A head can have several signed CRLs, which differ only in such records.
 */
import { bytesToHex } from "@noble/hashes/utils.js";

import { BoundedMap } from "../../../base/collections/bounded-map.js";
import { refused } from "../../../base/statements/errors.js";
import type { Peers } from "../../../committee/node/published.js";
import type { DrlHead } from "../../core/drl.js";
import { CA_PATH } from "../../core/paths.js";
import {
  MAXIMUM_REVOKED_LENGTH,
  type RevokedCertificate,
  decodeRevokedCertificates,
  encodeRevokedCertificates,
  revokedDigest,
} from "../../core/revoked-certificates.js";
import { type RevokedStore, serialName } from "./revoked-store.js";

/**
 * Number of record sets cached per head, for this member and for each other seat. The limits are separate so that one
 * member's proposals cannot evict the set being signed.
 */
const SETS = { own: 8, ofSeat: 2 } as const;

/** The records of a list, ascending by serial. */
export interface Listed {
  readonly records: readonly RevokedCertificate[];
  /** Undefined if there are no records. */
  readonly digest: Uint8Array | undefined;
}

type Head = Pick<DrlHead, "number" | "issued">;

interface HeadState {
  readonly number: number;
  readonly required: Listed;
  /** This member's proposals, by digest. */
  readonly own: BoundedMap<string, Listed>;
  /** Other members' accepted proposals, by seat and digest. */
  readonly accepted: Map<number, BoundedMap<string, Listed>>;
}

export interface ListAgreementOptions {
  readonly book: Pick<RevokedStore, "current" | "verify" | "take">;
  readonly peers: Pick<Peers, "get">;
}

const listedOf = (records: readonly RevokedCertificate[]): Listed => ({
  records,
  digest: records.length === 0 ? undefined : revokedDigest(records),
});
const nameOf = (digest: Uint8Array | undefined): string => bytesToHex(digest ?? new Uint8Array());

export class ListAgreement {
  readonly #options: ListAgreementOptions;
  #head: HeadState | undefined;

  constructor(options: ListAgreementOptions) {
    this.#options = options;
  }

  #due({ issued }: Head): Listed {
    return listedOf(this.#options.book.current(issued).filter(({ revoked }) => revoked <= issued));
  }

  #stateOf(head: Head): HeadState {
    if (this.#head?.number !== head.number) {
      this.#head = {
        number: head.number,
        required: this.#due(head),
        own: new BoundedMap(SETS.own),
        accepted: new Map(),
      };
    }
    return this.#head;
  }

  /** Returns this member's records for a head, and keeps them for signers that ask. */
  propose(head: Head): Listed {
    const listed = this.#due(head);
    this.#stateOf(head).own.set(nameOf(listed.digest), listed);
    return listed;
  }

  /** Returns the sets of records that this member has proposed or accepted for a head, its newest first. */
  known(head: Head): Listed[] {
    const { required, own, accepted } = this.#stateOf(head);
    return [...[own, ...accepted.values()].flatMap((sets) => [...sets.values()].toReversed()), required];
  }

  /** Returns a proposal, encoded. @throws SwarmkeepError `proposal-unknown` */
  proposal(digest: string): Uint8Array {
    const listed = this.#head?.own.get(digest);
    if (listed !== undefined) return encodeRevokedCertificates(listed.records);
    throw refused("proposal-unknown", "this member has proposed no such records", "Wait for the next head.");
  }

  /**
   * Returns the records that a member proposes.
   * @throws SwarmkeepError `list-incomplete`, and those of the network; Refusal
   */
  async accept(head: Head, seat: number, digest: Uint8Array | undefined): Promise<Listed> {
    const name = nameOf(digest);
    const known = this.known(head).find((one) => nameOf(one.digest) === name);
    if (known !== undefined) return known;
    const { required, accepted } = this.#stateOf(head);
    const listed = listedOf(digest === undefined ? [] : await this.#fetch(head, seat, name));
    const names = listed.records.map(({ serial }) => serialName(serial));
    const isAscending = names.every((one, i) => one > (names[i - 1] ?? ""));
    const serials = new Set(names);
    const isComplete = required.records.every(({ serial }) => serials.has(serialName(serial)));
    if (!isComplete || !isAscending || nameOf(listed.digest) !== name) {
      throw refused(
        "list-incomplete",
        `the proposal for list ${head.number} lacks a revoked certificate, or has one twice or out of order`,
        "Fetch the records of the other members, and propose the list again.",
      );
    }
    const sets = accepted.get(seat) ?? new BoundedMap<string, Listed>(SETS.ofSeat);
    accepted.set(seat, sets);
    sets.set(name, listed);
    return listed;
  }

  async #fetch({ issued }: Head, seat: number, digest: string): Promise<RevokedCertificate[]> {
    const { book, peers } = this.#options;
    const limits = { maximumAnswerBytes: MAXIMUM_REVOKED_LENGTH };
    const all = decodeRevokedCertificates(await peers.get(seat, `${CA_PATH.revokedCertificates}/${digest}`, limits));
    const records = all.filter(({ revoked, until }) => revoked <= issued && issued < until);
    await book.take(records);
    // Records that are already stored skip the signature check.
    for (const record of records) book.verify(record);
    return records;
  }
}
