/**
 * Snapshots: the state of a mesh at the end of a final block, with everything that a start would otherwise read from
 * old logs, transactions and headers (docs/protocol.md, section 10.2). The same bytes are a daemon's file, and are
 * signed by the swarm for those that have none.
 */
import { createHash } from "node:crypto";

import { equalBytes } from "../crypto/bytes.js";
import { decodeCbor, encodeCbor } from "../encoding/cbor.js";
import { fromHex0x, toHex0x } from "../encoding/hex.js";
import { bytes, list, nullable, tuple, uint, uint64 } from "../encoding/reader.js";
import { malformed } from "../encoding/refusal.js";
import { readIfPresent, writeAtomically } from "../runtime/atomic-file.js";
import { statementDigest } from "../statements/eip712.js";
import { MAXIMUM_SNAPSHOT_BYTES } from "./state-codec.js";

/**
 * Changes with the fields of the state and the rules of pruning. A program with a new format has to read the previous
 * one, or members whose nodes lack history could not be updated.
 */
export const SNAPSHOT_FORMAT = 1;
/** Snapshots are made of the blocks that are multiples of this: every 51 minutes on Ethereum. */
export const SNAPSHOT_BLOCKS = 256;
/** Name in a data folder. */
export const SNAPSHOT_FILE = "snapshot.cbor";

/** The last two are followed by the number of a block. */
export const SNAPSHOT_PATH = {
  /** The `SnapshotHeader` of the newest signed snapshot. */
  header: "/v1/snapshot",
  content: "/v1/snapshot/content",
  /** Between members: a header with a partial signature. */
  vote: "/v1/snapshot/vote",
} as const;

/** The mesh whose state a snapshot has. Addresses and the id are hexadecimal, in lower case. */
export interface SnapshotScope {
  readonly chainId: bigint;
  readonly meshId: string;
  /** The first one. */
  readonly anchor: string;
  /** The log of attestation records whose events were followed. */
  readonly attestationLog: string | undefined;
}

export interface Snapshot {
  readonly scope: SnapshotScope;
  readonly block: { readonly number: number; readonly hash: string };
  /** `Projection.save`, encoded by `ledgerStatePieces`. */
  readonly state: Uint8Array;
  /** Seconds since 1970, by block. */
  readonly times: ReadonlyMap<number, number>;
  /** By the hash of their transaction. */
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

/** @throws Refusal `malformed`, also for another format */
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
    // Copies, which do not keep the whole content in memory.
    dealings: new Map(dealings.map(({ hash, dealing }) => [hash, Uint8Array.from(dealing)])),
  };
}

export interface OpenedSnapshot {
  readonly snapshot: Snapshot;
  readonly encoded: EncodedSnapshot;
}

const HASH_BYTES = 32;
/** The file is a CBOR sequence (RFC 8742): the hash as a byte string, which these bytes begin, and the content. */
const HASH_PREFIX = Uint8Array.of(0x58, HASH_BYTES);

export function writeSnapshotFile(path: string, { hash, content }: EncodedSnapshot): Promise<void> {
  return writeAtomically(path, Buffer.concat([HASH_PREFIX, hash, content]));
}

/** Returns undefined if there is no file. @throws Refusal `malformed`, and errors of files */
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

/** The statement of the swarm about a snapshot, by which a client chooses one and limits its download. */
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

/** @param separator of the mesh's first trust anchor */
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

/** A member's vote on its own snapshot has the same form, with its partial signature. @throws Refusal `malformed` */
export function decodeSnapshotHeader(encoded: Uint8Array): SnapshotHeader {
  return readHeader(decodeCbor(encoded, "snapshotHeader"), "snapshotHeader");
}
