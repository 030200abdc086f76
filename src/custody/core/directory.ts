/**
 * Rules by which committee members check an update of a customer's on-chain key directory before they sign it
 * (docs/protocol/custody.md, section 6). Each request is self-contained, so members neither track the directory nor
 * store anything.
 */
import { sha256 } from "@noble/hashes/sha2.js";
import { keccak_256 } from "@noble/hashes/sha3.js";
import { utf8ToBytes } from "@noble/hashes/utils.js";

import { type CborValue, decodeCbor, encodeCbor } from "../../base/encoding/cbor.js";
import { type Reader, bytes, list, nullable, oneOf, tuple, uint } from "../../base/encoding/reader.js";
import type { DeviceSignatures } from "../../base/encoding/signatures.js";
import { chunks, concatBytes, equalBytes } from "../../base/crypto/bytes.js";
import { statementDigest } from "../../base/statements/eip712.js";
import { SwarmkeepError } from "../../base/statements/errors.js";
import { MAXIMUM_COMMITTEE } from "../../base/statements/quorum.js";
import { TAG } from "../../base/statements/tags.js";
import { checkReceipts } from "./ceremony.js";
import { KEY_ID_BITS, type KeyEntry, type KeyProof, KeyTree, rootsOf } from "./key-tree.js";
import { pinOfKey } from "./message.js";
import { KIND_NUMBER, type KeyKind, checkSuccessor, isEcdsa, kindOfNumber, positionOf } from "./plan.js";
import { type KeyPolicy, policyValue } from "./policy.js";
import {
  type KeyRecord,
  compressedEcdsaKey,
  decodeRecord,
  encodeRecord,
  haveSameKeys,
  recordDigest,
} from "./record.js";

/** Maximum number of keys that one update changes. */
export const MAXIMUM_CHANGES = 8;
export const DIRECTORY_BODY_BYTES = 1 << 20;

/** An earlier update of the same directory, with the committee's 96-byte signature from its transaction. */
export interface SignedListing extends Omit<DirectoryChange, "customer"> {
  readonly signature: Uint8Array;
}

/** The next record of one key, with the signatures that it needs. */
export interface RecordChange {
  readonly record: KeyRecord;
  /**
   * The record that the directory has for the key, or the update that listed it if the record is lost; undefined if it
   * has none.
   */
  readonly previous: KeyRecord | SignedListing | undefined;
  /** Merkle proof for the key's leaf, after applying all earlier changes of the same update. */
  readonly proof: KeyProof;
  /** Each custodian's signed confirmation that it stored its shares of `record`. */
  readonly receipts: readonly Uint8Array[];
}

export interface DirectoryUpdate {
  /** Address of the KeyDirectory, 20 bytes. */
  readonly directory: Uint8Array;
  /** Number of the update, from 1. */
  readonly version: number;
  readonly changes: readonly RecordChange[];
  /** The customer's P-256 key, 33 bytes. */
  readonly customerKey: Uint8Array;
  /** The customer's ES256 signature on the statement's digest, 64 bytes. */
  readonly signature: Uint8Array;
}

const readEntry = tuple<KeyEntry>({ keyId: bytes(16), digest: bytes(32) });
const encodedRecord = bytes(1, 32_768);
const readListing = tuple<SignedListing>({
  version: uint(0xffff_ffff),
  previousRoot: bytes(32),
  root: bytes(32),
  records: bytes(1, 16_384),
  signature: bytes(96),
});
const readPrevious: Reader<Uint8Array | SignedListing> = (value, field) =>
  (Array.isArray(value) ? readListing : encodedRecord)(value, field);
const readChange = tuple({
  record: encodedRecord,
  previous: nullable(readPrevious),
  siblings: bytes(0, 32 * KEY_ID_BITS),
  entry: nullable(readEntry),
  receipts: list(bytes(1, 1_024), 1, MAXIMUM_COMMITTEE),
});
const readUpdate = tuple({
  directory: bytes(20),
  version: uint(),
  changes: list(readChange, 1, MAXIMUM_CHANGES),
  customerKey: bytes(33),
  signature: bytes(64),
});

