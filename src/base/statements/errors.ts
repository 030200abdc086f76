/** Base class of errors that are shown to people, with a message, advice, and the wrong values. */

/**
 * Cause of an error, which tells who has to act:
 * - `usage`: the caller's input is invalid.
 * - `environment`: a problem of this machine: a file, a disk, a port, a passphrase.
 * - `refused`: another party refused the request, or a check failed.
 * - `network`: another machine is unreachable or violates its protocol; waiting may help.
 * - `internal`: a fault of this program.
 */
export type ErrorKind = "usage" | "environment" | "refused" | "network" | "internal";

export interface ErrorOptions {
  readonly kind: ErrorKind;
  /** Stable and in kebab-case: programs compare it. */
  readonly code: string;
  /** The reader's next step, in one sentence. */
  readonly advice: string;
  /** The wrong values; never a secret. */
  readonly details?: Readonly<Record<string, unknown>>;
  readonly cause?: unknown;
}

/**
 * The base class of Swarmkeep's errors, with a `code` for programs and `advice` for people.
 * @example
 * ```ts
 * const error = new SwarmkeepError("no device was given", { kind: "usage", code: "index-missing", advice: "Give one." });
 * error instanceof SwarmkeepError && error.code; // => "index-missing"
 * ```
 */
export class SwarmkeepError extends Error {
  override readonly name: string = "SwarmkeepError";
  readonly kind: ErrorKind;
  readonly code: string;
  readonly advice: string;
  readonly details: Readonly<Record<string, unknown>>;

  /** @param message describes the problem in one clear sentence without a full stop */
  constructor(message: string, options: ErrorOptions) {
    super(message, options.cause === undefined ? undefined : { cause: options.cause });
    this.kind = options.kind;
    this.code = options.code;
    this.advice = options.advice;
    this.details = options.details ?? {};
  }
}

/** An error of kind `refused`. */
export function refused(
  code: string,
  message: string,
  advice: string,
  details: Readonly<Record<string, unknown>> = {},
): SwarmkeepError {
  return new SwarmkeepError(message, { kind: "refused", code, advice, details });
}

/** Error for a revoked or held device. */
export function deviceRevoked(index: number): SwarmkeepError {
  return new SwarmkeepError(`device ${index} is revoked or held`, {
    kind: "refused",
    code: "revoked",
    advice: "Ask the fleet's registrar: a hold can be released, a revocation is permanent.",
    details: { index },
  });
}
