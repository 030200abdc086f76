/** Runs the writing operations with an idempotency key. */
import { systemClock } from "../../base/runtime/clock.js";
import { blockTime } from "../../committee/client/ledger.js";
import { REQUESTS_FOLDER, type RegistrarFolder } from "../../fleet/registrar-folder.js";
import type { ChangeResult, PartRunner } from "../operations/changes.js";
import { expectChoice } from "../requests.js";
import type { RegistrarSession } from "../session.js";
import { CONTINUABLE } from "./continuing.js";
import type { IdempotencyKey, WritingOperations } from "./once-types.js";
import { RequestLog } from "./request-log.js";

const logs = new WeakMap<RegistrarFolder, RequestLog>();

/**
 * Runs an operation so that it acts once, however often it is called with the same key and request within 24 hours.
 * A repetition gets the first answer, waits for a call that is still running, or continues one that failed or was
 * killed. Errors are not stored.
 * @param id without it, the operation simply runs
 * @throws SwarmkeepError `idempotency-key-reused` for another request with this key, `bad-idempotency-key`,
 *   `too-many-idempotency-keys`, and the errors of the operation
 * @example
 * ```ts
 * const id = { caller: "line-1", key: "order-7731" };
 * const request = { fleet, devices: [{ serialNumber: "SN-7731" }], withCodes: true };
 * const first = await once(session, id, "add", request);
 * const again = await once(session, id, "add", request);
 * again.devices[0]?.code === first.devices[0]?.code; // => true
 * ```
 */
export function once<Name extends keyof WritingOperations>(
  outer: RegistrarSession,
  id: IdempotencyKey | undefined,
  operation: Name,
  request: WritingOperations[Name]["request"],
): Promise<WritingOperations[Name]["result"]> {
  return onceInParts(outer, id, operation, request, undefined);
}

/** @internal The same as `once`. @param runHold wraps each transaction of a hold or release, and a rotation */
export function onceInParts<Name extends keyof WritingOperations>(
  outer: RegistrarSession,
  id: IdempotencyKey | undefined,
  operation: Name,
  request: WritingOperations[Name]["request"],
  runHold: PartRunner | undefined,
): Promise<WritingOperations[Name]["result"]> {
  return outer.inSteps(async (session) => {
    expectChoice<string>(operation, "operation", Object.keys(CONTINUABLE));
    const act = CONTINUABLE[operation];
    if (id === undefined) return act(session, request, { earlier: undefined, note: async () => undefined }, runHold);
    return logOf(session).once(
      id,
      { operation, request },
      (attempt) => act(session, request, attempt as never, runHold),
      operation === "revoke",
      operation === "revoke" || operation === "hold" ? withUnstoredKey : undefined,
    );
  });
}

const UNSTORED = "the registrar's disk is full or read-only, so a repetition with this idempotency key acts again";

function withUnstoredKey<Result>(result: Result): Result {
  return { ...result, warnings: [...(result as ChangeResult).warnings, UNSTORED] };
}

function logOf(session: RegistrarSession): RequestLog {
  const { registrar } = session;
  const log =
    logs.get(registrar) ??
    new RequestLog({
      folder: registrar.folder.file(REQUESTS_FOLDER),
      sealer: registrar.sealer,
      clock: systemClock,
      otherTime: () => session.connected(({ ledger }) => blockTime(ledger.endpoint)),
    });
  logs.set(registrar, log);
  return log;
}
