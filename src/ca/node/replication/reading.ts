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
  GROUP_COUNT,
  type ListingEntry,
  REPLICATION_LIMITS,
  type RecordChanges,
  type RecordSummary,
  decodeFetchedRecords,
  decodeRecordChanges,
  decodeRecordListing,
  encodeChangesRequest,
  encodeFetchRequest,
  encodeListingRequest,
} from "../../core/replication.js";
import { RecordStore } from "./record-store.js";
import type { ReplicatedStore } from "./replicated-store.js";
import { TableStore } from "./table-store.js";

/**
 * Useless records must not abort a sync, since an honest validator can have many that are declined here. Instead the
 * reader pauses for this multiple of the wasted time, so a dishonest validator can waste only a twentieth of its time.
 */
const REST_FACTOR = 19;
const RECORDS_AT_ONCE = 256;
/** The assumed cost of comparing one page of a listing with a database. */
const PAGE_MILLISECONDS = 10;
/** Limits on unsettled pages: how many are remembered for a validator, and how many a reading repeats without gain. */
const UNSETTLED_PAGES = { kept: 4_096, inVain: 8 } as const;
/** Timeout for syncing one kind. The next sync resumes, since stored records are not fetched again. */
const KIND_MILLISECONDS = 120_000;

/** Sends a request to the other validator: GET, or POST with a body. */
export type Ask = (path: string, body?: Uint8Array) => Promise<Uint8Array>;

/** Merges one validator's records into a store, and limits the work that the validator can cause in vain. */
export class Intake {
  readonly store: ReplicatedStore<unknown>;
  /** Whether all records so far were valid. */
  isClean = true;
  stored = 0;
  readonly #nowSeconds: () => number;
  readonly #rest: (milliseconds: number) => Promise<void>;
  #free: number;

  constructor(
    store: ReplicatedStore<unknown>,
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
      await this.waste(wastedMilliseconds + Number(stored === 0));
    }
  }

  /** Notes time that the other validator has wasted, and pauses if it is too much. */
  async waste(milliseconds: number): Promise<void> {
    this.#free -= milliseconds;
    if (this.#free < 0) await this.#rest(REST_FACTOR * milliseconds);
  }
}

/**
 * Resolves when every valid record that the summary covers is on disk. A kind that fails does not keep the others back.
 * @param account of the other validator, under which the progress is remembered
 * @throws the first error of a request or of `Intake`
 */
export async function readRecords(
  ask: Ask,
  { kinds }: RecordSummary,
  intakes: readonly Intake[],
  account: string,
): Promise<void> {
  const errors: unknown[] = [];
  let lacksTable = false;
  for (const intake of intakes) {
    const theirs = kinds.find(({ name }) => name === intake.store.kind.name);
    if (theirs === undefined || equalBytes(theirs.digest, intake.store.digest())) continue;
    const deadline = AbortSignal.timeout(KIND_MILLISECONDS);
    const inTime: Ask = (path, body) => (deadline.aborted ? Promise.reject(deadline.reason) : ask(path, body));
    const { store } = intake;
    try {
      if (store instanceof TableStore) await readChanges(inTime, intake, store, account, theirs.digest, lacksTable);
      else if (store instanceof RecordStore) await readGroups(inTime, intake, store);
    } catch (error) {
      errors.push(error);
      lacksTable ||= store instanceof TableStore;
    }
  }
  if (errors.length > 0) throw errors[0];
}

/**
 * Reads the records that the other validator has stored since the last reading, and then the pages of which earlier
 * readings left a record out: it may have become valid. New records come first, so that none waits behind records that
 * stay invalid.
 * @param latest the other validator's position, from its summary
 * @param isRepeated whether the next reading has to cover the same pages. A use is judged by its code, so a reading of
 *   the uses is not final while codes are missing
 */
async function readChanges(
  ask: Ask,
  intake: Intake,
  store: TableStore<unknown>,
  account: string,
  latest: Uint8Array,
  isRepeated: boolean,
): Promise<void> {
  const { entriesPerPage } = REPLICATION_LIMITS;
  const before = store.progressAt(account);
  let { read, listed, unsettled } = before;
  const noteProgress = (): Promise<void> =>
    store.noteProgress(account, isRepeated ? { ...before, listed } : { read, listed, unsettled });
  const readPage = async (after: Uint8Array): Promise<RecordChanges & { isSettled: boolean }> => {
    const request = encodeChangesRequest({ kind: store.kind.name, after });
    const page = decodeRecordChanges(await ask(CA_PATH.replicationChanges, request));
    return { ...page, isSettled: (await fetchWanted(ask, intake, page.entries)) && page.isWhole };
  };

  for (let isLast = equalBytes(read, latest); !isLast;) {
    const page = await readPage(read);
    if (!page.isSettled) unsettled = [read, ...unsettled].slice(0, UNSETTLED_PAGES.kept);
    if (!page.isLast) listed = Math.min(listed, store.inserted) + entriesPerPage;
    [read, isLast] = [page.position, page.isLast];
    await noteProgress();
    // A dishonest validator could repeat known records for ever.
    if (!isLast && listed > store.inserted) await intake.waste(PAGE_MILLISECONDS);
  }

  let inVain = 0;
  for (const after of before.unsettled) {
    const { stored } = intake;
    const { isSettled } = await readPage(after);
    unsettled = [...unsettled.filter((other) => other !== after), ...(isSettled ? [] : [after])];
    await noteProgress();
    if (isSettled || intake.stored > stored) continue;
    await intake.waste(PAGE_MILLISECONDS);
    if (++inVain === UNSETTLED_PAGES.inVain) break;
  }
}

async function readGroups(ask: Ask, intake: Intake, store: RecordStore<unknown>): Promise<void> {
  let after: Uint8Array | null = null;
  do {
    const digests = Buffer.concat(await new Pace("urgent").collect(groupDigestsOf(store)));
    const request = encodeListingRequest({ kind: store.kind.name, digests, after });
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
  await store.flush();
}

function* groupDigestsOf(store: RecordStore<unknown>): Iterable<Uint8Array> {
  for (let number = 0; number < GROUP_COUNT; number++) yield store.groupDigest(number);
}

/** @returns whether the store now has all records of the page */
async function fetchWanted(ask: Ask, intake: Intake, page: readonly ListingEntry[]): Promise<boolean> {
  const { store } = intake;
  const pace = new Pace("urgent");
  // A new validator syncs with all members at once. Random starting points spread the downloads across them.
  const start = page.length > REPLICATION_LIMITS.idsPerFetch ? randomInt(page.length) : 0;
  const wanted: ListingEntry[] = [];
  const isWanted = ({ id, precedence }: ListingEntry): boolean => store.wants(bytesToHex(id), precedence);
  let hasAll = true;
  async function fetch(): Promise<void> {
    const request = encodeFetchRequest({ kind: store.kind.name, ids: wanted.map(({ id }) => id) });
    const records = decodeFetchedRecords(await ask(CA_PATH.replicationRecords, request));
    await intake.take(records);
    if (wanted.splice(0, records.length).some(isWanted)) hasAll = false;
  }
  for (const entry of [...page.slice(start), ...page.slice(0, start)]) {
    if (isWanted(entry)) wanted.push(entry);
    await (wanted.length === REPLICATION_LIMITS.idsPerFetch ? fetch() : pace.step());
  }
  while (wanted.length > 0) await fetch();
  return hasAll;
}
