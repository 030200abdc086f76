/** Opens the keys of a backup in memory, folder by folder, since a salt may follow the files that it belongs to. */
import { posix } from "node:path";

import { SwarmkeepError } from "../../base/runtime/errors.js";
import { SEALS } from "../../base/runtime/passphrase.js";
import { openSalt, purposeOf } from "../../base/runtime/sealed-file.js";
import { loaded } from "../../terminal/command.js";
import { type KeyFileKind, isBlsKeystore } from "./key-files.js";

/** Each salt and each keystore costs a key derivation of about half a second. */
const MAXIMUM_DERIVATIONS = 10_000;
/** The keystores that a role opens with its own passphrase. */
export const OWN_KEYSTORES: readonly string[] = ["account.json", "identity.json"];

export interface KeyFile {
  readonly path: string;
  readonly kind: KeyFileKind;
  readonly content: Buffer;
}

type Opened = Awaited<ReturnType<typeof openSalt>>;

export class KeyCheck {
  /** Number of keys that the passphrase has opened. */
  opened = 0;
  /** Folders and keystores with another passphrase, such as deliveries for devices. */
  readonly unopened: string[] = [];
  readonly #passphrase: () => Promise<string>;
  /** By the content of the header, of which every delivery in a batch has a copy. Undefined if the passphrase is wrong. */
  readonly #salts = new Map<string, Opened | undefined>();
  #derivations = 0;

  constructor(passphrase: () => Promise<string>) {
    this.#passphrase = passphrase;
  }

  /** Returns the keys of a salt that has to open. @throws SwarmkeepError `wrong-passphrase`, `sealed-file-damaged` */
  async needed(header: Pick<KeyFile, "path" | "content">): Promise<Opened> {
    return (await this.#salt(header)) ?? Promise.reject(wrongPassphrase());
  }

  /**
   * Opens the files in and below a folder, if that has a salt or is the top one ("").
   * @returns the files that belong to a folder above
   * @throws SwarmkeepError `wrong-passphrase`, `sealed-file-damaged`, `keystore-damaged`, `backup-too-large`
   */
  async open(folder: string, files: readonly KeyFile[]): Promise<readonly KeyFile[]> {
    const header = files.find(({ path }) => SEALS.some((name) => path === posix.join(folder, name)));
    if (header === undefined && folder !== "") return files;
    const salt = header && (await (folder === "" ? this.needed(header) : this.#salt(header)));
    if (header !== undefined && salt === undefined) this.unopened.push(folder);
    else for (const file of files) await this.#openFile(file, folder, salt);
    return [];
  }

  /** @throws SwarmkeepError `wrong-passphrase` if there are keys, and none has opened */
  expectSome(): void {
    if (this.opened === 0 && this.unopened.length > 0) throw wrongPassphrase();
  }

  wipe(): void {
    for (const salt of this.#salts.values()) salt?.sealer.wipe();
  }

  async #openFile({ path, kind, content }: KeyFile, folder: string, salt: Opened | undefined): Promise<void> {
    if (kind === "header") return;
    if (kind === "sealed") {
      if (salt === undefined) throw damagedBackup(`${path} has no salt, without which nothing opens it`);
      salt.sealer.unseal(purposeOf(path, content), content, path).fill(0);
    } else if (!(await this.#opensKeystore(path, content))) {
      const isOwn = salt !== undefined && OWN_KEYSTORES.some((name) => path === posix.join(folder, name));
      if (isOwn) throw damagedBackup(`${path} was modified, or has another passphrase than its folder`);
      return void this.unopened.push(path);
    }
    this.opened++;
  }

  async #opensKeystore(path: string, content: Buffer): Promise<boolean> {
    return (
      (await this.#derive(async (passphrase) => {
        if (isBlsKeystore(content.toString())) {
          const { openBlsKeystore } = await import("../../base/runtime/bls-keystore.js");
          return (await openBlsKeystore(path, content, passphrase)).secretKey.fill(0);
        }
        const accounts = await loaded("restore --check", () => import("../../base/runtime/account-keystore.js"));
        return accounts.openAccountKeystore(path, content, passphrase);
      })) !== undefined
    );
  }

  async #salt({ path, content }: Pick<KeyFile, "path" | "content">): Promise<Opened | undefined> {
    const text = content.toString();
    if (!this.#salts.has(text))
      this.#salts.set(text, await this.#derive((passphrase) => openSalt(path, content, passphrase)));
    return this.#salts.get(text);
  }

  /** Returns undefined if the passphrase is wrong. */
  async #derive<T>(open: (passphrase: string) => Promise<T>): Promise<T | undefined> {
    if (++this.#derivations > MAXIMUM_DERIVATIONS) throw tooLarge(`${MAXIMUM_DERIVATIONS} salts and keystores`);
    return open(await this.#passphrase()).catch((error: unknown) => {
      if (error instanceof SwarmkeepError && error.code === "wrong-passphrase") return undefined;
      throw error;
    });
  }
}

function wrongPassphrase(): SwarmkeepError {
  return new SwarmkeepError("the passphrase does not open the keys of this backup", {
    kind: "environment",
    code: "wrong-passphrase",
    advice: "Give the passphrase that its role had when the backup was made. If that is lost, make a new backup now.",
  });
}

export function damagedBackup(problem: string, cause?: unknown): SwarmkeepError {
  return new SwarmkeepError(`the archive is whole, but its content is damaged: ${problem}`, {
    kind: "refused",
    code: "backup-damaged",
    advice:
      "Check the role's own folder with `swarmkeep doctor`, and make a new backup. Keep the earlier ones until then.",
    cause,
  });
}

export function tooLarge(limit: string): SwarmkeepError {
  return new SwarmkeepError(`the backup has more than ${limit}, which is too much to check in memory`, {
    kind: "environment",
    code: "backup-too-large",
    advice: "Restore it into a new folder, check that with `swarmkeep doctor`, and erase it. Start no daemon there.",
  });
}