export function encodeDirectoryUpdate(update: DirectoryUpdate): Uint8Array {
  const { directory, version, changes, customerKey, signature } = update;
  const rows = changes.map(({ record, previous, proof: { siblings, entry }, receipts }) => [
    encodeRecord(record),
    previousValue(previous),
    concatBytes(...siblings),
    entry === null ? null : [entry.keyId, entry.digest],
    [...receipts],
  ]);
  return encodeCbor([directory, version, rows, customerKey, signature]);
}

function previousValue(previous: RecordChange["previous"]): CborValue {
  if (previous === undefined) return null;
  if ("plan" in previous) return encodeRecord(previous);
  return [previous.version, previous.previousRoot, previous.root, previous.records, previous.signature];
}

/** Decodes a CBOR-encoded `DirectoryUpdate`. @throws Refusal `malformed`; SwarmkeepError from `checkPlan` */
export function decodeDirectoryUpdate(encoded: Uint8Array): DirectoryUpdate {
  const limits = { maximumLength: DIRECTORY_BODY_BYTES, maximumDepth: 5 };
  const { changes, ...rest } = readUpdate(decodeCbor(encoded, "update", limits), "update");
  return {
    ...rest,
    changes: changes.map(({ record, previous, receipts, siblings, entry }) => ({
      record: decodeRecord(record),
      previous: previous instanceof Uint8Array ? decodeRecord(previous) : (previous ?? undefined),
      receipts,
      proof: { siblings: chunks(siblings, 32), entry },
    })),
  };
}

/** Builds the change that puts a key's next record into the tree. @param previous the record that it replaces */
export function recordChange(
  tree: KeyTree,
  record: KeyRecord,
  receipts: readonly Uint8Array[],
  previous?: RecordChange["previous"],
): RecordChange {
  return { record, previous, proof: tree.prove(record.plan.keyId), receipts };
}

/** The fields of the signed statement, which are also the arguments of the contract call. */
export interface DirectoryChange {
  /** Pin of the customer's key. */
  readonly customer: Uint8Array;
  readonly version: number;
  readonly previousRoot: Uint8Array;
  readonly root: Uint8Array;
  /** The encoded summaries (`ShortRecord`) of the changed key records. */
  readonly records: Uint8Array;
}

/**
 * Returns the digest that the customer and the committee sign for a directory update.
 * @param separator the KeyDirectory's EIP-712 domain separator
 */
export function directoryDigest(separator: Uint8Array, change: DirectoryChange): Uint8Array {
  const { customer, version, previousRoot, root, records } = change;
  const recordsHash = keccak_256(records);
  return statementDigest(separator, "KeyDirectoryRoot", { customer, version, previousRoot, root, recordsHash });
}

export type SwarmCheck = (digest: Uint8Array, signature: Uint8Array) => boolean;

/**
 * Verifies an update and returns its change. Every record must be signed by the customer and by all its custodians, who
 * must include holders of a threshold of the previous shares.
 * @param separatorOf returns a mesh contract's EIP-712 domain separator
 * @param isOfSwarm verifies a committee signature; without it, a signed earlier update cannot stand in for a lost
 *   record
 * @throws SwarmkeepError `directory-customer`, `directory-record`, `directory-signature`, and errors from
 *   `checkSuccessor` and `checkReceipts`; Refusal `malformed` for a wrong proof
 */
export function checkDirectoryUpdate(
  update: DirectoryUpdate,
  separatorOf: (contract: Uint8Array) => Uint8Array,
  signatures: DeviceSignatures,
  isOfSwarm: SwarmCheck = () => false,
): { readonly change: DirectoryChange; readonly digest: Uint8Array } {
  const customer = pinOfKey(update.customerKey);
  if (customer === undefined) throw wrongSignature();
  const change = changeOf(customer, update.version, update.changes);
  const separator = separatorOf(update.directory);
  const digest = directoryDigest(separator, change);
  // Verify the customer's signature before the receipts, because it is cheapest.
  if (!signatures.verifyP256(update.customerKey, digest, update.signature)) throw wrongSignature();
  for (const { record, previous, receipts } of update.changes) {
    if (previous !== undefined && "plan" in previous) expectSuccessor(record, previous);
    else if (previous !== undefined) {
      if (!followsListed(record, listedBy(previous, record))) throw notTheRecord();
      if (!isOfSwarm(directoryDigest(separator, { ...previous, customer }), previous.signature))
        throw notTheRecord("follows an update that the committee has not signed with its current key");
    }
    checkReceipts(record, receipts, signatures);
  }
  return { change, digest };
}

