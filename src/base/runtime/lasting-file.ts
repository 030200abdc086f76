/**
 * Files that an object keeps open between calls. Node ends the process if it collects a `FileHandle` that is still open
 * (DEP0137). An object that is dropped after an error, or by a program that uses the library, must cost only a descriptor.
 */
import type { EventEmitter } from "node:events";
import { type FileHandle, open } from "node:fs/promises";

const stillOpen = new Set<FileHandle>();

/** Opens a file like `open`, and keeps the handle from being collected until it is closed. */
export async function openLasting(path: string, flags: string, mode?: number): Promise<FileHandle> {
  const handle = await open(path, flags, mode);
  stillOpen.add(handle);
  // Node documents this event, but its types omit it.
  (handle as FileHandle & EventEmitter).once("close", () => stillOpen.delete(handle));
  return handle;
}
