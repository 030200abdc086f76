/**
 * Copies of a customer's directory at its custodians (docs/protocol.md, section 21.6). The ledger has only the root and
 * events, which nodes drop. A copy needs no trust: with the newest events it either has the ledger's root, or is useless.
 */
import { chunks } from "../../base/crypto/bytes.js";
import { decodeCbor, encodeCbor } from "../../base/encoding/cbor.js";
import { bytes, nullable, tuple } from "../../base/encoding/reader.js";
import { malformed } from "../../base/encoding/refusal.js";
import type { KeyEntry } from "./key-tree.js";

const [ID_BYTES, ENTRY_BYTES] = [16, 48];
/** The 10,000 keys that a custodian keeps for a customer, and an anchor for each. */
export const MAXIMUM_COPIED = 20_000;
export const COPY_BYTES = MAXIMUM_COPIED * ENTRY_BYTES + 64;

export interface DirectoryCopy {
  /** Pin. */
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

/** @throws Refusal `malformed` */
export function decodeDirectoryCopy(encoded: Uint8Array): DirectoryCopy {
  const limits = { maximumLength: COPY_BYTES, maximumDepth: 1 };
  const { customer, entries } = readCopy(decodeCbor(encoded, "copy", limits), "copy");
  if (entries === null) return { customer, entries };
  if (entries.length % ENTRY_BYTES !== 0)
    throw malformed("copy.entries", `must have ${ENTRY_BYTES} bytes for each key`);
  const entryOf = (row: Uint8Array): KeyEntry => ({ keyId: row.slice(0, ID_BYTES), digest: row.slice(ID_BYTES) });
  return { customer, entries: chunks(entries, ENTRY_BYTES).map(entryOf) };
}
