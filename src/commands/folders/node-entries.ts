/**
 * The entries of a ledger node's folder. The node may write anything there, and its unit hides the rest of the role's
 * files from it (docs/operate/services.md). A command of the role must not follow its links to those files.
 */
import { lstatSync } from "node:fs";
import { join } from "node:path";

import { ownerOf } from "./roles.js";
import type { Found } from "./walk.js";

/** In a folder of `up`, `chain` is the development chain instead. */
const ROLES_WITH_NODE = ["operator", "registrar", "validator"];
const EXPECTED = /^chain\/(data|(approval|chain|keys|node)\.json)$/;

/** @param roles the roles of the data folders by their paths, as from `rolesWithin` */
export function isInNodeFolder(roles: ReadonlyMap<string, string>, path: string): boolean {
  const { role, inner } = ownerOf(roles, path);
  return ROLES_WITH_NODE.includes(role) && inner.startsWith("chain/");
}

/** Whether an entry in a node's folder is a link, or anything else but one of the node's files or its folder of blocks. */
export function isStrayOfNode(root: string, roles: ReadonlyMap<string, string>, { path, stats }: Found): boolean {
  if (!isInNodeFolder(roles, path)) return false;
  if (!EXPECTED.test(ownerOf(roles, path).inner)) return true;
  // `stats` follows links, so it has another inode also if the node has just replaced a link by a file.
  const own = lstatSync(join(root, path), { bigint: true, throwIfNoEntry: false });
  return own?.ino !== stats?.ino || own?.dev !== stats?.dev;
}
