/** Readers that convert decoded CBOR to typed values; errors contain the path of the field. */
import type { CborKey, CborValue } from "./cbor.js";
import { malformed } from "./refusal.js";

/** Validates a decoded CBOR value and converts it to `T`. @throws Refusal `malformed` with `field`. */
export type Reader<T> = (value: CborValue, field: string) => T;

const describe = (value: CborValue): string => {
  if (value === null) return "null";
  if (value instanceof Uint8Array) return `${value.length} bytes`;
  if (value instanceof Map) return "a map";
  if (Array.isArray(value)) return `an array of ${value.length}`;
  return typeof value === "string" ? `text of ${value.length} characters` : `${typeof value} ${String(value)}`;
};

/**
 * Reads an integer from 0 to `maximum`.
 * @example
 * ```ts
 * read.uint(255)(7, "class"); // => 7
 * ```
 */
export function uint(maximum: number = Number.MAX_SAFE_INTEGER): Reader<number> {
  return (value, field) => {
    if (typeof value === "number" && value >= 0 && value <= maximum) return value;
    throw malformed(field, `must be an integer from 0 to ${maximum}, not ${describe(value)}`);
  };
}

/**
 * Reads an integer of either sign.
 * @example
 * ```ts
 * read.integer(-7, "algorithm"); // => -7
 * ```
 */
export const integer: Reader<number> = (value, field) => {
  if (typeof value === "number") return value;
  throw malformed(field, `must be an integer, not ${describe(value)}`);
};

/**
 * Reads an unsigned integer of up to 64 bits.
 * @example
 * ```ts
 * read.uint64(5, "number"); // => 5n
 * ```
 */
export const uint64: Reader<bigint> = (value, field) => {
  if ((typeof value === "number" || typeof value === "bigint") && value >= 0) return BigInt(value);
  throw malformed(field, `must be an unsigned integer, not ${describe(value)}`);
};

/**
 * Reads one of the given numbers.
 * @example
 * ```ts
 * read.oneOf(1, 2)(2, "kind"); // => 2
 * ```
 */
export function oneOf<const T extends number>(...allowed: readonly T[]): Reader<T> {
  return (value, field) => {
    const found = allowed.find((number) => number === value);
    if (found !== undefined) return found;
    throw malformed(field, `must be ${allowed.join(" or ")}, not ${describe(value)}`);
  };
}

/**
 * Reads a CBOR boolean.
 * @example
 * ```ts
 * read.boolean(true, "held"); // => true
 * ```
 */
export const boolean: Reader<boolean> = (value, field) => {
  if (typeof value === "boolean") return value;
  throw malformed(field, `must be a boolean, not ${describe(value)}`);
};

/**
 * Reads `minimum` to `maximum` bytes.
 * @example
 * ```ts
 * read.bytes(1, 4)(Uint8Array.of(9), "key"); // => Uint8Array.of(9)
 * ```
 */
export function bytes(minimum: number, maximum: number = minimum): Reader<Uint8Array> {
  return (value, field) => {
    if (value instanceof Uint8Array && value.length >= minimum && value.length <= maximum) return value;
    const length = minimum === maximum ? `${minimum}` : `${minimum} to ${maximum}`;
    throw malformed(field, `must have ${length} bytes, not ${describe(value)}`);
  };
}

/**
 * Reads text that passes `accept`; `what` describes valid text in errors.
 * @example
 * ```ts
 * read.text("a short name", (name) => name.length < 9)("lamp", "name"); // => "lamp"
 * ```
 */
export function text(what: string, accept: (text: string) => boolean): Reader<string> {
  return (value, field) => {
    if (typeof value === "string" && accept(value)) return value;
    throw malformed(
      field,
      `must be ${what}, not ${typeof value === "string" ? JSON.stringify(value) : describe(value)}`,
    );
  };
}

/**
 * Reads a value or `null`.
 * @example
 * ```ts
 * read.nullable(read.uint())(null, "next"); // => null
 * ```
 */
export function nullable<T>(read: Reader<T>): Reader<T | null> {
  return (value, field) => (value === null ? null : read(value, field));
}

/**
 * Reads an array of `minimum` to `maximum` items of one type.
 * @example
 * ```ts
 * read.list(read.uint(), 1, 3)([4, 5], "seats"); // => [4, 5]
 * ```
 */
