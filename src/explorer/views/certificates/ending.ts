/** Expiry of the root CA's certificate for the group keys, from the ledger's event. */
import { fromHex0x } from "../../../base/encoding/hex.js";
import { decodeX509Certificate } from "../../../base/encoding/x509/x509.js";
import type { Args } from "../../json.js";
import { textOf } from "../../records.js";

/**
 * Returns the cross-certificate's expiry in seconds since 1970; undefined if it is invalid, or was truncated when the
 * event was stored.
 */
export function certificateEnd(args: Args): number | undefined {
  const hex = textOf(args, "certificate");
  if (!/^0x([0-9a-f]{2})+$/i.test(hex)) return undefined;
  try {
    return decodeX509Certificate(fromHex0x(hex), "cross-certificate").notAfter;
  } catch {
    return undefined;
  }
}
