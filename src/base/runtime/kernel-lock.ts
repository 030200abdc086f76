/**
 * A lock file that the kernel releases when its process exits, even after a crash. Any process that can see the folder
 * can test the lock, across namespaces, and even while the owner is paused.
 *
 * Node has no `flock`. On macOS, the BSDs and Windows, an `open` flag locks a file. Linux has no such flag, so the lock
 * is a listening Unix socket there. Sockets would not work on the BSDs, where a full backlog looks like a dead
 * listener.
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
/** The `open` flags for locking, which Node accepts but does not export. The Windows flag is libuv's UV_FS_O_EXLOCK. */
const OPEN_FLAGS: Partial<Record<NodeJS.Platform, typeof BSD>> = {
  darwin: BSD,
  freebsd: BSD,
  netbsd: BSD,
  openbsd: BSD,
  win32: { hold: 0x1000_0000, test: 0 },
};
/** Errors of file systems and sandboxes without sockets or locks. libuv has no name for EOPNOTSUPP of macOS. */
const UNSUPPORTED = /^(ENOTSUP|ENOSYS|ENOLCK|EPERM|EACCES|EINVAL|EIO|EAFNOSUPPORT|UNKNOWN|Unknown system error.*)$/;
/**
 * Errors that mean the lock is held: a locked file, a full backlog, a reset connection, or a listener shielded by a
 * security module.
 */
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
      // Removal may fail while another program has the file open. The next lock owner then removes it.
      await rm(path, { force: true }).catch(() => undefined);
    };
  } catch (error) {
    if (UNSUPPORTED.test(systemCode(error) ?? "")) return undefined;
    throw error;
  }
}

/**
 * Returns whether a process holds the entry; undefined if the entry is missing or cannot be tested. Changes nothing.
 */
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

/**
 * Returns a socket path through the folder's descriptor. It always fits the 107-byte limit, and survives a rename of
 * the folder.
 */
function addressOf(folderDescriptor: number, name: string): string {
  return `/proc/self/fd/${folderDescriptor}/${name}`;
}

async function listen(folder: string, name: string): Promise<() => Promise<void>> {
  const descriptor = openSync(folder, "r");
  const path = addressOf(descriptor, name);
  const server = createServer((socket) => socket.destroy()).unref();
  try {
    // Without `exclusive`, a cluster's primary process would own the socket instead of this worker.
    await once(server.listen({ path, exclusive: true }), "listening");
  } catch (error) {
    closeSync(descriptor);
    throw error;
  }
  // Ignore accept errors: the kernel has already completed the connection, which is all that a lock test needs.
  server.on("error", () => undefined);
  // Ignore a failure: the socket reveals nothing, and a process that won the lock may already have removed it.
  await chmod(path, PRIVATE_FILE).catch(() => undefined);
  return async () => {
    // Close the server first. That unlinks the socket by a path that needs the open descriptor.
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
