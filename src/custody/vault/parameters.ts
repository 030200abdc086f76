/**
 * Parameters of requests. A route gets only the ones that it declares, and a request with any other is refused by that
 * name. Types are converted as by Vault, whose own command sends every value as text.
 */
import { type Fields, TransitError, quoted, shortened } from "./values.js";

/**
 * Converts a value that is neither missing nor null. Returns undefined for one that means "not set".
 * @throws TransitError
 */
export type Reader<T> = (value: unknown, name: string) => T | undefined;
export type Shape = Readonly<Record<string, Reader<unknown>>>;
export type Values<S extends Shape> = { readonly [Name in keyof S]?: Exclude<ReturnType<S[Name]>, undefined> };

/** A value of the wrong type. */
export class ConversionError extends TransitError {
  /** The message without the prefix "Field validation failed". */
  readonly problem: string;

  constructor(name: string, cause: string) {
    const problem = `error converting input for field ${quoted(name)}: ${cause}`;
    super(`Field validation failed: ${problem}`);
    this.problem = problem;
  }
}

/**
 * Converts a request's fields with the readers in `shape`, and rejects any field that it does not declare.
 * @throws TransitError
 */
export function readParameters<S extends Shape>(shape: S, fields: Fields): Values<S> {
  const values: Record<string, unknown> = {};
  for (const [name, value] of Object.entries(fields)) {
    if (value === null) continue;
    if (!Object.hasOwn(shape, name)) {
      const known = Object.keys(shape).join(", ") || "none";
      throw new TransitError(`unsupported parameter ${quoted(name)}: this path takes ${known}`);
    }
    const converted = shape[name]?.(value, name);
    if (converted !== undefined) values[name] = converted;
  }
  return values as Values<S>;
}

function scalar(value: unknown, name: string, type: string): string {
  if (typeof value !== "object") return String(value);
  const [found, shown] = Array.isArray(value)
    ? ["[]interface {}", `[${value.map((one) => (typeof one === "object" ? "..." : one)).join(" ")}]`]
    : ["map[string]interface {}", "map[...]"];
  throw new ConversionError(
    name,
    `'' expected type '${type}', got unconvertible type '${found}', value: '${shortened(shown)}'`,
  );
}

export const text: Reader<string> = (value, name) => scalar(value, name, "string");

/** Reads a string, and treats an empty string as not set. */
export const filled: Reader<string> = (value, name) => text(value, name) || undefined;

export const flag: Reader<boolean> = (value, name) => {
  const given = scalar(value, name, "bool");
  if (/^(true|t|1)$/i.test(given)) return true;
  if (/^(false|f|0|)$/i.test(given)) return false;
  throw new ConversionError(
    name,
    `cannot parse '' as bool: strconv.ParseBool: parsing ${quoted(given)}: invalid syntax`,
  );
};

export const integer: Reader<number> = (value, name) => {
  const given = scalar(value, name, "int");
  if (/^([+-]?[0-9]{1,15})?$/.test(given)) return Number(given);
  throw new ConversionError(name, `cannot parse '' as int: strconv.ParseInt: parsing ${quoted(given)}: invalid syntax`);
};

/** The number of a key's version, in which 0 stands for the default. */
export const version: Reader<number> = (value, name) => integer(value, name) || undefined;

const UNIT_SECONDS: Readonly<Record<string, number>> = { ms: 0.001, s: 1, m: 60, h: 3_600, d: 86_400 };

/** Whole seconds of `90`, `1h30m` or `2d`; undefined for another text. */
export function secondsOf(given: string): number | undefined {
  if (/^(-?[0-9]{1,12})?$/.test(given)) return Number(given);
  if (!/^-?([0-9]{1,9}(\.[0-9]{1,9})?(ms|[smhd])){1,5}$/.test(given)) return undefined;
  const parts = [...given.matchAll(/([0-9.]+)([a-z]+)/g)];
  const sum = parts.reduce((total, [, count, unit = ""]) => total + Number(count) * (UNIT_SECONDS[unit] ?? 0), 0);
  return Math.floor(sum) * (given.startsWith("-") ? -1 : 1);
}

/** Reads a duration as seconds. */
export const duration: Reader<number> = (value, name) => {
  const given = scalar(value, name, "string");
  const seconds = secondsOf(given);
  if (seconds !== undefined) return seconds;
  throw new ConversionError(name, `time: invalid duration ${quoted(given)}`);
};

/** A list of texts, or one text with commas. */
export const texts: Reader<string[]> = (value, name) =>
  Array.isArray(value) ? value.map((one) => scalar(one, name, "string")) : scalar(value, name, "string").split(",");

/**
 * Returns a reader that accepts only the listed strings.
 * @param refuse returns the message for another value
 */
export function oneOf<const T extends string>(allowed: readonly T[], refuse: (given: string) => string): Reader<T> {
  return (value, name) => {
    const given = filled(value, name);
    if (given === undefined || allowed.includes(given as T)) return given as T | undefined;
    throw new TransitError(refuse(given));
  };
}

/**
 * Reader for an unsupported Vault parameter. Clients send these by default, so empty, zero and false values are
 * accepted.
 */
export function unset(reason: string): Reader<never> {
  return (value, name) => {
    if (isEmpty(value)) return undefined;
    throw new TransitError(`unsupported parameter ${quoted(name)}: ${reason}`);
  };
}

function isEmpty(value: unknown): boolean {
  if (typeof value === "object") return Object.values(value ?? {}).every(isEmpty);
  return /^(|0s?|f|false)$/i.test(String(value));
}

/** The value of a setting that can be given in several places. @throws TransitError if two of them differ */
export function agreed<T>(places: Readonly<Record<string, T | undefined>>): T | undefined {
  const given = Object.entries(places).filter(([, value]) => value !== undefined);
  if (given.every(([, value]) => value === given[0]?.[1])) return given[0]?.[1];
  throw new TransitError(`${given.map(([name]) => name).join(" and ")} have different values: give only one`);
}
