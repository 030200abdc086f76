/** Requests to the addresses of validators that the operator gives. */
import { httpRequest } from "../../base/net/http-request.js";

const TIMEOUT_MILLISECONDS = 10_000;

/**
 * Fetches a URL and returns the body, within a size limit and a timeout.
 * @param accepted statuses besides 2xx whose body is an answer
 */
export async function fetched(
  url: string,
  maximumBytes: number,
  signal: AbortSignal,
  accepted: readonly number[] = [],
): Promise<Buffer<ArrayBuffer>> {
  const { status, body } = await httpRequest(url, { maximumBytes, milliseconds: TIMEOUT_MILLISECONDS, signal });
  if ((status < 200 || status > 299) && !accepted.includes(status)) throw new Error(`HTTP ${status}`);
  return body;
}
