/** Lets the processes of local meshes share the code that Node has compiled. The cache holds no data of a mesh. */
import { statSync } from "node:fs";
import { enableCompileCache, flushCompileCache } from "node:module";
import { fileURLToPath } from "node:url";

import { PACKAGE_FOLDER } from "../base/runtime/package-folder.js";

/**
 * Lies in the package, where only an account that could change the program can write, and is removed with it. Node
 * works without the cache if the folder is read-only.
 */
export const COMPILE_CACHE: string = fileURLToPath(new URL("dist/compile-cache", PACKAGE_FOLDER));

function isUsable(): boolean {
  // The folder of the Debian packages belongs to dpkg, which would leave the cache behind.
  if (COMPILE_CACHE.startsWith("/usr/lib/swarmkeep/")) return false;
  // The owner could not delete what root has written, for example in a container, and `npm ci` would then fail.
  return process.geteuid === undefined || process.geteuid() === statSync(PACKAGE_FOLDER).uid;
}

/** Keeps the code that this process loads from now on. NODE_COMPILE_CACHE has precedence. */
export function keepCompiledCode(): void {
  if (isUsable()) enableCompileCache(COMPILE_CACHE);
}

/** Writes what this process has kept, and returns the variable by which a child process finds it. */
export function shareCompiledCode(): Readonly<Record<string, string>> {
  flushCompileCache();
  return isUsable() ? { NODE_COMPILE_CACHE: COMPILE_CACHE } : {};
}
