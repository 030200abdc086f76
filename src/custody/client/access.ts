/** The folder of a custody client with its connections to custodians and, if it has a mesh, to the ledger. */
import { join } from "node:path";

import { currentVersion, precedesListed } from "./catching-up.js";
import { CustodianClient } from "./custodian-client.js";
import type { KeyAccess } from "./custody-keys.js";
import { DirectoryClient } from "./directory-client.js";
import { storeSuccessors } from "./following.js";
import { openKeys } from "./key-folder.js";
import { TrustBook } from "./trust-book.js";
import { DirectoryCopies } from "./directory-copies.js";

export interface OpenAccess extends KeyAccess {
  /** Ends connections at once, and resolves when everything is saved. */
  close(): Promise<void>;
}

/**
 * @param limits those of a daemon; a single command has none
 * @throws SwarmkeepError as `openKeys`
 */
export async function openAccess(
  path: string,
  passphrase: string,
  limits?: { readonly dailyFees: bigint | undefined },
): Promise<OpenAccess> {
  const folder = await openKeys(path, passphrase);
  const { identity, ledger, directories } = folder;
  const trust = new TrustBook(folder.trust, identity.pin);
  const custodians = new CustodianClient(identity, trust, undefined, folder.settings);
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

/** Returns the copies of directories at the custodians of a folder's keys. */
export function copiesAt({ folder, custodians }: Pick<KeyAccess, "folder" | "custodians">): DirectoryCopies {
  return new DirectoryCopies({
    plans: async () => (await folder.all()).flatMap(({ record }) => record?.plan ?? []),
    exchange: (target, copy) => custodians.exchangeCopy(target, copy),
  });
}

/** Has the folder compare records with the ledger, and take later ones from custodians. */
export function connected<T extends KeyAccess>(access: T): T {
  const { folder, custodians, directory } = access;
  // In the background. Fails while another process changes the folder: the next operation tries again.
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
