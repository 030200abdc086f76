/** Logging with pino: one JSON object a line, on standard error, since standard output is for results. */
import { bytesToHex } from "@noble/hashes/utils.js";
import { type DestinationStream, type Logger, destination, pino } from "pino";

import { SwarmkeepError, isUnwritable, systemCode } from "./errors.js";
import { pasteable } from "./service-role.js";

export type { Logger } from "pino";

export const LOG_LEVEL_VARIABLE = "SWARMKEEP_LOG";
const LEVELS = ["fatal", "error", "warn", "info", "debug", "trace", "silent"];

/** Names of fields that are never logged, in whatever object they are. */
const SECRET_FIELD =
  /^(.*_)?(secret|secret_?key|private_?key|passphrase|password|psk|pre_?shared_?key|share|mnemonic|seed|nonces?|ikm|kek)s?$/i;
const MAXIMUM_DEPTH = 6;

export interface LogOptions {
  /** The role that logs. */
  readonly name: string;
  /** Default: SWARMKEEP_LOG, or else `info`. */
  readonly level?: string;
  readonly destination?: DestinationStream;
}

export function createLogger({ name, level, destination: target }: LogOptions): Logger {
  const wanted = level ?? process.env[LOG_LEVEL_VARIABLE] ?? "info";
  if (!LEVELS.includes(wanted)) {
    throw new SwarmkeepError(`${JSON.stringify(wanted)} is not a valid log level`, {
      kind: "usage",
      code: "log-level",
      advice: `Set ${LOG_LEVEL_VARIABLE} to one of ${LEVELS.join(", ")}.`,
      details: { level: wanted },
    });
  }
  return pino(
    {
      name,
      level: wanted,
      base: { name, pid: process.pid },
      timestamp: pino.stdTimeFunctions.isoTime,
      serializers: { msg: (message: unknown) => printable(message, 0) },
      formatters: {
        level: (label) => ({ level: label }),
        log: (fields) => printable(fields, 0) as Record<string, unknown>,
      },
    },
    target ?? standardError(),
  );
}

/** A log on a full disk must not end the process. Its lines are kept until there is room. */
function standardError(): DestinationStream {
  return destination(2).on("error", (error: unknown) => {
    if (!isUnwritable(error) && systemCode(error) !== "EPIPE") throw error;
  });
}

/** Discards all messages, for tests and libraries. */
export const silentLogger: Logger = pino({ level: "silent" });

/** Returns `value` without secrets, with big integers, bytes and errors converted for JSON. */
function printable(value: unknown, depth: number, isCauseOfTold = false): unknown {
  if (typeof value === "string") return pasteable(value);
  if (typeof value === "bigint") return value.toString();
  if (value instanceof Uint8Array) return value.length <= 64 ? bytesToHex(value) : `${value.length} bytes`;
  if (value instanceof Error) return printableError(value, depth, isCauseOfTold);
  if (typeof value !== "object" || value === null || value instanceof Date) return value;
  if (depth === MAXIMUM_DEPTH) return "...";
  if (Array.isArray(value)) return value.map((item) => printable(item, depth + 1));
  return Object.fromEntries(
    Object.entries(value).map(([key, item]) => [key, isSecret(key) ? "[secret]" : printable(item, depth + 1)]),
  );
}

function isSecret(key: string): boolean {
  return SECRET_FIELD.test(key.replace(/([a-z])([A-Z])/g, "$1_$2"));
}

/** @param isCauseOfTold whether it is the cause of an error with advice for the reader */
function printableError(error: Error, depth: number, isCauseOfTold: boolean): unknown {
  if (depth === MAXIMUM_DEPTH) return error.message;
  const { name, message, stack, cause, ...fields } = error;
  // Stack traces are useful for faults of the program; errors with advice for the reader need none.
  const isTold = isCauseOfTold || (error instanceof SwarmkeepError && error.kind !== "internal");
  const rest = depth + 1 === MAXIMUM_DEPTH ? {} : (printable(fields, depth + 1) as object);
  return {
    type: name,
    message: pasteable(message),
    ...rest,
    ...(isTold ? {} : { stack }),
    ...(cause === undefined ? {} : { cause: printable(cause, depth + 1, isTold) }),
  };
}
