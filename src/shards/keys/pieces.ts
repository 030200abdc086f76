/** Reads the headers of sealed data that arrives in pieces of any size. */
import { ShardError } from "../core/errors.js";

export type Pieces = Iterable<Uint8Array> | AsyncIterable<Uint8Array>;

export async function* iterate(pieces: Pieces): AsyncGenerator<Uint8Array> {
  yield* pieces;
}

/** Returns the first `length` bytes and all others. @throws ShardError `not-sealed` if there are fewer */
export async function takeBytes(
  sealed: Pieces,
  length: number,
): Promise<{ readonly taken: Buffer; readonly rest: AsyncIterable<Uint8Array> }> {
  const pieces = iterate(sealed);
  const held: Uint8Array[] = [];
  let [count, last]: [number, Uint8Array] = [0, new Uint8Array()];
  while (count < length) {
    const next = await pieces.next();
    if (next.done === true) throw new ShardError("not-sealed", "the message cannot be opened: it is truncated");
    const part = next.value.subarray(0, length - count);
    // A copy, since the source may refill its buffer.
    held.push(Buffer.from(part));
    [count, last] = [count + part.length, next.value.subarray(part.length)];
  }
  async function* rest(): AsyncGenerator<Uint8Array> {
    try {
      if (last.length > 0) yield last;
      yield* pieces;
    } finally {
      await pieces.return(undefined);
    }
  }
  return { taken: Buffer.concat(held), rest: rest() };
}
