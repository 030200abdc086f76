/**
 * Batch operations of the transit API. `batch_input` lists the items, and `batch_results` their results or errors in
 * the same order. Top-level parameters are defaults for every item.
 */
import { inParallel } from "../../base/runtime/in-parallel.js";
import { WorkQueue } from "../../base/runtime/work-queue.js";
import { isJsonObject } from "../../base/statements/json.js";
import { withOwnParametersToo } from "./batch-parameters.js";
import { ConversionError, type Reader, type Shape, type Values, integer, readParameters, text } from "./parameters.js";
import { type Address, type Call, type Route, answerWith, describeFailure, route } from "./route.js";
import { type Fields, ListedError, TransitError, quoted } from "./values.js";

/** Concurrent operations across all requests. Kept low because custodians limit their open sessions. */
const AT_ONCE = 4;

/** Returns the queue for the operations of all requests. */
export function operationQueue(): WorkQueue {
  return new WorkQueue(AT_ONCE, () => new TransitError("too many operations are waiting: try again later", 503));
}

export interface Operation<S extends Shape> extends Omit<Address, "method"> {
  readonly parameters: S;
  /** Parameters that must be given per item, not at the top level of a batch. */
  readonly payload: readonly (keyof S & string)[];
  /**
   * Set for `encrypt` and `decrypt`, which Vault treats more strictly: an item without its plaintext or ciphertext
   * fails the whole batch, and a failed item sets the HTTP status.
   */
  readonly strict?: "encrypt" | "decrypt";
  /** Whether a failed item is retried without the top-level parameters. */
  readonly opensEarlier?: true;
  /** Default values for fields that every batch result must contain. */
  readonly defaults?: Fields;
  /**
   * Checks what concerns the whole request, and returns the function for one item. A request that is not a batch is one
   * item.
   */
  open(call: Call, items: readonly Values<S>[], isBatch: boolean): Promise<(item: Values<S>) => Promise<Fields>>;
}

function unreadable(problem: string): TransitError {
  return new ListedError(`failed to parse batch input: ${problem}`, 500);
}

/** The name of a JSON type in Vault's errors. */
function typeName(value: unknown): string {
  if (typeof value === "object") return Array.isArray(value) ? "[]interface {}" : "map[string]interface {}";
  return typeof value === "number" ? "json.Number" : typeof value === "boolean" ? "bool" : "string";
}

const batch: Reader<readonly Fields[]> = (value) => {
  if (!Array.isArray(value)) throw unreadable(`source data must be an array or slice, got ${typeName(value)}`);
  const wrong = value.findIndex((item) => !isJsonObject(item));
  if (wrong !== -1) throw unreadable(`[${wrong}] expected a map, got '${typeName(value[wrong])}'`);
  if (value.length === 0) throw new TransitError("missing batch input to process");
  return value as Fields[];
};

const responseCode: Reader<number> = (value, name) => {
  const code = integer(value, name) || undefined;
  if (code === undefined || (code >= 200 && code <= 599)) return code;
  throw new TransitError(`${name} must be a status from 200 to 599`);
};

interface BatchValues {
  readonly batch_input?: readonly Fields[];
  readonly partial_failure_response_code?: number;
}

export function batchRoute<S extends Shape>(operation: Operation<S>): Route {
  const { path, needs, parameters, strict, defaults } = operation;
  const shape: Shape = {
    ...parameters,
    batch_input: batch,
    ...(strict && { partial_failure_response_code: responseCode }),
  };
  return route({ method: "POST", path, needs }, shape, async (call: Call, values) => {
    const { batch_input: given, partial_failure_response_code: partial, ...rest } = values as BatchValues;
    const shared = rest as Values<S>;
    if (given === undefined) {
      const perform = await operation.open(call, [shared], false);
      return answerWith(await call.queue.run(() => perform(shared)));
    }
    const items = itemsOf(operation, shared, given);
    const alone = operation.opensEarlier && itemsOf(operation, {} as Values<S>, given);
    const perform = await operation.open(call, items, true);
    const failures: number[] = [];
    const results = await inParallel(items, AT_ONCE, async (item, i): Promise<Fields> => {
      call.signal.throwIfAborted();
      const { reference = "" } = item;
      try {
        const result = await call.queue.run(() => withOwnParametersToo(perform, item, alone?.[i]));
        return { ...defaults, ...result, reference };
      } catch (error) {
        const { status, message } = describeFailure(error);
        failures.push(status);
        return { ...defaults, error: message, reference };
      }
    });
    if (strict === undefined || failures.length === 0) return answerWith({ batch_results: results });
    // Use the lowest status, so that client errors (4xx) take precedence over retryable ones (5xx).
    const status = (failures.length < items.length ? partial : undefined) ?? Math.min(...failures);
    return answerWith({ batch_results: results }, { status, type: "" });
  });
}

function itemsOf<S extends Shape>(
  { parameters, payload, strict }: Operation<S>,
  shared: Values<S>,
  given: readonly Fields[],
): (Values<S> & { readonly reference?: string })[] {
  const stray = payload.find((name) => shared[name]);
  if (stray !== undefined) throw new TransitError(`${quoted(stray)} cannot stand beside batch_input: make it an item`);
  const inherited = Object.fromEntries(Object.entries(shared).filter(([name]) => !payload.includes(name)));
  const problems = given.flatMap((item, i) =>
    payload.flatMap((name) => {
      const value = item[name] ?? undefined;
      if (strict === undefined || typeof value === "string") return [];
      const wrongType = `expected type 'string', got unconvertible type '${typeName(value)}'`;
      return `* '[${i}].${name}' ${value === undefined ? `missing ${name} to ${strict}` : wrongType}`;
    }),
  );
  if (problems.length > 0) throw unreadable(`${problems.length} error(s) decoding:\n\n${problems.join("\n")}`);
  return given.map((item, i) => {
    try {
      return { ...inherited, ...readParameters({ ...parameters, reference: text }, item) } as Values<S>;
    } catch (error) {
      if (error instanceof ConversionError) throw unreadable(`[${i}] ${error.problem}`);
      throw error instanceof TransitError ? new TransitError(`batch_input[${i}]: ${error.message}`) : error;
    }
  });
}
