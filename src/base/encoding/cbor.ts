/**
 * Deterministic CBOR: RFC 8949, section 4.2.1 (core deterministic encoding), based on cborg. The decoder refuses every
 * other encoding of the same value, and everything that Swarmkeep does not use: tags, floats, `undefined`, indefinite
 * lengths, keys that are neither integers nor text.
 */
import { type Token, Tokenizer, Type, decode, encode, rfc8949EncodeOptions } from "cborg";

import { malformed } from "./refusal.js";
import { compareBytes } from "../crypto/bytes.js";

export type CborKey = number | bigint | string;
export type CborValue =
  number | bigint | boolean | null | string | Uint8Array | readonly CborValue[] | ReadonlyMap<CborKey, CborValue>;

export interface CborLimits {
  /** Length of the whole item in bytes. */
  readonly maximumLength: number;
  /** Nesting depth of arrays and maps. */
  readonly maximumDepth: number;
  /** Accepts maps whose keys are not sorted: only for objects that other software encodes. */
  readonly hasAnyOrder?: boolean;
}

/** Sufficient for all objects except trust bundles, which have their own limits. */
export const DEFAULT_LIMITS: CborLimits = { maximumLength: 16_384, maximumDepth: 8 };

/**
 * Encodes a value as deterministic CBOR (RFC 8949).
 * @example
 * ```ts
 * encodeCbor([1, "a"]); // => Uint8Array.of(0x82, 0x01, 0x61, 0x61)
 * ```
 */
export function encodeCbor(value: CborValue): Uint8Array {
  return encode(value, rfc8949EncodeOptions);
}

interface Container {
  isMap: boolean;
  /** Number of items still to read; keys and values count separately. */
  remaining: number;
  /** The previous key of a map, encoded. */
  key: Uint8Array | undefined;
}

/**
 * Extends cborg's tokenizer to refuse non-deterministic input that it accepts: keys that are not sorted bytewise, and
 * text that is not UTF-8. Adds a depth limit (cborg's recursion has none) and a list of allowed types.
 */
class StrictTokenizer extends Tokenizer {
  readonly #open: Container[] = [];
  readonly #maximumDepth: number;
  readonly #hasAnyOrder: boolean;

  constructor(data: Uint8Array, { maximumDepth, hasAnyOrder = false }: CborLimits) {
    super(data, TOKEN_OPTIONS);
    this.#maximumDepth = maximumDepth;
    this.#hasAnyOrder = hasAnyOrder;
  }

  override next(): Token {
    const start = this.pos();
    const token = super.next();
    const parent = this.#open.at(-1);
    if (parent !== undefined) {
      const isKey = parent.isMap && parent.remaining % 2 === 0;
      if (isKey) {
        if (!KEY_TYPES.has(token.type)) throw new Error(`a map key is a ${token.type.name}`);
        const key = this.data.subarray(start, this.pos());
        if (parent.key !== undefined && !this.#hasAnyOrder && compareBytes(parent.key, key) >= 0) {
          throw new Error("the keys are not sorted");
        }
        parent.key = key;
      }
      parent.remaining--;
    }
    if (token.type === Type.array || token.type === Type.map) {
      if (this.#open.length === this.#maximumDepth) throw new Error(`nested deeper than ${this.#maximumDepth}`);
      const isMap = token.type === Type.map;
      this.#open.push({ isMap, remaining: isMap ? 2 * token.value : token.value, key: undefined });
    } else if (!SCALAR_TYPES.has(token.type)) {
      throw new Error(`a ${token.type.name} is not allowed`);
    } else if (token.type === Type.string && token.byteValue !== undefined) {
      // If each byte gave one character and none was replaced, the text is ASCII and needs no strict decoding.
      const isAscii = token.value.length === token.byteValue.length && !token.value.includes("\uFFFD");
      if (!isAscii) token.value = textOf(token.byteValue);
    }
    while (this.#open.at(-1)?.remaining === 0) this.#open.pop();
    return token;
  }
}

const TOKEN_OPTIONS = {
  strict: true,
  allowIndefinite: false,
  allowUndefined: false,
  allowInfinity: false,
  allowNaN: false,
  allowBigInt: true,
  retainStringBytes: true,
};
const KEY_TYPES: ReadonlySet<Type> = new Set([Type.uint, Type.negint, Type.string]);
const SCALAR_TYPES: ReadonlySet<Type> = new Set([...KEY_TYPES, Type.bytes, Type.true, Type.false, Type.null]);

/**
 * Decodes a single item that must fill `bytes`. Byte strings are copies, except from a `Buffer`: these are views, and
 * are erased with it.
 * @param name prefix of error messages
 * @throws Refusal `malformed`
 * @example
 * ```ts
 * decodeCbor(Uint8Array.of(0x82, 0x01, 0x61, 0x61), "pair"); // => [1, "a"]
 * ```
 */
export function decodeCbor(bytes: Uint8Array, name: string, limits: CborLimits = DEFAULT_LIMITS): CborValue {
  if (bytes.length > limits.maximumLength) {
    throw malformed(name, `has ${bytes.length} bytes, above the limit of ${limits.maximumLength}`);
  }
  try {
    // cborg copies these options for each item. To keep them small, the token options go only to the tokenizer.
    return decode(bytes, {
      useMaps: true,
      rejectDuplicateMapKeys: true,
      tokenizer: new StrictTokenizer(bytes, limits),
    });
  } catch (error) {
    throw malformed(name, `is not deterministic CBOR (RFC 8949, section 4.2.1) (${(error as Error).message})`, error);
  }
}

/**
 * Returns the first values within nested arrays, in their order, from the beginning of an item. Returns undefined if
 * these bytes have fewer, or are malformed.
 */
export function leadingScalars(bytes: Uint8Array, count: number): unknown[] | undefined {
  const [tokenizer, values] = [new StrictTokenizer(bytes, DEFAULT_LIMITS), [] as unknown[]];
  try {
    while (values.length < count) {
      const { type, value } = tokenizer.next();
      if (SCALAR_TYPES.has(type)) values.push(value);
    }
    return values;
  } catch {
    return undefined;
  }
}

/**
 * Unlike cborg's decoder, it refuses malformed text and keeps U+FEFF at the beginning, so that different bytes never
 * give the same text.
 */
const UTF8 = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

function textOf(bytes: Uint8Array): string {
  try {
    return UTF8.decode(bytes);
  } catch (cause) {
    throw new Error("a text is not UTF-8", { cause });
  }
}
