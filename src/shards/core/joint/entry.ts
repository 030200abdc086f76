/** The committee's certification of a joint key, which signatures and sealed data carry. */
import { type CborLimits, type CborValue, decodeCbor, encodeCbor } from "../../../base/encoding/cbor.js";
import { bytesToSign, decodeSignedObject, encodeSignedObject } from "../../../base/encoding/cose.js";
import { bytes, oneOf, tuple, uint } from "../../../base/encoding/reader.js";
import { COSE_ALG, COSE_TYP, KEY_TYPE, type KeyType } from "../../../base/statements/cose.js";
import type { JointTurn } from "./name.js";
import { MAXIMUM_ONE_TIME_KEYS, MAXIMUM_TURNS, U32, jointRoot, positive } from "./settings.js";
import { type JointTerms, periodTimes } from "./terms.js";

/** The fields of an entry that each member derives from its own ledger. Times are seconds since 1970. */
export interface JointClaims extends JointTurn {
  readonly generation: number;
  readonly fleetId: number;
  readonly device: number;
  /** Start of the period. */
  readonly from: number;
  /** End of the period. */
  readonly until: number;
  /** End of the key's use by a device that reaches no quorum. */
  readonly keepUntil: number;
  /** The root of the version on the ledger, which is the hash of its settings. */
  readonly mapRoot: Uint8Array;
  readonly oneTimeKeys: number;
  readonly oneTimeType: KeyType;
}

/** An entry: the members' claims, and two values of the device that members cannot check. */
export interface JointEntry extends JointClaims {
  readonly oneTimeRoot: Uint8Array;
  /** The keys for sealing, encrypted to the fleet's owner. */
  readonly envelope: Uint8Array;
}

/** Limit of a signed entry, in bytes. */
export const MAXIMUM_JOINT_ENTRY_BYTES = 400;
/** HPKE's encapsulated key, both keys for sealing, and a tag. */
const ENVELOPE_LENGTH = 32 + 64 + 16;
const LIMITS: CborLimits = { maximumLength: MAXIMUM_JOINT_ENTRY_BYTES, maximumDepth: 3 };
const KIND = { typ: COSE_TYP.jointEntry, algorithm: COSE_ALG.bls } as const;

const BOUND_FIELDS = {
  generation: uint(),
  fleetId: uint(),
  device: uint(),
  version: uint(U32),
  period: uint(U32),
  turn: uint(MAXIMUM_TURNS - 1),
  from: uint(2 ** 40),
  until: uint(2 ** 40),
  keepUntil: uint(2 ** 40),
  mapRoot: bytes(32),
  oneTimeKeys: positive(MAXIMUM_ONE_TIME_KEYS),
  oneTimeType: oneOf(KEY_TYPE.ed25519, KEY_TYPE.p256),
  oneTimeRoot: bytes(32),
};
const readEntry = tuple<JointEntry>({ ...BOUND_FIELDS, envelope: bytes(ENVELOPE_LENGTH) });

function boundValues(entry: Omit<JointEntry, "envelope">): CborValue[] {
  return (Object.keys(BOUND_FIELDS) as (keyof typeof BOUND_FIELDS)[]).map((name) => entry[name]);
}

export function jointClaims(terms: JointTerms, device: number, period: number, turn: number): JointClaims {
  const { generation, fleetId, version, settings } = terms;
  const { from, until } = periodTimes(terms, device, period);
  const times = { from, until, keepUntil: until + terms.keepSeconds };
  const keys = { mapRoot: jointRoot(settings), oneTimeKeys: settings.oneTimeKeys, oneTimeType: settings.oneTimeType };
  return { generation, fleetId, device, version, period, turn, ...times, ...keys };
}

/** Returns the envelope's associated data, which keeps another device from having a copy of it certified. */
export function envelopeBinding(entry: Omit<JointEntry, "envelope">): Uint8Array {
  return encodeCbor(boundValues(entry));
}

export function jointEntryPayload(entry: JointEntry): Uint8Array {
  return encodeCbor([...boundValues(entry), entry.envelope]);
}

/** @throws Refusal `malformed` */
export function decodeJointEntryPayload(payload: Uint8Array): JointEntry {
  return readEntry(decodeCbor(payload, "jointEntry", LIMITS), "jointEntry");
}

export function jointEntryToSign(externalAad: Uint8Array, payload: Uint8Array): Uint8Array {
  return bytesToSign(KIND, externalAad, payload);
}

export function encodeJointEntry(payload: Uint8Array, signature: Uint8Array): Uint8Array {
  return encodeSignedObject({ ...KIND, payload, signature });
}

/**
 * Decodes a signed entry without verification. @throws Refusal `malformed` or `wrong-kind`
 * @example
 * ```ts
 * decodeJointEntry(joint.signature.jointEntry).device; // => 260
 * ```
 */
export function decodeJointEntry(
  encoded: Uint8Array,
): JointEntry & { readonly payload: Uint8Array; readonly signature: Uint8Array } {
  const { payload, signature } = decodeSignedObject(encoded, "jointEntry", KIND.typ, [KIND.algorithm], LIMITS);
  return { ...decodeJointEntryPayload(payload), payload, signature };
}
