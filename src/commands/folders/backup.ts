/** Backup of a data folder of any role, also while its process runs. It needs no passphrase. */
import { createHash } from "node:crypto";
import { realpathSync } from "node:fs";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { dirname, join, resolve, sep } from "node:path";

import { bytesToHex } from "@noble/hashes/utils.js";

import { writeAtomically } from "../../base/runtime/atomic-file.js";
import { roleOfFolder, setAside } from "../../base/runtime/data-folder.js";
import { SwarmkeepError, fileError } from "../../base/runtime/errors.js";
import { BACKUP, keyMaterialIn } from "../../base/runtime/key-material.js";
import { lockHolder } from "../../base/runtime/lock.js";
import { outputFile, writeOutput } from "../../base/runtime/output.js";
import { expectResealed } from "../../base/runtime/resealed.js";
import { type LeftOut, type Manifest, hashed, packed } from "./archive.js";
import { rolesWithin } from "./nested.js";
import { isInNodeFolder, isStrayOfNode, readNodeEntry } from "./node-entries.js";
import { PlainSecrets, type SealingOptions, type SecretFiles } from "./plain-secrets.js";
import { isTransient, isWholeMesh, omissionOf, ownerOf } from "./roles.js";
import { takeSnapshot } from "./snapshot.js";
import type { Found } from "./walk.js";

const NOT_OF_NODE = "a link or an unknown file in the ledger node's folder";
/** Limit for the omitted entries that a manifest names. A longer list could make it too large for `restore`. */
const MAXIMUM_LISTED = 100;

export type Backup = Manifest &
  SecretFiles & {
    /** The archive's SHA-256, in hexadecimal. */
    readonly sha256: string;
    /** Files that kept changing during the backup. Each copy is intact, but they were taken at different times. */
    readonly changing: readonly string[];
    /** The path to which an earlier backup with the same name was moved. */
    readonly previous: string | undefined;
  };

/**
 * @param out the archive's path, or `-`
 * @throws SwarmkeepError `no-data-folder`, `backup-inside`, `backup-unsealed`, `folder-busy`,
 *   `passphrase-change-unfinished`, and those of files
 */
export async function backUp(
  folder: string,
  out: string,
  withShares: boolean,
  sealing: SealingOptions = {},
): Promise<Backup> {
  const role = await roleOfFolder(folder);
  const root = realpathSync(folder);
  const roles = await rolesWithin(root);
  for (const path of roles.keys()) expectResealed(join(root, path));
  const leftOut = new Map<string, string>();
  const secrets = new PlainSecrets(root);
  const nodeFiles = new Set<string>();
  const isWanted = (found: Found): boolean => {
    if (isTransient(found.name)) return false;
    const reason =
      reasonToOmit(found, roles, withShares || isWholeMesh(role)) ??
      (isStrayOfNode(roles, found.path) ? NOT_OF_NODE : undefined);
    if (reason !== undefined) leftOut.set(found.path, reason);
    else if (isInNodeFolder(roles, found.path)) nodeFiles.add(found.path);
    else return !secrets.takes(found);
    return false;
  };
  const copy = await scratchFor(out, root);
  try {
    // Taken first, so that no change that the copy lacks is dated before it.
    const createdAt = Math.floor(Date.now() / 1_000);
    const wasInUse = (await lockHolder(root)) !== undefined;
    const changing = await takeSnapshot(root, copy, {
      isWanted,
      areIndependent: role === "validator" || role === "holder",
    });
    for (const path of nodeFiles) {
      const content = await readNodeEntry(join(root, path));
      if (content === undefined) leftOut.set(path, NOT_OF_NODE);
      else if (!secrets.takesContent(path, content)) await writeAtomically(join(copy, path), content);
    }
    for (const path of roles.keys()) expectResealed(join(copy, path));
    if (role === "validator" && (wasInUse || (await lockHolder(root)) !== undefined)) {
      const { LeaseStore } = await import("../../committee/node/signing/lease-store.js");
      await (await LeaseStore.open(join(copy, "presence.cbor"))).markAsOld();
    }
    const files = await secrets.addTo(copy, isWholeMesh(role), sealing);
    const facts = { role, createdAt, leftOut: listOf(leftOut) };
    const { manifest, content } = packed(copy, facts, files.sealed.length > 0);
    const hash = createHash("sha256");
    const previous = await writeArchive(out, hashed(content, hash));
    return { ...manifest, ...files, sha256: bytesToHex(hash.digest()), changing, previous };
  } finally {
    await rm(copy, { recursive: true, force: true });
  }
}

function listOf(leftOut: ReadonlyMap<string, string>): LeftOut[] {
  const list = [...leftOut].map(([path, reason]) => ({ path: path.replace(/\p{Cc}/gu, "?"), reason }));
  if (list.length <= MAXIMUM_LISTED) return list;
  return [...list.slice(0, MAXIMUM_LISTED), { path: "...", reason: `${list.length - MAXIMUM_LISTED} more` }];
}

/**
 * Writes the archive. An existing backup is renamed, because it may contain keys that the folder has since lost.
 * @returns the earlier backup's new path
 */
async function writeArchive(out: string, content: AsyncIterable<Uint8Array>): Promise<string | undefined> {
  const file = await outputFile(out);
  let previous: string | undefined;
  // Rename only after the last chunk, so that a failed backup leaves the earlier backup in place.
  async function* thenSetAside(path: string): AsyncGenerator<Uint8Array> {
    yield* content;
    previous = await setAside(path);
  }
  if (file !== undefined && (await keyMaterialIn(file)) === BACKUP) await writeAtomically(file, thenSetAside(file));
  else await writeOutput(out, content);
  return previous;
}

function reasonToOmit(
  { path, name, stats }: Found,
  roles: ReadonlyMap<string, string>,
  withShares: boolean,
): string | undefined {
  if (stats === undefined) return "a link without a target, or removed meanwhile";
  if (!stats.isFile() && !stats.isDirectory()) return "neither a file nor a folder";
  if (/[\\\p{Cc}]/u.test(name)) return "a name with a backslash or a control character";
  const { role, inner } = ownerOf(roles, path);
  return omissionOf(role, inner, withShares);
}

/**
 * Creates the folder for a temporary copy of the data folder. It is placed beside the archive if possible, since the
 * system's temporary folder may be in memory.
 */
async function scratchFor(out: string, root: string): Promise<string> {
  const isFile = (await outputFile(out)) !== undefined;
  const parent = isFile ? dirname(resolve(out)) : tmpdir();
  try {
    if (!`${realpathSync(parent)}${sep}`.startsWith(`${root}${sep}`))
      return await mkdtemp(join(parent, ".swarmkeep-backup-"));
  } catch (error) {
    throw fileError(parent, error);
  }
  throw new SwarmkeepError(`the backup would be written to ${parent}, inside the folder that it copies`, {
    kind: "usage",
    code: "backup-inside",
    advice: "Give --out a path outside the data folder, preferably on another disk.",
  });
}
