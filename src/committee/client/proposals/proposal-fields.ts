/** Reads proposal files: JSON that people can check. Every error names the field. */
import { getAddress } from "ethers";

import { SwarmkeepError } from "../../../base/runtime/errors.js";
import { parseJsonObject } from "../../../base/statements/json.js";
import { wholeNumber } from "../../../base/statements/text.js";

/** Fields of every proposal that determine where it is valid. */
export interface ProposalPlace {
  /** The mesh: `0x` and 64 digits. */
  readonly meshId: string;
  readonly chainId: bigint;
}

/** Fields of a proposal's file. All methods throw SwarmkeepError `bad-statement` with the name of the field. */
export class ProposalFields {
  readonly #fields: Readonly<Record<string, unknown>>;

  constructor(text: string) {
    this.#fields = parseJsonObject(text, (problem) =>
      refused(`the statement cannot be read: ${problem}`, "file"),
    ).fields;
  }

  get kind(): unknown {
    return this.#fields["kind"];
  }

  place(): ProposalPlace {
    return { meshId: this.word("meshId"), chainId: this.chainId("chainId") };
  }

  value(name: string): unknown {
    return this.#fields[name];
  }

  /** `0x` and 64 digits. */
  word(name: string): string {
    return this.#text(name, /^0x[0-9a-f]{64}$/);
  }

  /** Decimal digits, of a number below 2^63. */
  chainId(name: string): bigint {
    const value = wholeNumber(this.#fields[name]);
    if (value !== undefined && value > 0n && value < 10n ** 18n) return value;
    throw badStatement(name, this.#fields[name]);
  }

  address(name: string): string {
    const text = this.#text(name, /^0x[0-9a-fA-F]{40}$/);
    try {
      return getAddress(text);
    } catch {
      throw badStatement(name, text);
    }
  }

  count(name: string, maximum: number, minimum = 1): bigint {
    const value = wholeNumber(this.#fields[name]);
    if (value !== undefined && value >= minimum && value <= maximum) return value;
    throw badStatement(name, this.#fields[name]);
  }

  /** Seconds since 1970, within the range of dates. */
  time(name: string): bigint {
    return this.count(name, 253_402_300_799);
  }

  #text(name: string, pattern: RegExp): string {
    const value = this.#fields[name];
    if (typeof value === "string" && pattern.test(value)) return value;
    throw badStatement(name, value);
  }
}

export function badStatement(field: string, found: unknown): SwarmkeepError {
  const shown = JSON.stringify(found)?.slice(0, 100) ?? "missing";
  return refused(`the statement has an invalid ${field}: ${shown}`, field);
}

function refused(message: string, field: string): SwarmkeepError {
  return new SwarmkeepError(message, {
    kind: "usage",
    code: "bad-statement",
    advice: "Use the unchanged file that `swarmkeep mesh` created.",
    details: { field },
  });
}
