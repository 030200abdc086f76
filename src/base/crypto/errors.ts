/** Errors of `src/base/crypto`. On invalid input every function there throws a CryptoError. */
export type CryptoErrorCode =
  /** Bytes with a wrong length. */
  | "length"
  /** Bytes that are not a point of the group: not canonical, not on the curve, or outside the prime-order subgroup. */
  | "point"
  /** An integer outside the scalar field, or zero where it would reveal a secret. */
  | "scalar"
  /** A proof, signature or share that does not verify. */
  | "proof"
  /** Seats or indexes that are out of range, repeated, too few or too many. */
  | "seats"
  /** A single-use value that was used again. */
  | "used";

/** An error caused by invalid cryptographic input. `culprits` lists the seats at fault, if they are known. */
export class CryptoError extends Error {
  readonly code: CryptoErrorCode;
  readonly culprits: readonly number[];

  constructor(code: CryptoErrorCode, message: string, culprits: readonly number[] = [], cause?: unknown) {
    super(message, cause === undefined ? undefined : { cause });
    this.name = "CryptoError";
    this.code = code;
    this.culprits = culprits;
  }
}
