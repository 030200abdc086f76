/** Older software stored and reported a single requested change instead of a list. */
import type { CborValue } from "../../../base/encoding/cbor.js";

export function asChangeList(value: CborValue): CborValue {
  return Array.isArray(value) && value[0] instanceof Uint8Array ? [value] : value;
}
