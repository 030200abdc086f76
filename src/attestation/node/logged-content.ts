/** Obtains the records of a batch that is on the ledger: from this member's files, or else from the other members. */
import { equalBytes } from "../../base/crypto/bytes.js";
import { fromHex0x } from "../../base/encoding/hex.js";
import { Refusal } from "../../base/encoding/refusal.js";
import type { Logger } from "../../base/runtime/log.js";
import { SwarmkeepError } from "../../base/statements/errors.js";
import { BATCH_BYTES, decodeBatchContent } from "../core/attestation-batches.js";
import { ATTESTATION_PATH } from "../core/paths.js";
import type { LoggedBatch } from "../ledger/attestation-log-state.js";
import type { BatchFiles } from "./batch-files.js";
import type { PendingRecords } from "./pending-records.js";
import { rootOf, summaryOf } from "./record-summary.js";
import type { Witnesses } from "./witnesses.js";

interface ContentStores {
  readonly pending: PendingRecords;
  readonly files: BatchFiles;
  readonly log: Logger;
}

/**
 * Decodes the content of a batch; undefined if it has another root. A thief's batch with other data than records
 * counts as empty.
 * @throws Refusal `malformed`
 */
function withRoot(pending: PendingRecords, encoded: Uint8Array, root: string): readonly Uint8Array[] | undefined {
  const payloads = pending.reuse(decodeBatchContent(encoded));
  if (payloads.length === 0 || !equalBytes(rootOf(payloads), fromHex0x(root))) return undefined;
  try {
    for (const payload of payloads) summaryOf(payload);
    return payloads;
  } catch (error) {
    if (error instanceof Refusal) return [];
    throw error;
  }
}

/** Reads a batch's payloads from disk. Returns an empty list if the file is missing, or damaged and now deleted. */
export async function storedContent(
  { pending, files, log }: ContentStores,
  { number, root }: LoggedBatch,
): Promise<readonly Uint8Array[]> {
  const stored = await files.read(Number(number), fromHex0x(root));
  if (stored === undefined) return [];
  try {
    const payloads = withRoot(pending, stored, root);
    if (payloads !== undefined) return payloads;
  } catch (error) {
    if (!(error instanceof Refusal)) throw error;
  }
  log.warn({ number: Number(number) }, "deleting the damaged file of a batch of attestation records");
  await files.remove(Number(number), fromHex0x(root));
  return [];
}

/**
 * Returns a batch's payloads: an empty list if the members have deleted the batch, or undefined if too few members
 * respond.
 */
export async function obtainContent(
  stores: ContentStores,
  batch: LoggedBatch,
  committees: readonly Witnesses[],
  signal: AbortSignal,
): Promise<readonly Uint8Array[] | undefined> {
  const own = await storedContent(stores, batch);
  if (own.length > 0) return own;
  const { number, root } = batch;
  let isGone = true;
  for (const { peers, f, isOusted } of committees) {
    let refusals = 0;
    for (const seat of peers.seats) {
      try {
        const options = { signal, maximumAnswerBytes: BATCH_BYTES };
        const answer = await peers.get(seat, `${ATTESTATION_PATH.batch}/${number}`, options);
        const found = withRoot(stores.pending, answer, root);
        if (found !== undefined) return found;
      } catch (error) {
        signal.throwIfAborted();
        if (error instanceof SwarmkeepError && error.code === "batch-unknown") refusals++;
      }
    }
    // More than f honest members stored the batch before signing, so if all but f report it missing, it was deleted.
    // A committee that a recovery has replaced may be silent for good.
    isGone &&= isOusted === true || refusals >= peers.seats.length - f;
  }
  return isGone ? [] : undefined;
}
