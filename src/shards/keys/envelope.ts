/**
 * An envelope contains the two keys with which a device seals data, wrapped with its opening key. The fleet's owner can
 * derive that opening key, and so decrypt the data (docs/protocol/shards.md, section 10).
 */
import { createCipheriv, createDecipheriv } from "node:crypto";

import { wipe } from "../../base/runtime/kdf.js";
import { KEY_LENGTH } from "./derivation.js";
import type { MessageKeys } from "./deterministic-aead.js";

export const ENVELOPE_LENGTH = 2 * KEY_LENGTH + 8;
/** AES key wrap with its default initial value (RFC 3394), which needs no random numbers. */
const WRAP = "id-aes256-wrap";
const WRAP_IV = Buffer.alloc(8, 0xa6);

/** Returns both keys in 64 bytes, which the caller erases. */
export function joinKeys({ iv, encryption }: MessageKeys): Uint8Array {
  const both = new Uint8Array(2 * KEY_LENGTH);
  both.set(iv);
  both.set(encryption, KEY_LENGTH);
  return both;
}

/** Returns a copy of the keys in `both`. */
export function splitKeys(both: Uint8Array): MessageKeys {
  const own = Uint8Array.from(both);
  return { iv: own.subarray(0, KEY_LENGTH), encryption: own.subarray(KEY_LENGTH), wipe: () => wipe(own) };
}

export function wrapKeys(openingKey: Uint8Array, keys: MessageKeys): Uint8Array {
  const both = joinKeys(keys);
  const cipher = createCipheriv(WRAP, openingKey, WRAP_IV);
  try {
    return Buffer.concat([cipher.update(both), cipher.final()]);
  } finally {
    wipe(both);
  }
}

/** Decrypts an envelope. Returns undefined if it was modified, or made with another key. */
export function unwrapKeys(openingKey: Uint8Array, envelope: Uint8Array): MessageKeys | undefined {
  // Node unwraps an empty input without an error, which would give keys that everybody knows.
  if (envelope.length !== ENVELOPE_LENGTH) return undefined;
  const decipher = createDecipheriv(WRAP, openingKey, WRAP_IV);
  let both: Uint8Array | undefined;
  try {
    both = decipher.update(envelope);
    decipher.final();
    return splitKeys(both);
  } catch {
    return undefined;
  } finally {
    wipe(both);
  }
}
