/**
 * Secrets that a data folder has in plain text, because other programs read them or people edit them. A backup encrypts
 * them to the public key that belongs to the folder's passphrase, so only the restore needs the passphrase.
 */
import type { KeyObject } from "node:crypto";
import { closeSync, existsSync, openSync, readSync } from "node:fs";
import { copyFile, rm } from "node:fs/promises";
import { join } from "node:path";

import { readIfPresent, readLimited, writeAtomically } from "../../base/runtime/atomic-file.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { type HpkeContext, hpkeOpen, hpkeSeal } from "../../base/runtime/hpke.js";
import { INSPECTED_BYTES, PASSPHRASE, plainSecretOf } from "../../base/runtime/key-material.js";
import { readPassphrase, sealOf } from "../../base/runtime/passphrase.js";
import { addRecipient, openRecipient, openSealer, recipientOf } from "../../base/runtime/sealed-file.js";
import { KEY_TYPE } from "../../base/statements/cose.js";
import { TAG } from "../../base/statements/tags.js";
import { badBackup } from "./archive.js";
import { type Found, unlessGone, walk } from "./walk.js";

/** The archive's copy of the salt from which the key of its encrypted files derives. */
export const HEADER = "backup-seal.json";
export const SUFFIX = ".sealed-for-restore";
/** The limit of a delegated key, which is the largest secret. */
const MAXIMUM_BYTES = 1 << 28;
const HPKE_OVERHEAD = 48;
/** The product's own bulk data, which is sealed or public. */
const STORES = /\.(sealed|sqlite|sqlite-wal|journal|pack)$/;

export interface SealingOptions {
  /** Encrypts files with a passphrase too, and fails instead of leaving a secret unencrypted. */
  readonly sealAll?: boolean | undefined;
  /** Called only for a folder of an earlier version, which has no public key yet. */
  readonly passphrase?: ((folder: string) => Promise<string>) | undefined;
}

/** Relative paths of the files with secrets in plain text, by what the archive has of them. */
export type SecretFiles = { readonly sealed: readonly string[]; readonly plain: readonly string[] };

interface Seen {
  readonly kind: string | undefined;
  readonly version?: string;
  readonly content?: Buffer;
}

/** Keeps plain secrets out of a snapshot, since its folder lies beside the archive and may outlast a crash. */
export class PlainSecrets {
  readonly #root: string;
  readonly #seen = new Map<string, Seen>();

  constructor(root: string) {
    this.#root = root;
  }

  /** Whether a file is a plain secret, which `addTo` then copies. */
  takes({ path, stats }: Found): boolean {
    if (stats?.isFile() !== true || STORES.test(path)) return false;
    const [file, version] = [join(this.#root, path), `${stats.ino} ${stats.ctimeNs} ${stats.size}`];
    if (this.#seen.get(path)?.version !== version)
      this.#seen.set(path, { version, kind: unlessGone(file, () => plainSecretOf(file, startOf(file))) });
    return this.#seen.get(path)?.kind !== undefined;
  }

  /** The same as `takes`, for a file that has been read and must not be opened again. */
  takesContent(path: string, content: Buffer): boolean {
    const kind = plainSecretOf(join(this.#root, path), content.subarray(0, INSPECTED_BYTES));
    this.#seen.set(path, { kind, content });
    return kind !== undefined;
  }

  /**
   * Adds the secrets to the folder's copy. By default a passphrase stays readable, since the backup may be its only
   * other copy; encrypting the rest would then protect nothing.
   * @throws SwarmkeepError `backup-unsealed`, and file errors
   */
  async addTo(copy: string, isWholeMesh: boolean, { sealAll, passphrase }: SealingOptions): Promise<SecretFiles> {
    const secrets = [...this.#seen].filter(([, { kind }]) => kind !== undefined);
    if (secrets.length === 0) return { sealed: [], plain: [] };
    const isOpen = sealAll !== true && secrets.some(([, { kind }]) => kind === PASSPHRASE);
    const recipient = isOpen ? undefined : await this.#recipientIn(copy, isWholeMesh, passphrase);
    if (recipient === undefined && sealAll === true) throw unsealed(secrets.map(([path]) => path));
    const paths: string[] = [];
    for (const [path, { content }] of secrets) {
      const secret = content ?? (await readIfPresent(join(this.#root, path), MAXIMUM_BYTES));
      if (secret === undefined) continue;
      const sealed =
        recipient && (await hpkeSeal({ type: KEY_TYPE.ed25519, bytes: recipient }, secret, contextOf(path)));
      await writeAtomically(join(copy, sealed ? path + SUFFIX : path), sealed ?? secret).finally(() => secret.fill(0));
      paths.push(path);
    }
    if (recipient !== undefined && paths.length > 0) return { sealed: paths, plain: [] };
    await rm(join(copy, HEADER), { force: true });
    return { sealed: [], plain: paths };
  }

  /** Writes the archive's salt, and returns its public key; undefined if that takes a passphrase which is not at hand. */
  async #recipientIn(
    copy: string,
    isWholeMesh: boolean,
    passphrase: SealingOptions["passphrase"],
  ): Promise<Uint8Array | undefined> {
    const [header, own] = [join(copy, HEADER), sealOf(copy)];
    if (isWholeMesh) (await openSealer(header, await readPassphrase({ file: join(this.#root, "passphrase") }))).wipe();
    else if (own === undefined) return undefined;
    else await copyFile(own, header);
    try {
      if (passphrase !== undefined && (await recipientOf(header)) === undefined)
        await addRecipient(header, await passphrase(this.#root));
      return await recipientOf(header);
    } catch (error) {
      // A scheduled job may have no passphrase, or that of another folder. A damaged salt is no reason to lose the rest.
      if (error instanceof SwarmkeepError) return undefined;
      throw error;
    }
  }
}

/** The error or warning about secrets that a backup cannot encrypt. */
export function unsealed(paths: readonly string[]): SwarmkeepError {
  const named = `${paths.slice(0, 5).join(", ")}${paths.length > 5 ? ` and ${paths.length - 5} more` : ""}`;
  return new SwarmkeepError(`the backup does not encrypt the secrets in ${named}`, {
    kind: "usage",
    code: "backup-unsealed",
    advice:
      "Protect the archive like these secrets, or repeat with the folder's passphrase. If that is a file in the folder, keep a copy elsewhere, and add --seal-all.",
    details: { files: paths.length },
  });
}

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

function startOf(path: string): Buffer {
  const [descriptor, start] = [openSync(path, "r"), Buffer.allocUnsafe(INSPECTED_BYTES)];
  try {
    return start.subarray(0, readSync(descriptor, start));
  } finally {
    closeSync(descriptor);
  }
}
