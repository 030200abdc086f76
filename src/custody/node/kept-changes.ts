/**
 * Encodes a key's requested changes for the custodian's disk. A change has the form of a status response, and is
 * extended only if a device or an account has voted on it.
 */
import type { CborValue } from "../../base/encoding/cbor.js";
import { type Reader, list } from "../../base/encoding/reader.js";
import type { KeptChange } from "../core/approval.js";
import { encodeCaller, readCaller } from "../core/caller.js";
import { MAXIMUM_USERS } from "../core/policy.js";
import { readChange } from "../core/requests.js";

const PUBLIC_ITEMS = 3;
const readCallers = list(readCaller, 0, MAXIMUM_USERS + 1);

const readKeptChange: Reader<KeptChange> = (value, field) => {
  if (!Array.isArray(value) || value.length !== PUBLIC_ITEMS + 2) return readChange(value, field);
  return {
    ...readChange(value.slice(0, PUBLIC_ITEMS), field),
    voters: readCallers(value[PUBLIC_ITEMS], field),
    objectors: readCallers(value[PUBLIC_ITEMS + 1], field),
  };
};

/** Reads a key file that has a single requested change in place of the list. */
const asChangeList = (value: CborValue): CborValue =>
  Array.isArray(value) && value[0] instanceof Uint8Array ? [value] : value;

export const readKeptChanges: Reader<readonly KeptChange[]> = (value, field) =>
  list(readKeptChange, 0, MAXIMUM_USERS + 1)(asChangeList(value), field);

export function keptChangesValue(changes: readonly KeptChange[]): CborValue {
  return changes.map(({ plan, users, due, voters = [], objectors = [] }) => {
    const clients = voters.length + objectors.length === 0 ? [] : [voters, objectors];
    return [plan, [...users], due, ...clients.map((callers) => callers.map(encodeCaller))];
  });
}
