/** Reads the journals and databases of a backup, whose files arrive in the order of their names. */
import { writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join, posix } from "node:path";

import { fileError } from "../../base/runtime/errors.js";
import { SEGMENT_NAME, checkSegment } from "../../base/runtime/journal.js";
import { damageOfDatabase } from "../../base/runtime/sqlite.js";
import { makeTemporaryFolder, removeTemporaryFolder } from "../../base/runtime/temporaries.js";
import { visibleText } from "../../base/statements/text.js";
import { damagedBackup } from "./check-keys.js";

interface StoreFile {
  readonly path: string;
  readonly content: Buffer;
}

export function isStoreFile(path: string): boolean {
  return SEGMENT_NAME.test(posix.basename(path)) || /\.sqlite(-wal)?$/.test(path);
}

/** The stores of one folder. Each file waits for the next, which may be its log or the following segment. */
export class StoreCheck {
  #segment: StoreFile | undefined;
  #database: { readonly file: StoreFile; log?: Buffer } | undefined;
  #count = 0;

  /** @throws SwarmkeepError `journal-damaged`, `backup-damaged`, and file errors */
  async take(file: StoreFile): Promise<void> {
    if (file.path.endsWith(".sqlite-wal")) {
      if (file.path === `${this.#database?.file.path}-wal` && this.#database) this.#database.log = file.content;
    } else if (file.path.endsWith(".sqlite")) {
      await this.#checkDatabase();
      this.#database = { file };
    } else {
      if (this.#segment !== undefined) checkSegment(this.#segment.path, this.#segment.content, file.path);
      this.#segment = file;
    }
  }

  /** Checks the last files, and returns the number of stores. @throws as `take` */
  async end(): Promise<number> {
    await this.#checkDatabase();
    if (this.#segment === undefined) return this.#count;
    checkSegment(this.#segment.path, this.#segment.content, undefined);
    return this.#count + 1;
  }

  /** SQLite reads only files, so a database is copied for the time of its check. No database has a secret. */
  async #checkDatabase(): Promise<void> {
    if (this.#database === undefined) return;
    const { file, log } = this.#database;
    // SQLite takes an empty file for a new database, and finds nothing wrong with it.
    if (file.content.length === 0) throw damagedBackup(`the database ${file.path} is empty`);
    let [folder, damage]: (string | undefined)[] = [];
    try {
      folder = await makeTemporaryFolder(join(tmpdir(), "swarmkeep-check-"));
      const copy = join(folder, "copy.sqlite");
      await writeFile(copy, file.content);
      if (log !== undefined) await writeFile(`${copy}-wal`, log);
      damage = await damageOfDatabase(copy);
    } catch (error) {
      throw fileError(tmpdir(), error);
    } finally {
      if (folder !== undefined) await removeTemporaryFolder(folder);
    }
    if (damage !== undefined) throw damagedBackup(`the database ${file.path}: ${visibleText(damage)}`);
    this.#count++;
  }
}
