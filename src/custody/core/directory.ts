/**
 * Updates of a customer's directory: which changes of key records members of the swarm sign (docs/protocol.md, section 21.6). The
 * request has all that is needed, so that members neither follow the directory nor store anything.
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

/** Keys that one update changes. */
export const MAXIMUM_CHANGES = 8;
export const DIRECTORY_BODY_BYTES = 1 << 20;

/** An earlier update of the same directory with the committee's signature, 96 bytes, as its transaction has it. */
export interface SignedListing extends Omit<DirectoryChange, "customer"> {
  readonly signature: Uint8Array;
}

/** The next record of one key, with the signatures that it needs. */
export interface RecordChange {
  readonly record: KeyRecord;
  /** The record that the directory has for the key, or the update that listed it if the record is lost; undefined if it has none. */
  readonly previous: KeyRecord | SignedListing | undefined;
  /** Shows the key's place in the tree, with all earlier changes of the same update applied. */
  readonly proof: KeyProof;
  /** Messages of step `store` of all custodians of `record`. */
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
  /** By that key over the digest of the statement, ES256, 64 bytes. */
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

/** @throws Refusal `malformed`; SwarmkeepError as `checkPlan` */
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

/** The change of a tree to the next record of a key. @param previous the record that the tree has for it */
export function recordChange(
  tree: KeyTree,
  record: KeyRecord,
  receipts: readonly Uint8Array[],
  previous?: RecordChange["previous"],
): RecordChange {
  return { record, previous, proof: tree.prove(record.plan.keyId), receipts };
}

/** The values of a statement, which are also the arguments of the contract. */
export interface DirectoryChange {
  /** Pin of the customer's key. */
  readonly customer: Uint8Array;
  readonly version: number;
  readonly previousRoot: Uint8Array;
  readonly root: Uint8Array;
  /** The changed records in short form. */
  readonly records: Uint8Array;
}

/** @param separator of the KeyDirectory */
export function directoryDigest(separator: Uint8Array, change: DirectoryChange): Uint8Array {
  const { customer, version, previousRoot, root, records } = change;
  const recordsHash = keccak_256(records);
  return statementDigest(separator, "KeyDirectoryRoot", { customer, version, previousRoot, root, recordsHash });
}

export type SwarmCheck = (digest: Uint8Array, signature: Uint8Array) => boolean;

/**
 * The change that an update makes, if every record in it has the signatures that it needs: of the customer, of custodians with a
 * threshold of the key's previous shares, and of all new custodians.
 * @param separatorOf EIP-712 domain separator of a contract of the mesh
 * @param isOfSwarm verifies a signature of the swarm; without it, no earlier update can take the place of a record
 * @throws SwarmkeepError `directory-customer`, `directory-record`, `directory-signature`, and those of `checkSuccessor` and
 * `checkReceipts`; Refusal `malformed` for a wrong proof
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
  // First, since it costs least.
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
 * Computes the change of the root without verifying signatures.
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

/** @throws SwarmkeepError `directory-record`; Refusal `malformed` */
function listedBy({ records }: SignedListing, { plan }: KeyRecord): ShortRecord {
  const listed = shortRecordIn(records, plan.keyId);
  if (listed === undefined) throw notTheRecord();
  return listed;
}

/**
 * Whether a record can be listed after another one, with any versions between them: it has a higher number, the same key, no lower
 * threshold, and among its custodians, who all sign it, holders of a threshold of the listed shares.
 */
export function followsListed(record: KeyRecord, listed: ShortRecord): boolean {
  const staying = listed.custodians.filter(({ pin }) => positionOf(record.plan, pin) !== undefined);
  const shares = staying.reduce((sum, one) => sum + one.shares, 0);
  const next = shortRecord(record);
  return isLaterVersion(next, listed) && next.threshold >= listed.threshold && shares >= listed.threshold;
}

/** Whether a record is a later version with the terms that the ledger shows. These leave out the mandate, which may replace custodians. */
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
 * The custodians that stay have signed the record, and both rules require that they had a threshold of the previous shares.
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

/** What the ledger shows about a record. */
export interface ShortRecord {
  readonly keyId: Uint8Array;
  readonly version: number;
  readonly kind: KeyKind;
  /** The key of its kind: that of BLS, a compressed point of ECDSA, or else the Ed25519 group key. */
  readonly publicKey: Uint8Array;
  readonly threshold: number;
  readonly custodians: readonly { readonly pin: Uint8Array; readonly shares: number }[];
  readonly policyDigest: Uint8Array;
  /** Of the complete record. */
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

/** @throws Refusal `malformed` */
export function decodeShortRecords(encoded: Uint8Array): ShortRecord[] {
  return readShort(decodeCbor(encoded, "records", SHORT_LIMITS), "records").map(({ kind, ...record }) => ({
    ...record,
    kind: kindOfNumber(kind),
  }));
}

export interface ListedEntry extends KeyEntry {
  /** Of the key. */
  readonly version: number;
}

/**
 * The digests and versions in short records. Kinds that this program does not know are read as well: one such key would otherwise hide all others of
 * its customer. @throws Refusal `malformed`
 */
export function decodeShortEntries(encoded: Uint8Array): ListedEntry[] {
  const records = readAnyKind(decodeCbor(encoded, "records", SHORT_LIMITS), "records");
  return records.map(({ keyId, digest, version }) => ({ keyId, digest, version }));
}
