import fs from "node:fs";
import { syncBuiltinESMExports } from "node:module";

/** Runs `work` while no file can be created in `folder`, as on a full disk. */
export async function withFullDisk<T>(folder: string, work: () => Promise<T>): Promise<T> {
  const [{ openSync }, { open }] = [fs, fs.promises];
  const expectRoom = (path: fs.PathLike, flags: unknown): void => {
    if (!String(path).startsWith(folder) || !/^[wa]/.test(String(flags))) return;
    throw Object.assign(new Error("no space left on device"), { code: "ENOSPC" });
  };
  fs.openSync = (path, flags, mode) => (expectRoom(path, flags), openSync(path, flags, mode));
  fs.promises.open = async (path, flags, mode) => (expectRoom(path, flags), open(path, flags, mode));
  syncBuiltinESMExports();
  try {
    return await work();
  } finally {
    [fs.openSync, fs.promises.open] = [openSync, open];
    syncBuiltinESMExports();
  }
}
