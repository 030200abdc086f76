import { createReadStream } from "node:fs";

import { fileError } from "../../base/runtime/errors.js";

/** Reads a file of any size. @throws SwarmkeepError for file system errors */
export async function* readPieces(path: string): AsyncGenerator<Uint8Array> {
  try {
    yield* createReadStream(path, { highWaterMark: 1 << 20 }) as AsyncIterable<Uint8Array>;
  } catch (error) {
    throw fileError(path, error);
  }
}
