/**
 * Changes the passphrase of a data folder. Every secret is sealed again under a new key, so the old passphrase and an old
 * copy of the folder open nothing that is stored from then on. Secrets are found by their content, whatever their names.
 */
import { closeSync, existsSync, openSync, readSync } from "node:fs";
import { readFile } from "node:fs/promises";
import { join, posix } from "node:path";

import * as v from "../../base/encoding/schema.js";
import { eraseFile, makeFolder, replaceErasing, writeAtomically } from "../../base/runtime/atomic-file.js";
import { openDataFolder } from "../../base/runtime/data-folder.js";
import { SwarmkeepError, fileError } from "../../base/runtime/errors.js";
import { type FolderContent, writeTogether } from "../../base/runtime/file-group.js";
import { type Lock, isLockEntry, takeLock } from "../../base/runtime/lock.js";
import { sealOf } from "../../base/runtime/passphrase.js";
import { RESEALED, commitResealed, eraseDraft } from "../../base/runtime/resealed.js";
import { type Sealer, openSealer } from "../../base/runtime/sealed-file.js";
import { loaded } from "../../terminal/command.js";
import { type KeyFileKind, isBlsKeystore, keyFileKind, tellingBytes } from "./key-files.js";
import { isSpareWithin, rolesWithin } from "./nested.js";
import { isInNodeFolder } from "./node-entries.js";
import { isTransient, isWholeMesh } from "./roles.js";
import { type Found, walk } from "./walk.js";

export interface Passphrases {
  /** Returns the present passphrase of a folder. */
  readonly old: (folder: string) => Promise<string>;
  readonly next: string;
}

export type PassphraseChange = {
  /** Files that were sealed again. */
  readonly files: number;
  /** Files and folders that the old passphrase does not open, such as deliveries under a passphrase of their own. */
  readonly unchanged: readonly string[];
  /** File with the earlier passphrase of a folder of `up`. */
  readonly former?: string;
};

/**
 * Each data folder changes in one step. After a crash, the same call completes the change.
 * @throws SwarmkeepError `folder-locked`, `wrong-passphrase`, `no-passphrase`, and file errors
 */
export async function changePassphrase(root: string, passphrases: Passphrases): Promise<PassphraseChange> {
  const roles = await rolesWithin(root);
  const locks: Lock[] = [];
  try {
    for (const [path, role] of roles) {
      const folder = await openDataFolder(join(root, path), role, () => false);
      locks.push({ release: () => folder.close() });
    }
    // Parts of a registrar's folder have locks of their own.
    const locked = [...walk(root, ({ path }) => !isInNodeFolder(roles, path))]
      .filter(({ name }) => isLockEntry(name))
      .map(({ path }) => folderOf(path));
    for (const path of new Set(locked)) if (!roles.has(path)) locks.push(await takeLock(join(root, path)));
    return await changeAll(root, roles, passphrases);
  } finally {
    for (const lock of locks) await lock.release();
  }
}

async function changeAll(
  root: string,
  roles: ReadonlyMap<string, string>,
  { old, next }: Passphrases,
): Promise<PassphraseChange> {
  const unchanged: string[] = [];
  let [files, opened] = [0, 0];
  let refusal: SwarmkeepError | undefined;
  for (const path of roles.keys()) {
    const folder = join(root, path);
    const header = sealOf(folder);
    if (header === undefined || isSpareWithin(root, path)) continue;
    const present = await old(folder);
    const sealer = await sealerOrRefusal(header, present);
    if (sealer instanceof SwarmkeepError) {
      const done = await sealerOrRefusal(header, next);
      if (done instanceof SwarmkeepError) {
        if (path === "") throw sealer;
        refusal = sealer;
        unchanged.push(path);
        continue;
      }
      done.wipe();
    } else {
      sealer.wipe();
      const isOwn = (found: Found): boolean => {
        const whole = posix.join(path, found.path);
        return !isTransient(found.name) && !roles.has(whole) && !isInNodeFolder(roles, whole);
      };
      const result = await changeFolder(folder, [...walk(folder, isOwn)], present, next);
      files += result.files;
      for (const one of result.unchanged) unchanged.push(posix.join(path, one));
    }
    opened++;
  }
  if (opened === 0) throw refusal ?? noPassphrase(root);
  if (!isWholeMesh(roles.get("") ?? "")) return { files, unchanged };
  const former = await keepFormer(root, await old(root));
  // Replace the passphrase file last, because a rerun after a crash reads the old passphrase from it.
  await replaceErasing(join(root, "passphrase"), Buffer.from(`${next}\n`));
  return { files, unchanged, former };
}

/**
 * Saves the old passphrase to a file. `up` generated it, so nobody knows it, but devices and deliveries outside the
 * folder may still be sealed under it.
 */
async function keepFormer(root: string, passphrase: string): Promise<string> {
  for (let number = 1; ; number++) {
    const path = join(root, `former-${number}.passphrase`);
    if (existsSync(path)) continue;
    await writeAtomically(path, `${passphrase}\n`);
    return path;
  }
}

/** The old and new sealing keys for one salt file, and that file's new content. */
interface Keys {
  readonly old: Sealer;
  readonly next: Sealer;
  readonly header: Uint8Array;
}

