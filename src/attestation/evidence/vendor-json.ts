/** Reads a vendor's JSON. Signed JSON is checked too: a signature does not show that a file has the expected format. */
import { malformed } from "../../base/encoding/refusal.js";
import * as v from "../../base/encoding/schema.js";

/** @param field the place of the JSON in the evidence @throws Refusal `malformed`, which names the wrong field */
export function readVendorJson<T>(schema: v.Schema<T>, json: Uint8Array, field: string): T {
  const fields = v.readJson(v.anyObject, json, (_, wrong) =>
    malformed(field, wrong ? "must be an object" : "is not JSON"),
  );
  return v.read(schema, fields, (_, wrong) => malformed(`${field}.${wrong.name}`, `must be ${wrong.wanted}`));
}
