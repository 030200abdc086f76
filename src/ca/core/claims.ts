/** Claims, which mark serials as used, and the rule for when their handover is complete. */
import type { DeviceSerial } from "./issuance-rules.js";

export interface IssuedRecord extends DeviceSerial {
  /** SHA-256 of the signed bytes, 32 bytes. */
  readonly digest: Uint8Array;
}

/**
 * Returns whether a committee's reports also cover the serials that earlier committees signed. They do if so many
 * members had copied those serials that more than f of them are honest. Otherwise the caller has to ask the preceding
 * committee too.
 * @param names the names of this committee's term and of later terms
 */
export function isChainWhole(
  reports: readonly { readonly known: string | null }[],
  names: ReadonlySet<string>,
  f: number,
): boolean {
  return reports.filter(({ known }) => known !== null && names.has(known)).length > 2 * f;
}
