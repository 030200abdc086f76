/** Unpacks an endpoint's answer over HTTP (RFC 9110, section 8.4). gzip shrinks the receipts of a block tenfold. */
import { gunzipSync } from "node:zlib";

import type { HttpAnswer } from "../base/net/http-request.js";
import { LedgerError } from "./errors.js";

export const ACCEPTS_GZIP = { "accept-encoding": "gzip" } as const;

/**
 * Returns the body of an answer that is plain, or packed once with gzip. Only the size is limited, not the ratio:
 * any account can fill a block with events that consist of zeros.
 * @param label the name of the endpoint
 * @throws LedgerError `too-large` as soon as `maximumBytes` are exceeded, and `not-json-rpc`
 */
export function unpackedBody({ headers, body }: HttpAnswer, maximumBytes: number, label: string): Buffer {
  const coding = (headers["content-encoding"] ?? "").toLowerCase();
  if (coding === "" || coding === "identity") return body;
  const unreadable = (found: string, cause?: unknown): LedgerError => {
    const advice = "Check the node and any proxy in front of it: an answer has to be plain, or packed once with gzip.";
    return new LedgerError("not-json-rpc", `the ledger endpoint ${label} sent ${found}`, { found }, cause, advice);
  };
  if (coding !== "gzip" && coding !== "x-gzip") throw unreadable(`the encoding ${JSON.stringify(coding.slice(0, 40))}`);
  try {
    // Parsing the result blocks for longer than this does, and the thread pool may be waiting for a disk.
    return gunzipSync(body, { maxOutputLength: maximumBytes });
  } catch (cause) {
    if (!(cause instanceof RangeError)) throw unreadable(`invalid gzip (${(cause as Error).message})`, cause);
    const message = `the ledger endpoint ${label} sent gzip that unpacks to more than ${maximumBytes} bytes`;
    throw new LedgerError("too-large", message);
  }
}
