/**
 * Saves the time that validators and clients in one process would spend on work whose result is known, or that no test
 * observes. Each saving replaces a function until `endSavings`.
 */
import { open } from "node:fs/promises";

import { SigningKey } from "ethers";

import { blstBls } from "../src/base/runtime/blst.js";
import { nativeSignatures } from "../src/base/runtime/device-signatures.js";

const originals: (() => void)[] = [];

export function replace<T extends object, K extends keyof T>(owner: T, name: K, by: T[K]): void {
  const original = owner[name];
  originals.push(() => void (owner[name] = original));
  owner[name] = by;
}

export function endSavings(): void {
  while (originals.length > 0) originals.pop()?.();
}

/** Returns a function that calls the pure function `compute` once for each key. */
export function cached<A extends unknown[], R>(compute: (...args: A) => R, keyOf: (...args: A) => string) {
  const results = new Map<string, R>();
  return function (this: unknown, ...args: A): R {
    const key = keyOf(...args);
    if (!results.has(key)) results.set(key, compute.apply(this, args));
    return results.get(key) as R;
  };
}

export const keyOfBytes = (...all: Uint8Array[]): string =>
  all.map((one) => Buffer.from(one.buffer, one.byteOffset, one.length).toString("base64")).join();

export const keyOfValues = (...all: unknown[]): string =>
  JSON.stringify(all, (_, value) => (typeof value === "bigint" ? `${value}n` : value));

/** All parties verify the same signatures. */
export function verifyOnce(): void {
  replace(blstBls, "verify", cached(blstBls.verify, keyOfBytes));
  for (const name of ["verifyEd25519", "verifyP256"] as const)
    replace(nativeSignatures, name, cached(nativeSignatures[name], keyOfBytes));
  replace(SigningKey, "recoverPublicKey", cached(SigningKey.recoverPublicKey, keyOfValues));
}

/** For tests without power failures. */
export async function skipDiskSynchronisation(): Promise<void> {
  const handle = await open(new URL(import.meta.url));
  for (const name of ["sync", "datasync"]) replace(Object.getPrototypeOf(handle), name, async () => undefined);
  await handle.close();
}
