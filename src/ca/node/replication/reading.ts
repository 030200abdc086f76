/**
 * Reads from one other validator all replicated records that this validator lacks. The other validator is not trusted.
 */
import { randomInt } from "node:crypto";

import { bytesToHex } from "@noble/hashes/utils.js";

import { equalBytes } from "../../../base/crypto/bytes.js";
import { expectAscending } from "../../../base/encoding/reader.js";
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
 * Useless records must not abort a sync, since an honest validator can have many that are declined here. Instead the
 * reader pauses for this multiple of the wasted time, so a dishonest validator can waste only a twentieth of its time.
 */
const REST_FACTOR = 19;
const RECORDS_AT_ONCE = 256;
/** Timeout for syncing one kind. The next sync resumes, since stored records are not fetched again. */
const KIND_MILLISECONDS = 120_000;

/** Sends a request to the other validator: GET, or POST with a body. */
export type Ask = (path: string, body?: Uint8Array) => Promise<Uint8Array>;

/** Merges one validator's records into a store, and limits the work that the validator can cause in vain. */
export class Intake {
  readonly store: RecordStore<unknown>;
  /** Whether all records so far were valid. */
  isClean = true;
  stored = 0;
  readonly #nowSeconds: () => number;
  readonly #rest: (milliseconds: number) => Promise<void>;
  #free: number;

  constructor(
    store: RecordStore<unknown>,
    nowSeconds: () => number,
    rest: (milliseconds: number) => Promise<void>,
    freeMilliseconds = 0,
  ) {
    this.#free = freeMilliseconds;
    this.store = store;
    this.#nowSeconds = nowSeconds;
    this.#rest = rest;
  }

  /**
   * Merges fetched records into the store, and pauses if useless ones have cost too much time.
   * @throws errors of the disk and of `rest`
   */
  async take(records: FetchedRecords): Promise<void> {
    for (let first = 0; first < records.length; first += RECORDS_AT_ONCE) {
      const part = records.slice(first, first + RECORDS_AT_ONCE);
      const present = part.filter((encoded) => encoded !== null);
      const { invalid, stored, wastedMilliseconds } = await this.store.merge(present, this.#nowSeconds());
      this.stored += stored;
      this.isClean &&= invalid === 0;
      // A request that gains nothing costs about a millisecond.
      const wasted = wastedMilliseconds + Number(stored === 0);
      this.#free -= wasted;
      if (this.#free < 0) await this.#rest(REST_FACTOR * wasted);
    }
  }
}

/**
 * Resolves when every valid record that the summary covers is on disk. A kind that fails does not keep the others back.
 * @throws the first error of a request or of `Intake`
 */
export async function readRecords(ask: Ask, { kinds }: RecordSummary, intakes: readonly Intake[]): Promise<void> {
  const errors: unknown[] = [];
  for (const intake of intakes) {
    const theirs = kinds.find(({ name }) => name === intake.store.kind.name);
    if (theirs === undefined || equalBytes(theirs.digest, intake.store.digest())) continue;
    const deadline = AbortSignal.timeout(KIND_MILLISECONDS);
    const inTime: Ask = (path, body) => (deadline.aborted ? Promise.reject(deadline.reason) : ask(path, body));
    await readKind(inTime, intake).catch((error: unknown) => errors.push(error));
  }
  if (errors.length > 0) throw errors[0];
}

async function readKind(ask: Ask, intake: Intake): Promise<void> {
  const { store } = intake;
  let after: Uint8Array | null = null;
  do {
    const request = encodeListingRequest({ kind: store.kind.name, digests: store.groupDigests(), after });
    const page = decodeRecordListing(await ask(CA_PATH.replicationListing, request));
    // Require ascending IDs, or a dishonest validator could list the same records for ever.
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
  // A new validator syncs with all members at once. Random starting points spread the downloads across them.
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