export function list<T>(item: Reader<T>, minimum: number, maximum: number): Reader<T[]> {
  return (value, field) => {
    if (!Array.isArray(value) || value.length < minimum || value.length > maximum) {
      throw malformed(field, `must be an array of ${minimum} to ${maximum} items, not ${describe(value)}`);
    }
    return value.map((entry: CborValue, position) => item(entry, `${field}[${position}]`));
  };
}

/**
 * Reads an array with named positions: `tuple({ number: uint(), root: bytes(32) })` reads `[number, root]`.
 * @example
 * ```ts
 * read.tuple({ x: read.uint(), y: read.uint() })([1, 2], "point"); // => { x: 1, y: 2 }
 * ```
 */
export function tuple<T extends object>(places: { readonly [K in keyof T]: Reader<T[K]> }): Reader<T> {
  const readers = Object.entries(places) as [string, Reader<unknown>][];
  return (value, field) => {
    if (!Array.isArray(value) || value.length !== readers.length) {
      throw malformed(field, `must be an array of ${readers.length} items, not ${describe(value as CborValue)}`);
    }
    const fields: Record<string, unknown> = {};
    for (const [position, [name, read]] of readers.entries()) {
      fields[name] = read(value[position] as CborValue, `${field}.${name}`);
    }
    return fields as T;
  };
}

/**
 * Reads an array as `tuple` does, whose last item may be missing: one that was added to the format later.
 * @example
 * ```ts
 * read.extendedTuple({ x: read.uint() }, { y: read.uint() })([1], "point"); // => { x: 1 }
 * ```
 */
export function extendedTuple<T extends object, L extends object>(
  places: { readonly [K in keyof T]: Reader<T[K]> },
  last: { readonly [K in keyof L]: Reader<L[K]> },
): Reader<T & Partial<L>> {
  const [short, long] = [tuple<T>(places), tuple<T & L>({ ...places, ...last } as never)];
  const length = Object.keys(places).length;
  return (value, field) =>
    Array.isArray(value) && value.length > length ? long(value, field) : (short(value, field) as T & Partial<L>);
}

/** A key of a map, and the reader of its value. */
export interface Entry<T> {
  readonly key: CborKey;
  readonly read: Reader<T>;
  readonly optional: boolean;
}

/**
 * Declares a required entry of a CBOR map.
 * @example
 * ```ts
 * read.map({ x: read.entry(1, read.uint()) })(new Map([[1, 5]]), "point"); // => { x: 5 }
 * ```
 */
export function entry<T>(key: CborKey, read: Reader<T>): Entry<T> {
  return { key, read, optional: false };
}

/**
 * Declares an optional entry of a CBOR map.
 * @example
 * ```ts
 * read.map({ x: read.optional(1, read.uint()) })(new Map(), "point").x; // => undefined
 * ```
 */
export function optional<T>(key: CborKey, read: Reader<T>): Entry<T | undefined> {
  return { key, read, optional: true };
}

/**
 * Reads a map with exactly these keys, of which optional ones may be missing: `map({ expires: entry(4, uint()) })`.
 * @example
 * ```ts
 * read.map({ x: read.entry(1, read.uint()) })(new Map([[1, 5]]), "point"); // => { x: 5 }
 * ```
 */
export function map<T extends object>(entries: { readonly [K in keyof T]: Entry<T[K]> }): Reader<T> {
  const named = Object.entries(entries) as [string, Entry<unknown>][];
  const known = new Set(named.map(([, { key }]) => key));
  return (value, field) => {
    if (!(value instanceof Map)) throw malformed(field, `must be a map, not ${describe(value)}`);
    for (const key of value.keys()) {
      if (!known.has(key)) throw malformed(field, `has the unknown key ${JSON.stringify(String(key))}`);
    }
    const fields: Record<string, unknown> = {};
    for (const [name, { key, read, optional: mayMiss }] of named) {
      const found = value.get(key);
      if (found === undefined && !mayMiss) throw malformed(`${field}.${name}`, `is missing (key ${key})`);
      fields[name] = found === undefined ? undefined : read(found, `${field}.${name}`);
    }
    return fields as T;
  };
}

/**
 * Checks that values ascend without duplicates, so that a list has only one encoding. @throws Refusal `malformed`
 * @example
 * ```ts
 * read.expectAscending([1, 2, 2], "seats"); // throws "malformed"
 * ```
 */
export function expectAscending(values: readonly (number | string)[], field: string): void {
  const position = values.findIndex((value, i) => i > 0 && value <= (values[i - 1] as number | string));
  if (position >= 0) throw malformed(`${field}[${position}]`, "is not in ascending order");
}
