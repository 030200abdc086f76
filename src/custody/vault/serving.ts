/**
 * Distinguishes the keys that belong to the transit API, which applications use with a token, from the other custody
 * keys in the client's folder.
 */
import type { KeyFolder } from "../client/key-folder.js";
import { subkeysIn } from "../client/whole-key/names.js";
import { DEFAULT_SETTINGS, keysWithSettings, readSettings } from "./settings.js";

/**
 * Returns the names of all custody keys that make up transit keys, including versions and MAC keys. Every key that the
 * API created or rotated has such a subkey, even with older software. Contacts no custodian.
 */
export async function transitNames(folder: KeyFolder): Promise<ReadonlySet<string>> {
  const names = await folder.names();
  const found = new Set<string>();
  for (const name of names.filter((one) => names.some((other) => other.startsWith(`${one}@`)))) {
    // If a subkey's file is damaged, fall back to matching by name.
    const subkeys = await subkeysIn(folder, name).then(
      (all) => all.map((one) => one.name),
      () => names.filter((other) => other.startsWith(`${name}@`)),
    );
    if (subkeys.length > 0) for (const one of [name, ...subkeys]) found.add(one);
  }
  // Also include keys that have only settings: the API writes those first, and a creation may have failed before the
  // subkeys.
  for (const name of await keysWithSettings(folder)) {
    if (found.has(name) || !names.includes(name)) continue;
    const isOfApi = async (): Promise<boolean> => {
      const main = (await folder.find(name))?.record;
      return main !== undefined && (await readSettings(folder, name, main)) !== DEFAULT_SETTINGS;
    };
    if (await isOfApi().catch(() => true)) found.add(name);
  }
  return found;
}
