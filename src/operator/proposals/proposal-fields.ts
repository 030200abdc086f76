/** Reads proposal files: JSON that people can check. Every error names the field. */
import { getAddress } from "ethers";

import * as v from "../../base/encoding/schema.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { visibleText } from "../../base/statements/text.js";

/** Fields of every proposal that determine where it is valid. */
export interface ProposalDomain {
  /** The mesh: `0x` and 64 digits. */
  readonly meshId: string;
  readonly chainId: bigint;
}

/** Fields of a proposal's file. All methods throw SwarmkeepError `bad-statement` with the name of the field. */
export class ProposalFields {
  readonly #fields: Readonly<Record<string, unknown>>;

  constructor(text: string) {
    this.#fields = v.readEdited(v.anyObject, text, (problem) =>
      refused(`the statement cannot be read: ${problem}`, "file"),
    );
  }

  #read<T>(name: string, schema: v.Schema<T>): T {
    return v.read(schema, this.value(name), () => badStatement(name, this.value(name)));
  }

  get kind(): unknown {
    return this.value("kind");
  }

  place(): ProposalDomain {
    return { meshId: this.word("meshId"), chainId: this.chainId("chainId") };
  }

  value(name: string): unknown {
    return this.#fields[name];
  }

  /** `0x` and 64 digits. */
  word(name: string): string {
    return this.#read(name, v.text("32 bytes", /^0x[0-9a-f]{64}$/));
  }

  /** Decimal digits, of a number below 2^63. */
  chainId(name: string): bigint {
    return this.#read(name, v.bigint("a chain id", 10n ** 18n - 1n, 1));
  }

  address(name: string): string {
    const text = this.#read(name, v.text("an address", /^0x[0-9a-fA-F]{40}$/));
    try {
      return getAddress(text);
    } catch {
      throw badStatement(name, text);
    }
  }

  /** Reads a field that may be absent. */
  optional<T>(name: string, schema: v.Schema<T>): T | undefined {
    return this.value(name) === undefined ? undefined : this.#read(name, schema);
  }

  count(name: string, maximum: number, minimum = 1): bigint {
    return this.#read(name, v.bigint("a whole number", maximum, minimum));
  }

  /** Reads a strictly ascending list of 1 to `most` positive integers. */
  numbers(name: string, most: number): readonly bigint[] {
    const list = this.value(name);
    const isNext = (one: unknown, i: number, all: readonly number[]): boolean =>
      Number.isSafeInteger(one) && (one as number) > (all[i - 1] ?? 0);
    if (Array.isArray(list) && list.length >= 1 && list.length <= most && list.every(isNext)) return list.map(BigInt);
    throw badStatement(name, list);
  }

  /** Seconds since 1970, within the range of dates. */
  time(name: string): bigint {
    return this.count(name, 253_402_300_799);
  }
}

export function badStatement(field: string, found: unknown): SwarmkeepError {
  const shown = visibleText(JSON.stringify(found)?.slice(0, 100) ?? "missing");
  return refused(`the statement has an invalid ${field}: ${shown}`, field);
}

function refused(message: string, field: string): SwarmkeepError {
  return new SwarmkeepError(message, {
    kind: "usage",
    code: "bad-statement",
    advice: "Use the unchanged file that `swarmkeep mesh` created, and submit it with the same command.",
    details: { field },
  });
}
