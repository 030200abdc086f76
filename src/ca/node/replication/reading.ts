/** Reads from one other validator all records that this validator lacks. The other validator is not trusted. */
import { randomInt } from "node:crypto";

import { bytesToHex } from "@noble/hashes/utils.js";

import { equalBytes } from "../../../base/crypto/bytes.js";
import { expectAscending } from "../../../base/encoding/reader.js";
import { malformed } from "../../../base/encoding/refusal.js";
import { Pace } from "../../../base/runtime/pace.js";
import { CA_PATH } from "../../core/paths.js";
import {
  type FetchedRecords,
  type ListingEntry,
  REPLICATION_LIMITS,
  type RecordSummary,
  decodeFetchedRecords,
  decodeRecordListing,
  encodeFetchRequest,
  encodeListingRequest,
} from "../../core/replication.js";
import type { RecordStore } from "./record-store.js";

/**
 * Invalid records of one kind after which a reading fails. An honest validator has few: those that depend on a block
 * that only one of the two validators has read.
 */
const MAXIMUM_INVALID = 256;

/** Sends a request to the other validator: GET, or POST with a body. */
export type Ask = (path: string, body?: Uint8Array) => Promise<Uint8Array>;

/** Merges one validator's records into a store, and limits the work that the validator can cause in vain. */
export class Intake {
  readonly store: RecordStore<unknown>;
  readonly #nowSeconds: () => number;
  #invalid = 0;
  #unneeded = 0;

  constructor(store: RecordStore<unknown>, nowSeconds: () => number) {
    this.store = store;
    this.#nowSeconds = nowSeconds;
  }

  /** Whether all records so far were valid. */
  get isClean(): boolean {
    return this.#invalid === 0;
  }

  /** @throws Refusal `malformed` after too many useless records; errors of the disk */
  async take(records: FetchedRecords): Promise<void> {
    for (let first = 0; first < records.length; first += MAXIMUM_INVALID) {
      const part = records.slice(first, first + MAXIMUM_INVALID);
      const present = part.filter((encoded) => encoded !== null);
      const { invalid, unneeded } = await this.store.merge(present, this.#nowSeconds());
      this.#invalid += invalid;
      this.#unneeded += unneeded + part.length - present.length;
      // Each record may also arrive from a third validator meanwhile, and a full store declines as many again.
      if (this.#invalid > MAXIMUM_INVALID || this.#unneeded > MAXIMUM_INVALID + 2 * this.store.size) {
        throw malformed(this.store.kind.name, `has ${this.#invalid} invalid and ${this.#unneeded} unneeded records`);
      }
    }
  }
}

/** Resolves when every valid record that the summary covers is on disk. @throws errors of requests, and of `Intake` */
export async function readRecords(ask: Ask, { kinds }: RecordSummary, intakes: readonly Intake[]): Promise<void> {
  for (const intake of intakes) {
    const theirs = kinds.find(({ name }) => name === intake.store.kind.name);
    if (theirs !== undefined && !equalBytes(theirs.digest, intake.store.digest())) await readKind(ask, intake);
  }
}

async function readKind(ask: Ask, intake: Intake): Promise<void> {
  const { store } = intake;
  let after: Uint8Array | null = null;
  do {
    const request = encodeListingRequest({ kind: store.kind.name, digests: store.groupDigests(), after });
    const page = decodeRecordListing(await ask(CA_PATH.replicationListing, request));
    // Without this order, a dishonest validator could list the same records for ever.
    const ids = [after ?? new Uint8Array(), ...page.map(({ id }) => id)];
    expectAscending(
      ids.map((id) => bytesToHex(id)),
      "recordListing",
    );
    await fetchWanted(ask, intake, page);
    after = page[REPLICATION_LIMITS.entriesPerPage - 1]?.id ?? null;
  } while (after !== null);
}

async function fetchWanted(ask: Ask, intake: Intake, page: readonly ListingEntry[]): Promise<void> {
  const { store } = intake;
  const pace = new Pace("urgent");
  // A new validator reads all members at once. Different starting points spread the records over them.
  const start = page.length > REPLICATION_LIMITS.idsPerFetch ? randomInt(page.length) : 0;
  const ids: Uint8Array[] = [];
  async function fetch(): Promise<void> {
    const request = encodeFetchRequest({ kind: store.kind.name, ids });
    const records = decodeFetchedRecords(await ask(CA_PATH.replicationRecords, request));
    ids.splice(0, records.length);
    await intake.take(records);
  }
  for (const { id, rank } of [...page.slice(start), ...page.slice(0, start)]) {
    if (store.wants(bytesToHex(id), rank)) ids.push(id);
    await (ids.length === REPLICATION_LIMITS.idsPerFetch ? fetch() : pace.step());
  }
  while (ids.length > 0) await fetch();
}
