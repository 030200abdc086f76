/** Admits a registrar's uploads about the devices of a batch, such as codes and serial numbers. */
import type { Exchange } from "../../../base/net/server.js";
import { hasCode } from "../../../base/runtime/errors.js";
import { retry } from "../../../base/runtime/retry.js";
import type { Batch, Projection } from "../../../ledger/projection.js";

/** The wait for a batch that is final for the registrar, but that this validator has not read yet. */
const LAG = { milliseconds: 1_000, stepMilliseconds: 10 } as const;

export interface UploadOptions {
  readonly projection: Pick<Projection, "batchOf">;
  /** Charges the sender's address. @returns a function that refunds the charge @throws HttpError 429 */
  readonly limited: (exchange: Exchange) => (() => void) | void;
}

/** The fleet whose registrar has signed an upload, and the upload's first device. */
export interface Uploaded {
  readonly fleetId: number;
  readonly index: number;
}

/**
 * Returns the admission for one route. The first upload for each batch does not count against the limit of its
 * address: the registrar has paid for a transaction, and a grant has a limited number of batches.
 */
export function batchUploads({ projection, limited }: UploadOptions) {
  const served = new WeakSet<Batch>();
  const batchOf = (index: number): Batch | undefined => projection.batchOf(BigInt(index));
  /** @param take verifies and stores the upload */
  return async (exchange: Exchange, take: () => Promise<Uploaded | undefined>): Promise<void> => {
    const refund = limited(exchange);
    const uploaded = await take().catch(async (error: unknown) => {
      if (!hasCode(error, "unknown-device")) throw error;
      const expectKnown = async (): Promise<Batch> => batchOf(Number(error.details["index"])) ?? Promise.reject(error);
      await retry(expectKnown, { milliseconds: LAG.milliseconds, delayAfter: () => LAG.stepMilliseconds });
      return take();
    });
    const batch = uploaded && batchOf(uploaded.index);
    if (batch === undefined || Number(batch.fleetId) !== uploaded?.fleetId || served.has(batch)) return;
    served.add(batch);
    refund?.();
  };
}
