/**
 * The entries of a ledger node's folder. The node may write anything there, and its unit hides the rest of the role's
 * files from it (docs/operate/services.md). A command of the role must not follow its links to those files.
 */
import { type FileHandle, constants, open } from "node:fs/promises";

import { fileError, systemCode } from "../../base/runtime/errors.js";
import { ownerOf } from "./roles.js";

/** In a folder of `up`, `chain` is the development chain instead. */
const ROLES_WITH_NODE = ["operator", "registrar", "validator"];
const EXPECTED = /^chain\/(data|(approval|chain|keys|node)\.json)$/;
/** The node refuses larger files too. */
const MAXIMUM_BYTES = 1 << 20;

/** @param roles the roles of the data folders by their paths, as from `rolesWithin` */
export function isInNodeFolder(roles: ReadonlyMap<string, string>, path: string): boolean {
  const { role, inner } = ownerOf(roles, path);
  return ROLES_WITH_NODE.includes(role) && inner.startsWith("chain/");
}

/** Whether a path in a node's folder names neither one of the node's files nor its folder of blocks. */
export function isStrayOfNode(roles: ReadonlyMap<string, string>, path: string): boolean {
  return isInNodeFolder(roles, path) && !EXPECTED.test(ownerOf(roles, path).inner);
}

/**
 * Reads a file of a node. All checks are on the open file, since the node can replace it at any time.
 * @returns undefined for a link, a missing or overlong file, or anything but a file
 * @throws SwarmkeepError for other file errors
 */
export async function readNodeEntry(path: string): Promise<Buffer | undefined> {
  let handle: FileHandle | undefined;
  try {
    handle = await open(path, constants.O_RDONLY | constants.O_NOFOLLOW | constants.O_NONBLOCK);
    const stats = await handle.stat();
    return stats.isFile() && stats.size <= MAXIMUM_BYTES ? await handle.readFile() : undefined;
  } catch (error) {
    if (["ELOOP", "ENOENT"].includes(systemCode(error) ?? "")) return undefined;
    throw fileError(path, error);
  } finally {
    await handle?.close();
  }
}
