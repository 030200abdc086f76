/**
 * Keccak-256 for large Merkle trees. Programs that build them, or check many paths, replace the portable implementation by one in
 * WebAssembly, some nine times faster and with the same results (`src/base/runtime/wasm-keccak.ts`). That one keeps its
 * last input in memory, so keys and codes are hashed with `@noble/hashes` directly.
 */
import { keccak_256 } from "@noble/hashes/sha3.js";

import type { Hash } from "./merkle.js";

let current: Hash = keccak_256;

export const treeKeccak: Hash = (bytes) => current(bytes);

/** Replaces the implementation of `treeKeccak`. */
export function useTreeKeccak(implementation: Hash): void {
  current = implementation;
}
