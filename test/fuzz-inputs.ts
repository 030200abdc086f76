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

/** Returns `length` bytes of the sequence. `Uint8Array.from` with a function takes ten times as long. */
export function drawBytes(length: number, below: (limit: number) => number): Uint8Array {
  const bytes = new Uint8Array(length);
  for (let i = 0; i < length; i++) bytes[i] = below(256);
  return bytes;
}

/**
 * Returns a copy with one to three changes: a changed byte, bytes removed, inserted or repeated, or a truncated end.
 */
export function mutate(sample: Uint8Array, below: (limit: number) => number): Uint8Array {
  let bytes = new Uint8Array(sample);
  for (let change = 0; change <= below(3); change++) {
    const at = below(bytes.length + 1);
    const kind = below(8);
    if (kind < 4) {
      bytes[Math.min(at, bytes.length - 1)] = below(256);
      continue;
    }
    const [head, tail] = [bytes.subarray(0, at), bytes.subarray(at)];
    if (kind === 4) bytes = concatBytes(head, tail.subarray(1 + below(4)));
    else if (kind === 5) bytes = concatBytes(head, Uint8Array.of(below(256)), tail);
    else if (kind === 6) bytes = concatBytes(head, tail.subarray(0, 1 + below(40)), tail);
    else bytes = head.slice();
  }
  return bytes;
}
