/** Opens the keys in custody to which a data folder refers. The custody code is loaded only when one is needed. */
import type { Custody } from "../../committee/client/custody-link.js";
import type { CustodyKeys } from "./library.js";

export interface LinkedKeys {
  readonly custody: Custody;
  /** Closes the folders of keys that were used. */
  close(): Promise<void>;
}

export function linkedKeys(passphraseOf: (folder: string) => Promise<string>): LinkedKeys {
  const opened = new Map<string, Promise<CustodyKeys>>();
  const open = async (folder: string): Promise<CustodyKeys> => {
    const { openCustodyKeys } = await import("./library.js");
    return openCustodyKeys(folder, await passphraseOf(folder));
  };
  return {
    async custody({ folder, key }, curve) {
      const keys = opened.get(folder) ?? open(folder);
      opened.set(folder, keys);
      return (await keys).digestKey(key, curve);
    },
    async close() {
      await Promise.allSettled([...opened.values()].map(async (keys) => (await keys).close()));
    },
  };
}
