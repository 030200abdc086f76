/** Fields that the requests of several operations share, and checks of the values that programs give. */
import { SwarmkeepError } from "../base/runtime/errors.js";
import { LIFETIMES } from "../base/runtime/option-values.js";
import { quotedText } from "../base/statements/text.js";

/**
 * A number is an index. A text is an index, a serial number, a MAC address, a name or a certificate's serial, and is
 * refused if it could mean two things; a prefix such as `serial:` or `index:` selects one meaning. An index in a text
 * needs its prefix if serial numbers or names are numeric, and in a change with `withinFleets` if there are serial numbers.
 */
export type DeviceName = string | number;

export interface Confined {
  /** Limits the operation to these fleets. Other fleets, their devices, and unregistered batches appear not to exist. */
  readonly withinFleets?: readonly number[] | undefined;
  /**
   * Who orders a code, a revocation, a hold or a release, for the audit record: up to 200 characters, such as
   * `ticket:4711`. By default `user:` and the name of the process's user.
   */
  readonly orderedBy?: string | undefined;
}

export function isWithin({ withinFleets }: Confined, fleet: number | bigint | undefined): boolean {
  return withinFleets === undefined || (fleet !== undefined && withinFleets.includes(Number(fleet)));
}

/** @param field the name of the request's field @throws SwarmkeepError `bad-number` */
export function expectWhole(value: number, field: string, maximum = Number.MAX_SAFE_INTEGER, minimum = 0): number {
  if (Number.isInteger(value) && value >= minimum && value <= maximum) return value;
  const given = typeof value === "number" ? value : quotedText(String(value));
  throw new SwarmkeepError(`${field} must be a whole number from ${minimum} to ${maximum}, not ${given}`, {
    kind: "usage",
    code: "bad-number",
    advice: "Give a number within this range.",
    details: { field },
  });
}

/** Checks the lifetime of certificates. @throws SwarmkeepError `bad-number` */
export function expectLifetime(seconds: number, field: string): number {
  return expectWhole(seconds, field, LIFETIMES.maximum, LIFETIMES.minimum);
}

/** @throws SwarmkeepError `bad-choice` */
export function expectChoice<T extends string>(value: T, field: string, choices: readonly T[]): T {
  if (choices.includes(value)) return value;
  throw new SwarmkeepError(`${field} must be one of ${choices.join(", ")}, not ${quotedText(String(value))}`, {
    kind: "usage",
    code: "bad-choice",
    advice: "Give one of these values.",
    details: { field },
  });
}

export function conflict(problem: string, advice: string): SwarmkeepError {
  return new SwarmkeepError(problem, { kind: "usage", code: "conflicting-option", advice });
}
