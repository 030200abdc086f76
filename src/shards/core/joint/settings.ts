/**
 * The settings of a fleet's joint shards (docs/protocol/joint-shards.md). A map has them in place of its holders, and
 * their hash as its root: the contract lets a registrar replace the holders of a version, but not its root.
 */
import { sha256 } from "@noble/hashes/sha2.js";
import { concatBytes, utf8ToBytes } from "@noble/hashes/utils.js";

import { equalBytes } from "../../../base/crypto/bytes.js";
import { decodeCbor, encodeCbor } from "../../../base/encoding/cbor.js";
import { type Reader, bytes, entry, map, oneOf, uint } from "../../../base/encoding/reader.js";
import { malformed } from "../../../base/encoding/refusal.js";
import { KEY_TYPE, type KeyType } from "../../../base/statements/cose.js";
import { TAG } from "../../../base/statements/tags.js";

export interface JointSettings {
  /** Number of one-time keys in each turn. */
  readonly oneTimeKeys: number;
  readonly oneTimeType: KeyType;
  /** Number of keys that a device can obtain in one period. */
  readonly turns: number;
  /** Time after a key's end for which the device can open what it sealed. */
  readonly retainSeconds: number;
  /** The X25519 public key of the fleet's owner. */
  readonly owner: Uint8Array;
}

export const MAXIMUM_ONE_TIME_KEYS = 16_384;
export const MAXIMUM_TURNS = 256;
export const U32 = 0xffff_ffff;
const CBOR_MAP = 5;

export function positive(maximum: number): Reader<number> {
  return (value, field) => {
    if (value === 0) throw malformed(field, "is 0, but must be at least 1");
    return uint(maximum)(value, field);
  };
}

const readSettings = map<JointSettings>({
  oneTimeKeys: entry(1, positive(MAXIMUM_ONE_TIME_KEYS)),
  oneTimeType: entry(2, oneOf(KEY_TYPE.ed25519, KEY_TYPE.p256)),
  turns: entry(3, positive(MAXIMUM_TURNS)),
  retainSeconds: entry(4, uint(U32)),
  owner: entry(5, bytes(32)),
});

export function encodeJointSettings(settings: JointSettings): Uint8Array {
  const { oneTimeKeys, oneTimeType, turns, retainSeconds, owner } = settings;
  return encodeCbor(new Map([oneTimeKeys, oneTimeType, turns, retainSeconds, owner].map((value, i) => [i + 1, value])));
}

/** @throws Refusal `malformed` */
export function decodeJointSettings(encoded: Uint8Array): JointSettings {
  return readSettings(decodeCbor(encoded, "jointSettings", { maximumLength: 64, maximumDepth: 1 }), "jointSettings");
}

/** Returns the root of a map with these settings. */
export function jointRoot(settings: JointSettings): Uint8Array {
  return sha256(concatBytes(utf8ToBytes(TAG.jointSettings), encodeJointSettings(settings)));
}

/** Whether the `holders` of a map on the ledger are settings, which are a CBOR map, and not a list of holders. */
export function isJoint(holders: Uint8Array): boolean {
  return (holders[0] ?? 0) >> 5 === CBOR_MAP;
}

/** Returns the settings of a joint map on the ledger. @throws Refusal `malformed` */
export function jointSettingsOf(root: Uint8Array, holders: Uint8Array): JointSettings {
  const settings = decodeJointSettings(holders);
  if (!equalBytes(jointRoot(settings), root)) throw malformed("jointSettings", "do not match the root of their map");
  return settings;
}
