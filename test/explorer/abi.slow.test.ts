/** Calls and logs of all contracts are decoded as by ethers, whatever the bytes are. */
import { expect } from "chai";
import { type ParamType, type Result, AbiCoder, EventFragment, FunctionFragment } from "ethers";

import { type Shown, callReader, logReader } from "../../src/explorer/abi.js";
import { type Mention, Decoder, fieldsOf } from "../../src/explorer/decoding.js";
import { type AnyContractName, INTERFACES } from "../../src/ledger/contracts.js";
import { ADDRESSES } from "./large-chain.js";

/** Deterministic numbers below `limit` (Numerical Recipes' generator). */
function generator(seed: number): (limit: number) => number {
  let state = seed;
  return (limit) => {
    state = (Math.imul(state, 1_664_525) + 1_013_904_223) >>> 0;
    return Math.floor((state / 2 ** 32) * limit);
  };
}

const random = generator(7);

function digits(bytes: number): string {
  return Array.from({ length: bytes }, () => random(256).toString(16).padStart(2, "0")).join("");
}

function valueOf(type: ParamType): unknown {
  const { arrayChildren, arrayLength, components, baseType } = type;
  if (arrayChildren !== null) {
    // Longer lists than are shown, too.
    const isLong = /^(uint|string)/.test(arrayChildren.baseType) && random(8) === 0;
    const length = arrayLength !== null && arrayLength >= 0 ? arrayLength : isLong ? 300 : random(4);
    return Array.from({ length }, () => valueOf(arrayChildren));
  }
  if (components !== null) return components.map(valueOf);
  if (baseType === "address") return `0x${random(4) === 0 ? "0".repeat(40) : digits(20)}`;
  if (baseType === "bool") return random(2) === 1;
  if (baseType === "string") return ["", "v1.example:8443", "straße\u0000‮ 🎈", "x".repeat(700)][random(4)];
  if (baseType === "bytes") return `0x${digits([0, 5, 32, 1_500][random(4)] ?? 0)}`;
  const bytes = /^bytes(\d+)$/.exec(baseType);
  if (bytes !== null) return `0x${digits(Number(bytes[1]))}`;
  const size = Number(/^uint(\d+)$/.exec(baseType)?.[1] ?? 0) / 8;
  if (size === 0) throw new Error(`no values for ${type.format()}`);
  return BigInt(`0x${digits(random(2) === 0 ? 1 : size)}`);
}

interface Expected {
  readonly name: string | undefined;
  readonly args: unknown;
  readonly mentions: readonly string[];
}

const sorted = (mentions: readonly Mention[]): string[] => mentions.map(({ kind, key }) => `${kind} ${key}`).sort();

function byEthers({ name, inputs }: EventFragment | FunctionFragment, decode: () => Result): Expected {
  try {
    const mentions: Mention[] = [];
    const args = fieldsOf(inputs, decode(), mentions);
    return { name, args, mentions: sorted(mentions) };
  } catch {
    return { name: undefined, args: {}, mentions: [] };
  }
}

/** Reports the first difference only: the values are long. */
function expectSame(found: Expected, expected: Expected, hex: string): void {
  const [a, b] = [JSON.stringify(found), JSON.stringify(expected)];
  if (a === b) return;
  const at = [...a].findIndex((character, i) => character !== b[i]);
  const near = (text: string): string => text.slice(Math.max(0, at - 60), at + 60);
  expect.fail(`${found.name}: ${near(a)} instead of ${near(b)}, in ${hex.slice(0, 2_000)}`);
}

/** The same bytes, and some changed: a digit, the length, or a word that may be an offset. */
function variantsOf(hex: string, first: number): string[] {
  const variants = [hex, `${hex}00`, hex.slice(0, Math.max(first, hex.length - 2 * (1 + random(40))))];
  for (let i = 0; i < 4 && hex.length > first; i++) {
    const at = first + random(hex.length - first);
    variants.push(`${hex.slice(0, at)}${random(16).toString(16)}${hex.slice(at + 1)}`);
    const word = first + 64 * Math.floor((at - first) / 64);
    variants.push(`${hex.slice(0, word)}${random(400).toString(16).padStart(64, "0")}${hex.slice(word + 64)}`);
  }
  return variants;
}

describe("decoding without ethers", () => {
  const addresses = { ...ADDRESSES, directory: `0x${"d".repeat(40)}`, attestations: `0x${"e".repeat(40)}` };
  const decoder = new Decoder(addresses);
  const shown = ({ name, args, mentions }: ReturnType<Decoder["log"]>): Expected => ({
    name,
    args,
    mentions: sorted(mentions),
  });
  const all = Object.entries(INTERFACES).flatMap(([name, abi]) =>
    abi.fragments.map((fragment) => ({ contract: name as AnyContractName, fragment, abi })),
  );
  const plain: Shown = { bytes: (hex) => hex, text: (text) => text, mention: () => {}, maximumItems: 1_000 };

  it("returns the same for every event", () => {
    let [count, irregular] = [0, 0];
    for (const { contract, fragment, abi } of all) {
      if (!(fragment instanceof EventFragment)) continue;
      const read = logReader(fragment);
      for (let round = 0; round < 6; round++) {
        const { topics, data } = abi.encodeEventLog(fragment, fragment.inputs.map(valueOf));
        expect(read(topics, data, plain), fragment.name).not.to.equal(undefined);
        for (const variant of variantsOf(data, 2)) {
          const expected = byEthers(fragment, () => abi.decodeEventLog(fragment, variant, topics));
          if (expected.name !== undefined && read(topics, variant, plain) === undefined) irregular++;
          expectSame(shown(decoder.log({ address: addresses[contract], topics, data: variant })), expected, variant);
          count++;
        }
      }
    }
    expect(count).to.be.above(1_000);
    // Only ethers reads these.
    expect(irregular).to.be.above(100);
  });

  it("returns the same for every call", () => {
    let [count, irregular] = [0, 0];
    for (const { contract, fragment, abi } of all) {
      if (!(fragment instanceof FunctionFragment)) continue;
      const read = callReader(fragment);
      for (let round = 0; round < 2; round++) {
        const input = abi.encodeFunctionData(fragment, fragment.inputs.map(valueOf));
        expect(read(input, plain), fragment.name).not.to.equal(undefined);
        for (const variant of variantsOf(input, 10)) {
          const expected = byEthers(fragment, () => abi.decodeFunctionData(fragment, variant));
          if (expected.name !== undefined && read(variant, plain) === undefined) irregular++;
          expectSame(shown(decoder.call(addresses[contract], variant)), expected, variant);
          count++;
        }
      }
    }
    expect(count).to.be.above(1_000);
    // Only ethers reads these.
    expect(irregular).to.be.above(100);
  });

  it("leaves irregular encodings to ethers", () => {
    const fragment = FunctionFragment.from("f(uint64 number, bytes first, bytes second)");
    const regular = AbiCoder.defaultAbiCoder().encode(fragment.inputs, [7, "0x12", "0x12"]).slice(2);
    const read = (digits: string): unknown => callReader(fragment)(`${fragment.selector}${digits}`, plain);
    expect(read(regular)).to.deep.equal({ number: "7", first: "0x12", second: "0x12" });
    const word = (at: number): string => regular.slice(64 * at, 64 * (at + 1));
    // Both offsets point to the same bytes.
    expect(read([0, 1, 1, 3, 4].map(word).join(""))).to.equal(undefined);
    // The number has more than 64 bits.
    expect(read(`1${regular.slice(1)}`)).to.equal(undefined);
  });
});
