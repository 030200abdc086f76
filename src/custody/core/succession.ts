/**
 * Versions of a key that custodians create under its mandate, and how parties that missed some verify the newest one
 * (docs/protocol/custody.md, section 8). A key version is complete once every one of its custodians has signed a
 * receipt for its shares. A repair is a resharing in which custodians replace a failed peer with one on standby.
 */
import { decodeCbor, encodeCbor } from "../../base/encoding/cbor.js";
import { bytes, extendedTuple, list, nullable, tuple, uint } from "../../base/encoding/reader.js";
import type { DeviceSignatures } from "../../base/encoding/signatures.js";
import { bytesToNumberBE, equalBytes } from "../../base/crypto/bytes.js";
import { MAXIMUM_COMMITTEE } from "../../base/statements/quorum.js";
import { checkReceipts } from "./ceremony.js";
import type { Mandate, Target } from "./mandate.js";
import { type KeyPlan, encodePlan, hasCustomerNonce, needsApproval, positionOf, shareCount } from "./plan.js";
import { type KeyRecord, decodeRecord, encodeRecord, haveSameKeys, recordDigest } from "./record.js";

/**
 * A record and the receipts of all its custodians, which show that it is complete (docs/protocol/custody.md, section
 * 3).
 */
export interface CompleteRecord {
  readonly record: KeyRecord;
  readonly receipts: readonly Uint8Array[];
}

/** Size in bytes of the largest complete record. */
const COMPLETE_BYTES = 65_536;
export const RECORD_REQUEST_BYTES = COMPLETE_BYTES + 64;

const readComplete = nullable(
  tuple({ record: bytes(1, 32_768), receipts: list(bytes(1, 1_024), 1, MAXIMUM_COMMITTEE) }),
);

/** Encodes a record with its receipts, or CBOR null if the custodian has no complete record. */
export function encodeComplete(complete: CompleteRecord | undefined): Uint8Array {
  return encodeCbor(complete === undefined ? null : [encodeRecord(complete.record), [...complete.receipts]]);
}

/**
 * Decodes a record with its receipts, without verifying them; undefined for CBOR null.
 * @throws Refusal `malformed`; SwarmkeepError from `checkPlan`
 */
export function decodeComplete(encoded: Uint8Array): CompleteRecord | undefined {
  const found = readComplete(
    decodeCbor(encoded, "record", { maximumLength: COMPLETE_BYTES, maximumDepth: 2 }),
    "record",
  );
  return found === null ? undefined : { record: decodeRecord(found.record), receipts: found.receipts };
}

/** Asks for the newest record of a key. */
export interface RecordRequest {
  readonly keyId: Uint8Array;
  /**
   * Either the caller's encoded complete record, which proves that it was a custodian of the key, or the caller's
   * version number, to get the next record on the way from that version.
   */
  readonly known?: Uint8Array | number;
}

const readRequest = extendedTuple<{ keyId: Uint8Array }, { known: Uint8Array | number }>(
  { keyId: bytes(16) },
  { known: (value, field) => (typeof value === "number" ? uint() : bytes(1, COMPLETE_BYTES))(value, field) },
);

export function encodeRecordRequest({ keyId, known }: RecordRequest): Uint8Array {
  return encodeCbor(known === undefined ? [keyId] : [keyId, known]);
}

/** Decodes a CBOR-encoded `RecordRequest`. @throws Refusal `malformed` */
export function decodeRecordRequest(encoded: Uint8Array): RecordRequest {
  return readRequest(
    decodeCbor(encoded, "request", { maximumLength: RECORD_REQUEST_BYTES, maximumDepth: 1 }),
    "request",
  );
}

/**
 * The next version under the mandate: the same custodians, of which some are replaced.
 * @param replaced the position of each custodian that is replaced, and the standby that gets its shares
 */
export function mandatedPlan(
  before: KeyRecord,
  replaced: ReadonlyMap<number, Target>,
  nonce: Uint8Array,
): KeyPlan & { readonly mandate: Mandate } {
  const { mandate, custodians, version } = before.plan;
  if (mandate === undefined) throw new Error("the key has no mandate");
  const used = [...replaced.values()];
  return {
    ...before.plan,
    version: version + 1,
    nonce,
    previous: recordDigest(before),
    custodians: custodians.map((one, i) => ({ ...(replaced.get(i) ?? one), shares: one.shares })),
    mandate: {
      ...mandate,
      standby: mandate.standby.filter(({ pin }) => !used.some((one) => equalBytes(one.pin, pin))),
    },
  };
}

/** Positions of the custodians that a plan replaces under the mandate; undefined if it changes anything else. */
export function replacedByMandate(next: KeyPlan, before: KeyRecord): readonly number[] | undefined {
  const { mandate, custodians } = before.plan;
  if (mandate === undefined) return undefined;
  const replaced = new Map<number, Target>();
  for (const [i, { pin }] of next.custodians.entries()) {
    if (equalBytes(pin, custodians[i]?.pin ?? new Uint8Array())) continue;
    const standby = mandate.standby.find((one) => equalBytes(one.pin, pin));
    if (standby === undefined) return undefined;
    replaced.set(i, standby);
  }
  const expected = mandatedPlan(before, replaced, next.nonce);
  return equalBytes(encodePlan(expected), encodePlan(next)) ? [...replaced.keys()] : undefined;
}

