/** Readers of the values in a policy's file. Errors name the place in the file. */
import { hexToBytes } from "@noble/hashes/utils.js";

import type { SwarmkeepError } from "../../base/statements/errors.js";
import { isJsonObject } from "../../base/statements/json.js";
import { distinct } from "./boot/rules.js";

export type Fields = Readonly<Record<string, unknown>>;

/** Reports a problem at a place in the file. */
export type Refuse = (place: string, problem: string) => SwarmkeepError;

export function objectAt(value: unknown, place: string, refuse: Refuse): Fields {
  if (isJsonObject(value)) return value as Fields;
  throw refuse(place, `must be an object in braces, not ${JSON.stringify(value) ?? "nothing"}`);
}

export function expectKnown(fields: Fields, known: readonly string[], place: string, refuse: Refuse): void {
  const unknown = Object.keys(fields).find((name) => !known.includes(name));
  if (unknown === undefined) return;
  const shown = known.length > 12 ? `${known.slice(0, 6).join(", ")}, ... ${known.at(-1)}` : known.join(", ");
  throw refuse(place === "" ? unknown : `${place}.${unknown}`, `is not known here; there are ${shown}`);
}

/** A value that may stand alone instead of in a list. */
export const listOf = (value: unknown): readonly unknown[] => (Array.isArray(value) ? value : [value]);

function digestAt(value: unknown, lengths: readonly number[], place: string, refuse: Refuse): Uint8Array {
  const digits = typeof value === "string" ? value.replaceAll(/[\s:]/g, "").replace(/^0x/i, "").toLowerCase() : "";
  if (/^(?:[0-9a-f]{2})+$/.test(digits) && lengths.includes(digits.length / 2)) return hexToBytes(digits);
  const wanted = lengths.map((length) => 2 * length).join(" or ");
  const found = /^[0-9a-f]+$/.test(digits) ? `has ${digits.length}` : `is ${JSON.stringify(value) ?? "missing"}`;
  throw refuse(place, `must have ${wanted} hexadecimal digits, but ${found}`);
}

/** Reads one digest or a list of them. */
export function digestsAt(value: unknown, lengths: readonly number[], place: string, refuse: Refuse): Uint8Array[] {
  return distinct(listOf(value).map((one, at) => digestAt(one, lengths, `${place}[${at}]`, refuse)));
}

export function flagAt(value: unknown, place: string, refuse: Refuse): boolean {
  if (value === undefined || value === null || typeof value === "boolean") return value === true;
  throw refuse(place, `must be true or false, not ${JSON.stringify(value)}`);
}
