/** Backup of a data folder of any role, also while its process runs. */
import { createHash } from "node:crypto";
import { copyFileSync, realpathSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, dirname, join, resolve, sep } from "node:path";
import { buffer } from "node:stream/consumers";

import { bytesToHex } from "@noble/hashes/utils.js";

import { type AgeLock, ageEncrypted, recipientsOfKeysIn } from "../../base/runtime/age.js";
import { writeOutside } from "../../base/runtime/atomic-file.js";
import { RECIPIENT_FILE } from "../../base/runtime/backup-recipient.js";
import { roleOfFolder, setAside } from "../../base/runtime/data-folder.js";
import { SwarmkeepError, fileError, hasCode } from "../../base/runtime/errors.js";
import { failpoint } from "../../base/runtime/failpoint.js";
import { BACKUP, BACKUP_STANZA, keyMaterialIn } from "../../base/runtime/key-material.js";
import { lockHolder } from "../../base/runtime/lock.js";
import { outputFile, writeOutput } from "../../base/runtime/output.js";
import { sealOf } from "../../base/runtime/passphrase.js";
import { expectResealed } from "../../base/runtime/resealed.js";
import { openSalt } from "../../base/runtime/sealed-file.js";
import { makeTemporaryFolder, removeTemporaryFolder } from "../../base/runtime/temporaries.js";
import { decodeText } from "../../base/statements/text.js";
import { type LeftOut, type Manifest, hashed, packed } from "./archive.js";
import { HiddenCopy } from "./hidden-copy.js";
import { rolesWithin } from "./nested.js";
import { isInNodeFolder, isStrayOfNode, readNodeEntry } from "./node-entries.js";
import { isTransient, isWholeMesh, omissionOf, ownerOf } from "./roles.js";
import { takeSnapshot } from "./snapshot.js";
import type { Found } from "./walk.js";

const NOT_OF_NODE = "a link or an unknown file in the ledger node's folder";
/** Limit for the omitted entries that a manifest names. A longer list could make it too large for `restore`. */
const MAXIMUM_LISTED = 100;
/** A file of `age-keygen` is smaller, also with several post-quantum keys. */
const MAXIMUM_KEY_FILE_BYTES = 16_384;
/** A validator's record of its instances, which has no secret, and which the backup changes in its copy. */
const PRESENCE = "presence.cbor";

export interface BackupOptions {
  readonly lock: AgeLock;
  /** That of the folder, if it is sealed. A whole mesh has its own in a file. */
  readonly passphrase: string | undefined;
  readonly withShares?: boolean | undefined;
}

export type Backup = Manifest & {
  /** The archive's SHA-256, in hexadecimal. */
  readonly sha256: string;
  /** Files that kept changing during the backup. Each copy is intact, but they were taken at different times. */
  readonly changing: readonly string[];
  /** The path to which an earlier backup with the same name was moved. */
  readonly previous: string | undefined;
};

/**
 * @param out the archive's path, or `-`
 * @throws SwarmkeepError `no-data-folder`, `backup-inside`, `backup-key-inside`, `folder-busy`, `wrong-passphrase`,
 *   `passphrase-change-unfinished`, and those of files
 */
