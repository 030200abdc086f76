/** Repeatable random changes of bytes, CBOR and DER. Most keep the outer encoding valid, and so reach the inner checks. */
import { sha256 } from "@noble/hashes/sha2.js";
import { concatBytes, utf8ToBytes } from "@noble/hashes/utils.js";

import { type CborKey, type CborValue, decodeCbor, encodeCbor } from "../../src/base/encoding/cbor.js";
import { DER, der } from "../../src/base/encoding/der.js";

const BYTES = [0, 1, 0x7f, 0x80, 0xff, ...utf8ToBytes("09azAZ.-_:/@*% \n")];
const NUMBERS = [0, 1, 23, 24, 32, 33, 255, 256, 2 ** 31, 2 ** 32 - 1, 2 ** 32, 2 ** 40, 2 ** 40 + 1, 2 ** 53 - 1, -1];
const STEPS = [1, 59, 60, 61, 256, 3_600, 86_400].flatMap((step) => [step, -step]);
const ITEMS: CborValue[] = [null, true, 0, "", new Uint8Array(), [], 2n ** 53n, 2n ** 64n - 1n];
const CHARACTERS = [..."0az:/.-[]A \n\0é\u2028\ufeff😀"];
const TAGS = [1, 2, 3, 4, 5, 6, 0x0c, 0x13, 0x16, 0x17, 0x18, 0x30, 0x31, 0x80, 0x82, 0x86, 0x87, 0xa0, 0xa1];

interface Element {
  readonly tag: number;
  readonly content: Uint8Array;
}

/** Returns the elements of a string of DER, or none if it is not one. */
function elementsOf(bytes: Uint8Array): Element[] {
  const elements: Element[] = [];
  for (let at = 0; at < bytes.length;) {
    const [tag = 0, first = Infinity] = bytes.subarray(at);
    const start = at + 2 + (first < 0x80 ? 0 : first - 0x80);
    const length = first < 0x80 ? first : bytes.subarray(at + 2, start).reduce((sum, byte) => 256 * sum + byte, 0);
    if ((at = start + length) > bytes.length) return [];
    elements.push({ tag, content: bytes.subarray(start, at) });
  }
  return elements;
}

const innerOf = ({ tag, content }: Element): Element[] =>
  (tag & 0x20) !== 0 || tag === DER.octetString ? elementsOf(content) : [];
const sizeOf = (element: Element): number => innerOf(element).reduce((sum, one) => sum + sizeOf(one), 1);

/** Returns the part of a certificate or a revocation list that is signed. */
export function signedPartOf(encoded: Uint8Array): Uint8Array {
  const [{ tag, content }] = elementsOf(encoded).flatMap(innerOf) as [Element];
  return der(tag, content);
}

export class Mutator {
  #state: Uint8Array;

  constructor(seed: string) {
    this.#state = utf8ToBytes(seed);
  }

  below(limit: number): number {
    this.#state = sha256(this.#state);
    return Buffer.from(this.#state).readUInt32BE() % Math.max(limit, 1);
  }

  pick<T>(choices: readonly T[]): T {
    return choices[this.below(choices.length)] as T;
  }

  /** Changes, inserts or removes a byte, or cuts the bytes off. */
  bytes(bytes: Uint8Array): Uint8Array {
    const at = this.pick([0, Math.max(bytes.length - 1, 0), this.below(bytes.length), this.below(bytes.length)]);
    const old = bytes[at] ?? 0;
    const put = this.pick([
      [old ^ (1 << this.below(8))],
      [old + 1],
      [old - 1],
      [this.pick(BYTES)],
      [],
      [old, this.pick(BYTES)],
    ]);
    const rest = bytes.subarray(this.below(16) === 0 ? bytes.length : at + 1);
    return concatBytes(bytes.subarray(0, at), Uint8Array.from(put), rest);
  }

  cbor(encoded: Uint8Array): Uint8Array {
    return this.below(5) === 0 ? this.bytes(encoded) : encodeCbor(this.value(decodeCbor(encoded, "original")));
  }

  /** Changes one item of a decoded value. */
  value(value: CborValue): CborValue {
    if (this.below(24) === 0) return this.pick(ITEMS);
    if (value instanceof Uint8Array) return this.bytes(value);
    if (typeof value === "number") {
      const next = this.below(2) === 0 ? this.pick(NUMBERS) : value + this.pick(STEPS);
      return Number.isSafeInteger(next) ? next : 0;
    }
    if (typeof value === "string") {
      const put = this.pick(CHARACTERS).repeat(this.pick([0, 1, 1, 1, 8, 60, 200]));
      return [...value].toSpliced(this.pick([0, this.below(value.length + 1)]), this.below(2), put).join("");
    }
    if (Array.isArray(value)) return this.#list(value as CborValue[], (item) => this.value(item));
    if (!(value instanceof Map)) return this.pick(ITEMS);
    const entries = [...(value as Map<CborKey, CborValue>)];
    return new Map(
      this.#list(entries, ([key, item]): [CborKey, CborValue] =>
        this.below(12) === 0 ? [this.below(12), item] : [key, this.value(item)],
      ),
    );
  }

  /** Changes one element at any depth, and corrects the lengths above it. */
  der(encoded: Uint8Array): Uint8Array {
    if (this.below(10) === 0) return this.bytes(encoded);
    const { tag, content } = this.#element(elementsOf(encoded)[0] as Element);
    return der(tag, content);
  }

  #element(element: Element): Element {
    const [{ tag, content }, inner] = [element, innerOf(element)];
    if (this.below(5 * sizeOf(element)) === 0) return { tag: this.pick(TAGS), content };
    if (inner.length === 0) return { tag, content: this.bytes(content) };
    const changed = this.#list(inner, (one) => this.#element(one), sizeOf);
    return { tag, content: concatBytes(...changed.map((one) => der(one.tag, one.content))) };
  }

  /** Changes an item, which is chosen by weight, or else removes, repeats or moves it. */
  #list<T>(items: readonly T[], change: (item: T) => T, weightOf: (item: T) => number = () => 1): T[] {
    if (items.length === 0) return [];
    const at = this.pick(items.flatMap((item, index) => Array<number>(weightOf(item)).fill(index)));
    const item = items[at] as T;
    if (this.below(6 * weightOf(item)) > 0) return items.with(at, change(item));
    const others = items.toSpliced(at, 1);
    return this.pick([others, items.toSpliced(at, 0, item), others.toSpliced(this.below(items.length), 0, item)]);
  }
}
