/** The routes on which other validators read this validator's records. `reading.ts` is their client. */
import { bytesToHex } from "@noble/hashes/utils.js";

import { equalBytes } from "../../../base/crypto/bytes.js";
import { malformed } from "../../../base/encoding/refusal.js";
import { Pace } from "../../../base/runtime/pace.js";
import type { CalledRoute } from "../../../committee/node/published.js";
import { CA_PATH } from "../../core/paths.js";
import {
  type FetchedRecords,
  GROUP_COUNT,
  ID_LENGTH,
  type ListingEntry,
  type ListingRequest,
  REPLICATION_LIMITS,
  type RecordSummary,
  decodeChangesRequest,
  decodeFetchRequest,
  decodeListingRequest,
  encodeFetchedRecords,
  encodeRecordChanges,
  encodeRecordListing,
  encodeRecordSummary,
} from "../../core/replication.js";
import { RecordStore } from "./record-store.js";
import { type ReplicatedStore, groupOf } from "./replicated-store.js";
import { TableStore } from "./table-store.js";

export function replicationRoutes(
  stores: readonly ReplicatedStore<unknown>[],
  state: () => Omit<RecordSummary, "kinds">,
  nowSeconds: () => number,
): CalledRoute[] {
  function storeOf(name: string): ReplicatedStore<unknown> {
    const store = stores.find(({ kind }) => kind.name === name);
    if (store === undefined) throw malformed("kind", `is ${name}, which this validator's summary does not name`);
    return store;
  }
  const bodyBytes = REPLICATION_LIMITS.requestBytes;
  return [
    {
      method: "GET",
      path: CA_PATH.replicationSummary,
      handle() {
        const kinds = stores.map((store) => ({ name: store.kind.name, digest: store.digest() }));
        return { body: encodeRecordSummary({ ...state(), kinds }) };
      },
    },
    {
      method: "POST",
      path: CA_PATH.replicationListing,
      bodyBytes,
      async handle({ body }) {
        const request = decodeListingRequest(body);
        const store = storeOf(request.kind);
        if (!(store instanceof RecordStore))
          throw malformed("kind", `is ${request.kind}, which is listed only by position`);
        return { body: encodeRecordListing(await listingOf(store, request, nowSeconds())) };
      },
    },
    {
      method: "POST",
      path: CA_PATH.replicationChanges,
      bodyBytes,
      async handle({ body }) {
        const { kind, after } = decodeChangesRequest(body);
        const store = storeOf(kind);
        if (!(store instanceof TableStore)) throw malformed("kind", `is ${kind}, which is listed only by groups`);
        return { body: encodeRecordChanges(await store.changesAfter(after, nowSeconds())) };
      },
    },
    {
      method: "POST",
      path: CA_PATH.replicationRecords,
      bodyBytes,
      handle({ body }) {
        const { kind, ids } = decodeFetchRequest(body);
        return { body: encodeFetchedRecords(recordsOf(storeOf(kind), ids)) };
      },
    },
  ];
}

/**
 * Returns one page of record ids and precedences. Records are grouped by the first byte of their id, and only groups
 * whose digest differs from the reader's are listed.
 */
async function listingOf(
  store: RecordStore<unknown>,
  { digests, after }: ListingRequest,
  now: number,
): Promise<ListingEntry[]> {
  const last = after === null ? "" : bytesToHex(after);
  const page: ListingEntry[] = [];
  // Yield regularly: the first access to a record after a restart recovers its signer, which takes milliseconds.
  const pace = new Pace("urgent");
  for (let number = after === null ? 0 : groupOf(last); number < GROUP_COUNT; number++) {
    const theirs = digests.subarray(number * ID_LENGTH, (number + 1) * ID_LENGTH);
    await pace.step();
    if (equalBytes(store.groupDigest(number), theirs)) continue;
    for (const entry of store.listGroup(number, last, now)) {
      if (entry !== undefined) page.push(entry);
      if (page.length === REPLICATION_LIMITS.entriesPerPage) return page;
      await pace.step();
    }
  }
  return page;
}

function recordsOf(store: ReplicatedStore<unknown>, ids: readonly Uint8Array[]): FetchedRecords {
  const records: (Uint8Array | null)[] = [];
  let length = 0;
  for (const id of ids) {
    const encoded = store.findId(bytesToHex(id))?.encoded ?? null;
    records.push(encoded);
    length += encoded?.length ?? 0;
    if (length > REPLICATION_LIMITS.recordBytes) break;
  }
  return records;
}
