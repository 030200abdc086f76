/**
 * Fingerprints of contract bytecode. They exclude the immutable values and library addresses that a deployment fills
 * in.
 */
import { sha256, toBigInt } from "ethers";

import { fromHex0x, toHex0x } from "../../base/encoding/hex.js";
import type { AnyContractName } from "../contracts.js";

export interface CodePrint {
  readonly bytes: number;
  /** SHA-256 of the code with zeros at the offsets below. */
  readonly hash: string;
  /** Offsets of immutable values, 32 bytes each. */
  readonly immutables: readonly number[];
  /** Offsets of the address of the linked library. No contract links more than one. */
  readonly links: readonly number[];
}

/** Contracts, and the libraries of the key ceremony. */
export type CodeName = AnyContractName | "judge" | "ed25519";

export type CodePrints = Readonly<Partial<Record<CodeName, CodePrint>>>;

/** The values that a deployment has written into code. */
export interface CodeValues {
  readonly immutables: readonly bigint[];
  readonly library: string | undefined;
}

/** Returns undefined unless `code`, in hexadecimal, has this fingerprint. */
export function compareCode(print: CodePrint | undefined, code: string): CodeValues | undefined {
  if (print === undefined || code.length !== 2 + 2 * print.bytes) return undefined;
  const bytes = Uint8Array.from(fromHex0x(code));
  const take = (at: number, length: number): Uint8Array => {
    const value = bytes.slice(at, at + length);
    bytes.fill(0, at, at + length);
    return value;
  };
  const immutables = print.immutables.map((at) => toBigInt(take(at, 32)));
  const [library, ...others] = new Set(print.links.map((at) => toHex0x(take(at, 20))));
  return others.length === 0 && sha256(bytes) === print.hash ? { immutables, library } : undefined;
}
