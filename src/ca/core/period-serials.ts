/** Computes a device's serials for one period with a reused buffer, since a CRL can list very many. */
import { concatBytes, utf8ToBytes } from "@noble/hashes/utils.js";

import { toBytes } from "../../base/crypto/bytes.js";
import { CryptoError } from "../../base/crypto/errors.js";
import type { Hash } from "../../base/crypto/merkle.js";
import { TAG } from "../../base/statements/tags.js";

const SERIAL_TAG = utf8ToBytes(TAG.serial);

/**
 * Returns a function that computes the device's serial for a counter `k` in this period.
 * @param hash SHA-256
 */
export function periodSerials(
  { meshId, index, period }: { readonly meshId: Uint8Array; readonly index: number; readonly period: number },
  hash: Hash,
): (k: number) => Uint8Array {
  const input = concatBytes(SERIAL_TAG, meshId, toBytes(index, 8), toBytes(period, 8), new Uint8Array(4));
  const view = new DataView(input.buffer, input.byteOffset + input.length - 4);
  return (k) => {
    if (k >>> 0 !== k) throw new CryptoError("scalar", `${k} does not fit into 4 bytes`);
    view.setUint32(0, k);
    return hash(input).slice(0, 16);
  };
}
