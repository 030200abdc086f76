/**
 * Keccak-256 for large Merkle trees. Programs that build such trees or check many paths switch to a WebAssembly
 * implementation that is about nine times faster (`src/base/runtime/wasm-keccak.ts`). WebAssembly keeps its last input
 * in memory, so secret keys and codes are hashed with `@noble/hashes` directly.
 */
import { keccak_256 } from "@noble/hashes/sha3.js";

import type { Hash } from "./merkle.js";

let current: Hash = keccak_256;

export const treeKeccak: Hash = (bytes) => current(bytes);

/** Replaces the implementation of `treeKeccak`. */
export function useTreeKeccak(implementation: Hash): void {
  current = implementation;
}
