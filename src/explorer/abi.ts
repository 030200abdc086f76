/**
 * Reads ABI-encoded arguments directly as JSON, about 30 times as fast as ethers. It reads only the regular encoding,
 * which contracts and wallets produce: for anything else, callers use ethers, whose results are the same.
 */
import type { EventFragment, Fragment, ParamType } from "ethers";

import { BoundedMap } from "../base/collections/bounded-map.js";
import { treeKeccak } from "../base/crypto/keccak.js";
import type { Args, Json } from "./json.js";

/** Options for converting decoded values to the JSON that the explorer stores. */
export interface Shown {
  readonly bytes: (hex: string) => string;
  readonly text: (text: string) => string;
  /** Called for each address and number, in order, so that the caller can record which entities the data refers to. */
  readonly mention: (type: ParamType, value: string) => void;
  /** Maximum number of list items to show. The remaining items are only counted. */
  readonly maximumItems: number;
}

/**
 * Reads the value whose first 32-byte word is at `at`. ABI offsets count from `base`. Both positions are in hex digits.
 */
type Read = (data: Data, at: number, base: number, shown: Shown) => Json;

interface Type {
  readonly read: Read;
  /** The size of this type's head in the ABI encoding, in hex digits. */
  readonly size: number;
  readonly isDynamic: boolean;
}

/** Thrown for data that is not in the standard ABI encoding, so that the caller falls back to ethers. */
class Irregular extends Error {}

const WORD = 64;
const ADDRESS = 40;
const LOWER_A = 0x61;
const CASE_DISTANCE = 0x20;
const MAXIMUM_SPELLINGS = 20_000;
const MAXIMUM_TYPES = 4_096;
const spellings = new BoundedMap<string, string>(MAXIMUM_SPELLINGS);

/** Returns the checksummed address (EIP-55). Cached, since it needs a hash and most addresses recur. */
function spelled(address: string): string {
  const known = spellings.get(address);
  if (known !== undefined) return known;
  const digits = Buffer.from(address.toLowerCase(), "latin1");
  const hash = treeKeccak(digits);
  for (let i = 0; i < ADDRESS; i++) {
    const [digit, isUpper] = [digits[i] as number, ((hash[i >> 1] as number) & (i % 2 === 0 ? 0x80 : 0x08)) !== 0];
    if (isUpper && digit >= LOWER_A) digits[i] = digit - CASE_DISTANCE;
  }
  const spelling = `0x${digits.toString("latin1")}`;
  spellings.set(address, spelling);
  return spelling;
}

class Data {
  readonly #digits: string;
  /**
   * How many more 32-byte words may be read. The standard encoding reads no word twice, so this stops crafted offsets
   * from causing unbounded work.
   */
  #words: number;

  constructor(digits: string) {
    this.#digits = digits;
    this.#words = digits.length / WORD;
  }

  get length(): number {
    return this.#digits.length;
  }