/**
 * Computes the key directory's Merkle root before and after the update, without verifying signatures.
 * @throws SwarmkeepError `directory-customer`, `directory-record`; Refusal `malformed` for a wrong proof
 */
export function changeOf(
  customer: Uint8Array,
  version: number,
  changes: readonly Omit<RecordChange, "receipts">[],
): DirectoryChange {
  const entries = changes.map(({ record, previous, proof }) => {
    const { keyId } = record.plan;
    if (!equalBytes(record.plan.customer, customer)) throw anotherCustomer();
    const known = KeyTree.shown(keyId, proof).digestOf(keyId);
    const expected = previous && ("plan" in previous ? recordDigest(previous) : listedBy(previous, record).digest);
    const isKnown = known === undefined || expected === undefined ? known === expected : equalBytes(known, expected);
    if (!isKnown) throw notTheRecord();
    return { keyId, digest: recordDigest(record), proof };
  });
  const roots = rootsOf(entries);
  if (roots === undefined) throw notTheRecord();
  return { customer, version, ...roots, records: encodeShortRecords(changes.map(({ record }) => record)) };
}

/**
 * Returns the summary that an earlier update published for this record's key.
 * @throws SwarmkeepError `directory-record`; Refusal `malformed`
 */
function listedBy({ records }: SignedListing, { plan }: KeyRecord): ShortRecord {
  const listed = shortRecordIn(records, plan.keyId);
  if (listed === undefined) throw notTheRecord();
  return listed;
}

/**
 * Whether `record` may replace `listed` in the directory, possibly skipping versions. It needs a higher version, the
 * same public key and no lower threshold. Its custodians, who all sign it, must hold a threshold of the listed
 * version's shares.
 */
export function followsListed(record: KeyRecord, listed: ShortRecord): boolean {
  const staying = listed.custodians.filter(({ pin }) => positionOf(record.plan, pin) !== undefined);
  const shares = staying.reduce((sum, one) => sum + one.shares, 0);
  const next = shortRecord(record);
  return isLaterVersion(next, listed) && next.threshold >= listed.threshold && shares >= listed.threshold;
}

/**
 * Whether `record` is a later version with the threshold, policy and share counts that the ledger shows. Custodians may
 * differ only if the key has a mandate, which allows replacements that the ledger's summary does not show.
 */
export function keepsListedTerms(record: KeyRecord, listed: ShortRecord): boolean {
  const next = shortRecord(record);
  const places = ({ custodians }: ShortRecord): string =>
    custodians
      .map(({ pin, shares }) => (record.plan.mandate === undefined ? `${pin.join()}:${shares}` : shares))
      .join();
  const isSame = next.threshold === listed.threshold && equalBytes(next.policyDigest, listed.policyDigest);
  return isLaterVersion(next, listed) && isSame && places(next) === places(listed);
}

function isLaterVersion(next: ShortRecord, listed: ShortRecord): boolean {
  return next.version > listed.version && next.kind === listed.kind && equalBytes(next.publicKey, listed.publicKey);
}

/**
 * Checks that `record` succeeds `previous`, directly or after skipped versions. In both cases the remaining custodians,
 * who sign the record, must have held a threshold of the previous shares.
 * @throws SwarmkeepError `custody-change`, `directory-record`
 */
function expectSuccessor(record: KeyRecord, previous: KeyRecord): void {
  const listed = shortRecord(previous);
  const isNext = record.plan.previous !== null && equalBytes(record.plan.previous, listed.digest);
  if (isNext || !followsListed(record, listed)) checkSuccessor(record.plan, previous.plan, listed.digest);
  if (!haveSameKeys(record, previous)) throw notTheRecord("would replace the public key");
}

export function wrongSignature(): SwarmkeepError {
  return new SwarmkeepError("the customer did not sign this change of the directory", {
    kind: "refused",
    code: "directory-signature",
    advice: "Sign the statement KeyDirectoryRoot with the key of the client that owns the records.",
  });
}

