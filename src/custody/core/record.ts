/**
 * The record of a custody key: its plan and the resulting public keys. It is public, and enough to use the key as a
 * client that the policy names (docs/protocol/custody.md, section 3). A seat here is the number of one share; a
 * custodian may hold several.
 */
import { sha256 } from "@noble/hashes/sha2.js";
import { utf8ToBytes } from "@noble/hashes/utils.js";

import { decodeCbor, encodeCbor } from "../../base/encoding/cbor.js";
import { bytes, extendedTuple } from "../../base/encoding/reader.js";
import { malformed } from "../../base/encoding/refusal.js";
import { chunks, concatBytes, equalBytes } from "../../base/crypto/bytes.js";
import type { SharedEdKey } from "../../base/crypto/frost.js";
import type { GroupKeys, VerificationKey } from "../../base/crypto/outcome.js";
import type { SharedBlsKey } from "../../base/crypto/threshold-bls.js";
import { MAXIMUM_COMMITTEE } from "../../base/statements/quorum.js";
import { TAG } from "../../base/statements/tags.js";
import { type KeyPlan, curveOf, decodePlan, encodePlan, isEcdsa, shareCount } from "./plan.js";

export interface KeyRecord {
  readonly plan: KeyPlan;
  /**
   * The BLS and Ed25519 public keys, and each share's verification key in seat order. A key uses only the curve of its
   * kind.
   */
  readonly keys: RecordKeys;
}

export interface RecordKeys extends GroupKeys {
  /** For ECDSA keys only: `threshold` polynomial commitments of 65 bytes each (SEC 1). The first is the public key. */
  readonly ecdsa?: Uint8Array;
}

const VERIFICATION_KEY_LENGTH = 48 + 32;
const ECDSA_POINT_LENGTH = 65;

const readRecord = extendedTuple(
  {
    plan: bytes(1, 16_384),
    bls: bytes(48),
    ed25519: bytes(32),
    verificationKeys: bytes(VERIFICATION_KEY_LENGTH, MAXIMUM_COMMITTEE * VERIFICATION_KEY_LENGTH),
  },
  { ecdsa: bytes(ECDSA_POINT_LENGTH, MAXIMUM_COMMITTEE * ECDSA_POINT_LENGTH) },
);

export function encodeRecord({ plan, keys }: KeyRecord): Uint8Array {
  const verificationKeys = concatBytes(...keys.verificationKeys.flatMap(({ g1, ed25519 }) => [g1, ed25519]));
  return encodeCbor([encodePlan(plan), keys.bls, keys.ed25519, verificationKeys, ...(keys.ecdsa ? [keys.ecdsa] : [])]);
}

/** Decodes a CBOR-encoded `KeyRecord`. @throws Refusal `malformed`; SwarmkeepError from `checkPlan` */
export function decodeRecord(encoded: Uint8Array): KeyRecord {
  const limits = { maximumLength: 32_768, maximumDepth: 2 };
  const fields = readRecord(decodeCbor(encoded, "record", limits), "record");
  const plan = decodePlan(fields.plan);
  const n = shareCount(plan);
  if (fields.verificationKeys.length !== n * VERIFICATION_KEY_LENGTH) {
    throw malformed("record.verificationKeys", `takes ${n} keys of ${VERIFICATION_KEY_LENGTH} bytes`);
  }
  const verificationKeys = chunks(fields.verificationKeys, VERIFICATION_KEY_LENGTH).map((pair, i): VerificationKey => ({
    seat: i + 1,
    g1: pair.slice(0, 48),
    ed25519: pair.slice(48),
  }));
  const { bls, ed25519, ecdsa } = fields;
  const commitments = isEcdsa(plan.kind) ? plan.threshold : 0;
  if ((ecdsa?.length ?? 0) !== commitments * ECDSA_POINT_LENGTH) {
    throw malformed("record.ecdsa", `takes ${commitments} points of ${ECDSA_POINT_LENGTH} bytes`);
  }
  return { plan, keys: { bls, ed25519, verificationKeys, ...(ecdsa && { ecdsa }) } };
}

/** All public keys of a record, which no later version changes. */
export function publicKeysOf({ keys }: Pick<KeyRecord, "keys">): Uint8Array {
  return concatBytes(keys.ed25519, keys.bls, keys.ecdsa?.subarray(0, ECDSA_POINT_LENGTH) ?? new Uint8Array());
}

export function haveSameKeys(one: Pick<KeyRecord, "keys">, other: Pick<KeyRecord, "keys">): boolean {
  return equalBytes(publicKeysOf(one), publicKeysOf(other));
}

/** The public key of an ECDSA key, 65 bytes (SEC 1, uncompressed). @throws SwarmkeepError `custody-kind` */
export function ecdsaPublicKey({ plan, keys }: KeyRecord): Uint8Array {
  curveOf(plan);
  return Uint8Array.from((keys.ecdsa as Uint8Array).subarray(0, ECDSA_POINT_LENGTH));
}

/** Returns an ECDSA key's compressed public key, 33 bytes (SEC 1). */
export function compressedEcdsaKey(record: KeyRecord): Uint8Array {
  const key = ecdsaPublicKey(record);
  return Uint8Array.of(2 + ((key[64] as number) & 1), ...key.subarray(1, 33));
}

/**
 * Identifies one version of one key, 32 bytes. Custodians store and use shares by this digest, so that shares of two
 * versions are never combined.
 */
export function recordDigest(record: KeyRecord): Uint8Array {
  return sha256(concatBytes(utf8ToBytes(TAG.custodyRecord), encodeRecord(record)));
}

/** The key in the form that FROST uses. */
export function signingKey({ plan, keys }: KeyRecord): SharedEdKey {
  return {
    groupKey: keys.ed25519,
    t: plan.threshold,
    n: shareCount(plan),
    verificationKeys: new Map(keys.verificationKeys.map(({ seat, ed25519 }) => [seat, ed25519])),
  };
}

/** The key in the form that BLS signatures use. */
export function blsKey({ plan, keys }: KeyRecord): SharedBlsKey {
  const verificationKeys = new Map(keys.verificationKeys.map(({ seat, g1 }) => [seat, g1]));
  return { groupKey: keys.bls, t: plan.threshold, verificationKeys };
}

/** The verification key of a seat's share on edwards25519, 32 bytes. */
export function verificationKeyOf({ keys }: KeyRecord, seat: number): Uint8Array {
  return (keys.verificationKeys[seat - 1] as VerificationKey).ed25519;
}
