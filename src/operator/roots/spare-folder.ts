/**
 * The spare root key. Its folder is a founder's folder with an account of its own, and lies inside the founder's, so that
 * each backup carries it. Its passphrase is random, and exists only encrypted with age, in `passphrase.age`.
 */
import { randomBytes } from "node:crypto";
import { existsSync } from "node:fs";
import { rename, rm } from "node:fs/promises";
import { join } from "node:path";

import { type AgeKeySource, type AgeLock, ageDecrypt, ageEncrypt } from "../../base/runtime/age.js";
import { readIfPresent, syncFolder, writeAtomically } from "../../base/runtime/atomic-file.js";
import { setAside } from "../../base/runtime/data-folder.js";
import { fileError } from "../../base/runtime/errors.js";
import { AGE_PASSPHRASE_FILE } from "../../base/runtime/passphrase.js";
import { decodeText } from "../../base/statements/text.js";
import { type OperatorOptions, createOperatorFolder } from "../mesh/operator-folder.js";

export function spareFolder(founder: string): string {
  return join(founder, "spare-root");
}

/** Whether the founder has a spare key that the root has yet to name. The mesh file marks one that is named. */
export function hasUnnamedSpare(founder: string): boolean {
  const has = (name: string): boolean => existsSync(join(spareFolder(founder), name));
  return has(AGE_PASSPHRASE_FILE) && !has("mesh.json");
}

/**
 * Creates a spare key, whose folder appears only when it is complete.
 * @returns the new path of the previous spare key's folder
 * @throws SwarmkeepError as `createOperatorFolder`
 */
export async function createSpare(
  founder: string,
  lock: AgeLock,
  options: OperatorOptions,
): Promise<string | undefined> {
  const [path, passphrase] = [spareFolder(founder), randomBytes(32).toString("base64url")];
  const draft = `${path}.unfinished`;
  try {
    await rm(draft, { recursive: true, force: true });
    await (await createOperatorFolder(draft, passphrase, options)).close();
    await writeAtomically(join(draft, AGE_PASSPHRASE_FILE), await ageEncrypt(`${passphrase}\n`, lock));
    const previous = existsSync(path) ? await setAside(path) : undefined;
    await rename(draft, path);
    await syncFolder(founder);
    return previous;
  } catch (error) {
    throw fileError(path, error);
  } finally {
    await rm(draft, { recursive: true, force: true });
  }
}

/**
 * Decrypts the passphrase of a spare key's folder; undefined for a folder of an earlier version, which has the founder's.
 * @throws SwarmkeepError as `ageDecrypt`
 */
export async function sparePassphrase(path: string, key: AgeKeySource): Promise<string | undefined> {
  const file = join(path, AGE_PASSPHRASE_FILE);
  const content = await readIfPresent(file, 65_536);
  return content && decodeText(await ageDecrypt(content, key, file)).trim();
}
