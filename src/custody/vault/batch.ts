/** Batches of the transit API: `batch_input` has the fields of each item, and `batch_results` the result or error of each, in the same order. */
import { statusOf } from "../../base/net/error-body.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { inParallel } from "../../base/runtime/in-parallel.js";
import { WorkQueue } from "../../base/runtime/work-queue.js";
import { isJsonObject } from "../../base/statements/json.js";
import type { Operation, Perform } from "./operations.js";
import { type Fields, TransitError, integerOf, textOf } from "./values.js";

export const MAXIMUM_BATCH = 1_024;
/** Of all requests together: custodians serve 64 shares of one client at a time. */
const AT_ONCE = 4;

/** Returns the queue for the operations of all requests. */
export function operationQueue(): WorkQueue {
  return new WorkQueue(AT_ONCE, () => new TransitError("too many operations are waiting: try again later", 503));
}

export interface Answer {
  readonly status: number;
  readonly data: Fields;
}

/** The status and message of an error in the API's form, which has no field for advice. */
export function describeFailure(error: unknown): { readonly status: number; readonly message: string } {
  if (error instanceof TransitError) return { status: error.status, message: error.message };
  if (!(error instanceof SwarmkeepError)) return { status: 500, message: "internal error" };
  return { status: statusOf(error), message: `${error.message} (${error.code}). ${error.advice}` };
}

/** @throws TransitError and SwarmkeepError of a request that is no batch */
export async function performAll(
  perform: Perform,
  operation: Operation,
  fields: Fields,
  queue: WorkQueue,
): Promise<Answer> {
  const items = fields["batch_input"] ?? undefined;
  if (items === undefined) return { status: 200, data: await queue.run(() => perform(operation, fields)) };
  if (!Array.isArray(items) || !items.every(isJsonObject)) {
    throw new TransitError("failed to parse batch input: it must be a list of objects");
  }
  if (items.length === 0) throw new TransitError("missing batch input to process");
  if (items.length > MAXIMUM_BATCH) {
    throw new TransitError(`batch input has ${items.length} items, more than ${MAXIMUM_BATCH}`, 413);
  }
  const partial = integerOf(fields, "partial_failure_response_code", 0);
  const statuses: number[] = [];
  const results = await inParallel(items, AT_ONCE, async (item): Promise<Fields> => {
    operation.signal.throwIfAborted();
    try {
      const reference = textOf(item, "reference") ?? "";
      return { ...(await queue.run(() => perform(operation, withAlgorithm(item, fields)))), reference };
    } catch (error) {
      const { status, message } = describeFailure(error);
      statuses.push(status);
      return { error: message, reference: typeof item["reference"] === "string" ? item["reference"] : "" };
    }
  });
  const isPartial = statuses.length > 0 && statuses.length < items.length;
  const status = isPartial && partial >= 200 && partial <= 599 ? partial : statusOfBatch(statuses);
  return { status, data: { batch_results: results } };
}

/** Errors of the request come before those that a repetition may solve. */
function statusOfBatch(statuses: readonly number[]): number {
  return statuses.length === 0 ? 200 : Math.min(...statuses);
}

/** The algorithm is a field of the request, not of its items. */
function withAlgorithm(item: Fields, { algorithm }: Fields): Fields {
  return algorithm === undefined ? item : { ...item, algorithm };
}
