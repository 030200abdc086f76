/** Requests to the addresses of validators that the operator gives. */
import { httpRequest } from "../../base/net/http-request.js";

const TIMEOUT_MILLISECONDS = 10_000;

export async function fetched(url: string, maximumBytes: number, signal: AbortSignal): Promise<Buffer<ArrayBuffer>> {
  const { status, body } = await httpRequest(url, { maximumBytes, milliseconds: TIMEOUT_MILLISECONDS, signal });
  if (status < 200 || status > 299) throw new Error(`HTTP ${status}`);
  return body;
}
