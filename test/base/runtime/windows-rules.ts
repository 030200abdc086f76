/** Imposes the rules of Windows on Node's file functions, as Node 22 shows them under Wine and as libuv's source has them. */
import fs from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { mock } from "node:test";

export interface WindowsRules {
  /** Paths that were synchronised. */
  readonly synchronised: string[];
  /** Paths that cannot be opened for writing. */
  readonly readOnly: Set<string>;
  /** Called when a rename is refused. */
  onRefusal(): void;
  restore(): void;
}

const UV_FS_O_EXLOCK = 0x1000_0000;

function refuse(code = "EPERM"): never {
  throw Object.assign(new Error(`${code}: operation not permitted`), { code });
}

const isFolder = (path: string): boolean => fs.statSync(path, { throwIfNoEntry: false })?.isDirectory() === true;

export function imposeWindowsRules(): WindowsRules {
  const { platform } = process;
  const { closeSync, openSync, renameSync, promises } = fs;
  const { open } = promises;
  const rules: WindowsRules = {
    synchronised: [],
    readOnly: new Set(),
    onRefusal: () => undefined,
    restore() {
      Object.defineProperty(process, "platform", { value: platform });
      mock.reset();
      syncBuiltinESMExports();
    },
  };
  const handles = new Map<fs.promises.FileHandle, string>();
  const exclusive = new Map<number, string>();
  const descriptors = new Map<number, () => void>();
  const sync = (path: string, flags: string): void => (flags === "r" ? refuse() : void rules.synchronised.push(path));
  const realFlags = (path: string, flags: string): string => {
    if (flags !== "r" && rules.readOnly.has(path)) refuse();
    return isFolder(path) ? "r" : flags;
  };

  mock.method(promises, "open", async (path: string, flags: string, mode?: number) => {
    const handle = await open(path, realFlags(path, flags), mode);
    handles.set(handle, path);
    handle.sync = async () => sync(path, flags);
    if (String(flags).startsWith("a")) handle.truncate = async () => refuse();
    return handle;
  });
  mock.method(fs, "openSync", (path: string, flags: string, mode?: number) => {
    if ([...exclusive.values()].includes(path)) refuse("EBUSY");
    const descriptor = openSync(path, realFlags(path, flags), mode);
    if (Number(flags) & UV_FS_O_EXLOCK) exclusive.set(descriptor, path);
    descriptors.set(descriptor, () => sync(path, flags));
    return descriptor;
  });
  mock.method(fs, "closeSync", (descriptor: number) => {
    exclusive.delete(descriptor);
    closeSync(descriptor);
  });
  mock.method(fs, "fsyncSync", (descriptor: number) => descriptors.get(descriptor)?.());
  mock.method(promises, "rename", async (from: string, to: string) => {
    if (!isFolder(to) && ![...handles].some(([{ fd }, path]) => fd >= 0 && path === to)) return renameSync(from, to);
    rules.onRefusal();
    refuse();
  });
  Object.defineProperty(process, "platform", { value: "win32" });
  syncBuiltinESMExports();
  return rules;
}
