/** Finds the data folders inside another one, such as the validators of `up`. */
import { existsSync } from "node:fs";
import { join } from "node:path";

import { roleOfFolder } from "../../base/runtime/data-folder.js";
import { AGE_PASSPHRASE_FILE } from "../../base/runtime/passphrase.js";
import { isInNodeFolder } from "./node-entries.js";
import { isTransient } from "./roles.js";
import { type Found, walk } from "./walk.js";

/** Maps the relative paths of `root` ("") and of its nested data folders to their roles, outermost first. */
export async function rolesWithin(root: string): Promise<Map<string, string>> {
  const roles = new Map([["", await roleOfFolder(root)]]);
  const mayHaveRole = ({ name, path, stats }: Found): boolean =>
    stats?.isDirectory() === true && !isTransient(name) && !isInNodeFolder(roles, `${path}/`);
  for (const { path } of walk(root, mayHaveRole)) {
    if (existsSync(join(root, path, "folder.json"))) roles.set(path, await roleOfFolder(join(root, path)));
  }
  return roles;
}

/** Whether a nested folder is that of a spare root key, whose passphrase is not on this machine. */
export function isSpareWithin(root: string, inner: string): boolean {
  return inner !== "" && existsSync(join(root, inner, AGE_PASSPHRASE_FILE));
}
