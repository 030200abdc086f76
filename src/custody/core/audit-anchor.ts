/**
 * An anchor records the length and latest hash of custodians' audit logs as a leaf in the customer's key directory
 * (docs/protocol/custody.md, section 9). It is encoded like a key record of a special kind, so that the
 * directory has one form of entry. A log's length and latest hash together are called its position.
 */
import { sha256 } from "@noble/hashes/sha2.js";
import { utf8ToBytes } from "@noble/hashes/utils.js";

import { type CborValue, decodeCbor, encodeCbor } from "../../base/encoding/cbor.js";
import { bytes, list, nullable, tuple, uint } from "../../base/encoding/reader.js";
import { malformed } from "../../base/encoding/refusal.js";
import type { DeviceSignatures } from "../../base/encoding/signatures.js";
import { bytesToNumberBE, chunks, concatBytes, equalBytes, toBytes } from "../../base/crypto/bytes.js";
import { MAXIMUM_COMMITTEE } from "../../base/statements/quorum.js";
import { TAG } from "../../base/statements/tags.js";
import { type AuditHead, type AuditPosition, headValue, isSignedHead, readHead } from "./audit.js";
import {
  DIRECTORY_BODY_BYTES,
  type DirectoryChange,
  MAXIMUM_CHANGES,
  anotherCustomer,
  directoryDigest,
  wrongSignature,
} from "./directory.js";
import { type KeyEntry, type KeyProof, KEY_ID_BITS, rootsOf } from "./key-tree.js";
import { pinOfKey } from "./message.js";
import { type KeyRecord, decodeRecord, encodeRecord, recordDigest } from "./record.js";

/** Kind code of an anchor. It must differ from the key kind codes in `plan.ts`. */
const ANCHOR_KIND = 5;

/** The logs of one key. */
export interface AuditAnchor {
  readonly record: KeyRecord;
  /** The latest signed log positions, at most one per custodian. */
  readonly heads: readonly AuditHead[];
  /** Merkle proof for the anchor's leaf, after applying all earlier changes of the same update. */
  readonly proof: KeyProof;
}

export interface AnchorUpdate {
  /** Address of the KeyDirectory, 20 bytes. */
  readonly directory: Uint8Array;
  /** Number of the directory's update. */
  readonly version: number;
  /** The committee's epoch. */
  readonly epoch: number;
  readonly anchors: readonly AuditAnchor[];
  /** The customer's P-256 key, and its signature over the statement. */
  readonly customerKey: Uint8Array;
  readonly signature: Uint8Array;
}

/** Derives the id under which a key's anchor is stored in the Merkle tree. */
export function anchorId(keyId: Uint8Array): Uint8Array {
  return sha256(concatBytes(utf8ToBytes(TAG.custodyAnchor), keyId)).slice(0, 16);
}

/**
 * Bytes stored of each custodian's pin, and likewise of its log's length. With more, the values for 32 custodians would
 * not fit into the record field that contains them.
 */
const PREFIX = 4;

/** The row of an anchor in the contract's event, and its leaf. */
function shortAnchor(
  { record, heads }: Omit<AuditAnchor, "proof">,
  epoch: number,
): KeyEntry & { readonly row: CborValue[] } {
  const places = heads.map(({ key, sequence }) =>
    concatBytes((pinOfKey(key) as Uint8Array).subarray(0, PREFIX), toBytes(sequence, 4)),
  );
  const hashes = heads.map(({ hash }) => [hash, 0]);
  const { plan } = record;
  const keyId = anchorId(plan.keyId);
  const row = [keyId, epoch, ANCHOR_KIND, concatBytes(...places), plan.threshold, hashes, recordDigest(record)];
  return { keyId, digest: digestOf(row), row };
}

/** The leaf of an anchor. */
export function anchorDigest(anchor: Omit<AuditAnchor, "proof">, epoch: number): Uint8Array {
  return shortAnchor(anchor, epoch).digest;
}

function digestOf(row: CborValue[]): Uint8Array {
  return sha256(concatBytes(utf8ToBytes(TAG.custodyAnchor), encodeCbor(row)));
}

/** Positions of a key's logs, as the ledger has them. */
export interface AnchoredPositions {
  readonly id: Uint8Array;
  readonly epoch: number;
  readonly digest: Uint8Array;
  /** Each position's `prefix` is the first 4 bytes of its custodian's pin. */
  readonly positions: readonly (AuditPosition & { readonly prefix: Uint8Array })[];
}

const SHORT = {
  id: bytes(16),
  epoch: uint(0xffff_ffff),
  kind: uint(),
  places: bytes(0, 256),
  threshold: uint(MAXIMUM_COMMITTEE),
  hashes: list(tuple({ hash: bytes(32), none: uint(MAXIMUM_COMMITTEE) }), 1, MAXIMUM_COMMITTEE),
  record: bytes(32),
  digest: bytes(32),
};
const readShort = list(tuple(SHORT), 1, MAXIMUM_CHANGES);

