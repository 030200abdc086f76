import { keccak_256 } from "@noble/hashes/sha3.js";
import { expect } from "chai";

import { treeKeccak } from "../../../src/base/crypto/keccak.js";
import type { Hash } from "../../../src/base/crypto/merkle.js";
import { loadWasmKeccak } from "../../../src/base/runtime/wasm-keccak.js";

describe("Keccak-256 in WebAssembly", () => {
  const bytes = Uint8Array.from({ length: 40_000 }, (_, i) => (i * i + (i >> 8)) % 251);
  let hash: Hash;

  before(async () => {
    hash = (await loadWasmKeccak()) as Hash;
    expect(hash, "hash-wasm is installed").to.be.a("function");
  });

  it("computes the same Keccak-256 in WebAssembly as in JavaScript, around block and buffer sizes", () => {
    const lengths = [...Array.from({ length: 3 * 136 + 2 }, (_, length) => length), 16_383, 16_384, 16_385, 39_000];
    for (const length of lengths) {
      const input = bytes.subarray(length % 7, (length % 7) + length);
      const expected = keccak_256(input);
      expect(hash(input), `${length} bytes`).to.deep.equal(expected);
      expect(treeKeccak(Buffer.from(input)), `${length} bytes`).to.deep.equal(expected);
    }
  });

  it("returns digests that later calls do not overwrite", () => {
    const first = hash(bytes.subarray(0, 65));
    hash(bytes.subarray(1, 66));
    expect(first).to.deep.equal(keccak_256(bytes.subarray(0, 65)));
  });
});