export async function backUp(
  folder: string,
  out: string,
  { lock, passphrase, withShares = false }: BackupOptions,
): Promise<Backup> {
  const role = await roleOfFolder(folder);
  const root = realpathSync(folder);
  const roles = await rolesWithin(root);
  for (const path of roles.keys()) expectResealed(join(root, path));
  const leftOut = new Map<string, string>();
  const hidden = new HiddenCopy();
  /** The texts of the files that have a private key of age, by their paths. */
  const keyFiles = new Map<string, string>();
  const copyFile = (from: string, to: string, path: string): void => {
    if (path === PRESENCE) return copyFileSync(from, to);
    const start = hidden.copy(from, to);
    const text = start.length <= MAXIMUM_KEY_FILE_BYTES ? decodeText(start) : "";
    if (text.includes("AGE-SECRET-KEY-")) keyFiles.set(path, text);
  };
  const nodeFiles = new Set<string>();
  const isWanted = (found: Found): boolean => {
    if (isTransient(found.name)) return false;
    const reason =
      reasonToOmit(found, roles, withShares || isWholeMesh(role)) ??
      (isStrayOfNode(roles, found.path) ? NOT_OF_NODE : undefined);
    if (reason !== undefined) leftOut.set(found.path, reason);
    else if (isInNodeFolder(roles, found.path)) nodeFiles.add(found.path);
    else return true;
    return false;
  };
  const copy = await scratchFor(out, root);
  try {
    // Taken first, so that no change that the copy lacks is dated before it.
    const createdAt = Math.floor(Date.now() / 1_000);
    const wasInUse = (await lockHolder(root)) !== undefined;
    const changing = await takeSnapshot(root, copy, {
      isWanted,
      copyFile,
      areIndependent: role === "validator" || role === "holder",
    });
    for (const path of nodeFiles) {
      const content = await readNodeEntry(join(root, path));
      if (content === undefined) leftOut.set(path, NOT_OF_NODE);
      else hidden.write(join(copy, path), content);
    }
    for (const path of roles.keys()) expectResealed(join(copy, path));
    if (role === "validator" && (wasInUse || (await lockHolder(root)) !== undefined)) {
      const { LeaseStore } = await import("../../committee/node/signing/lease-store.js");
      await (await LeaseStore.open(join(copy, PRESENCE))).markAsOld();
    }
    failpoint("backup.copied");
    const recipients = "recipients" in lock ? lock.recipients : [];
    await expectKeysOutside(root, keyFiles, recipients);
    if (passphrase !== undefined) await expectOpens(root, copy, hidden, passphrase);
    if (recipients[0] !== undefined) hidden.write(join(copy, RECIPIENT_FILE), `${recipients[0]}\n`);
    const facts = { role, createdAt, leftOut: listOf(leftOut) };
    const { manifest, content } = packed(copy, facts, { read: (path) => hidden.read(path), passphrase });
    const hash = createHash("sha256");
    const previous = await writeArchive(out, hashed(ageEncrypted(content, lock, BACKUP_STANZA), hash));
    return { ...manifest, sha256: bytesToHex(hash.digest()), changing, previous };
  } finally {
    await removeTemporaryFolder(copy);
  }
}

/** Refuses a backup whose key would be lost together with the folder. */
async function expectKeysOutside(
  root: string,
  keyFiles: ReadonlyMap<string, string>,
  recipients: readonly string[],
): Promise<void> {
  for (const [path, text] of keyFiles) {
    if (!(await recipientsOfKeysIn(text)).some((one) => recipients.includes(one))) continue;
    throw new SwarmkeepError(`the key that opens this backup is in the folder that it copies: ${join(root, path)}`, {
      kind: "usage",
      code: "backup-key-inside",
      advice: "Move that file to another machine or an offline medium, and run the command again.",
    });
  }
}

/** Checks the passphrase against the copy's salt, since a backup with another one would restore nothing usable. */
async function expectOpens(root: string, copy: string, hidden: HiddenCopy, passphrase: string): Promise<void> {
  const seal = sealOf(copy);
  if (seal === undefined) return;
  try {
    (await openSalt(join(root, basename(seal)), await buffer(hidden.read(seal)), passphrase)).sealer.wipe();
  } catch (error) {
    // Back up the other files even if the salt is damaged.
    if (!hasCode(error, "sealed-file-damaged")) throw error;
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
  if (file !== undefined && (await keyMaterialIn(file)) === BACKUP) await writeOutside(file, thenSetAside(file));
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
      return await makeTemporaryFolder(join(parent, ".swarmkeep-backup-"));
  } catch (error) {
    throw fileError(parent, error);
  }
  throw new SwarmkeepError(`the backup would be written to ${parent}, inside the folder that it copies`, {
    kind: "usage",
    code: "backup-inside",
    advice: "Give --out a path outside the data folder, preferably on another disk.",
  });
}
