/**
 * Subkeys: the later versions of a transit key, and the keys of its authentication codes. Each is a custody key whose id names its main key
 * and its slot (docs/protocol.md, section 21.13). The id is in every plan and never changes, so nobody can move a subkey or renumber it.
 */
import { sha256 } from "@noble/hashes/sha2.js";
import { utf8ToBytes } from "@noble/hashes/utils.js";

import { decodeCbor, encodeCbor } from "../../base/encoding/cbor.js";
import { boolean, bytes, list, nullable, tuple, uint } from "../../base/encoding/reader.js";
import { type Randomness, bytesToNumberBE, concatBytes, equalBytes, toBytes } from "../../base/crypto/bytes.js";
import { TAG } from "../../base/statements/tags.js";
import { type KeyPlan, termsOf } from "./plan.js";
import { OPERATION } from "./policy.js";
import { type KeyRecord, decodeRecord, encodeRecord } from "./record.js";

/** The place of a custody key in a transit key. The main key has version 1, and makes no codes for another key. */
export interface Slot {
  readonly version: number;
  readonly isMac: boolean;
}

/** The version and one bit take two bytes of an id. */
export const MAXIMUM_TRANSIT_VERSION = 0x7fff;
const SALT_BYTES = 5;
const SLOT_BYTES = 7;
const BODY_BYTES = SALT_BYTES + SLOT_BYTES;
const ROLE = { main: 0, subkey: 1, mask: 2 } as const;

function hash(role: number, ...content: Uint8Array[]): Uint8Array {
  return sha256(concatBytes(utf8ToBytes(TAG.custodyKeyId), Uint8Array.of(role), ...content));
}

function marked(role: number, body: Uint8Array): Uint8Array {
  return concatBytes(body, hash(role, body).subarray(0, 16 - BODY_BYTES));
}

function masked(content: Uint8Array, mainId: Uint8Array, salt: Uint8Array): Uint8Array {
  const mask = hash(ROLE.mask, mainId, salt);
  return Uint8Array.from(content, (byte, i) => byte ^ (mask[i] as number));
}

export function mainKeyId(random: Randomness): Uint8Array {
  return marked(ROLE.main, random(BODY_BYTES));
}

export function subkeyId(mainId: Uint8Array, { version, isMac }: Slot, random: Randomness): Uint8Array {
  const salt = random(SALT_BYTES);
  const slot = toBytes(2 * version + Number(isMac), SLOT_BYTES);
  return marked(ROLE.subkey, concatBytes(salt, masked(slot, mainId, salt)));
}

/** Earlier releases drew all 16 bytes at random: their ids are `unmarked`, also those of subkeys. */
export function roleOf(keyId: Uint8Array): "main" | "subkey" | "unmarked" {
  const has = (role: number): boolean => equalBytes(keyId, marked(role, keyId.subarray(0, BODY_BYTES)));
  return has(ROLE.main) ? "main" : has(ROLE.subkey) ? "subkey" : "unmarked";
}

/** Undefined unless the id is that of a subkey of this main key. */
export function slotOf(keyId: Uint8Array, mainId: Uint8Array): Slot | undefined {
  const content = masked(keyId.subarray(SALT_BYTES, BODY_BYTES), mainId, keyId.subarray(0, SALT_BYTES));
  const number = Number(bytesToNumberBE(content));
  // 0 to 2 are version 0 and the main key.
  if (number < 3 || number > 2 * MAXIMUM_TRANSIT_VERSION + 1 || roleOf(keyId) !== "subkey") return undefined;
  return { version: number >> 1, isMac: number % 2 === 1 };
}

/** The plan of the main key with the kind and the operations of a slot. A subkey is never imported. */
export function termsForSlot(main: KeyPlan, { isMac }: Pick<Slot, "isMac">): KeyPlan {
  const { imported: _, ...plan } = main;
  if (!isMac) return plan;
  // Nobody can approve what a `prf` key derives. A change still takes as many approvers as one of the main key.
  const { approvals = 0, changeApprovals = 0 } = plan.policy;
  const rules = { operations: [OPERATION.any], approvals: 0, changeApprovals: Math.max(approvals, changeApprovals) };
  return { ...plan, kind: "prf", policy: { ...plan.policy, ...rules } };
}

/** Whether a subkey has the customer, custodians, policy and mandate of its main key. */
export function hasTermsOf(plan: KeyPlan, main: KeyPlan, slot: Slot): boolean {
  const expected = termsForSlot(main, slot);
  // A main key without approvers is of an earlier release, and every new key needs them.
  const approvers = expected.policy.approvers ?? plan.policy.approvers;
  const mandate = expected.mandate && { ...expected.mandate, isListed: plan.mandate?.isListed === true };
  const policy = { ...expected.policy, ...(approvers && { approvers }) };
  return equalBytes(termsOf(plan), termsOf({ ...expected, keyId: plan.keyId, policy, ...(mandate && { mandate }) }));
}

export interface SubkeysRequest {
  /** Of the main key. */
  readonly keyId: Uint8Array;
  /** The last id of the previous answer. */
  readonly after: Uint8Array | null;
}

const readRequest = tuple<SubkeysRequest>({ keyId: bytes(16), after: nullable(bytes(16)) });

export function encodeSubkeysRequest({ keyId, after }: SubkeysRequest): Uint8Array {
  return encodeCbor([keyId, after]);
}

/** @throws Refusal `malformed` */
export function decodeSubkeysRequest(encoded: Uint8Array): SubkeysRequest {
  return readRequest(decodeCbor(encoded, "subkeys", { maximumLength: 64, maximumDepth: 1 }), "subkeys");
}

/** A record whose shares a custodian has. */
export interface HeldSubkey {
  readonly record: KeyRecord;
  /** When the custodian stored them, in seconds since 1970. */
  readonly stored: number;
  readonly isComplete: boolean;
}

/** An answer ends with the key that brings it to this many records. A shorter one is the last. */
export const SUBKEYS_PAGE = 32;
const MAXIMUM_RECORDS = 2 * SUBKEYS_PAGE;
export const SUBKEYS_ANSWER_BYTES = MAXIMUM_RECORDS * (32_768 + 16);
const readAnswer = list(tuple({ record: bytes(1, 32_768), stored: uint(), isComplete: boolean }), 0, MAXIMUM_RECORDS);

export function encodeSubkeys(held: readonly HeldSubkey[]): Uint8Array {
  return encodeCbor(held.map(({ record, stored, isComplete }) => [encodeRecord(record), stored, isComplete]));
}

/** @throws Refusal `malformed`; SwarmkeepError as `checkPlan` */
export function decodeSubkeys(encoded: Uint8Array): readonly HeldSubkey[] {
  const limits = { maximumLength: SUBKEYS_ANSWER_BYTES, maximumDepth: 2 };
  const held = readAnswer(decodeCbor(encoded, "subkeys", limits), "subkeys");
  return held.map((one) => ({ ...one, record: decodeRecord(one.record) }));
}
