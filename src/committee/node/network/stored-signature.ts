/** Reads registrars' signatures in a validator's stored records. */
import { Signature } from "ethers";

import { fromHex0x, toHex0x } from "../../../base/encoding/hex.js";

/**
 * Returns a stored signature in the encoding that `recover` accepts. Validators before Swarmkeep 0.4.0 stored messages
 * with any v that ethers can read. Bytes that are not a signature are returned unchanged.
 */
export function canonicalSignature(signature: Uint8Array): Uint8Array {
  try {
    return fromHex0x(Signature.from(toHex0x(signature)).serialized);
  } catch {
    return signature;
  }
}
