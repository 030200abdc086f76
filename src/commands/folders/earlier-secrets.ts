/**
 * Opens the secrets in a backup of format 2, which was not encrypted whole. It has each file that a data folder keeps in
 * plain text encrypted to the public key that belongs to the folder's passphrase.
 */
import type { KeyObject } from "node:crypto";
import { existsSync } from "node:fs";
import { rm } from "node:fs/promises";
import { join } from "node:path";

import { readLimited, writeAtomically } from "../../base/runtime/atomic-file.js";
import { type HpkeContext, hpkeOpen } from "../../base/runtime/hpke.js";
import { openRecipient } from "../../base/runtime/sealed-file.js";
import { TAG } from "../../base/statements/tags.js";
import { badBackup } from "./archive.js";
import { walk } from "./walk.js";

/** The archive's copy of the salt from which the key of its encrypted files derives. */
export const HEADER = "backup-seal.json";
export const SUFFIX = ".sealed-for-restore";
/** The limit of a delegated key, which is the largest secret. */
const MAXIMUM_BYTES = 1 << 28;
const HPKE_OVERHEAD = 48;

/**
 * Decrypts the secrets of an unpacked backup in place.
 * @param name of the archive, for errors
 * @throws SwarmkeepError `bad-backup`, `wrong-passphrase`, and errors of `passphrase`
 */
export async function openSecrets(
  folder: string,
  name: string,
  passphrase: (folder: string) => Promise<string>,
): Promise<void> {
  const header = join(folder, HEADER);
  if (!existsSync(header)) return;
  const key = await openRecipient(header, await passphrase(folder));
  const sealed = [...walk(folder, () => true)].filter(({ path, stats }) => stats?.isFile() && path.endsWith(SUFFIX));
  for (const { path } of sealed) {
    const secret = await openSecret(
      key,
      path,
      await readLimited(join(folder, path), MAXIMUM_BYTES + HPKE_OVERHEAD),
      name,
    );
    await writeAtomically(join(folder, path.slice(0, -SUFFIX.length)), secret).finally(() => secret.fill(0));
    await rm(join(folder, path));
  }
  await rm(header);
}

/** Decrypts the entry `path` of the archive `name`. @throws SwarmkeepError `bad-backup` */
export async function openSecret(key: KeyObject, path: string, content: Uint8Array, name: string): Promise<Uint8Array> {
  const secret = await hpkeOpen(key, content, contextOf(path.slice(0, -SUFFIX.length)));
  if (secret === undefined) throw badBackup(name, `${JSON.stringify(path)} was modified`);
  return secret;
}

/** Binds a secret to its path. Some file systems return names in another Unicode form than they were given. */
function contextOf(path: string): HpkeContext {
  return { info: Buffer.from(TAG.backupSecret), associatedData: Buffer.from(path.normalize()) };
}