  /** Digits of the word at `at`. */
  word(at: number): string {
    if (at + WORD > this.#digits.length || --this.#words < 0) throw new Irregular();
    return this.#digits.slice(at, at + WORD);
  }

  /** Reads a length or offset, which must fit within the data. */
  count(at: number): number {
    const word = this.word(at);
    const value = Number.parseInt(word.slice(-12), 16);
    if (!word.startsWith("0".repeat(WORD - 12)) || 2 * value > this.#digits.length) throw new Irregular();
    return value;
  }

  bytes(at: number, length: number): string {
    const words = Math.ceil((2 * length) / WORD);
    if (at + words * WORD > this.#digits.length || (this.#words -= words) < 0) throw new Irregular();
    return this.#digits.slice(at, at + 2 * length);
  }
}

/** Compiled types, which are few: those of the contracts' ABIs. */
const compiled = new BoundedMap<ParamType, Type | undefined>(MAXIMUM_TYPES);

/**
 * Returns the cached reader for an ABI type.
 * @returns undefined for a type that this file does not read
 */
function typeOf(type: ParamType): Type | undefined {
  if (!compiled.has(type)) compiled.set(type, compile(type));
  return compiled.get(type);
}

function compile(type: ParamType): Type | undefined {
  const { arrayChildren, arrayLength, components, baseType } = type;
  if (arrayChildren !== null) return listOf(arrayChildren, arrayLength ?? -1);
  if (components !== null) {
    const read = readFields(components);
    const types = components.map(typeOf);
    const isDynamic = types.some((one) => one?.isDynamic);
    const size = isDynamic ? WORD : types.reduce((sum, one) => sum + (one?.size ?? 0), 0);
    return read && { read, size, isDynamic };
  }
  const read = readerOf(type, baseType);
  return read && { read, size: WORD, isDynamic: baseType === "bytes" || baseType === "string" };
}

function readerOf(type: ParamType, baseType: string): Read | undefined {
  if (baseType === "address") {
    return (data, at, _, { mention }) => {
      const word = data.word(at);
      if (!word.startsWith("0".repeat(WORD - ADDRESS))) throw new Irregular();
      const address = spelled(word.slice(-ADDRESS));
      mention(type, address);
      return address;
    };
  }
  if (baseType === "bool") {
    return (data, at) => {
      const word = data.word(at);
      if (!/^0{63}[01]$/.test(word)) throw new Irregular();
      return word.endsWith("1");
    };
  }
  if (/^uint\d+$/.test(baseType)) {
    const unused = "0".repeat(WORD - Number(baseType.slice(4)) / 4);
    return (data, at, _, { mention }) => {
      const word = data.word(at);
      if (!word.startsWith(unused)) throw new Irregular();
      const value = numberText(word);
      mention(type, value);
      return value;
    };
  }
  if (/^int\d+$/.test(baseType)) {
    return (data, at, _, { mention }) => {
      const value = BigInt.asIntN(4 * WORD, BigInt(`0x${data.word(at)}`));
      if (BigInt.asIntN(Number(baseType.slice(3)), value) !== value) throw new Irregular();
      mention(type, value.toString());
      return value.toString();
    };
  }
  if (/^bytes\d+$/.test(baseType)) {
    const digits = 2 * Number(baseType.slice(5));
    return (data, at, _, shown) => shown.bytes(`0x${data.word(at).slice(0, digits)}`);
  }
  if (baseType === "bytes") return (data, at, _, shown) => shown.bytes(`0x${data.bytes(at + WORD, data.count(at))}`);
  if (baseType !== "string") return undefined;
  return (data, at, _, shown) => {
    const text = Buffer.from(data.bytes(at + WORD, data.count(at)), "hex").toString("utf8");
    if (text.includes("\ufffd")) throw new Irregular();
    return shown.text(text);
  };
}

function numberText(word: string): string {
  return word.startsWith("0".repeat(WORD - 13))
    ? String(Number.parseInt(word.slice(-13), 16))
    : BigInt(`0x${word}`).toString();
}

function listOf(child: ParamType, length: number): Type | undefined {
  const type = typeOf(child);
  if (type === undefined) return undefined;
  const isDynamic = length < 0 || type.isDynamic;
  const read: Read = (data, at, _, shown) => {
    const count = length < 0 ? data.count(at) : length;
    const start = length < 0 ? at + WORD : at;
    // Leave a truncated list of dynamic items to ethers. It rejects a list with an unreadable item even beyond those
    // that are shown, and those are not checked here.
    const isCut = count > shown.maximumItems && type.isDynamic;
    if (start + count * type.size > data.length || isCut) throw new Irregular();
    const items: Json[] = [];
    for (let i = 0; i < Math.min(count, shown.maximumItems); i++) {
      items.push(readAt(type, data, start + i * type.size, start, shown));
    }
    return count > shown.maximumItems ? [...items, `… (${count} in total)`] : items;
  };
  return { read, size: isDynamic ? WORD : length * type.size, isDynamic };
}

/** Follows the offset of a dynamic value. */
function readAt({ isDynamic, read }: Type, data: Data, at: number, base: number, shown: Shown): Json {
  return isDynamic ? read(data, base + 2 * data.count(at), base, shown) : read(data, at, base, shown);
}

function readFields(inputs: readonly ParamType[]): Read | undefined {
  const fields: { readonly name: string; readonly type: Type; readonly at: number }[] = [];
  let at = 0;
  for (const [index, input] of inputs.entries()) {
    const type = typeOf(input);
    if (type === undefined) return undefined;
    fields.push({ name: argumentName(input, index), type, at });
    at += type.size;
  }
  return (data, start, _, shown) => {
    const values: Record<string, Json> = {};
    for (const field of fields) values[field.name] = readAt(field.type, data, start + field.at, start, shown);
    return values;
  };
}

/** Name of an argument; its position if it has none. */
export function argumentName(input: ParamType, index: number): string {
  return input.name || `value ${index + 1}`;
}

/** Decodes arguments from hex digits. Returns undefined if they are not in the standard encoding. */
type Reader = (digits: string, shown: Shown) => Readonly<Record<string, Json>> | undefined;

function readerFor(inputs: readonly ParamType[]): Reader | undefined {
  const read = readFields(inputs);
  if (read === undefined) return undefined;
  return (digits, shown) => {
    try {
      return read(new Data(digits), 0, 0, shown) as Record<string, Json>;
    } catch (error) {
      if (error instanceof Irregular) return undefined;
      throw error;
    }
  };
}

/** Decodes a call's arguments. Returns undefined if the caller has to use ethers instead. */
export type CallReader = (input: string, shown: Shown) => Args | undefined;

export function callReader({ inputs }: Fragment): CallReader {
  const read = readerFor(inputs);
  return (input, shown) => read?.(input.slice(10), shown);
}

/** Decodes a log's arguments. Returns undefined if the caller has to use ethers instead. */
export type LogReader = (topics: readonly string[], data: string, shown: Shown) => Args | undefined;

/** Types of which topics contain only the hash. */
const HASHED = /^(array|bytes|string|tuple)$/;

export function logReader({ inputs }: EventFragment): LogReader {
  const indexed = inputs.filter((input) => input.indexed);
  const fromTopics = readerFor(indexed);
  const fromData = readerFor(inputs.filter((input) => !input.indexed));
  const isReadable = inputs.every(({ name }) => name !== "") && !indexed.some(({ baseType }) => HASHED.test(baseType));
  if (!isReadable || fromTopics === undefined || fromData === undefined) return () => undefined;
  return (topics, data, shown) => {
    if (topics.length !== 1 + indexed.length) return undefined;
    const digits = topics.slice(1).map((topic) => topic.slice(2));
    const first = fromTopics(digits.join(""), shown);
    const second = first && fromData(data.slice(2), shown);
    return (
      second && Object.fromEntries(inputs.map((one) => [one.name, (one.indexed ? first : second)[one.name] as Json]))
    );
  };
}
