/** Encodes logs in a small part of the time that ethers takes. The first log of each event is compared with its result. */
import { deepStrictEqual } from "node:assert";

import type { EventFragment, Interface, ParamType } from "ethers";

interface Encoded {
  readonly topics: string[];
  readonly data: string;
}

const WORD = 64;
const word = (value: unknown): string =>
  BigInt(value as bigint)
    .toString(16)
    .padStart(WORD, "0");
const padded = (digits: string): string => digits.padEnd(WORD * Math.ceil(digits.length / WORD), "0");

function isDynamic({ baseType, arrayChildren, arrayLength, components }: ParamType): boolean {
  if (arrayChildren !== null) return arrayLength === -1 || isDynamic(arrayChildren);
  return components?.some(isDynamic) ?? (baseType === "bytes" || baseType === "string");
}

function digitsOf({ baseType, arrayChildren, arrayLength, components }: ParamType, value: unknown): string {
  if (arrayChildren !== null) {
    const items = value as readonly unknown[];
    return (
      (arrayLength === -1 ? word(items.length) : "") +
      sequence(
        items.map(() => arrayChildren),
        items,
      )
    );
  }
  if (components !== null) {
    const named = value as Readonly<Record<string, unknown>>;
    return sequence(components, Array.isArray(value) ? value : components.map(({ name }) => named[name]));
  }
  if (baseType !== "string" && !baseType.startsWith("bytes")) return word(value);
  const isHex = typeof value === "string" && baseType !== "string";
  const digits = isHex ? value.slice(2) : Buffer.from(value as string).toString("hex");
  return (baseType === "string" || baseType === "bytes" ? word(digits.length / 2) : "") + padded(digits);
}

function sequence(types: readonly ParamType[], values: readonly unknown[]): string {
  const parts = types.map((type, i) => ({ digits: digitsOf(type, values[i]), isTail: isDynamic(type) }));
  const start = parts.reduce((sum, { digits, isTail }) => sum + (isTail ? WORD : digits.length), 0);
  let [head, tail] = ["", ""];
  for (const { digits, isTail } of parts) {
    head += isTail ? word((start + tail.length) / 2) : digits;
    if (isTail) tail += digits;
  }
  return head + tail;
}

export interface EventEncoder {
  readonly inputs: readonly ParamType[];
  encode(values: readonly unknown[]): Encoded;
}

export function eventEncoder(abi: Interface, name: string): EventEncoder {
  const fragment = abi.getEvent(name) as EventFragment;
  const { inputs, topicHash } = fragment;
  const unindexed = inputs.filter(({ indexed }) => !indexed);
  let isCompared = false;
  return {
    inputs,
    encode(values) {
      const topics = inputs.flatMap((input, i) => (input.indexed ? `0x${digitsOf(input, values[i])}` : []));
      const data = sequence(
        unindexed,
        values.filter((_, i) => !inputs[i]?.indexed),
      );
      const log = { topics: [topicHash, ...topics], data: `0x${data}` };
      if (!isCompared) deepStrictEqual(log, abi.encodeEventLog(fragment, values));
      isCompared = true;
      return log;
    },
  };
}
