/** Sends many requests of one method, as JSON-RPC batch requests if the node supports them. */
import { inParallel } from "../base/runtime/in-parallel.js";
import type { Endpoint } from "./endpoint.js";
import { LedgerError } from "./errors.js";

/**
 * Requests in a batch: below the limits of all nodes, and small enough that the blocks of a busy chain fit into one
 * answer.
 */
const BATCH = 64;
/** Concurrent batches or single requests. */
const PARALLEL = 4;

/**
 * Returns all results in order. Requests that a batch does not answer are sent individually.
 * @throws LedgerError as `Endpoint.send` does
 */
export async function sendAll(
  endpoint: Endpoint,
  method: string,
  lists: readonly (readonly unknown[])[],
): Promise<unknown[]> {
  if (lists.length === 1) return [await endpoint.send(method, lists[0])];
  const batches = Array.from({ length: Math.ceil(lists.length / BATCH) }, (_, i) =>
    lists.slice(i * BATCH, (i + 1) * BATCH),
  );
  const results = (await inParallel(batches, PARALLEL, (batch) => answered(endpoint, method, batch))).flat();
  return inParallel(results, PARALLEL, (result, i) =>
    result === undefined ? endpoint.send(method, lists[i]) : Promise.resolve(result),
  );
}

/**
 * Sends one JSON-RPC batch. Returns undefined for each of its requests if the response is not a JSON-RPC list, which is
 * how some nodes and proxies refuse batches, or if the response is too long.
 */
async function answered(
  endpoint: Endpoint,
  method: string,
  batch: readonly (readonly unknown[])[],
): Promise<unknown[]> {
  try {
    return await endpoint.sendBatch(method, batch);
  } catch (error) {
    const refused = error instanceof LedgerError && ["not-json-rpc", "access-denied", "too-large"].includes(error.code);
    if (refused) return batch.map(() => undefined);
    throw error;
  }
}
