/** Leaf and fields of a record's payload. Cached, since each step of a batch needs them for thousands of records. */
import { type AttestationRecord, decodeAttestationPayload } from "../../ca/core/attestation-record.js";
import { attestationLeaf, batchRoot } from "../core/attestation-chain.js";

export interface RecordSummary extends Pick<AttestationRecord, "index" | "reason" | "issued" | "expires"> {
  /** SHA-256 of the policy, in hexadecimal digits after `0x`. */
  readonly policy: string;
}

const leaves = new WeakMap<Uint8Array, string>();
const summaries = new WeakMap<Uint8Array, RecordSummary>();

/** Returns the leaf in hexadecimal digits. */
export function leafOf(payload: Uint8Array): string {
  let leaf = leaves.get(payload);
  if (leaf === undefined) leaves.set(payload, (leaf = Buffer.from(attestationLeaf(payload)).toString("hex")));
  return leaf;
}

/** @param payloads by ascending leaf, at least one */
export function rootOf(payloads: readonly Uint8Array[]): Uint8Array {
  return batchRoot(payloads.map((payload) => Buffer.from(leafOf(payload), "hex")));
}

/** @throws Refusal `malformed` */
export function summaryOf(payload: Uint8Array): RecordSummary {
  let summary = summaries.get(payload);
  if (summary === undefined) {
    const { index, reason, issued, expires, policy } = decodeAttestationPayload(payload);
    summary = { index, reason, issued, expires, policy: `0x${Buffer.from(policy).toString("hex")}` };
    summaries.set(payload, summary);
  }
  return summary;
}
