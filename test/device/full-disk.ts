import fs from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { constants } from "node:os";

/** Runs `work` while no file can be created in `folder`, as on a full disk. */
export async function withFullDisk<T>(
  folder: string,
  work: () => Promise<T>,
  system: "ENOSPC" | "EDQUOT" | "EROFS" = "ENOSPC",
): Promise<T> {
  const [{ openSync }, { open, writeFile }] = [fs, fs.promises];
  const expectRoom = (path: unknown, flags: unknown): void => {
    if (!String(path).startsWith(folder) || !/^[wa]/.test(String(flags))) return;
    // Node has no name for EDQUOT.
    const errno = -constants.errno[system];
    throw Object.assign(new Error("cannot write"), { errno, code: system === "EDQUOT" ? "UNKNOWN" : system });
  };
  fs.openSync = (path, flags, mode) => (expectRoom(path, flags), openSync(path, flags, mode));
  fs.promises.open = async (path, flags, mode) => (expectRoom(path, flags), open(path, flags, mode));
  fs.promises.writeFile = async (path, data, options) => (expectRoom(path, "w"), writeFile(path, data, options));
  syncBuiltinESMExports();
  try {
    return await work();
  } finally {
    [fs.openSync, fs.promises.open, fs.promises.writeFile] = [openSync, open, writeFile];
    syncBuiltinESMExports();
  }
}
