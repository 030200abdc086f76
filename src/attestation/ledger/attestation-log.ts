/**
 * Reads the log of attestation records (docs/protocol/attestation.md, section 4). State is proven under the state
 * root of a final block, and events are checked against it, so that a single endpoint is enough. A batch here is a set
 * of attestation records whose Merkle root one transaction appends to the log. "Head" here means the log's newest hash,
 * not a revocation head.
 */
import { sha256 } from "ethers";

import { fromHex0x, toHex0x } from "../../base/encoding/hex.js";
import { headAfter } from "../core/attestation-chain.js";
import { BlockRanges } from "../../ledger/block-ranges.js";
import { INTERFACES } from "../../ledger/contracts.js";
import { LedgerError } from "../../ledger/errors.js";
import type { LedgerLog, LedgerSource } from "../../ledger/source.js";
import { type VerifiedHeader, wordHex } from "../../ledger/state-proof.js";
import { ATTESTATION_SLOTS } from "../../ledger/attestation-slots.js";
import { bitsOf } from "../../ledger/storage-layout.js";
import { isHistoryMissing } from "../../ledger/pruning.js";

const APPENDED = INTERFACES.attestations.getEvent("RecordsAppended")?.topicHash;

/** The log, and where to read it. */
export interface LogLocation {
  readonly source: Pick<LedgerSource, "storage" | "logs">;
  /** The address of the AttestationLog contract. */
  readonly address: string;
  /** The contract's EIP-712 domain separator. */
  readonly separator: Uint8Array;
}

/** A batch on the ledger, and the head of the log after it. */
export interface LogHead {
  /** Number of batches so far. */
  readonly number: number;
  readonly blockNumber: number;
  /** 32 bytes; zeros before the first batch. */
  readonly digest: Uint8Array;
}

export interface LogBatch extends LogHead {
  /** SHA-256 Merkle root over the records. */
  readonly root: Uint8Array;
  /** The number of records in the batch. */
  readonly records: number;
  /** The Merkle root of all devices' deadlines after the batch is applied. */
  readonly deadlines: Uint8Array;
  /** The block whose policies apply to its records. */
  readonly policyBlock: number;
}

/** Reads the newest head at a final block. @throws LedgerError */
export async function readLogHead(place: LogLocation, block: VerifiedHeader): Promise<LogHead> {
  const { allRecords: _, ...head } = await readLogTotals(place, block);
  return head;
}

/** Reads the newest head, and the number of records in all batches. @throws LedgerError */
export async function readLogTotals(
  { source, address }: LogLocation,
  block: VerifiedHeader,
): Promise<LogHead & { readonly allRecords: number }> {
  const [packed = 0n, digest = 0n] = await source.storage(address, ATTESTATION_SLOTS.head, block);
  const [number = 0, blockNumber = 0, allRecords = 0] = [0n, 64n, 128n].map((from) =>
    Number(bitsOf(packed, from, 64n)),
  );
  return { number, blockNumber, allRecords, digest: fromHex0x(wordHex(digest)) };
}

function batchOf({ topics, data, blockNumber }: LedgerLog): LogBatch {
  const args = INTERFACES.attestations.decodeEventLog("RecordsAppended", data, topics);
  const { number, head, root, records, deadlines, policyBlock } = args as unknown as Record<string, string | bigint>;
  return {
    number: Number(number),
    digest: fromHex0x(head as string),
    root: fromHex0x(root as string),
    records: Number(records),
    deadlines: fromHex0x(deadlines as string),
    policyBlock: Number(policyBlock),
    blockNumber,
  };
}

/**
 * Returns all batches after a head that is trusted, up to a final block. Each head is recomputed from the previous one,
 * and the last one proven, so that no batch can be missing, invented or exchanged.
 * @param after the trusted head; or a block number, to read all batches since that block
 * @throws LedgerError `log-forked` if the trusted head is not part of the log; `bad-proof` if an endpoint withholds or
 *   changes a batch
 */
