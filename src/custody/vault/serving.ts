/** Tells keys of the transit API, which programs use with a token, from keys that their user works with. */
import type { KeyFolder } from "../client/key-folder.js";
import { subkeysIn } from "../client/whole-key/names.js";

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
  return found;
}
