/**
 * Devices with RSA or P-384 keys, which a manifest cannot hold. Such a device's record has a placeholder as its key, and
 * the hash of its real key as its salt. It enrols by EST, with its certificate or a one-time code.
 */
import { concatBytes } from "@noble/hashes/utils.js";

import { equalBytes, toBytes } from "../base/crypto/bytes.js";
import { type CertifiedKey, type DeviceKey, isDeviceKey } from "../base/encoding/certified-key.js";
import { KEY_TYPE } from "../base/statements/cose.js";
import { hashOfKey } from "../ca/core/enrolment-codes.js";
import type { BatchDevice } from "./batch-folder.js";

/**
 * The P-256 point with x = 6, whose private key nobody knows. It differs from `NO_KEY`, which would prove to the holders
 * of shards that the batch's devices choose their own keys.
 */
export const TLS_ONLY_KEY: DeviceKey = { type: KEY_TYPE.p256, bytes: concatBytes(Uint8Array.of(2), toBytes(6, 32)) };

export const isTlsOnly = (key: DeviceKey): boolean => equalBytes(key.bytes, TLS_ONLY_KEY.bytes);

/** Returns the hash by which validators know a device's listed key. */
export const listedKeyHash = ({ key, salt }: BatchDevice): Uint8Array => (isTlsOnly(key) ? salt : hashOfKey(key));

/** Returns the bytes by which a key is found among records. Unlike its hash, they need no decompression of a point. */
export const lookupBytes = (key: CertifiedKey): Uint8Array => (isDeviceKey(key) ? key.bytes : hashOfKey(key));
export const recordLookupBytes = ({ key, salt }: BatchDevice): Uint8Array => (isTlsOnly(key) ? salt : key.bytes);
