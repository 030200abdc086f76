/** The folder of a client. Each command opens it anew, as a process does, so that nothing but its files outlasts a step. */
import { cp, rm } from "node:fs/promises";

import { STEP } from "../../../../src/custody/core/message.js";
import type { TlsIdentity } from "../../../../src/base/net/tls-identity.js";
import { openAccess } from "../../../../src/custody/client/access.js";
import type { KeyAccess } from "../../../../src/custody/client/custody-keys.js";
import { DirectoryClient } from "../../../../src/custody/client/directory-client.js";
import { KEYS_ROLE, initialiseKeys } from "../../../../src/custody/client/key-folder.js";
import { openDataFolder } from "../../../../src/base/runtime/data-folder.js";
import { LIGHT_KDF } from "../../../../src/base/runtime/sealed-file.js";
import { PASSPHRASE } from "../custodian-servers.js";
import type { Ledger } from "./ledger.js";

export class Client {
  readonly identity: TlsIdentity;
  readonly #path: string;
  readonly #ledger: Ledger;

  private constructor(path: string, identity: TlsIdentity, ledger: Ledger) {
    this.#path = path;
    this.identity = identity;
    this.#ledger = ledger;
  }

  /** As `keys init`. */
  static async create(path: string, ledger: Ledger): Promise<Client> {
    return new Client(path, await initialise(path), ledger);
  }

  /** As `keys init --mesh`. */
  async addMesh(): Promise<void> {
    const { account } = await initialise(this.#path, this.#ledger);
    await this.#ledger.fund(account as string);
  }

  /** Replaces the folder at `path` by a copy of this one. */
  async copyTo(path: string): Promise<Client> {
    await rm(path, { recursive: true, force: true });
    await cp(this.#path, path, { recursive: true });
    return new Client(path, this.identity, this.#ledger);
  }

  async restoreFrom(backup: Client): Promise<void> {
    await backup.copyTo(this.#path);
  }

  /** @param killed number of lasting effects after which the command has none */
  async command<T>(work: (access: KeyAccess) => Promise<T>, killed: number | "never" = "never"): Promise<T> {
    const opened = await openAccess(this.#path, PASSPHRASE);
    const { folder, custodians } = opened;
    const { identity, ledger, directories } = folder;
    const { signBySwarm } = this.#ledger;
    const directory =
      ledger && new DirectoryClient({ ...ledger, identity, folder: directories, patience: 0, signBySwarm });
    const access: KeyAccess = { folder, custodians, ...(directory && { directory }) };
    if (killed !== "never") killAfter(access, killed);
    try {
      return await work(access);
    } finally {
      // Waits for successors that are stored in the background.
      await folder.alone(async () => undefined);
      directory?.close();
      await opened.close();
    }
  }
}

async function initialise(path: string, ledger?: Ledger): ReturnType<typeof initialiseKeys> {
  const folder = await openDataFolder(path, KEYS_ROLE);
  return initialiseKeys(folder, PASSPHRASE, LIGHT_KDF, ledger?.mesh).finally(() => folder.close());
}

export class Killed extends Error {}

/** Lasting effects are writes to the folder and the ledger, and requests to store or erase shares. */
function killAfter({ folder, custodians, directory }: KeyAccess, effects: number): void {
  let left = effects;
  const counted =
    <Values extends unknown[], T>(effect: (...values: Values) => Promise<T>) =>
    (...values: Values): Promise<T> =>
      left-- > 0 ? effect(...values) : Promise.reject(new Killed("the command is killed"));
  folder.write = counted(folder.write.bind(folder));
  custodians.finish = counted(custodians.finish.bind(custodians));
  if (directory !== undefined) directory.list = counted(directory.list.bind(directory));
  const coordinationOf = custodians.coordination.bind(custodians);
  custodians.coordination = (...plans) => {
    const { ask, ...rest } = coordinationOf(...plans);
    return { ...rest, ask: (at, step, ...more) => (step === STEP.store ? counted(ask) : ask)(at, step, ...more) };
  };
}
