/** Random numbers of simulations, which are the same in each run. */
import { sha256 } from "@noble/hashes/sha2.js";
import { utf8ToBytes } from "@noble/hashes/utils.js";

/** Returns numbers in [0, 1) that depend only on the seed: SHA-256 in counter mode, eight at a time. */
export function randomNumbers(seed: string): () => number {
  let counter = 0;
  let left: number[] = [];
  return () => {
    if (left.length === 0) {
      const block = sha256(utf8ToBytes(`${seed}/${counter++}`));
      const view = new DataView(block.buffer, block.byteOffset, block.length);
      left = Array.from({ length: 8 }, (_, i) => view.getUint32(4 * i) / 2 ** 32);
    }
    return left.pop() as number;
  };
}
