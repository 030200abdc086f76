/**
 * Batches of attestation records, whose Merkle roots are on the ledger in a hash chain (docs/protocol/attestation.md,
 * section 4). The digest that the swarm signs for a batch is the head of the log after it, so that each head covers
 * all earlier ones. "Head" here means the log's newest hash, not a revocation head.
 */
import { sha256 } from "@noble/hashes/sha2.js";

import { merkleLeaf, merkleRoot } from "../../base/crypto/merkle.js";
import { statementDigest } from "../../base/statements/eip712.js";

/**
 * Maximum number of records in a batch. Each batch waits for the previous one to become final, so Ethereum allows 75
 * batches, or 1.2 million records, a day.
 */
export const MAXIMUM_BATCH = 16_384;
/** Maximum length in bytes of the leaves of a batch. */
export const LEAVES_BYTES = 32 * MAXIMUM_BATCH;

/** A batch as recorded on the ledger. */
export interface LogEntry {
  /** The batch number, starting at 1. */
  readonly number: number | bigint;
  /** The head before it, 32 bytes; zeros for the first batch. */
  readonly previousHead: Uint8Array;
  /** Merkle root over the leaves in ascending order. */
  readonly root: Uint8Array;
  /** Number of leaves. */
  readonly records: number | bigint;
  /** Root of all devices' deadlines after the batch. */
  readonly deadlines: Uint8Array;
  /** The block whose fleets and policies determine how the records change the deadlines. */
  readonly policyBlock: number | bigint;
}

/**
 * Returns the Merkle leaf of an attestation record.
 * @param payload what members sign, without their signature
 */
export function attestationLeaf(payload: Uint8Array): Uint8Array {
  return merkleLeaf(sha256, payload);
}

/**
 * Returns the Merkle root of a batch of attestation records.
 * @param leaves ascending, at least one
 */
export function batchRoot(leaves: readonly Uint8Array[]): Uint8Array {
  return merkleRoot(sha256, leaves);
}

/** The head of the log after a batch. @param separator EIP-712 domain separator of the AttestationLog */
export function headAfter(separator: Uint8Array, batch: LogEntry): Uint8Array {
  const { number, previousHead, root, records, deadlines, policyBlock } = batch;
  return statementDigest(separator, "AttestationBatch", {
    number,
    previousHead,
    root,
    records,
    deadlines,
    policyBlock,
  });
}