export async function readBatches(
  place: LogLocation,
  after: LogHead | number,
  block: VerifiedHeader,
): Promise<readonly LogBatch[]> {
  const { source, address, separator } = place;
  const newest = await readLogHead(place, block);
  const batches: LogBatch[] = [];
  let last: Pick<LogHead, "number" | "digest"> | undefined = typeof after === "number" ? undefined : after;
  // The block of the trusted head can contain the next batch.
  const from = typeof after === "number" ? after : after.blockNumber;
  const ask = (first: number, end: number): Promise<readonly LedgerLog[]> => source.logs([address], first, end);
  for await (const logs of new BlockRanges().read(from, Math.max(from, newest.blockNumber), ask)) {
    for (const log of logs) {
      if (log.topics[0] !== APPENDED) continue;
      const batch = batchOf(log);
      if (last !== undefined && batch.number <= last.number) continue;
      if (last !== undefined) expectNext(separator, last, batch);
      batches.push(batch);
      last = batch;
    }
  }
  const isWhole = last === undefined ? from > newest.blockNumber || newest.number === 0 : isSame(last, newest);
  if (isWhole) return batches;
  if (last === after && typeof after !== "number" && after.number >= newest.number) throw forked(after, newest);
  throw withheld((last?.number ?? 0) + 1, newest);
}

function isSame(a: Pick<LogHead, "number" | "digest">, b: Pick<LogHead, "number" | "digest">): boolean {
  return a.number === b.number && toHex0x(a.digest) === toHex0x(b.digest);
}

function expectNext(separator: Uint8Array, last: Pick<LogHead, "number" | "digest">, batch: LogBatch): void {
  if (batch.number !== last.number + 1) throw withheld(last.number + 1, batch);
  const expected = headAfter(separator, { ...batch, previousHead: last.digest });
  if (toHex0x(expected) !== toHex0x(batch.digest)) throw forked(last, batch);
}

function withheld(number: number, { number: newest, blockNumber }: LogHead): LedgerError {
  const message = `the endpoint does not return batch ${number} of the attestation records, and the ledger has ${newest}`;
  return new LedgerError("bad-proof", message, { number, newest, blockNumber });
}

function forked({ number, digest }: Pick<LogHead, "number" | "digest">, found: LogHead): LedgerError {
  const message = `the log of attestation records does not continue after batch ${number} with the head ${toHex0x(digest)}`;
  return new LedgerError("log-forked", message, { number, head: toHex0x(digest), blockNumber: found.blockNumber });
}

/** The appraisal policy that the registrar of a fleet has set. */
export interface FleetAppraisalPolicy {
  /** How many times the fleet's policy has been changed. */
  readonly version: number;
  /** Block of the newest change. */
  readonly blockNumber: number;
  /** SHA-256 of the policy, 32 bytes. */
  readonly digest: Uint8Array;
  /**
   * The CBOR-encoded policy (docs/protocol/attestation.md, section 2). The registrar may have set bytes that are not
   * a policy.
   */
  readonly encoded: Uint8Array;
}

/**
 * Returns the policy of a fleet at a final block; undefined if its machines need not attest.
 * @param fallback returns the policy with a digest from another source, if the node has dropped its event
 * @throws LedgerError `history-missing`; `bad-proof` if an endpoint withholds the policy or returns another one
 */
export async function readFleetAppraisalPolicy(
  { source, address }: Omit<LogLocation, "separator">,
  fleetId: bigint,
  block: VerifiedHeader,
  fallback?: (digest: string) => Promise<string | undefined>,
): Promise<FleetAppraisalPolicy | undefined> {
  const [packed = 0n, word = 0n] = await source.storage(address, ATTESTATION_SLOTS.policy(fleetId), block);
  if (word === 0n) return undefined;
  const [version, blockNumber] = [bitsOf(packed, 0n, 64n), Number(bitsOf(packed, 64n, 64n))];
  const digest = wordHex(word);
  const found = (encoded: string): FleetAppraisalPolicy => {
    return { version: Number(version), blockNumber, digest: fromHex0x(digest), encoded: fromHex0x(encoded) };
  };
  const logs = await source
    .logs([address], blockNumber, blockNumber)
    .catch((error: Error) => (isHistoryMissing(error) ? error : Promise.reject(error)));
  if (logs instanceof Error || logs.length === 0) {
    const encoded = await fallback?.(digest);
    if (encoded !== undefined && sha256(encoded) === digest) return found(encoded);
    if (logs instanceof Error) throw logs;
  }
  for (const { topics, data } of logs) {
    const event = INTERFACES.attestations.parseLog({ topics, data });
    if (event?.name !== "PolicyChanged" || event.args["fleetId"] !== fleetId || event.args["version"] !== version) {
      continue;
    }
    const encoded = event.args["policy"] as string;
    if (sha256(encoded) !== digest) break;
    return found(encoded);
  }
  const message = `the logs of block ${blockNumber} do not have the appraisal policy of fleet ${fleetId}`;
  throw new LedgerError("bad-proof", message, { fleetId, blockNumber, digest });
}