export function anotherCustomer(): SwarmkeepError {
  return new SwarmkeepError("the record belongs to a key of another customer", {
    kind: "refused",
    code: "directory-customer",
    advice: "Change the record with the client that created the key.",
  });
}

function notTheRecord(problem = "does not follow the record that the directory has for the key"): SwarmkeepError {
  return new SwarmkeepError(`the changed record ${problem}`, {
    kind: "refused",
    code: "directory-record",
    advice: "Read the directory again, and build the change from its newest state.",
  });
}

/** The summary of a key record that is published on the ledger. */
export interface ShortRecord {
  readonly keyId: Uint8Array;
  readonly version: number;
  readonly kind: KeyKind;
  /** Depending on `kind`: the BLS key, the compressed ECDSA point, or otherwise the Ed25519 group key. */
  readonly publicKey: Uint8Array;
  readonly threshold: number;
  readonly custodians: readonly { readonly pin: Uint8Array; readonly shares: number }[];
  readonly policyDigest: Uint8Array;
  /** Digest of the full record. */
  readonly digest: Uint8Array;
}

const SHORT_RECORD = {
  keyId: bytes(16),
  version: uint(0xffff_ffff),
  kind: oneOf(...Object.values(KIND_NUMBER)),
  publicKey: bytes(32, 48),
  threshold: uint(MAXIMUM_COMMITTEE),
  custodians: list(tuple({ pin: bytes(32), shares: uint(MAXIMUM_COMMITTEE) }), 1, MAXIMUM_COMMITTEE),
  policyDigest: bytes(32),
  digest: bytes(32),
};
const SHORT_LIMITS = { maximumLength: 16_384, maximumDepth: 4 };
const readShort = list(tuple(SHORT_RECORD), 1, MAXIMUM_CHANGES);
const readAnyKind = list(tuple({ ...SHORT_RECORD, kind: uint(), publicKey: bytes(0, 256) }), 1, MAXIMUM_CHANGES);

export function policyDigest(policy: KeyPolicy): Uint8Array {
  return sha256(concatBytes(utf8ToBytes(TAG.custodyPolicy), encodeCbor(policyValue(policy))));
}

export function shortRecord(record: KeyRecord): ShortRecord {
  const { keyId, version, kind, threshold, custodians, policy } = record.plan;
  const publicKey = isEcdsa(kind) ? compressedEcdsaKey(record) : kind === "bls" ? record.keys.bls : record.keys.ed25519;
  const digests = { policyDigest: policyDigest(policy), digest: recordDigest(record) };
  return { keyId, version, kind, publicKey, threshold, custodians, ...digests };
}

function encodeShortRecords(records: readonly KeyRecord[]): Uint8Array {
  return encodeCbor(
    records.map(shortRecord).map((one): CborValue => {
      const shares = one.custodians.map(({ pin, shares }) => [pin, shares]);
      const { keyId, version, kind, publicKey, threshold } = one;
      return [keyId, version, KIND_NUMBER[kind], publicKey, threshold, shares, one.policyDigest, one.digest];
    }),
  );
}

/** The last record of a key among those of an update. @throws Refusal `malformed` */
export function shortRecordIn(records: Uint8Array, keyId: Uint8Array): ShortRecord | undefined {
  return decodeShortRecords(records).findLast((one) => equalBytes(one.keyId, keyId));
}

/**
 * Decodes the key summaries of a directory update.
 * @throws Refusal `malformed`
 */
export function decodeShortRecords(encoded: Uint8Array): ShortRecord[] {
  return readShort(decodeCbor(encoded, "records", SHORT_LIMITS), "records").map(({ kind, ...record }) => ({
    ...record,
    kind: kindOfNumber(kind),
  }));
}

export interface ListedEntry extends KeyEntry {
  /** The key's version number. */
  readonly version: number;
}

/**
 * Extracts ids, digests and versions from encoded short records. Accepts unknown key kinds, because one such key would
 * otherwise make the customer's whole directory unreadable.
 * @throws Refusal `malformed`
 */
export function decodeShortEntries(encoded: Uint8Array): ListedEntry[] {
  const records = readAnyKind(decodeCbor(encoded, "records", SHORT_LIMITS), "records");
  return records.map(({ keyId, digest, version }) => ({ keyId, digest, version }));
}
