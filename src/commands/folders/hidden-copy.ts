/**
 * The files of a backup's temporary copy, encrypted under a key that only this process has. The copy lies beside the
 * archive, perhaps on a removable medium, and outlasts a crash.
 */
import { createCipheriv, createDecipheriv, randomBytes } from "node:crypto";
import { closeSync, createReadStream, openSync, readSync, writeFileSync } from "node:fs";

import { PRIVATE_FILE } from "../../base/runtime/atomic-file.js";
import { fileError } from "../../base/runtime/errors.js";

/** A stream cipher, so that each file keeps its size. */
const CIPHER = "aes-256-ctr";
const PIECE_BYTES = 1 << 20;

export class HiddenCopy {
  readonly #key = randomBytes(32);
  /** The counter's start for each file, by its path. It is drawn again for each write. */
  readonly #counters = new Map<string, Buffer>();
  readonly #buffer = Buffer.alloc(PIECE_BYTES);

  /** Synchronous, like a pass of the snapshot. @returns the content of a small file, until the next call */
  copy(from: string, to: string): Buffer {
    const source = openSync(from, "r");
    try {
      const [cipher, target] = [this.#cipherFor(to), openSync(to, "w", PRIVATE_FILE)];
      try {
        let start: Buffer | undefined;
        for (let length; (length = readSync(source, this.#buffer)) > 0;) {
          const piece = this.#buffer.subarray(0, length);
          start ??= length < PIECE_BYTES ? piece : Buffer.alloc(0);
          writeFileSync(target, cipher.update(piece));
        }
        return start ?? Buffer.alloc(0);
      } finally {
        closeSync(target);
      }
    } finally {
      closeSync(source);
    }
  }

  write(path: string, content: Uint8Array | string): void {
    try {
      writeFileSync(path, this.#cipherFor(path).update(content), { mode: PRIVATE_FILE });
    } catch (error) {
      throw fileError(path, error);
    }
  }

  /** A file that this object has not written is read as it is. */
  async *read(path: string): AsyncGenerator<Uint8Array> {
    const counter = this.#counters.get(path);
    const cipher = counter && createDecipheriv(CIPHER, this.#key, counter);
    for await (const piece of createReadStream(path)) yield cipher?.update(piece as Buffer) ?? (piece as Buffer);
  }

  #cipherFor(path: string) {
    const counter = randomBytes(16);
    this.#counters.set(path, counter);
    return createCipheriv(CIPHER, this.#key, counter);
  }
}
