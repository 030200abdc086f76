/** Checks the results of JSON-RPC requests. */
import * as v from "../base/encoding/schema.js";
import { LedgerError } from "./errors.js";

/** A whole number. Ethereum's JSON-RPC writes it in hexadecimal, but decimal numbers are accepted too. */
export const QUANTITY = v.converted("a whole number", (value) =>
  typeof value !== "object" && /^(0x[0-9a-f]{1,64}|\d{1,78})$/i.test(String(value)) ? BigInt(String(value)) : undefined,
);

/** @param label names the endpoint @throws LedgerError `bad-answer` */
export function readAnswer<T>(schema: v.Schema<T>, answer: unknown, label: string): T {
  return v.read(
    schema,
    answer,
    (problem) => new LedgerError("bad-answer", `${label} sent an invalid answer: ${problem}`),
  );
}