async function changeFolder(
  folder: string,
  entries: readonly Found[],
  old: string,
  next: string,
): Promise<PassphraseChange> {
  const draft = join(folder, RESEALED.draft);
  await makeFolder(draft);
  const secrets = entries
    .filter(({ stats }) => stats?.isFile())
    .map((found) => ({ ...found, kind: kindOf(folder, found) }));
  /** Cache derived keys by header content, since every delivery in a batch has a copy of the same header. */
  const derived = new Map<string, Keys | undefined>();
  const byFolder = new Map<string, Keys[]>();
  const scratch = join(draft, "scratch");
  const unchanged: string[] = [];
  let files = 0;

  async function header(path: string, content: Buffer): Promise<Uint8Array | undefined> {
    const text = content.toString();
    if (!derived.has(text)) derived.set(text, await keysOf(join(folder, path), scratch, old, next));
    const keys = derived.get(text);
    if (keys !== undefined) byFolder.set(folderOf(path), [...(byFolder.get(folderOf(path)) ?? []), keys]);
    return keys?.header;
  }
  function sealed(path: string, content: Buffer): Uint8Array | undefined {
    const purpose = /^\{"version":1,"purpose":("(?:[^"\\]|\\.)*")/.exec(content.toString("utf8", 0, 4_096))?.[1];
    if (purpose === undefined) return undefined;
    for (let above = path; above !== "";) {
      above = folderOf(above);
      for (const keys of byFolder.get(above) ?? []) {
        const again = sealedAgain(keys, v.readJson(v.string(), purpose, v.damagedFile(path)), content, path);
        if (again !== undefined) return again;
      }
    }
    return undefined;
  }
  const keystore = (path: string): Promise<Uint8Array> => keystoreAgain(join(folder, path), scratch, old, next);
  async function* contents(): AsyncGenerator<FolderContent> {
    for (const [wanted, convert] of [
      ["header", header],
      ["sealed", sealed],
      ["keystore", keystore],
    ] as const) {
      for (const { path, name } of secrets.filter(({ kind }) => kind === wanted)) {
        const content = await convert(path, await readFile(join(folder, path)));
        if (content === undefined) unchanged.push(path);
        else yield { folder: join(draft, RESEALED.files, folderOf(path)), files: [{ name, content }] };
        if (content !== undefined) files++;
      }
    }
    // Sync the intermediate folders too.
    for (const { path } of walk(draft, ({ stats }) => stats?.isDirectory() === true))
      yield { folder: join(draft, path), files: [] };
    yield { folder: draft, files: [] };
  }
  try {
    await writeTogether(contents());
    await commitResealed(folder);
    return { files, unchanged };
  } catch (error) {
    throw fileError(folder, error);
  } finally {
    for (const keys of derived.values()) for (const sealer of keys ? [keys.old, keys.next] : []) sealer.wipe();
    await eraseDraft(folder);
  }
}

function folderOf(path: string): string {
  return path.includes("/") ? posix.dirname(path) : "";
}

function kindOf(folder: string, { path, name, stats }: Found): KeyFileKind | undefined {
  const start = Buffer.alloc(tellingBytes(name, Number(stats?.size)));
  const descriptor = openSync(join(folder, path), "r");
  try {
    readSync(descriptor, start);
  } finally {
    closeSync(descriptor);
  }
  return keyFileKind(name, start);
}

function sealerOrRefusal(header: string, passphrase: string): Promise<Sealer | SwarmkeepError> {
  return openSealer(header, passphrase).catch((error: unknown) => {
    if (error instanceof SwarmkeepError && error.code === "wrong-passphrase") return error;
    throw error;
  });
}

/** Derives the old key, and a new key with the same scrypt cost. Undefined if the old passphrase does not match. */
async function keysOf(path: string, scratch: string, passphrase: string, next: string): Promise<Keys | undefined> {
  const old = await sealerOrRefusal(path, passphrase);
  if (old instanceof SwarmkeepError) return undefined;
  const cost = v.readJson(v.object(v.each(["n", "r", "p"], v.integer())), await readFile(path), v.damagedFile(path));
  return { old, next: await openSealer(scratch, next, cost), header: await taken(scratch) };
}

function sealedAgain({ old, next }: Keys, purpose: string, content: Uint8Array, name: string): Uint8Array | undefined {
  let secret: Uint8Array | undefined;
  try {
    secret = old.unseal(purpose, content, name);
    return next.seal(purpose, secret);
  } catch (error) {
    if (error instanceof SwarmkeepError && error.code === "sealed-file-damaged") return undefined;
    throw error;
  } finally {
    secret?.fill(0);
  }
}

/**
 * Re-encrypts a Web3 or EIP-2335 keystore. Throws if it cannot be opened, since the role could not start without it.
 */
async function keystoreAgain(path: string, scratch: string, old: string, next: string): Promise<Uint8Array> {
  const text = await readFile(path, "utf8");
  const number = (name: string): number => Number(new RegExp(`"${name}"\\s*:\\s*(\\d+)`).exec(text)?.[1]);
  const cost = Number.isNaN(number("n")) ? undefined : { n: number("n"), r: number("r"), p: number("p") };
  if (isBlsKeystore(text)) {
    const { readBlsKeystore, writeBlsKeystore } = await import("../../base/runtime/bls-keystore.js");
    const key = await readBlsKeystore(path, old);
    const { description } = v.readJson(v.object({ description: v.nullish(v.string(), "") }), text, v.damagedFile(path));
    await writeBlsKeystore(scratch, next, key, description, cost).finally(() => key.secretKey.fill(0));
  } else {
    const accounts = await loaded("passphrase change", () => import("../../base/runtime/account-keystore.js"));
    await accounts.writeAccountKeystore(scratch, next, await accounts.readAccountKeystore(path, old), cost);
  }
  return taken(scratch);
}

async function taken(path: string): Promise<Uint8Array> {
  const content = await readFile(path);
  await eraseFile(path);
  return content;
}

function noPassphrase(folder: string): SwarmkeepError {
  return new SwarmkeepError(`${folder} has nothing that is sealed under a passphrase`, {
    kind: "usage",
    code: "no-passphrase",
    advice: "Give --data the folder of a role with keys.",
  });
}
