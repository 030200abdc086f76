/** Banks of registers: a TPM has one set of registers for each hash algorithm. */
import type { Hash } from "../keys.js";

/** Number of registers in a bank of a TPM for personal computers. */
export const REGISTERS = 24;

export type Bank = Hash;

/** Hash algorithms by their number, TPM_ALG_ID. */
export const BANKS: ReadonlyMap<number, Bank> = new Map([
  [0x0004, "sha1"],
  [0x000b, "sha256"],
  [0x000c, "sha384"],
  [0x000d, "sha512"],
]);

/** Length of a register in bytes. */
export const BANK_BYTES: Readonly<Record<Bank, number>> = { sha1: 20, sha256: 32, sha384: 48, sha512: 64 };

/** Banks in order of preference. SHA-256 comes first, because firmware that extends only one bank chooses that one. */
export const PREFERRED_BANKS: readonly Bank[] = ["sha256", "sha384", "sha512", "sha1"];
