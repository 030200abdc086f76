/**
 * Reasons why a member cannot continue a ceremony. A bad dealing, a false complaint or a late member is not an error:
 * the protocol handles those itself.
 */
export type CeremonyErrorCode =
  /** An event that cannot follow the previous ones: some are missing, or belong to another ceremony. */
  | "order"
  /** Data that does not match its hash on the ledger: the node that returned it is dishonest or faulty. */
  | "ledger-mismatch"
  /** The ledger's threshold or seat count contradicts docs/protocol/statements.md, section 1. */
  | "sizes"
  /** The dealings of a resharing would change the group keys. */
  | "keys-changed"
  /** A stored state that does not decode. */
  | "state";

export class CeremonyError extends Error {
  readonly code: CeremonyErrorCode;

  constructor(code: CeremonyErrorCode, message: string, cause?: unknown) {
    super(message, cause === undefined ? undefined : { cause });
    this.name = "CeremonyError";
    this.code = code;
  }
}
