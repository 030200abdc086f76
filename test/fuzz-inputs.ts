/** Repeatable hostile inputs. */
import { concatBytes } from "../src/base/crypto/bytes.js";

/** Returns a repeatable sequence of numbers below `limit` (xorshift32). */
export function numbers(start: number): (limit: number) => number {
  let state = start | 1;
  return (limit) => {
    state ^= state << 13;
    state ^= state >>> 17;
    state ^= state << 5;
    return (state >>> 0) % limit;
  };
}

/**
 * Returns a copy with one to three changes: a changed byte, bytes removed, inserted or repeated, or a truncated end.
 */
export function mutate(sample: Uint8Array, below: (limit: number) => number): Uint8Array {
  let bytes = Uint8Array.from(sample);
  for (let change = 0; change <= below(3); change++) {
    const at = below(bytes.length + 1);
    const [head, tail] = [bytes.subarray(0, at), bytes.subarray(at)];
    const kind = below(8);
    if (kind < 4) bytes[Math.min(at, bytes.length - 1)] = below(256);
    else if (kind === 4) bytes = concatBytes(head, tail.subarray(1 + below(4)));
    else if (kind === 5) bytes = concatBytes(head, Uint8Array.of(below(256)), tail);
    else if (kind === 6) bytes = concatBytes(head, tail.subarray(0, 1 + below(40)), tail);
    else bytes = Uint8Array.from(head);
  }
  return bytes;
}
