/** Fetches an object that its reader verifies, so that the server need not be. */
import { type ClientRequest, createClient } from "./client.js";
import { parseEndpoint } from "./endpoint.js";

const MAXIMUM_BYTES = 100_000;

/** Returns the unverified answer of one server. @throws as `Client.request` */
export async function fetchFrom(
  endpoint: string,
  { isDirect = false, ...request }: Omit<ClientRequest, "method"> & { readonly isDirect?: boolean },
): Promise<Uint8Array> {
  const client = createClient({ endpoint: parseEndpoint(endpoint), trust: { kind: "unverified" }, isDirect });
  try {
    return (await client.request({ method: "GET", maximumAnswerBytes: MAXIMUM_BYTES, ...request })).body;
  } finally {
    client.close();
  }
}
