/**
 * File operations on the main thread. Node hands each one to its pool of threads, which takes ten times the processor
 * time of the operation, and on a busy machine milliseconds of waiting. The files are real, and each operation still
 * takes a turn of the event loop, so that concurrent tasks interleave.
 */
import { EventEmitter } from "node:events";
import fs from "node:fs";
import files, { type FileHandle } from "node:fs/promises";
import { syncBuiltinESMExports } from "node:module";
import { Readable } from "node:stream";

import { IS_LONG_RUN } from "./long-run.js";
import { Replacements, withoutDiskSynchronisation } from "./savings.js";

const { replace, restore } = new Replacements();
const { writeFile } = files;

/** Does the work in the next turn of the event loop. */
async function later<T>(work: () => T): Promise<T> {
  await new Promise((resolve) => setImmediate(resolve));
  return work();
}

/** The methods of `FileHandle` that the program uses on data folders. */
class InlineHandle extends EventEmitter {
  fd: number;

  constructor(fd: number) {
    super();
    this.fd = fd;
  }

  stat = () => later(() => fs.fstatSync(this.fd));
  chmod = (mode: number) => later(() => fs.fchmodSync(this.fd, mode));
  chown = (uid: number, gid: number) => later(() => fs.fchownSync(this.fd, uid, gid));
  truncate = (length?: number) => later(() => fs.ftruncateSync(this.fd, length));
  readFile = () => later(() => fs.readFileSync(this.fd));
  sync = async (): Promise<void> => undefined;
  datasync = this.sync;

  read = (buffer: Uint8Array, offset = 0, length = buffer.length - offset, position: number | null = null) =>
    later(() => ({ buffer, bytesRead: fs.readSync(this.fd, buffer, offset, length, position) }));

  write = (buffer: Uint8Array, offset?: number, length?: number, position?: number) =>
    later(() => ({ buffer, bytesWritten: fs.writeSync(this.fd, buffer, offset, length, position) }));

  writeFile = async (content: Parameters<typeof writeFile>[1]): Promise<void> => {
    const pieces = typeof content === "string" || ArrayBuffer.isView(content) ? [content] : Readable.from(content);
    for await (const piece of pieces) await later(() => fs.writeFileSync(this.fd, piece));
  };
  appendFile = this.writeFile;

  createReadStream = () => Readable.from([fs.readFileSync(this.fd)]);

  close = () =>
    later(() => {
      if (this.fd === -1) return;
      fs.closeSync(this.fd);
      this.fd = -1;
      this.emit("close");
    });
}

function workInline(): void {
  replace(files, "open", (path, flags = "r", mode) =>
    later(() => new InlineHandle(fs.openSync(path, flags, mode)) as unknown as FileHandle),
  );
  replace(files, "writeFile", (file, content, options) =>
    file instanceof InlineHandle ? file.writeFile(content) : writeFile(file, content, options),
  );
  for (const name of ["lstat", "mkdir", "readdir", "rename", "stat"] as const) {
    const blocking = fs[`${name}Sync`] as (...values: unknown[]) => never;
    replace(files, name, (...values: unknown[]) => later(() => blocking(...values)));
  }
  syncBuiltinESMExports();
}

/**
 * Skips `fsync` in the enclosing `describe`, and in a short run the pool of threads too. The suite must not open pipes
 * or devices, which would block the process, nor simulate power failures.
 */
export function withInlineFiles(): void {
  withoutDiskSynchronisation();
  if (IS_LONG_RUN) return;
  before(workInline);
  after(() => {
    restore();
    syncBuiltinESMExports();
  });
}
