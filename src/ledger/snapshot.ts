/**
 * A snapshot is the state of a mesh at a finalised block. It contains everything that a starting process would
 * otherwise read from old logs, transactions and headers (docs/protocol/ledger.md, section 2.2). Daemons store it on
 * disk, and the committee signs the same bytes for processes that have no snapshot yet.
 */
import { createHash } from "node:crypto";

import { equalBytes } from "../base/crypto/bytes.js";
import { decodeCbor, encodeCbor } from "../base/encoding/cbor.js";
import { fromHex0x, toHex0x } from "../base/encoding/hex.js";
import { bytes, list, nullable, tuple, uint, uint64 } from "../base/encoding/reader.js";
import { malformed } from "../base/encoding/refusal.js";
import { readIfPresent, writeAtomically } from "../base/runtime/atomic-file.js";
import { statementDigest } from "../base/statements/eip712.js";
import { MAXIMUM_SNAPSHOT_BYTES } from "./state-codec.js";

/**
 * Increase this when the state's fields or the pruning rules change. A new version must still read the previous format,
 * or members with pruned nodes could not upgrade.
 */
export const SNAPSHOT_FORMAT = 1;
/** The number of blocks between snapshots: 51 minutes on Ethereum. */
export const SNAPSHOT_BLOCKS = 256;
/** The snapshot's file name in a data folder. */
export const SNAPSHOT_FILE = "snapshot.cbor";

/** HTTP paths for snapshots. `content` and `vote` are followed by a block number. */
export const SNAPSHOT_PATH = {
  /** The `SnapshotHeader` of the newest signed snapshot. */
  header: "/v1/snapshot",
  content: "/v1/snapshot/content",
  /** Between members: a header with a partial signature. */
  vote: "/v1/snapshot/vote",
} as const;

/** Identifies the mesh that a snapshot belongs to. The addresses and the id are lower-case hex. */
export interface SnapshotScope {
  readonly chainId: bigint;
  readonly meshId: string;
  /** The address of the mesh's original trust anchor. */
  readonly anchor: string;
  /** The address of the AttestationLog contract whose events the snapshot covers, if any. */
  readonly attestationLog: string | undefined;
}

export interface Snapshot {
  readonly scope: SnapshotScope;
  readonly block: { readonly number: number; readonly hash: string };
  /** `Projection.save`, encoded by `ledgerStatePieces`. */
  readonly state: Uint8Array;
  /** Block timestamps in seconds since 1970, by block number. */
  readonly times: ReadonlyMap<number, number>;
  /** Key ceremony dealings, by the hash of the transaction that posted them. */
  readonly dealings: ReadonlyMap<string, Uint8Array>;
}

/** A snapshot as it is stored and sent. */
export interface EncodedSnapshot {
  readonly block: number;
  readonly content: Uint8Array;
  /** SHA-256 of the content. */
  readonly hash: Uint8Array;
}

export function hashed(block: number, content: Uint8Array): EncodedSnapshot {
  return { block, content, hash: createHash("sha256").update(content).digest() };
}

/** @throws RangeError if it is too large */
export function encodeSnapshot({ scope, block, state, times, dealings }: Snapshot): EncodedSnapshot {
  const { chainId, meshId, anchor, attestationLog } = scope;
  const content = encodeCbor([
    SNAPSHOT_FORMAT,
    [chainId, fromHex0x(meshId), fromHex0x(anchor), attestationLog === undefined ? null : fromHex0x(attestationLog)],
    [block.number, fromHex0x(block.hash)],
    state,
    [...times].sort(([a], [b]) => a - b),
    [...dealings].sort(([a], [b]) => (a < b ? -1 : 1)).map(([hash, dealing]) => [fromHex0x(hash), dealing]),
  ]);
  if (content.length <= MAXIMUM_SNAPSHOT_BYTES) return hashed(block.number, content);
  throw new RangeError(`the snapshot has ${content.length} bytes, above the limit of ${MAXIMUM_SNAPSHOT_BYTES}`);
}

const LIMITS = { maximumLength: MAXIMUM_SNAPSHOT_BYTES, maximumDepth: 3 } as const;
const hex = (length: number) => (value: Parameters<ReturnType<typeof bytes>>[0], field: string) =>
  toHex0x(bytes(length)(value, field));

