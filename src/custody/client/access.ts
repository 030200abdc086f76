/** The folder of a custody client with its connections to custodians and, if it has a mesh, to the ledger. */
import { join } from "node:path";

import { currentVersion, precedesListed } from "./catching-up.js";
import { CustodianClient } from "./custodian-client.js";
import type { KeyAccess } from "./custody-keys.js";
import { DirectoryClient } from "./directory-client.js";
import { storeSuccessors } from "./following.js";
import { openKeys } from "./key-folder.js";
import { ReputationStore } from "./reputation-store.js";
import { DirectoryCopies } from "./directory-copies.js";

export interface OpenAccess extends KeyAccess {
  /**
   * Closes the connections immediately, and resolves once the client's observations of the custodians' reliability are
   * saved.
   */
  close(): Promise<void>;
}

/**
 * Opens a custody client's folder, and connects it to custodians and the ledger.
 * @param limits a daemon's daily limit on transaction fees; one-off commands pass none
 * @throws SwarmkeepError from `openKeys`
 */
export async function openAccess(
  path: string,
  passphrase: string,
  limits?: { readonly dailyFees: bigint | undefined },
): Promise<OpenAccess> {
  const folder = await openKeys(path, passphrase);
  const { identity, ledger, directories } = folder;
  const trust = new ReputationStore(folder.trust, identity.pin);
  const custodians = new CustodianClient(identity, trust, undefined, folder.settings, folder.addresses);
  const close = (): Promise<void> => {
    custodians.close();
    return trust.save();
  };
  if (ledger === undefined) return { ...connected({ folder, custodians }), close };
  const directory = new DirectoryClient({
    ...ledger,
    identity,
    folder: directories,
    spending: limits && { ...limits, folder: join(folder.path, "spending") },
    copies: copiesAt({ folder, custodians }),
  });
  return {
    ...connected({ folder, custodians, directory }),
    close() {
      directory.close();
      return close();
    },
  };
}

/** Gives access to the copies of the ledger's key directory that are stored at the custodians of the folder's keys. */
export function copiesAt({ folder, custodians }: Pick<KeyAccess, "folder" | "custodians">): DirectoryCopies {
  return new DirectoryCopies({
    plans: async () => (await folder.all()).flatMap(({ record }) => record?.plan ?? []),
    exchange: (target, copy) => custodians.exchangeCopy(target, copy),
  });
}

/**
 * Installs the hooks with which the folder checks key records against the ledger and fetches newer ones from
 * custodians.
 */
export function connected<T extends KeyAccess>(access: T): T {
  const { folder, custodians, directory } = access;
  // Store the newer record in the background. If another process holds the folder's lock, the next operation retries.
  custodians.onSuccessor = (known, next) => void storeSuccessors(folder, known, next).catch(() => undefined);
  folder.successorOf = async (known) => {
    const next = await currentVersion(access, known);
    if (next !== undefined) custodians.onSuccessor?.(known, next);
    return next?.record;
  };
  folder.expectListed = directory && ((record) => directory.reader.expectListed(record));
  folder.isStillHeld = directory && ((record) => precedesListed(access, record));
  return access;
}
