/**
 * Retention: how long data sealed under a version can still be decrypted (docs/protocol/shards.md, section 10). It
 * is encoded in each entry's salt, where the map's root authenticates it and older devices simply ignore it.
 *
 *     salt = random (20) | u32 seconds | "retained"
 */
import { randomBytes } from "node:crypto";

import { KEY_LENGTH } from "./derivation.js";

const DAY = 86_400;
/** The default for a device's own keys. The owner of joint shards, or the registrar, opens the data later too. */
export const DEFAULT_RETAIN_SECONDS = 90 * DAY;
export const MAXIMUM_RETAIN_SECONDS = 36_500 * DAY;
/** Special expiry value: the version's data can be decrypted only while it is the current version. */
export const WHILE_IN_FORCE = 0;
/**
 * Reserved shard index for a device's opening key, which makes its sealed data readable for the fleet's owner. Holders
 * store that key like a shard.
 */
export const OPENING_INDEX = 0xfffe;

const MARK = Buffer.from("retained");
const SECONDS_AT = KEY_LENGTH - MARK.length - 4;

export function saltWithRetention(seconds: number): Uint8Array {
  const salt = randomBytes(KEY_LENGTH);
  salt.writeUInt32BE(seconds, SECONDS_AT);
  salt.set(MARK, SECONDS_AT + 4);
  return salt;
}

/** Reads the retention in seconds from a salt. Returns undefined if the version was generated without opening keys. */
export function retentionOf(salt: Uint8Array): number | undefined {
  return MARK.equals(salt.subarray(SECONDS_AT + 4)) ? Buffer.from(salt).readUInt32BE(SECONDS_AT) : undefined;
}

/** Returns the end of retention, in seconds since 1970. @param end the end of the version's grace period */
export function retainedUntil(end: number, retainSeconds = DEFAULT_RETAIN_SECONDS): number {
  return retainSeconds === 0 ? WHILE_IN_FORCE : end + retainSeconds;
}
