/** Keccak-256 in WebAssembly, by the optional package `hash-wasm`. Node's OpenSSL does not offer this hash. */
import { createRequire } from "node:module";

import type * as Library from "hash-wasm";

import { useTreeKeccak } from "../crypto/keccak.js";
import type { Hash } from "../crypto/merkle.js";

async function load(): Promise<Hash> {
  // Load only the Keccak bundle (11 kB) instead of the whole package (280 kB).
  const library = createRequire(import.meta.url)("hash-wasm/dist/keccak.umd.min.js") as typeof Library;
  const hasher = await library.createKeccak(256);
  const hash: Hash = (bytes) => hasher.init().update(bytes).digest("binary");
  useTreeKeccak(hash);
  return hash;
}

let loaded: Promise<Hash | undefined> | undefined;

/**
 * Lets `treeKeccak` run in WebAssembly from now on, and returns that implementation. Returns undefined, and changes
 * nothing, if the package is not installed or the process has no WebAssembly.
 */
export function loadWasmKeccak(): Promise<Hash | undefined> {
  return (loaded ??= load().catch(() => undefined));
}
