/**
 * An entry of a folder that the kernel ties to a process until it ends, however it ends. Every process that sees the
 * folder can test it, whatever its namespaces, and without any help from the holder, which may be paused.
 *
 * Node has no `flock`. On macOS, the BSDs and Windows, a flag of `open` locks a file. Linux has no such flag, so the entry
 * is a listening socket there. A socket would not do for the BSDs, where a full backlog looks like a dead listener.
 */
import { once } from "node:events";
import { closeSync, constants, openSync } from "node:fs";
import { chmod, rm } from "node:fs/promises";
import { connect, createServer } from "node:net";
import { join } from "node:path";

import { PRIVATE_FILE } from "./atomic-file.js";
import { systemCode } from "./errors.js";

/** O_EXLOCK and O_SHLOCK with O_NONBLOCK, of sys/fcntl.h. */
const BSD = { hold: 0x20 | 0x4, test: 0x10 | 0x4 };
/** Flags that Node passes on but does not export; that of Windows is libuv's UV_FS_O_EXLOCK. */
const OPEN_FLAGS: Partial<Record<NodeJS.Platform, typeof BSD>> = {
  darwin: BSD,
  freebsd: BSD,
  netbsd: BSD,
  openbsd: BSD,
  win32: { hold: 0x1000_0000, test: 0 },
};
/** Errors of file systems and sandboxes without sockets or locks. libuv has no name for EOPNOTSUPP of macOS. */
const UNSUPPORTED = /^(ENOTSUP|ENOSYS|ENOLCK|EPERM|EACCES|EINVAL|EIO|EAFNOSUPPORT|UNKNOWN|Unknown system error.*)$/;
/** A locked file, a full backlog, a closed connection, or a listener that a security module shields. */
const HELD = /^(EBUSY|EAGAIN|ECONNRESET|EACCES|EPERM)$/;

/**
 * Creates and holds the entry `name`. It does not keep the process alive, and children do not inherit it.
 * @returns a function that removes it, to be called once; undefined if the system or the file system has no such locks
 */
export async function holdKernelLock(folder: string, name: string): Promise<(() => Promise<void>) | undefined> {
  const [flags, path] = [OPEN_FLAGS[process.platform], join(folder, name)];
  try {
    if (flags === undefined) return await listen(folder, name);
    const descriptor = openSync(path, constants.O_RDWR | constants.O_CREAT | flags.hold, PRIVATE_FILE);
    return async () => {
      closeSync(descriptor);
      // The next holder removes an entry that another program has open now.
      await rm(path, { force: true }).catch(() => undefined);
    };
  } catch (error) {
    if (UNSUPPORTED.test(systemCode(error) ?? "")) return undefined;
    throw error;
  }
}

/** Returns whether a process holds the entry; undefined if the entry is missing or cannot be tested. Changes nothing. */
export async function isKernelLockHeld(folder: string, name: string): Promise<boolean | undefined> {
  const flags = OPEN_FLAGS[process.platform];
  try {
    if (flags === undefined) return await accepts(folder, name);
    closeSync(openSync(join(folder, name), constants.O_RDONLY | flags.test));
    return false;
  } catch (error) {
    const code = systemCode(error) ?? "";
    if (HELD.test(code)) return true;
    if (code === "ENOENT" || UNSUPPORTED.test(code)) return undefined;
    throw error;
  }
}

/** A socket's address has at most 107 bytes. This one is short for any folder, and follows a renamed one. */
function addressOf(folderDescriptor: number, name: string): string {
  return `/proc/self/fd/${folderDescriptor}/${name}`;
}

async function listen(folder: string, name: string): Promise<() => Promise<void>> {
  const descriptor = openSync(folder, "r");
  const path = addressOf(descriptor, name);
  const server = createServer((socket) => socket.destroy()).unref();
  try {
    // Otherwise the primary process of a cluster would listen for its worker.
    await once(server.listen({ path, exclusive: true }), "listening");
  } catch (error) {
    closeSync(descriptor);
    throw error;
  }
  // A connection that cannot be accepted has had its answer from the kernel.
  server.on("error", () => undefined);
  // The socket reveals nothing, and a rival that has won the folder may have removed it already.
  await chmod(path, PRIVATE_FILE).catch(() => undefined);
  return async () => {
    // Removes the entry by its address, which needs the descriptor.
    await once(server.close(), "close");
    closeSync(descriptor);
  };
}

async function accepts(folder: string, name: string): Promise<boolean> {
  const descriptor = openSync(folder, "r");
  const socket = connect(addressOf(descriptor, name));
  try {
    await once(socket, "connect");
    return true;
  } catch (error) {
    if (systemCode(error) === "ECONNREFUSED") return false;
    throw error;
  } finally {
    socket.destroy();
    closeSync(descriptor);
  }
}
