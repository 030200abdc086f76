/**
 * The state of a projection as deterministic CBOR (docs/protocol.md, section 10.2). Equal states have equal bytes:
 * fields are sorted, and lists, maps and sets have the order that the events gave them.
 */
import { hexToBytes } from "@noble/hashes/utils.js";

import { type CborValue, decodeCbor, encodeCbor } from "../encoding/cbor.js";
import { toHex0x } from "../encoding/hex.js";
import { malformed } from "../encoding/refusal.js";
import { History } from "./history.js";

/** Five years of a million devices take about 2 MB, and 32,768 candidates about 25 MB. */
export const MAXIMUM_SNAPSHOT_BYTES = 64 * 2 ** 20;
const MAXIMUM_DEPTH = 24;

/** First item of an array. */
const KIND = { list: 0, map: 1, set: 2, history: 3 } as const;

/** @throws TypeError for a value of another type than those below, or a number that is not an integer */
export function encodeLedgerState(state: unknown): Uint8Array {
  return encodeCbor(itemOf(state));
}

/** Checks the encoding, but not the fields: only a state whose hash was verified is used. @throws Refusal `malformed` */
export function decodeLedgerState(bytes: Uint8Array): unknown {
  return valueOf(decodeCbor(bytes, "state", { maximumLength: MAXIMUM_SNAPSHOT_BYTES, maximumDepth: MAXIMUM_DEPTH }));
}

const NO_BYTES = new Uint8Array();

function itemOf(value: unknown): CborValue {
  if (value === undefined) return null;
  if (typeof value === "string" || typeof value === "boolean" || Number.isSafeInteger(value)) return value as CborValue;
  if (typeof value === "bigint" && value >= 0n) return value === 0n ? NO_BYTES : bytesOf(value);
  // Spreading fills the holes of an array.
  if (Array.isArray(value)) return [KIND.list, ...[...value].map(itemOf)];
  if (value instanceof Map) return [KIND.map, ...[...value].flatMap(([key, entry]) => [itemOf(key), itemOf(entry)])];
  if (value instanceof Set) return [KIND.set, ...[...value].map(itemOf)];
  if (value instanceof History)
    return [KIND.history, ...value.versions.flatMap((one) => [one.block, itemOf(one.value)])];
  if (typeof value === "object" && value !== null && Object.getPrototypeOf(value) === Object.prototype) {
    return new Map(Object.entries(value).map(([name, field]) => [name, itemOf(field)]));
  }
  throw new TypeError(`the ${typeof value} ${String(value)} cannot be part of a snapshot`);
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
    throw malformed("state", "has an array that is no list, map, set or history");
  }
  const pairs = Array.from({ length: values.length / 2 }, (_, i) => [values[2 * i], values[2 * i + 1]] as const);
  return kind === KIND.map
    ? new Map(pairs)
    : new History(pairs.map(([block, value]) => ({ block: block as number, value })));
}
