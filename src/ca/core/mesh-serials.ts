/** Computes the serials of a mesh's devices with a reused buffer, since a CRL can list very many. */
import { concatBytes, utf8ToBytes } from "@noble/hashes/utils.js";

import { CryptoError } from "../../base/crypto/errors.js";
import type { Hash } from "../../base/crypto/merkle.js";
import { TAG } from "../../base/statements/tags.js";

const SERIAL_TAG = utf8ToBytes(TAG.serial);
/** u64 index | u64 period | u32 k */
const FIELD_BYTES = 20;

export type SerialOf = (index: number, period: number, k: number) => Uint8Array;

/** @param hash SHA-256 */
export function meshSerials(meshId: Uint8Array, hash: Hash): SerialOf {
  const input = concatBytes(SERIAL_TAG, meshId, new Uint8Array(FIELD_BYTES));
  const view = new DataView(input.buffer, input.byteOffset + input.length - FIELD_BYTES);
  const put = (at: number, value: number, width: 4 | 8): void => {
    if (!Number.isInteger(value) || value < 0 || value >= (width === 4 ? 2 ** 32 : 2 ** 64)) {
      throw new CryptoError("scalar", `${value} does not fit into ${width} bytes`);
    }
    if (width === 8) view.setUint32(at, Math.floor(value / 2 ** 32));
    view.setUint32(at + width - 4, value >>> 0);
  };
  return (index, period, k) => {
    put(0, index, 8);
    put(8, period, 8);
    put(16, k, 4);
    return hash(input).slice(0, 16);
  };
}
