import { encodeCbor } from "../../../src/base/encoding/cbor.js";
import * as reports from "../../../src/ca/core/crl-reports.js";
import { claimEntry } from "../../../src/ca/record/entries.js";
import * as pages from "../../../src/ca/record/pages.js";
import { decodePagesQuery, decodeStoredPages, encodePagesQuery } from "../../../src/ca/record/stored-pages.js";
import { type FuzzTarget, fuzzTarget } from "../../fuzz-target.js";

export function recordTargets(): FuzzTarget[] {
  const range = { from: 5, to: 900 };
  const entries = [5, 7].map((index) => claimEntry({ index, period: 9, k: 0, digest: new Uint8Array(32) }));
  const access = { fleetId: 1, expiry: 1_900_000_000, signature: new Uint8Array(65) };
  const [packed, digest] = [reports.encodeOrdinals(Float64Array.of(0, 257, 2 ** 47)), new Uint8Array(32)];
  return [
    fuzzTarget(
      "decodeCrlReport",
      [reports.encodeCrlReport({ seat: 2, packed, signature: new Uint8Array(96) })],
      reports.decodeCrlReport,
      reports.encodeCrlReport,
    ),
    fuzzTarget(
      "decodeReported",
      [reports.encodeReported({ ordinals: Float64Array.of(0, 1, 257), recorded: Float64Array.of(1) })],
      reports.decodeReported,
      reports.encodeReported,
    ),
    fuzzTarget("decodeOrdinals", [packed], reports.decodeOrdinals, reports.encodeOrdinals),
    fuzzTarget(
      "decodeReportRequest",
      [null, digest].map((wanted) => reports.encodeReportRequest({ number: 7, digest: wanted })),
      reports.decodeReportRequest,
      reports.encodeReportRequest,
    ),
    fuzzTarget(
      "decodeCrlProposal",
      [reports.encodeCrlProposal({ single: digest, reports: [digest, digest] }) as Uint8Array],
      reports.decodeCrlProposal,
    ),
    fuzzTarget(
      "decodeHandoverRequest",
      [{}, { withGaps: true }, { withGaps: true, only: [range.from] }].map((more) =>
        pages.encodeHandoverRequest({ ceremony: 3, table: "refusals", ...range, since: 70, ...more }),
      ),
      pages.decodeHandoverRequest,
      pages.encodeHandoverRequest,
    ),
    fuzzTarget(
      "decodeRecordQuery",
      [null, new Uint8Array(16)].map((serial) =>
        pages.encodeRecordQuery({ ...access, view: "last", ...range, since: 0, serial }),
      ),
      pages.decodeRecordQuery,
      pages.encodeRecordQuery,
    ),
    fuzzTarget(
      "decodePagesQuery",
      [encodePagesQuery({ ...access, kind: "serials", pages: [0, 7] })],
      decodePagesQuery,
      encodePagesQuery,
    ),
    fuzzTarget("decodeStoredPages", [encodeCbor([digest, digest])], decodeStoredPages, encodeCbor),
    fuzzTarget(
      "decodeRecordPage",
      [{}, { coverage: { through: 9, gaps: [[5, 7] as const] } }].map((more) =>
        pages.encodeRecordPage({ entries, end: 8, known: "1/2/3", begins: 0, ...more }),
      ),
      (bytes) => pages.decodeRecordPage(bytes, "claims", range),
      pages.encodeRecordPage,
    ),
  ];
}
