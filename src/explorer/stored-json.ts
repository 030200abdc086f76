/** Reads the JSON that the explorer keeps in columns of its index. */
import * as v from "../base/encoding/schema.js";
import { SwarmkeepError } from "../base/statements/errors.js";

/** Parses and validates JSON that was stored in the index. @throws SwarmkeepError `index-damaged` */
export function storedJson<T>(schema: v.Schema<T>, text: string): T {
  return v.readJson(
    schema,
    text,
    (problem) =>
      new SwarmkeepError(`the explorer's index.sqlite has an invalid record: ${problem}`, {
        kind: "environment",
        code: "index-damaged",
        advice: "Stop the explorer and remove the file. The explorer rebuilds its index from the ledger.",
      }),
  );
}
