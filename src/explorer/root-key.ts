/**
 * The root CA's key, which no event contains. The index keeps it, so that certificates can be verified without the
 * node. The index is the explorer's SQLite database of the mesh's blocks, transactions and events.
 */
import { TrustAnchor__factory } from "../../typechain-types/factories/TrustAnchor__factory.js";
import type { Endpoint } from "../ledger/endpoint.js";

/** Metadata key for the root CA's public key. */
export const ROOT_KEY = "root key";

/** Returns the P-256 key in hexadecimal, SEC 1 compressed. */
export async function readRootKey(anchor: string, { provider }: Endpoint): Promise<string> {
  const { x, y } = await TrustAnchor__factory.connect(anchor, provider).rootKey();
  return `${BigInt(y) % 2n === 1n ? "03" : "02"}${x.slice(2)}`;
}
