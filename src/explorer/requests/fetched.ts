/** Requests to the addresses of validators that the operator gives. */
import { readStream } from "../../base/runtime/limited-stream.js";

const TIMEOUT_MILLISECONDS = 10_000;

/** Redirects are not followed, since they may lead to addresses that the operator did not name. */
export async function fetched(url: string, maximumBytes: number, stop: AbortSignal): Promise<Buffer<ArrayBuffer>> {
  const signal = AbortSignal.any([stop, AbortSignal.timeout(TIMEOUT_MILLISECONDS)]);
  const response = await fetch(url, { redirect: "error", signal });
  if (!response.ok) throw new Error(`HTTP ${response.status}`);
  const body = (response.body ?? []) as AsyncIterable<Uint8Array>;
  return readStream(body, maximumBytes, () => new Error(`more than ${maximumBytes} bytes`));
}
