/**
 * A key of the Vault transit API consists of a main key and subkeys: its later versions and its MAC keys. Each subkey
 * is a custody key whose id encodes its main key and its slot (docs/protocol/custody.md, section 13). The id is part
 * of every plan and never changes, so nobody can reassign or renumber a subkey.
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

/** The role of a custody key within a transit key. The main key is version 1 with `isMac` false. */
export interface Slot {
  readonly version: number;
  readonly isMac: boolean;
}

/** The version and the `isMac` bit fill two bytes of the key id. Later versions have this number there too. */
const LAST_SLOT_VERSION = 0x7fff;
/** In the last slot, the salt's first 23 bits are added to the version, and this many bits remain random. */
const RANDOM_SALT_BITS = 17n;
/** Shorter than the least delay of a key handover, during which custodians admit no subkey. */
const SECONDS_PER_VERSION = 600;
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

/**
 * Returns the time from which a version number may be used, in seconds since 1970. New numbers keep becoming available,
 * so a thief of the client cannot use them up.
 */
export function availableFrom(version: number): number {
  return version < LAST_SLOT_VERSION ? 0 : version * SECONDS_PER_VERSION;
}

export function subkeyId(mainId: Uint8Array, { version, isMac }: Slot, random: Randomness): Uint8Array {
  const drawn = random(SALT_BYTES);
  const excess = BigInt(version - LAST_SLOT_VERSION);
  const rest = bytesToNumberBE(drawn) % (1n << RANDOM_SALT_BITS);
  const salt = excess < 0n ? drawn : toBytes((excess << RANDOM_SALT_BITS) + rest, SALT_BYTES);
  const slot = toBytes(2 * Math.min(version, LAST_SLOT_VERSION) + Number(isMac), SLOT_BYTES);
  return marked(ROLE.subkey, concatBytes(salt, masked(slot, mainId, salt)));
}

/**
 * Reads the role that a key id encodes. Older software used fully random ids, even for subkeys; these are `unmarked`.
 */
export function roleOf(keyId: Uint8Array): "main" | "subkey" | "unmarked" {
  const has = (role: number): boolean => equalBytes(keyId, marked(role, keyId.subarray(0, BODY_BYTES)));
  return has(ROLE.main) ? "main" : has(ROLE.subkey) ? "subkey" : "unmarked";
}

/** Decodes a subkey's slot from its id. Returns undefined if the id does not belong to this main key. */
export function slotOf(keyId: Uint8Array, mainId: Uint8Array): Slot | undefined {
  const salt = keyId.subarray(0, SALT_BYTES);
  const number = Number(bytesToNumberBE(masked(keyId.subarray(SALT_BYTES, BODY_BYTES), mainId, salt)));
  // Values 0 and 1 would mean version 0, and 2 the main key itself.
  if (number < 3 || number > 2 * LAST_SLOT_VERSION + 1 || roleOf(keyId) !== "subkey") return undefined;
  const excess = number >> 1 === LAST_SLOT_VERSION ? Number(bytesToNumberBE(salt) >> RANDOM_SALT_BITS) : 0;
  return { version: (number >> 1) + excess, isMac: number % 2 === 1 };
}

/** Derives the plan that a subkey must match from its main key's plan. A subkey is never marked as imported. */
export function termsForSlot(main: KeyPlan, { isMac }: Pick<Slot, "isMac">): KeyPlan {
  const { imported: _, ...plan } = main;
  if (!isMac) return plan;
  // A `prf` key's inputs are blinded, so its operations cannot be approved. Changes still need as many approvals as for
  // the main key.
  const { approvals = 0, changeApprovals = 0 } = plan.policy;
  const rules = { operations: [OPERATION.any], approvals: 0, changeApprovals: Math.max(approvals, changeApprovals) };
  return { ...plan, kind: "prf", policy: { ...plan.policy, ...rules } };
}

/** Whether a subkey has the customer, custodians, policy and mandate of its main key. */
export function hasTermsOf(plan: KeyPlan, main: KeyPlan, slot: Slot): boolean {
  const expected = termsForSlot(main, slot);
  // A main key from older software may have no approvers. Every new key needs them, so accept the subkey's own in that
  // case.
  const approvers = expected.policy.approvers ?? plan.policy.approvers;
  const mandate = expected.mandate && { ...expected.mandate, isListed: plan.mandate?.isListed === true };
  const policy = { ...expected.policy, ...(approvers && { approvers }) };
  return equalBytes(termsOf(plan), termsOf({ ...expected, keyId: plan.keyId, policy, ...(mandate && { mandate }) }));
}

export interface SubkeysRequest {
  /** The main key's id. */
  readonly keyId: Uint8Array;
  /** Pagination cursor: the last key id of the previous page. */
  readonly after: Uint8Array | null;
}

const readRequest = tuple<SubkeysRequest>({ keyId: bytes(16), after: nullable(bytes(16)) });

export function encodeSubkeysRequest({ keyId, after }: SubkeysRequest): Uint8Array {
  return encodeCbor([keyId, after]);
}

/** Decodes a CBOR-encoded `SubkeysRequest`. @throws Refusal `malformed` */
export function decodeSubkeysRequest(encoded: Uint8Array): SubkeysRequest {
  return readRequest(decodeCbor(encoded, "subkeys", { maximumLength: 64, maximumDepth: 1 }), "subkeys");
}

/** A record whose shares a custodian has. */
export interface HeldSubkey {
  readonly record: KeyRecord;
  /** When the custodian stored the shares, in seconds since 1970. */
  readonly stored: number;
  readonly isComplete: boolean;
}

/**
 * Page size in records. A page may be longer, to include all records of its last key. A shorter page is the final one.
 */
export const SUBKEYS_PAGE = 32;
const MAXIMUM_RECORDS = 2 * SUBKEYS_PAGE;
export const SUBKEYS_ANSWER_BYTES = MAXIMUM_RECORDS * (32_768 + 16);
const readAnswer = list(tuple({ record: bytes(1, 32_768), stored: uint(), isComplete: boolean }), 0, MAXIMUM_RECORDS);

export function encodeSubkeys(held: readonly HeldSubkey[]): Uint8Array {
  return encodeCbor(held.map(({ record, stored, isComplete }) => [encodeRecord(record), stored, isComplete]));
}

/**
 * Decodes one page of a custodian's list of subkeys.
 * @throws Refusal `malformed`; SwarmkeepError from `checkPlan`
 */
export function decodeSubkeys(encoded: Uint8Array): readonly HeldSubkey[] {
  const limits = { maximumLength: SUBKEYS_ANSWER_BYTES, maximumDepth: 2 };
  const held = readAnswer(decodeCbor(encoded, "subkeys", limits), "subkeys");
  return held.map((one) => ({ ...one, record: decodeRecord(one.record) }));
}
