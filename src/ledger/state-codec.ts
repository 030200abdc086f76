/**
 * The state of a projection as deterministic CBOR (docs/protocol/ledger.md, section 2.2). Equal states have equal
 * bytes: fields are sorted, and lists, maps and sets have the order that the events gave them.
 */
import { hexToBytes } from "@noble/hashes/utils.js";

import { compareBytes } from "../base/crypto/bytes.js";
import { type CborValue, decodeCbor, encodeCbor } from "../base/encoding/cbor.js";
import { toHex0x } from "../base/encoding/hex.js";
import { malformed } from "../base/encoding/refusal.js";
import { History } from "./history.js";

/** Five years of a million devices take about 2 MB, and 32,768 candidates about 25 MB. */
export const MAXIMUM_SNAPSHOT_BYTES = 64 * 2 ** 20;
const MAXIMUM_DEPTH = 24;

/** Type tags for containers. Each container is encoded as an array that starts with its tag. */
const KIND = { list: 0, map: 1, set: 2, history: 3 } as const;

/** Items of a long array that are encoded together. */
const PIECE = 64;
/** Major types of CBOR (RFC 8949, section 3.1). */
const MAJOR = { array: 4, map: 5 } as const;

/**
 * Yields the encoding in pieces that each take little time. The state must not change meanwhile.
 * @throws TypeError for a value of another type than those below, or a number that is not an integer
 */
export function* ledgerStatePieces(state: unknown): Generator<Uint8Array> {
  const items = arrayOf(state);
  if (items !== undefined) {
    yield headOf(MAJOR.array, items.length);
    if (items.length <= PIECE) for (const item of items) yield* ledgerStatePieces(item);
    else {
      for (let at = 0; at < items.length; at += PIECE) {
        const some = items.slice(at, at + PIECE);
        yield encodeCbor(some.map(itemOf)).subarray(headOf(MAJOR.array, some.length).length);
      }
    }
  } else if (isRecord(state)) {
    const fields = Object.entries(state).map(([name, field]) => [encodeCbor(name), field] as const);
    yield headOf(MAJOR.map, fields.length);
    for (const [name, field] of fields.sort(([a], [b]) => compareBytes(a, b))) {
      yield name;
      yield* ledgerStatePieces(field);
    }
  } else yield encodeCbor(itemOf(state));
}

/** Encodes a CBOR container header, by encoding the length as an integer and changing the major type. */
function headOf(major: number, length: number): Uint8Array {
  return encodeCbor(length).map((byte, at) => (at === 0 ? byte | (major << 5) : byte));
}

/**
 * Decodes a projection's state. It checks the CBOR but not the fields, because callers pass only bytes whose hash they
 * have verified.
 * @throws Refusal `malformed`
 */
export function decodeLedgerState(bytes: Uint8Array): unknown {
  return valueOf(decodeCbor(bytes, "state", { maximumLength: MAXIMUM_SNAPSHOT_BYTES, maximumDepth: MAXIMUM_DEPTH }));
}

const NO_BYTES = new Uint8Array();

function itemOf(value: unknown): CborValue {
  if (value === undefined) return null;
  if (typeof value === "string" || typeof value === "boolean" || Number.isSafeInteger(value)) return value as CborValue;
  if (typeof value === "bigint" && value >= 0n) return value === 0n ? NO_BYTES : bytesOf(value);
  const items = arrayOf(value);
  if (items !== undefined) return items.map(itemOf);
  if (isRecord(value)) return new Map(Object.entries(value).map(([name, field]) => [name, itemOf(field)]));
  throw new TypeError(`the ${typeof value} ${String(value)} cannot be part of a snapshot`);
}

/** Returns the kind of a container, followed by its values; undefined for other values. */
function arrayOf(value: unknown): unknown[] | undefined {
  // Spreading fills the holes of an array.
  if (Array.isArray(value)) return [KIND.list, ...value];
  if (value instanceof Map) return [KIND.map, ...[...value].flat()];
  if (value instanceof Set) return [KIND.set, ...value];
  if (value instanceof History) return [KIND.history, ...value.versions.flatMap((one) => [one.block, one.value])];
  return undefined;
}

function isRecord(value: unknown): value is object {
  return typeof value === "object" && value !== null && Object.getPrototypeOf(value) === Object.prototype;
}

/** Big-endian, without leading zeros. */
function bytesOf(integer: bigint): Uint8Array {
  const digits = integer.toString(16);
  return hexToBytes(digits.length % 2 === 0 ? digits : `0${digits}`);
}

function valueOf(item: CborValue): unknown {
  if (item === null) return undefined;
  if (typeof item === "bigint") throw malformed("state", `has the number ${item}, beyond 2^53`);
  if (typeof item !== "object") return item;
  if (item instanceof Uint8Array) {
    if (item[0] === 0 || item.length > 32)
      throw malformed("state", "has an integer with a leading zero or over 32 bytes");
    return item.length === 0 ? 0n : BigInt(toHex0x(item));
  }
  if (item instanceof Map) return Object.fromEntries([...item].map(([name, field]) => [name, valueOf(field)]));
  const [kind, ...items] = item as readonly CborValue[];
  const values = items.map(valueOf);
  if (kind === KIND.list) return values;
  if (kind === KIND.set) return new Set(values);
  if ((kind !== KIND.map && kind !== KIND.history) || values.length % 2 !== 0) {
    throw malformed("state", "has an array that is not a list, map, set or history");
  }
  const pairs = Array.from({ length: values.length / 2 }, (_, i) => [values[2 * i], values[2 * i + 1]] as const);
  return kind === KIND.map
    ? new Map(pairs)
    : new History(pairs.map(([block, value]) => ({ block: block as number, value })));
}
