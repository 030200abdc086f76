/** Reads the fields of a JSON object by name and type. Each kind of file words its own errors. */
import { type JsonObject, isJsonObject } from "../statements/json.js";
import { wholeNumber } from "../statements/text.js";
import { readHex } from "./hex.js";

export interface WrongField {
  /** With its place in a list: `path.3`, `keys[0].blsKey`. */
  readonly name: string;
  /** Completes "must be". */
  readonly wanted: string;
  /** As JSON; undefined if the field is missing. */
  readonly found: string | undefined;
  /** `line 3: `, or empty if that is not known. */
  readonly line: string;
}

/** All readers throw the error of `refuse`. */
export class JsonFields {
  readonly #object: Pick<JsonObject, "fields"> & Partial<JsonObject>;
  readonly #refuse: (wrong: WrongField) => Error;

  constructor(object: Pick<JsonObject, "fields"> & Partial<JsonObject>, refuse: (wrong: WrongField) => Error) {
    this.#object = object;
    this.#refuse = refuse;
  }

  /** Returns the unchecked value. @param name `path.3` is an item of the list `path` */
  value(name: string): unknown {
    const [field = "", item] = name.split(".");
    const value = this.#object.fields[field];
    if (item === undefined) return value;
    return Array.isArray(value) ? value[Number(item)] : undefined;
  }

  invalid(name: string, wanted: string): Error {
    const line = this.#object.lineOf?.(name) ?? "";
    return this.#refuse({ name, wanted, found: JSON.stringify(this.value(name)), line });
  }

  /** @param convert returns undefined for an invalid value */
  read<T>(name: string, wanted: string, convert: (value: unknown) => T | undefined): T {
    const result = convert(this.value(name));
    if (result === undefined) throw this.invalid(name, wanted);
    return result;
  }

  text(name: string, wanted: string, form: RegExp | ((text: string) => boolean)): string {
    const accepts = (text: string): boolean => (form instanceof RegExp ? form.test(text) : form(text));
    return this.read(name, wanted, (value) => (typeof value === "string" && accepts(value) ? value : undefined));
  }

  oneOf<const T>(name: string, allowed: readonly T[]): T {
    return this.read(name, allowed.join(" or "), (value) => allowed.find((one) => one === value));
  }

  /** Hexadecimal, with or without `0x`. */
  bytes(name: string, length: number): Uint8Array {
    return this.read(name, `${length} bytes in hexadecimal digits`, (value) => readHex(value, length));
  }

  /** A whole number, which may be written as text. */
  bigint(name: string, wanted: string, maximum: bigint | number, minimum: bigint | number = 0): bigint {
    const number = wholeNumber(this.value(name));
    if (number === undefined || number < minimum || number > maximum) throw this.invalid(name, wanted);
    return number;
  }

  /** Same as `bigint`, for safe integers. */
  integer(name: string, maximum = Number.MAX_SAFE_INTEGER, minimum = 0): number {
    return Number(this.bigint(name, `a whole number from ${minimum} to ${maximum}`, maximum, minimum));
  }

  list<T>(name: string, wanted: string, maximum: number, isItem: (item: unknown) => item is T): T[] {
    return this.read(name, wanted, (value) =>
      Array.isArray(value) && value.length <= maximum && value.every(isItem) ? value : undefined,
    );
  }

  texts(name: string, maximum: number): string[] {
    return this.list(name, `a list of at most ${maximum} texts`, maximum, (item) => typeof item === "string");
  }

  objects(name: string, maximum: number): JsonFields[] {
    return this.list(name, `a list of at most ${maximum} objects`, maximum, isJsonObject).map(
      (fields, i) =>
        new JsonFields({ fields }, (wrong) => this.#refuse({ ...wrong, name: `${name}[${i}].${wrong.name}` })),
    );
  }
}