const readSnapshot = tuple({
  format: uint(),
  scope: tuple({ chainId: uint64, meshId: hex(32), anchor: hex(20), attestationLog: nullable(hex(20)) }),
  block: tuple({ number: uint(), hash: hex(32) }),
  state: bytes(1, MAXIMUM_SNAPSHOT_BYTES),
  times: list(tuple({ block: uint(), time: uint() }), 0, MAXIMUM_SNAPSHOT_BYTES),
  dealings: list(tuple({ hash: hex(32), dealing: bytes(1, MAXIMUM_SNAPSHOT_BYTES) }), 0, MAXIMUM_SNAPSHOT_BYTES),
});

/** Decodes a CBOR-encoded `Snapshot`. @throws Refusal `malformed`, also for another format */
export function decodeSnapshot(content: Uint8Array): Snapshot {
  const item = decodeCbor(content, "snapshot", LIMITS);
  const format: unknown = Array.isArray(item) ? item[0] : undefined;
  if (typeof format === "number" && format !== SNAPSHOT_FORMAT) {
    throw malformed("snapshot", `has format ${format}, but this program reads format ${SNAPSHOT_FORMAT}`);
  }
  const { scope, block, state, times, dealings } = readSnapshot(item, "snapshot");
  return {
    scope: { ...scope, attestationLog: scope.attestationLog ?? undefined },
    block,
    state,
    times: new Map(times.map(({ block: number, time }) => [number, time])),
    // Copy the bytes, because views would keep the whole snapshot in memory.
    dealings: new Map(dealings.map(({ hash, dealing }) => [hash, Uint8Array.from(dealing)])),
  };
}

export interface OpenedSnapshot {
  readonly snapshot: Snapshot;
  readonly encoded: EncodedSnapshot;
}

const HASH_BYTES = 32;
/** The file is a CBOR sequence (RFC 8742) of the hash and the content. This prefix is the CBOR header of the hash. */
const HASH_PREFIX = Uint8Array.of(0x58, HASH_BYTES);

export function writeSnapshotFile(path: string, { hash, content }: EncodedSnapshot): Promise<void> {
  return writeAtomically(path, Buffer.concat([HASH_PREFIX, hash, content]));
}

/** Returns undefined if there is no file. @throws Refusal `malformed`, and file errors */
export async function readSnapshotFile(path: string): Promise<OpenedSnapshot | undefined> {
  const start = HASH_PREFIX.length + HASH_BYTES;
  const file = await readIfPresent(path, start + MAXIMUM_SNAPSHOT_BYTES);
  if (file === undefined) return undefined;
  const encoded = hashed(0, file.subarray(start));
  if (!equalBytes(file.subarray(0, start), Buffer.concat([HASH_PREFIX, encoded.hash]))) {
    throw malformed("snapshot", "is damaged: it does not match its checksum");
  }
  const snapshot = decodeSnapshot(encoded.content);
  return { snapshot, encoded: { ...encoded, block: snapshot.block.number } };
}

/**
 * The committee's signed description of a snapshot. A client uses it to choose a snapshot and to limit the download
 * size.
 */
export interface SnapshotHeader {
  readonly format: number;
  readonly block: number;
  readonly length: number;
  readonly hash: Uint8Array;
  /** BLS, by the group key. */
  readonly signature: Uint8Array;
}

export function statementOf({ block, content, hash }: EncodedSnapshot): Omit<SnapshotHeader, "signature"> {
  return { format: SNAPSHOT_FORMAT, block, length: content.length, hash };
}

/**
 * Returns the digest that the committee signs. @param separator the original trust anchor's EIP-712 domain separator
 */
export function snapshotDigest(separator: Uint8Array, header: Omit<SnapshotHeader, "signature">): Uint8Array {
  const { format, block: blockNumber, length, hash: contentHash } = header;
  return statementDigest(separator, "StateSnapshot", { format, blockNumber, length, contentHash });
}

export function encodeSnapshotHeader({ format, block, length, hash, signature }: SnapshotHeader): Uint8Array {
  return encodeCbor([format, block, length, hash, signature]);
}

const readHeader = tuple<SnapshotHeader>({
  format: uint(2 ** 32 - 1),
  block: uint(),
  length: uint(MAXIMUM_SNAPSHOT_BYTES),
  hash: bytes(HASH_BYTES),
  signature: bytes(96),
});

/** Decodes a header, or a member's vote, which is a header with a partial signature. @throws Refusal `malformed` */
export function decodeSnapshotHeader(encoded: Uint8Array): SnapshotHeader {
  return readHeader(decodeCbor(encoded, "snapshotHeader"), "snapshotHeader");
}
