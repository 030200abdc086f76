/** The secrets of a device's joint shards. They are one record, so that seed, entry and counter agree after a crash. */
import { decodeCbor, encodeCbor } from "../../../base/encoding/cbor.js";
import { bytes, nullable, oneOf, tuple, uint } from "../../../base/encoding/reader.js";
import { plainView, wipe } from "../../../base/runtime/kdf.js";
import { KEY_LENGTH } from "../../../shards/keys/derivation.js";
import { type Certified, certifiedValue, readCertified } from "./files.js";

export interface JointKey {
  readonly seed: Uint8Array;
  readonly certified: Certified;
}

/** The device's progress through the turns of one period. */
export interface Turns {
  /** Identifies generation, version and period. */
  readonly period: Uint8Array;
  readonly next: number;
  /** 1 if members may have seen the entry that the own secret gives for `next`. */
  readonly pending: 0 | 1;
  /** 1 once a turn was given up on the word of at most f members. */
  readonly skipped: 0 | 1;
}

export interface JointSecrets {
  /** Encrypts the retained keys. It includes the first seed, and does not change afterwards. */
  readonly storageKey: Uint8Array;
  /** The device's contribution to its next key. */
  readonly own: Uint8Array;
  /** The folder's latest restoration when the record was written; 0 for none. */
  readonly restoredAt: number;
  /** The number of keys so far, which names the counters of the current one. */
  readonly serial: number;
  readonly key: JointKey | null;
  readonly turns: Turns | null;
}

const readSecrets = tuple<JointSecrets>({
  storageKey: bytes(KEY_LENGTH),
  own: bytes(KEY_LENGTH),
  restoredAt: uint(),
  serial: uint(),
  key: nullable(tuple<JointKey>({ seed: bytes(KEY_LENGTH), certified: readCertified })),
  turns: nullable(tuple<Turns>({ period: bytes(32), next: uint(), pending: oneOf(0, 1), skipped: oneOf(0, 1) })),
});

export function encodeJointSecrets({ storageKey, own, restoredAt, serial, key, turns }: JointSecrets): Uint8Array {
  const progress = turns && [turns.period, turns.next, turns.pending, turns.skipped];
  return encodeCbor([storageKey, own, restoredAt, serial, key && [key.seed, certifiedValue(key.certified)], progress]);
}

/** Returns copies, which the caller erases. @throws Refusal `malformed`, `wrong-kind` */
export function decodeJointSecrets(encoded: Uint8Array): JointSecrets {
  const limits = { maximumLength: 1_024, maximumDepth: 3 };
  return readSecrets(decodeCbor(plainView(encoded), "jointSecrets", limits), "jointSecrets");
}

export function wipeSecrets({ storageKey, own, key }: JointSecrets): void {
  wipe(storageKey, own, key?.seed);
}
