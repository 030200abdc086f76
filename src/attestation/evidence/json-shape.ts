/** Checks the types in a vendor's JSON before it is used. A signature does not show that a file has the format of this release. */
import { malformed } from "../../base/encoding/refusal.js";

/** A type, a list of one shape, or the fields of an object that are used; their names end with `?` if they may be missing. */
export type Shape = "string" | "number" | readonly [Shape] | { readonly [field: string]: Shape };

function expectShape(value: unknown, shape: Shape, field: string): void {
  if (typeof shape === "string") {
    if (typeof value !== shape) throw malformed(field, `must be a ${shape}`);
  } else if (Array.isArray(shape)) {
    if (!Array.isArray(value)) throw malformed(field, "must be a list");
    for (const [at, item] of value.entries()) expectShape(item, shape[0] as Shape, `${field}[${at}]`);
  } else {
    if (typeof value !== "object" || value === null) throw malformed(field, "must be an object");
    for (const [key, inner] of Object.entries(shape)) {
      const name = key.replace(/\?$/, "");
      const found = (value as Readonly<Record<string, unknown>>)[name];
      if (found !== undefined || name === key) expectShape(found, inner as Shape, `${field}.${name}`);
    }
  }
}

/** @param shape that of `T` @throws Refusal `malformed`, naming the place */
export function jsonOfShape<T>(json: Uint8Array, shape: Shape, field: string): T {
  let value: unknown;
  try {
    value = JSON.parse(new TextDecoder().decode(json));
  } catch {
    throw malformed(field, "is not JSON");
  }
  expectShape(value, shape, field);
  return value as T;
}
