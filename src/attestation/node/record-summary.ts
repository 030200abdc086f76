/**
 * Computes the Merkle leaf and decodes the fields of an attestation record's payload. Results are cached, since
 * proposing, signing and applying a log batch each need them for thousands of records.
 */
import crypto from "node:crypto";

import { merkleRoot } from "../../base/crypto/merkle.js";
import { Refusal } from "../../base/encoding/refusal.js";
import { MERKLE } from "../../base/statements/tags.js";
import { type AttestationRecord, decodeAttestationPayload } from "../../ca/core/attestation-record.js";
import { isAbsenceNotice } from "../core/absence-notice.js";

export interface RecordSummary extends Pick<AttestationRecord, "index" | "kind" | "reason" | "issued" | "expires"> {
  /** SHA-256 of the policy, in hexadecimal digits after `0x`. */
  readonly policy: string;
}

const leaves = new WeakMap<Uint8Array, string>();
const roots = new WeakMap<readonly Uint8Array[], Uint8Array>();
const summaries = new WeakMap<Uint8Array, RecordSummary>();

const LEAF_TAG = Uint8Array.of(MERKLE.leaf);

/** SHA-256 in hexadecimal digits. `crypto.hash` saves an object for each hash. */
const digestOf = (bytes: Uint8Array): string => crypto.hash("sha256", bytes);

/** Returns `attestationLeaf` in hexadecimal digits, without the cache: for payloads of which most are dropped at once. */
export function hashLeaf(payload: Uint8Array): string {
  return digestOf(Buffer.concat([LEAF_TAG, payload]));
}

/** Returns the leaf in hexadecimal digits. */
export function leafOf(payload: Uint8Array): string {
  let leaf = leaves.get(payload);
  if (leaf === undefined) leaves.set(payload, (leaf = hashLeaf(payload)));
  return leaf;
}

/**
 * Returns the Merkle root over the payloads, cached for each array.
 * @param payloads by ascending leaf, at least one; the list must not change afterwards
 */
export function rootOf(payloads: readonly Uint8Array[]): Uint8Array {
  let root = roots.get(payloads);
  if (root === undefined) {
    const hash = (bytes: Uint8Array): Uint8Array => Buffer.from(digestOf(bytes), "hex");
    const hashes = payloads.map((payload) => Buffer.from(leafOf(payload), "hex"));
    roots.set(payloads, (root = Uint8Array.from(merkleRoot(hash, hashes))));
  }
  return root;
}

/**
 * Decodes the fields of an attestation record's payload, with caching.
 * @throws Refusal `malformed`
 */
export function summaryOf(payload: Uint8Array): RecordSummary {
  let summary = summaries.get(payload);
  if (summary === undefined) {
    const { index, kind, reason, issued, expires, policy } = decodeAttestationPayload(payload);
    summary = { index, kind, reason, issued, expires, policy: `0x${Buffer.from(policy).toString("hex")}` };
    summaries.set(payload, summary);
  }
  return summary;
}

/** Returns whether any bytes claim to be a notice of absence. */
export function isNotice(payload: Uint8Array): boolean {
  try {
    return isAbsenceNotice(summaryOf(payload));
  } catch (error) {
    if (error instanceof Refusal) return false;
    throw error;
  }
}
