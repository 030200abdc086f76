/** Collections for millions of devices, as flat bytes: objects and strings would take five times the memory. */
import { createHash } from "node:crypto";

import { type CertifiedKey, type DeviceKey, isDeviceKey } from "../../base/encoding/certified-key.js";
import { KEY_TYPE } from "../../base/statements/cose.js";
import { type BatchFolder, decodeRecord } from "../batch-folder.js";
import { TLS_ONLY_KEY, lookupBytes, recordLookupBytes } from "../tls-only-keys.js";

const KEYS_IN_PAGE = 4_096;
const KEY_LENGTH = 33;
const HASHED = 1;

/** Passes the bytes by which each key of a batch is found, with its position. */
export async function visitKeys(
  batch: BatchFolder,
  visit: (key: Uint8Array, position: number) => unknown,
): Promise<void> {
  for (let from = 0; from < batch.facts.count; from += KEYS_IN_PAGE) {
    const count = Math.min(KEYS_IN_PAGE, batch.facts.count - from);
    const records = await batch.someRecords(from, count);
    for (let i = 0; i < count; i++) visit(recordLookupBytes(decodeRecord(records, i)), from + i);
  }
}

/**
 * A list of keys. The first byte tells the type: 0 for Ed25519, 1 for the hash of an RSA or P-384 key, and 2 or 3 for
 * a compressed P-256 point.
 */
export class PackedKeys {
  readonly #pages: Uint8Array[] = [];
  length = 0;

  push(key: CertifiedKey): void {
    if (this.length % KEYS_IN_PAGE === 0) this.#pages.push(new Uint8Array(KEYS_IN_PAGE * KEY_LENGTH));
    const [slot, bytes] = [this.#slot(this.length++), lookupBytes(key)];
    if (!isDeviceKey(key)) slot[0] = HASHED;
    slot.set(bytes, KEY_LENGTH - bytes.length);
  }

  /** Returns the hash of an RSA or P-384 key, for which `at` returns the manifest's placeholder. */
  hashAt(position: number): Uint8Array | undefined {
    const slot = this.#slot(position);
    return slot[0] === HASHED ? slot.subarray(1) : undefined;
  }

  at(position: number): DeviceKey {
    const slot = this.#slot(position);
    if (slot[0] === HASHED) return TLS_ONLY_KEY;
    return slot[0] === 0
      ? { type: KEY_TYPE.ed25519, bytes: slot.slice(1) }
      : { type: KEY_TYPE.p256, bytes: slot.slice() };
  }

  #slot(position: number): Uint8Array {
    const at = (position % KEYS_IN_PAGE) * KEY_LENGTH;
    return (this.#pages[Math.floor(position / KEYS_IN_PAGE)] as Uint8Array).subarray(at, at + KEY_LENGTH);
  }
}

/**
 * 32-bit words per entry: 96 bits of SHA-256, and the number plus 1. Among 12 million values, the probability of a
 * collision is 2^-50.
 */
const WORDS = 4;
/** Tables that grow separately, so that growth needs little spare memory. */
const TABLES = 64;
/** Size of the filter that spares most absent values their SHA-256, as when a short list is compared with a fleet. */
const FILTER_BITS = 20;

/** Maps values to numbers by their hashes, with open addressing. */
export class NumbersByValue {
  readonly #tables = Array.from({ length: TABLES }, () => ({ words: new Uint32Array(8 * WORDS), count: 0 }));
  readonly #filter = new Uint8Array(2 ** FILTER_BITS / 8);

  get(kind: string, value: string | Uint8Array): number | undefined {
    const bit = filterBitOf(value);
    if (((this.#filter[bit >>> 3] as number) & (1 << (bit & 7))) === 0) return undefined;
    return this.#find(kind, value, undefined);
  }

  /** Returns the number already stored for a value. For a new value, stores `number` and returns undefined. */
  claim(kind: string, value: string | Uint8Array, number: number): number | undefined {
    const bit = filterBitOf(value);
    this.#filter[bit >>> 3] = (this.#filter[bit >>> 3] as number) | (1 << (bit & 7));
    return this.#find(kind, value, number);
  }

  #find(kind: string, value: string | Uint8Array, number: number | undefined): number | undefined {
    const hash = createHash("sha256").update(`${kind}\0`).update(value).digest();
    const entry = [hash.readUInt32BE(0), hash.readUInt32BE(4), hash.readUInt32BE(8), (number ?? 0) + 1];
    const table = this.#tables[hash.readUInt8(12) % TABLES] as { words: Uint32Array; count: number };
    const at = slotOf(table.words, entry);
    const known = table.words[at + 3] as number;
    if (known !== 0) return known - 1;
    if (number === undefined) return undefined;
    table.words.set(entry, at);
    if (++table.count > (0.8 * table.words.length) / WORDS) table.words = doubled(table.words);
    return undefined;
  }
}

/** FNV-1a. A kind has either texts or bytes as its values. */
function filterBitOf(value: string | Uint8Array): number {
  let hash = 0x811c9dc5;
  for (let at = 0; at < value.length; at++)
    hash = Math.imul(hash ^ (typeof value === "string" ? value.charCodeAt(at) : (value[at] as number)), 0x01000193);
  return hash >>> (32 - FILTER_BITS);
}

function slotOf(words: Uint32Array, entry: ArrayLike<number>): number {
  for (let at = ((entry[0] as number) * WORDS) % words.length; ; at = (at + WORDS) % words.length) {
    if (words[at + 3] === 0 || (words[at] === entry[0] && words[at + 1] === entry[1] && words[at + 2] === entry[2]))
      return at;
  }
}

function doubled(words: Uint32Array): Uint32Array {
  const larger = new Uint32Array(2 * words.length);
  for (let at = 0; at < words.length; at += WORDS) {
    const entry = words.subarray(at, at + WORDS);
    if (entry[3] !== 0) larger.set(entry, slotOf(larger, entry));
  }
  return larger;
}
