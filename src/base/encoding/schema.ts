/**
 * Checks JSON files and answers against valibot schemas. Import this module as `v`: it has valibot's own functions,
 * schemas for this project's usual values, and the readers.
 *
 * The message of a schema completes the sentence "the field must be ...". Each kind of file turns that sentence into
 * its own typed error.
 */
import { SwarmkeepError } from "../statements/errors.js";
import { isJsonObject, parseJsonObject } from "../statements/json.js";
import { decodeText, visibleText, wholeNumber } from "../statements/text.js";
import { readHex } from "./hex.js";
import * as v from "./valibot.js";

export {
  type InferOutput,
  array,
  boolean,
  check,
  custom,
  exactOptional,
  fallback,
  forward,
  literal,
  nullable,
  nullish,
  number,
  optional,
  pipe,
  string,
  transform,
  tuple,
  tupleWithRest,
  union,
  unknown,
} from "./valibot.js";

export type Schema<T> = v.GenericSchema<unknown, T>;

export interface WrongField {
  /** The field's path, such as `keys[0].blsKey`. */
  readonly name: string;
  /** Completes "must be". */
  readonly wanted: string;
  /** The beginning of the value as printable JSON, or `nothing` if the field is missing. */
  readonly found: string;
  /** `line 3: `, or empty if the line is not known. */
  readonly line: string;
}

/**
 * Creates a reader's error.
 * @param problem such as `line 3: port must be a number`. It leaves out the field's value, which may be secret.
 * @param wrong undefined if the text is not JSON
 */
export type Refuse = (problem: string, wrong?: WrongField) => Error;

const WHOLE = "the content";
const SHOWN_CHARACTERS = 80;
const WANTED: Readonly<Record<string, string>> = {
  array: "a list",
  boolean: "true or false",
  number: "a number",
  string: "a string",
  tuple: "a list",
  tuple_with_rest: "a list",
};
const CONFIG = {
  abortEarly: true,
  message: ({ type, expected }: v.BaseIssue<unknown>): string => WANTED[type] ?? expected ?? "valid",
};

/** Checks a value that is already parsed. @param lineOf returns `WrongField.line` for a field of the outermost object */
export function read<T>(
  schema: Schema<T>,
  value: unknown,
  refuse: (problem: string, wrong: WrongField) => Error,
  lineOf?: (field: string) => string,
): T {
  const result = v.safeParse(schema, value, CONFIG);
  if (result.success) return result.output;
  const [{ path, message: wanted }] = result.issues;
  const keys = path?.map(({ key }) => key) ?? [];
  const steps = keys.map((key) => (typeof key === "number" ? `[${key}]` : `.${shown(String(key))}`));
  const name = steps.join("").replace(/^\./, "") || WHOLE;
  const line = lineOf?.(String(keys[0])) ?? "";
  throw refuse(`${line}${name} must be ${wanted}`, {
    name,
    wanted,
    line,
    // Look the value up in the input, because valibot's report may have it in a converted form.
    get found() {
      const written = keys.reduce((outer, key) => Object(outer)[String(key)], value);
      return shown(JSON.stringify(written) ?? "nothing");
    },
  });
}

/** Reads JSON that a program wrote. */
export function readJson<T>(schema: Schema<T>, content: Uint8Array | string, refuse: Refuse): T {
  const value = parsed(content);
  if (value === undefined) throw refuse("it is not JSON");
  return read(schema, value, refuse);
}

/** Same as `readJson`, but returns undefined for missing or invalid content. */
export function tryJson<T>(schema: Schema<T>, content: Uint8Array | string | undefined): T | undefined {
  return tryRead(schema, parsed(content));
}

/** Same as `read`, but returns undefined for an invalid value. */
export function tryRead<T>(schema: Schema<T>, value: unknown): T | undefined {
  const result = v.safeParse(schema, value, CONFIG);
  return result.success ? result.output : undefined;
}

/** Returns the fields of an object, and no fields for any other value. The caller checks each field that it uses. */
export function fieldsOf(value: unknown): Readonly<Record<string, unknown>> {
  return isJsonObject(value) ? value : {};
}

/** Reads a JSON object that people may edit: comments are allowed, and errors name the line. */
export function readEdited<T>(schema: Schema<T>, content: Uint8Array | string, refuse: Refuse): T {
  const { fields, lineOf } = parseJsonObject(typeof content === "string" ? content : decodeText(content), refuse);
  return read(schema, fields, refuse, lineOf);
}

/** Adds the wrong value to each problem. Use it only for content without secrets. */
export function quoting(refuse: Refuse): Refuse {
  // Content of the wrong type is never quoted, since it may be another file, such as one with a PIN or a key.
  return (problem, wrong) =>
    refuse(wrong === undefined || wrong.name === WHOLE ? problem : `${problem}, not ${wrong.found}`, wrong);
}

/** Returns the error for a stored file that has no error code of its own. */
export function damagedFile(path: string): Refuse {
  return (problem) =>
    new SwarmkeepError(`${path} has invalid content: ${problem}`, {
      kind: "environment",
      code: "folder-damaged",
      advice: "Restore the file from a backup.",
      details: { path },
    });
}