/**
 * Decodes the anchors in a directory update's event data, and skips the key summaries in it.
 * @throws Refusal `malformed`
 */
export function decodeAnchors(encoded: Uint8Array): AnchoredPositions[] {
  const rows = readShort(decodeCbor(encoded, "records", { maximumLength: 16_384, maximumDepth: 4 }), "records");
  return rows.flatMap(({ id, epoch, kind, places, threshold, hashes, record, digest }) => {
    const listed = hashes.map(({ hash, none }) => [hash, none]);
    const isWhole = equalBytes(digestOf([id, epoch, kind, places, threshold, listed, record]), digest);
    if (kind !== ANCHOR_KIND || places.length !== 2 * PREFIX * hashes.length || !isWhole) return [];
    const positions = chunks(places, 2 * PREFIX).map((place, i) => ({
      prefix: place.slice(0, PREFIX),
      sequence: Number(bytesToNumberBE(place.subarray(PREFIX))),
      hash: hashes[i]?.hash as Uint8Array,
    }));
    return [{ id, epoch, digest, positions }];
  });
}

/**
 * Computes the key directory's Merkle root before and after the update, without verifying signatures.
 * @throws Refusal `malformed` for a wrong proof
 */
export function changeOfAnchors(
  customer: Uint8Array,
  { version, epoch, anchors }: Pick<AnchorUpdate, "version" | "epoch" | "anchors">,
): DirectoryChange {
  const leaves = anchors.map((anchor) => ({ ...shortAnchor(anchor, epoch), proof: anchor.proof }));
  const roots = rootsOf(leaves);
  if (roots === undefined) throw malformed("anchors", "must have proofs that follow one another");
  return { customer, version, ...roots, records: encodeCbor(leaves.map(({ row, digest }) => [...row, digest])) };
}

const readUpdate = tuple({
  directory: bytes(20),
  version: uint(),
  epoch: uint(0xffff_ffff),
  anchors: list(
    tuple({
      record: bytes(1, 32_768),
      heads: list(readHead, 1, MAXIMUM_COMMITTEE),
      siblings: bytes(0, 32 * KEY_ID_BITS),
      entry: nullable(tuple<KeyEntry>({ keyId: bytes(16), digest: bytes(32) })),
    }),
    1,
    MAXIMUM_CHANGES,
  ),
  customerKey: bytes(33),
  signature: bytes(64),
});

export function encodeAnchorUpdate(update: AnchorUpdate): Uint8Array {
  const { directory, version, epoch, anchors, customerKey, signature } = update;
  const rows = anchors.map(({ record, heads, proof: { siblings, entry } }): CborValue => [
    encodeRecord(record),
    heads.map(headValue),
    concatBytes(...siblings),
    entry === null ? null : [entry.keyId, entry.digest],
  ]);
  return encodeCbor([directory, version, epoch, rows, customerKey, signature]);
}

/** Decodes a CBOR-encoded `AnchorUpdate`. @throws Refusal `malformed`; SwarmkeepError from `checkPlan` */
export function decodeAnchorUpdate(encoded: Uint8Array): AnchorUpdate {
  const limits = { maximumLength: DIRECTORY_BODY_BYTES, maximumDepth: 5 };
  const { anchors, ...rest } = readUpdate(decodeCbor(encoded, "update", limits), "update");
  return {
    ...rest,
    anchors: anchors.map(({ record, heads, siblings, entry }) => ({
      record: decodeRecord(record),
      heads,
      proof: { siblings: chunks(siblings, 32), entry },
    })),
  };
}

/**
 * Verifies the customer's signature on an update and each custodian's signature on its log position, and returns the
 * digest for the committee to sign.
 * @param separatorOf returns a mesh contract's EIP-712 domain separator
 * @throws SwarmkeepError `directory-signature`, `directory-customer`; Refusal `malformed`
 */
export function checkAnchorUpdate(
  update: AnchorUpdate,
  separatorOf: (contract: Uint8Array) => Uint8Array,
  signatures: DeviceSignatures,
): Uint8Array {
  const customer = pinOfKey(update.customerKey);
  if (customer === undefined) throw wrongSignature();
  for (const { record, heads } of update.anchors) {
    const { keyId, custodians } = record.plan;
    if (!equalBytes(record.plan.customer, customer)) throw anotherCustomer();
    const pins = heads.map(({ key }) => pinOfKey(key)?.join());
    const isOfCustodians = heads.every((head) =>
      custodians.some(({ pin }) => isSignedHead(head, keyId, pin, signatures)),
    );
    if (!isOfCustodians || new Set(pins).size !== pins.length) {
      throw malformed("heads", "must be signed by custodians of the key, each once");
    }
  }
  const digest = directoryDigest(separatorOf(update.directory), changeOfAnchors(customer, update));
  if (!signatures.verifyP256(update.customerKey, digest, update.signature)) throw wrongSignature();
  return digest;
}
