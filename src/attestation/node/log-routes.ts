/**
 * HTTP routes for the log of attestation records (docs/protocol/http.md, section 1). Anybody may read leaves and
 * deadlines, and return a signed record.
 */
import { addressKey } from "../../base/net/addresses.js";
import { expectToken } from "../../base/net/server-errors.js";
import { TokenBuckets } from "../../base/net/token-buckets.js";
import { ATTESTATION_PATH } from "../core/paths.js";
import { BATCH_BYTES, PENDING_PAGE_BYTES } from "../core/attestation-batches.js";
import { type CalledRoute, type SigningStatus, expectValidator } from "../../committee/node/published.js";
import { indexParameter } from "../../base/net/parameters.js";
import { MAXIMUM_RECORD_LENGTH } from "../../ca/core/attestation-record.js";
import { ATTESTATION_QUOTA } from "./attesting.js";
import type { DeadlineStore } from "./deadline-store.js";
import type { LogKeeper } from "./log-keeper.js";
import type { RecordSignatures } from "./record-signatures.js";

/**
 * Rate limit for each member's signing requests, in pages of records, because every signed batch is written to disk.
 */
const BATCHES = { perSecond: 0.2, burst: 32 } as const;
/** Rate limit for deadline pages per address. The burst covers two million devices. */
const PAGES = { perSecond: 16, burst: 256 } as const;

interface LogParts {
  readonly keeper: LogKeeper;
  readonly deadlines: DeadlineStore;
  readonly signatures: Pick<RecordSignatures, "take">;
}

export function attestationLogRoutes(
  { keeper, deadlines, signatures }: LogParts,
  signingStatus: Pick<SigningStatus, "inOffice">,
): CalledRoute[] {
  const batches = new TokenBuckets(BATCHES);
  const pages = new TokenBuckets(PAGES);
  const returned = new TokenBuckets(ATTESTATION_QUOTA);
  return [
    {
      method: "POST",
      path: ATTESTATION_PATH.record,
      bodyBytes: MAXIMUM_RECORD_LENGTH,
      handle: async ({ body, peer }) => {
        // By address too, since a member knows the payload and could use up the device's quota with forgeries.
        const count = (index: number): void =>
          expectToken(returned.take(`${index} ${addressKey(peer.address)}`), `with records of device ${index}`);
        await signatures.take(body, count);
        return { body: new Uint8Array() };
      },
    },
    {
      method: "GET",
      path: `${ATTESTATION_PATH.deadlines}/:root`,
      handle: ({ parameters: { root = "" }, query, peer }, caller) => {
        if (caller.kind !== "validator")
          expectToken(pages.take(addressKey(peer.address)), "for deadlines from this address");
        return { body: deadlines.page(root, indexParameter(query.get("from") ?? "0")), maximumAge: 3_600 };
      },
    },
    {
      method: "GET",
      path: ATTESTATION_PATH.pending,
      handle: ({ query }) => {
        return { body: keeper.pendingPage(indexParameter(query.get("from") ?? "0")) };
      },
    },
    {
      method: "POST",
      path: ATTESTATION_PATH.batch,
      bodyBytes: BATCH_BYTES,
      handle: async ({ body }, caller) => {
        signingStatus.inOffice();
        const cost = Math.max(1, body.length / PENDING_PAGE_BYTES);
        expectToken(batches.take(expectValidator(caller).account, cost), "for batches of attestation records");
        return { body: await keeper.sign(body) };
      },
    },
    {
      method: "GET",
      path: `${ATTESTATION_PATH.leaves}/:number`,
      handle: async ({ parameters }) => ({
        body: await keeper.leaves(indexParameter(parameters["number"])),
        // Each request reads and hashes the whole batch.
        isCheap: false,
        maximumAge: 3_600,
      }),
    },
    {
      method: "GET",
      path: `${ATTESTATION_PATH.batch}/:number`,
      handle: async ({ parameters }) => {
        return { body: await keeper.content(indexParameter(parameters["number"])) };
      },
    },
  ];
}