/** Returns the error for JSON that comes from Swarmkeep's own installation, or from a program that Swarmkeep started. */
export function unexpected(source: string): Refuse {
  return (problem) =>
    new SwarmkeepError(`${source} has an unexpected format: ${problem}`, {
      kind: "environment",
      code: "unexpected-format",
      advice: "Install Swarmkeep again, and use the versions of other programs that its manual names.",
    });
}

function parsed(content: Uint8Array | string | undefined): unknown {
  try {
    return JSON.parse(typeof content === "string" ? content : new TextDecoder().decode(content));
  } catch {
    // The parser's error is dropped because it quotes the text, which may be secret.
    return undefined;
  }
}

const shown = (text: string): string => visibleText(text.slice(0, SHOWN_CHARACTERS));

/** An object with any fields. The schemas below begin with it, because valibot's own also accept a list. */
export const anyObject: Schema<Record<string, unknown>> = v.custom<Record<string, unknown>>(isJsonObject, "an object");

/** Describes a missing field by the message of that field's schema, where valibot would only repeat its name. */
function wantedIn(entries: v.ObjectEntries): (issue: v.BaseIssue<unknown>) => string {
  return ({ path }) => {
    const schema = Object.entries(entries).find(([name]) => name === path?.[0].key)?.[1];
    if (schema === undefined) return "left out";
    return v.safeParse(schema, undefined, CONFIG).issues?.[0].message ?? "present";
  };
}

function onlyObjects<S extends Schema<unknown>>(schema: S): Schema<v.InferOutput<S>> {
  return v.pipe<Schema<unknown>, Schema<unknown>>(anyObject, schema);
}

/** An object whose unknown fields are dropped. The result has its fields in the order of `entries`. */
export const object = <const E extends v.ObjectEntries>(
  entries: E,
): Schema<v.InferOutput<v.ObjectSchema<E, undefined>>> => onlyObjects(v.object(entries, wantedIn(entries)));

/** An object whose unknown fields are kept. Use it if the result is written back, so that a later version's fields survive. */
export const looseObject = <const E extends v.ObjectEntries>(
  entries: E,
): Schema<v.InferOutput<v.LooseObjectSchema<E, undefined>>> => onlyObjects(v.looseObject(entries, wantedIn(entries)));

/** An object whose unknown fields are refused. */
export const strictObject = <const E extends v.ObjectEntries>(
  entries: E,
): Schema<v.InferOutput<v.StrictObjectSchema<E, undefined>>> => onlyObjects(v.strictObject(entries, wantedIn(entries)));

/** An object with any names, whose values have one schema. */
export const record = <T>(value: Schema<T>): Schema<Record<string, T>> => onlyObjects(v.record(v.string(), value));

/** Returns the entries for an object in which each of `names` has the same schema. */
export function each<const Name extends string, S>(names: readonly Name[], schema: S): Record<Name, S> {
  return Object.fromEntries(names.map((name) => [name, schema])) as Record<Name, S>;
}

/** A list whose length is checked before its items. */
export function list<T>(item: Schema<T>, maximum: number): Schema<T[]> {
  const fits = (value: unknown): boolean => Array.isArray(value) && value.length <= maximum;
  return v.pipe(v.custom<unknown[]>(fits, `a list of at most ${maximum} items`), v.array(item));
}

/** A value that a function converts. @param convert returns undefined for an invalid value */
export function converted<T>(wanted: string, convert: (value: unknown) => T | undefined): Schema<T> {
  const valid: Schema<T> = v.custom<T>((value) => value !== undefined, wanted);
  return v.pipe(v.unknown(), v.transform<unknown, unknown>(convert), valid);
}

export function text(wanted: string, form: RegExp | ((text: string) => boolean)): Schema<string> {
  return v.pipe(
    v.string(wanted),
    v.check((value) => (form instanceof RegExp ? form.test(value) : form(value)), wanted),
  );
}

export function oneOf<const T>(allowed: readonly T[]): Schema<T> {
  return v.custom<T>((value) => allowed.some((one) => one === value), allowed.join(" or "));
}

/** Bytes in hexadecimal, with or without `0x`. */
export function bytes(length?: number): Schema<Uint8Array> {
  return converted(`${length ?? "some"} bytes in hexadecimal digits`, (value) => readHex(value, length));
}

/** A whole number, which may be written as text. */
export function bigint(wanted: string, maximum: bigint | number, minimum: bigint | number = 0): Schema<bigint> {
  return v.pipe(
    converted(wanted, wholeNumber),
    v.check((value) => value >= minimum && value <= maximum, wanted),
  );
}

/** Same as `bigint`, for safe integers. */
export function integer(
  maximum = Number.MAX_SAFE_INTEGER,
  minimum = 0,
  wanted = `a whole number from ${minimum} to ${maximum}`,
): Schema<number> {
  return v.pipe(bigint(wanted, maximum, minimum), v.transform(Number));
}

/** A safe integer as a program writes it: never as text. */
export const safeInteger: Schema<number> = v.custom<number>(Number.isSafeInteger, "a whole number");

/** A `safeInteger` that is not negative. */
export const count: Schema<number> = v.pipe(
  safeInteger,
  v.check((value) => value >= 0, "at least 0"),
);

export const strings: Schema<string[]> = v.array(v.string());
