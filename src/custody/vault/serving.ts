/** Distinguishes keys of the transit API, which programs use with a token, from keys that their user works with. */
import type { KeyFolder } from "../client/key-folder.js";
import { subkeysIn } from "../client/whole-key/names.js";
import { DEFAULT_SETTINGS, keysWithSettings, readSettings } from "./settings.js";

/**
 * Returns the names of the custody keys that belong to a transit key: its versions and the keys of their codes. Each key that the API has
 * created or rotated has one of these subkeys, also in the folder of an earlier release. Needs no custodian.
 */
export async function transitNames(folder: KeyFolder): Promise<ReadonlySet<string>> {
  const names = await folder.names();
  const found = new Set<string>();
  for (const name of names.filter((one) => names.some((other) => other.startsWith(`${one}@`)))) {
    // A damaged subkey still marks its key.
    const subkeys = await subkeysIn(folder, name).then(
      (all) => all.map((one) => one.name),
      () => names.filter((other) => other.startsWith(`${name}@`)),
    );
    if (subkeys.length > 0) for (const one of [name, ...subkeys]) found.add(one);
  }
  // The API writes a key's settings first, and its subkeys last: a creation can fail between them.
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
