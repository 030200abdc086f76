/** Fetches an object that its reader verifies, so that the server need not be. */
import { type ClientAnswer, type ClientRequest, createClient } from "./client.js";
import { parseEndpoint } from "./endpoint.js";

const MAXIMUM_BYTES = 100_000;

type Request = Omit<ClientRequest, "method"> & { readonly isDirect?: boolean };

/** Returns the body of `answerFrom`. */
export async function fetchFrom(endpoint: string, request: Request): Promise<Uint8Array> {
  return (await answerFrom(endpoint, request)).body;
}

/** Returns the unverified answer of one server. @throws as `Client.request` */
export async function answerFrom(endpoint: string, { isDirect = false, ...request }: Request): Promise<ClientAnswer> {
  const client = createClient({ endpoint: parseEndpoint(endpoint), trust: { kind: "unverified" }, isDirect });
  try {
    return await client.request({ method: "GET", maximumAnswerBytes: MAXIMUM_BYTES, ...request });
  } finally {
    client.close();
  }
}