/**
 * Whether `next` can result from `before` through any number of refreshes and repairs: the settings are equal, and each
 * position is held by its original custodian or by a former standby.
 */
export function descendsByMandate(next: KeyPlan, before: KeyPlan): boolean {
  const { mandate, custodians, version, nonce, previous } = before;
  if (mandate === undefined || next.mandate === undefined) return false;
  const { standby } = mandate;
  const isAmong = (all: readonly Target[], { pin }: Target): boolean => all.some((one) => equalBytes(one.pin, pin));
  const isInPlace = next.custodians.every((one, i) => {
    const was = custodians[i];
    return was?.shares === one.shares && isAmong([was, ...standby], one);
  });
  const others = { version, nonce, previous, custodians, mandate: { ...next.mandate, standby } };
  const isSame = equalBytes(encodePlan({ ...next, ...others }), encodePlan(before));
  const isComplete = next.custodians.length === custodians.length;
  return isSame && isComplete && isInPlace && next.mandate.standby.every((one) => isAmong(standby, one));
}

/**
 * Whether `next` has the settings of `before`, and names only its current or standby custodians. Unlike
 * `descendsByMandate`, this also accepts a competing repair that chose different standby custodians.
 */
export function isWithinMandate(next: KeyPlan, before: KeyPlan): boolean {
  const { mandate, custodians } = before;
  if (mandate === undefined || next.mandate === undefined) return !needsApproval(next, before);
  const named = [...custodians, ...mandate.standby];
  const isNamed = [...next.custodians, ...next.mandate.standby].every(({ pin, endpoint }) =>
    named.some((one) => equalBytes(one.pin, pin) && one.endpoint === endpoint),
  );
  const shares = (plan: KeyPlan): string => plan.custodians.map((one) => one.shares).join();
  const withSamePlaces = { ...next, custodians, mandate: { ...next.mandate, standby: mandate.standby } };
  return isNamed && shares(next) === shares(before) && !needsApproval(withSamePlaces, before);
}

/**
 * Whether `plan` replaces `other` once it is complete: it has a higher version, or the same version and a later
 * customer nonce. Among custodians' own versions of a key that no ledger lists, it may instead repair further. All
 * custodians apply this order, so none erases the last complete version, whichever messages it receives.
 */
export function supersedes(plan: KeyPlan, other: KeyPlan): boolean {
  if (plan.version !== other.version) return plan.version > other.version;
  if (hasCustomerNonce(plan)) return bytesToNumberBE(plan.nonce) > bytesToNumberBE(other.nonce);
  return plan.mandate?.isListed === false && repairsFurther(plan, other);
}

/** Whether custodians made both plans, and the first has replaced all custodians that the second has, and more. */
export function repairsFurther(plan: KeyPlan, other: KeyPlan): boolean {
  if (plan.mandate === undefined || other.mandate === undefined || [plan, other].some(hasCustomerNonce)) return false;
  return plan.mandate.standby.length < other.mandate.standby.length && isWithinMandate(plan, other);
}

/**
 * Whether a record is a version of the same key and customer as a known one, and has valid receipts. It may be an
 * earlier one.
 */
export function isCompleteVersion(
  { record, receipts }: CompleteRecord,
  known: KeyRecord,
  signatures: DeviceSignatures,
): boolean {
  if (!isSameKey(record, known) || !equalBytes(record.plan.customer, known.plan.customer)) return false;
  try {
    checkReceipts(record, receipts, signatures);
    return true;
  } catch {
    return false;
  }
}

/** Whether two records have the same id, kind and public keys. */
export function isSameKey(one: KeyRecord, other: KeyRecord): boolean {
  return one.plan.kind === other.plan.kind && equalBytes(one.plan.keyId, other.plan.keyId) && haveSameKeys(one, other);
}

/**
 * Whether a complete record is an authentic later version of `known`. Intermediate versions may be skipped, provided
 * that custodians with a threshold of the known shares signed the later record.
 * @throws SwarmkeepError from `checkReceipts`
 */
export function isSuccessor(
  { record, receipts }: CompleteRecord,
  known: KeyRecord,
  signatures: DeviceSignatures,
): boolean {
  const [next, before] = [record.plan, known.plan];
  // A change of customer needs receipts from all known custodians. Otherwise dishonest custodians with a threshold of
  // shares could name their own client as the customer, and list any record in that customer's key directory.
  const isOfCustomer =
    equalBytes(next.customer, before.customer) ||
    before.custodians.every(({ pin }) => positionOf(next, pin) !== undefined);
  const staying = before.custodians.filter(({ pin }) => positionOf(next, pin) !== undefined);
  const shares = staying.reduce((sum, one) => sum + one.shares, 0);
  if (!isSameKey(record, known) || !isOfCustomer || !supersedes(next, before) || shares < before.threshold)
    return false;
  checkReceipts(record, receipts, signatures);
  return true;
}

/**
 * Whether receipts of the custodians of `known` show that a version has shares of the real key. Before they joined,
 * anybody could deal them fewer than a threshold of shares of any public key, from an invented record.
 */
export function isDealtFromKey(plan: KeyPlan, known: KeyRecord): boolean {
  if (plan.previous !== null && equalBytes(plan.previous, recordDigest(known))) return true;
  const custodians = plan.custodians.filter(({ pin }) => positionOf(known.plan, pin) !== undefined);
  return shareCount({ custodians }) >= plan.threshold;
}
