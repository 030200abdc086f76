/**
 * Encoding of the copy of a customer's key directory that custodians store (docs/protocol/custody.md, section 6).
 * The ledger holds only the Merkle root and events, and nodes prune old events. A copy need not be trusted: after
 * applying the latest events, the client checks it against the root.
 */
import { chunks } from "../../base/crypto/bytes.js";
import { decodeCbor, encodeCbor } from "../../base/encoding/cbor.js";
import { bytes, nullable, tuple } from "../../base/encoding/reader.js";
import { malformed } from "../../base/encoding/refusal.js";
import type { KeyEntry } from "./key-tree.js";

const [ID_BYTES, ENTRY_BYTES] = [16, 48];
/**
 * Maximum entries in a copy: a customer's 10,000 keys, plus one entry for each key with the hashes of its audit logs.
 */
export const MAXIMUM_COPIED = 20_000;
export const COPY_BYTES = MAXIMUM_COPIED * ENTRY_BYTES + 64;

export interface DirectoryCopy {
  /** The customer's TLS pin. */
  readonly customer: Uint8Array;
  /** Null in a request for the copy, and in the answer of a custodian that has none. */
  readonly entries: readonly KeyEntry[] | null;
}

const readCopy = tuple({ customer: bytes(32), entries: nullable(bytes(0, MAXIMUM_COPIED * ENTRY_BYTES)) });

export function encodeDirectoryCopy({ customer, entries }: DirectoryCopy): Uint8Array {
  if (entries === null) return encodeCbor([customer, null]);
  const packed = new Uint8Array(entries.length * ENTRY_BYTES);
  for (const [i, { keyId, digest }] of entries.entries()) {
    packed.set(keyId, i * ENTRY_BYTES);
    packed.set(digest, i * ENTRY_BYTES + ID_BYTES);
  }
  return encodeCbor([customer, packed]);
}

/** Decodes a CBOR-encoded `DirectoryCopy`. @throws Refusal `malformed` */
export function decodeDirectoryCopy(encoded: Uint8Array): DirectoryCopy {
  const limits = { maximumLength: COPY_BYTES, maximumDepth: 1 };
  const { customer, entries } = readCopy(decodeCbor(encoded, "copy", limits), "copy");
  if (entries === null) return { customer, entries };
  if (entries.length % ENTRY_BYTES !== 0)
    throw malformed("copy.entries", `must have ${ENTRY_BYTES} bytes for each key`);
  const entryOf = (row: Uint8Array): KeyEntry => ({ keyId: row.slice(0, ID_BYTES), digest: row.slice(ID_BYTES) });
  return { customer, entries: chunks(entries, ENTRY_BYTES).map(entryOf) };
}
