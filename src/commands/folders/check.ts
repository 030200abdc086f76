/** Checks a backup and its passphrase without restoring it. Secrets stay in memory, and no data folder is opened. */
import { posix } from "node:path";

import * as v from "../../base/encoding/schema.js";
import { type AgeKeySource, ageDecrypt } from "../../base/runtime/age.js";
import { roleIn } from "../../base/runtime/data-folder.js";
import { SwarmkeepError, hasCode } from "../../base/runtime/errors.js";
import { AGE_PASSPHRASE_FILE, PASSPHRASE_VARIABLE, SEALS, readPassphrase } from "../../base/runtime/passphrase.js";
import { parseJsonObject } from "../../base/statements/json.js";
import { decodeText } from "../../base/statements/text.js";
import { type ArchiveEntry, type ArchiveSource, type Manifest, badBackup, readArchive } from "./archive.js";
import { KeyCheck, type KeyFile, OWN_KEYSTORES, damagedBackup, tooLarge } from "./check-keys.js";
import { StoreCheck, isStoreFile } from "./check-stores.js";
import { HEADER, SUFFIX, openSecret } from "./earlier-secrets.js";
import { keyFileKind, tellingBytes } from "./key-files.js";
import { isWholeMesh, missingFiles } from "./roles.js";

const MEGABYTE = 1 << 20;
/** A larger file is only passed through the archive's checksum. */
const MAXIMUM_FILE_BYTES = 257 * MEGABYTE;
/** Limit for the keys that wait for their salt. */
const MAXIMUM_WAITING_BYTES = 512 * MEGABYTE;
const REMEMBERED_MESH = "remembered-mesh.bin";
/** The files that name a folder's mesh. The mesh of `up` has it in its founder's folder. */
const MESH_FILES: readonly string[] = ["mesh.json", "provisioning.json", "operator/mesh.json"];
const MESH_ID = /^(?:0x)?([0-9a-f]{64})$/;
/** Errors of a file in the archive, whose own advice is to restore it from a backup. */
const DAMAGE = /^((sealed-file|keystore|journal|folder)-damaged|age-file)$/;

export type CheckedBackup = Manifest & {
  readonly sha256: string;
  /** Undefined if the folder has not joined a mesh, or keeps its mesh file elsewhere. */
  readonly meshId: string | undefined;
  /** Number of secrets that were decrypted. */
  readonly keys: number;
  /** Whether the backup contains its own passphrase, which only those of earlier versions lack. */
  readonly hasPassphrase: boolean;
  /** Number of journals and databases that were read. */
  readonly stores: number;
  /** Folders and keystores with another passphrase, such as deliveries for devices. */
  readonly unopened: readonly string[];
  /** Keys and stores that are too large to read. */
  readonly unread: readonly string[];
};

/**
 * @param passphrase called only if the backup needs one, and does not contain it
 * @throws SwarmkeepError `bad-backup`, `backup-newer`, `backup-damaged`, `backup-too-large`, `wrong-passphrase`
 */
export async function checkBackup(
  archive: AsyncIterable<Uint8Array>,
  source: ArchiveSource,
  passphrase: () => Promise<string>,
): Promise<CheckedBackup> {
  const content = new ContentCheck(source, passphrase);
  // A changed byte shows first in some file, but the archive's checksum at the end names the real cause.
  let failure: SwarmkeepError | undefined;
  try {
    const { manifest, sha256 } = await readArchive(archive, source, {
      begin: ({ role }) => void (content.role = role),
      takePassphrase: (own) => void (content.ownPassphrase = own),
      async take(entry) {
        const bytes = await contentOf(entry);
        if (failure !== undefined) return;
        await content.take(entry, bytes).catch((error: unknown) => {
          if (!(error instanceof SwarmkeepError)) throw error;
          failure = error;
        });
      },
    });
    if (failure !== undefined) throw failure;
    return { ...manifest, sha256, ...(await content.end()) };
  } catch (error) {
    throw error instanceof SwarmkeepError && DAMAGE.test(error.code) ? damagedBackup(error.message, error) : error;
  } finally {
    content.keys.wipe();
  }
}

/** Reads an entry to its end. Returns undefined for a folder, and for a file above the limit. */
async function contentOf({ body, size }: ArchiveEntry): Promise<Buffer | undefined> {
  const content = body && size <= MAXIMUM_FILE_BYTES ? Buffer.alloc(size) : undefined;
  let offset = 0;
  for await (const piece of body ?? []) {
    content?.set(piece, offset);
    offset += piece.length;
  }
  return content;
}

/** A folder whose entries are being read. An archive has each folder's content in one run. */
interface OpenFolder {
  readonly path: string;
  /** Whether each entry is a file, by its name. */
  readonly names: Map<string, boolean>;
  readonly stores: StoreCheck;
  /** Its keys, and those from below that have not met their salt. */
  readonly keys: KeyFile[];
  role?: string;
  /** The encrypted passphrase of a spare root key's folder. */
  agePassphrase?: Buffer;
}

const folderAt = (path: string): OpenFolder => ({ path, names: new Map(), stores: new StoreCheck(), keys: [] });

class ContentCheck {
  /** The role that the manifest states. */
  role = "";
  /** The passphrase in the archive. */
  ownPassphrase: string | undefined;
  readonly keys: KeyCheck;
  readonly #name: string;
  readonly #key: AgeKeySource;
  readonly #top = folderAt("");
  /** The open folders below the top one, outermost first. */
  readonly #inner: OpenFolder[] = [];
  /** Folders of a whole mesh, which wait for the passphrase in the archive. */
  readonly #deferred: OpenFolder[] = [];
  /** The secrets that a backup of format 2 has encrypted, and their salt. */
  readonly #encrypted = new Map<string, Buffer>();
  readonly #unread: string[] = [];
  #meshId: string | undefined;
  #stores = 0;
  #waitingBytes = 0;

  constructor({ name, key }: ArchiveSource, passphrase: () => Promise<string>) {
    this.#name = name;
    this.#key = key;
    let given: Promise<string> | undefined;
    this.keys = new KeyCheck(async () => this.ownPassphrase ?? (given ??= passphrase()));
  }

  async take({ path, body }: ArchiveEntry, content: Buffer | undefined): Promise<void> {
    const [parent, name] = [path.slice(0, Math.max(0, path.lastIndexOf("/"))), posix.basename(path)];
    while (this.#inner.length > 0 && this.#inner.at(-1)?.path !== parent) await this.#leave();
    const folder = this.#inner.at(-1) ?? this.#top;
    if (folder.path !== parent) throw badBackup(this.#name, `${JSON.stringify(path)} is apart from its folder`);
    if (folder.names.has(name)) throw badBackup(this.#name, "it has a path twice");
    folder.names.set(name, body !== undefined);
    if (body === undefined) this.#inner.push(folderAt(path));
    else if (content === undefined) {
      if (isStoreFile(path) || name.endsWith(".sealed") || name.endsWith(SUFFIX)) this.#unread.push(path);
    } else if (path === HEADER || name.endsWith(SUFFIX)) this.#encrypted.set(path, this.#waiting(content));
    else if (isStoreFile(path)) await folder.stores.take({ path, content });
    else await this.#inspect(folder, path, content);
  }

  async end(): Promise<Omit<CheckedBackup, keyof Manifest | "sha256">> {
    while (this.#inner.length > 0) await this.#leave();
    if (this.#top.role !== this.role) throw badBackup(this.#name, `it has no data folder of the role ${this.role}`);
    await this.#close(this.#top);
    await this.#openEncrypted();
    for (const { path, keys } of this.#deferred) await this.keys.open(path, keys);
    await this.keys.open("", this.#top.keys);
    this.keys.expectSome();
    return {
      meshId: this.#meshId,
      keys: this.keys.opened,
      hasPassphrase: this.ownPassphrase !== undefined,
      stores: this.#stores,
      unopened: this.keys.unopened,
      unread: this.#unread,
    };
  }

  async #inspect(folder: OpenFolder, path: string, content: Buffer): Promise<void> {
    const name = posix.basename(path);
    // A name counts too, since damage may have made the content unrecognisable. A device's retained keys have another format.
    const isSealed = name.endsWith(".sealed") && name !== "retained-keys.sealed";
    const isKeystore = OWN_KEYSTORES.includes(isWholeMesh(this.role) ? name : path);
    const byName = SEALS.includes(name) ? "header" : isSealed ? "sealed" : isKeystore ? "keystore" : undefined;
    const kind = byName ?? keyFileKind(name, content.subarray(0, tellingBytes(name, content.length)));
    if (kind !== undefined) return void folder.keys.push({ path, kind, content: this.#waiting(content) });
    if (name === "folder.json") folder.role = roleIn(folder.path, content);
    else if (name === AGE_PASSPHRASE_FILE) folder.agePassphrase = this.#waiting(content);
    else if (path === "passphrase" && isWholeMesh(this.role))
      this.ownPassphrase = await readPassphrase({ environment: { [PASSPHRASE_VARIABLE]: decodeText(content) } });
    else if (path === REMEMBERED_MESH) {
      const remembered = await import("../../committee/node/chain/remembered-mesh.js");
      this.#noteMesh(remembered.rememberedMeshId(content));
    } else this.#readSettings(path, content);
  }

  /** Checks the syntax of the top folder's JSON files, as `doctor` does. That of `up` may have a note as chain.json. */
  #readSettings(path: string, content: Uint8Array): void {
    const namesMesh = MESH_FILES.includes(path);
    const isSettings = /^[^/]+\.json$/.test(path) && path !== "chain.json" && content.length <= MEGABYTE;
    if (!namesMesh && (!isSettings || v.tryJson(v.unknown(), content) !== undefined)) return;
    const { fields } = parseJsonObject(decodeText(content), (what) => damagedBackup(`${path} cannot be read: ${what}`));
    if (namesMesh) this.#noteMesh(fields["meshId"]);
  }

  #noteMesh(id: unknown): void {
    const digits = MESH_ID.exec(String(id))?.[1];
    this.#meshId ??= digits && `0x${digits}`;
  }

  async #leave(): Promise<void> {
    const folder = this.#inner.pop() as OpenFolder;
    await this.#close(folder);
    if (folder.agePassphrase !== undefined) return this.#openSpare(folder, folder.agePassphrase);
    if (isWholeMesh(this.role) && SEALS.some((name) => folder.names.has(name))) return void this.#deferred.push(folder);
    const others = await this.keys.open(folder.path, folder.keys);
    for (const file of others) (this.#inner.at(-1) ?? this.#top).keys.push(file);
    if (others.length === 0) for (const { content } of folder.keys) this.#waitingBytes -= content.length;
  }

  /** Opens a spare root key with the key of the backup. One that was encrypted to another key counts as not opened. */
  async #openSpare({ path, keys }: OpenFolder, encrypted: Buffer): Promise<void> {
    const name = posix.join(path, AGE_PASSPHRASE_FILE);
    const passphrase = await ageDecrypt(encrypted, this.#key, name).catch((error: unknown) => {
      if (hasCode(error, "wrong-age-key") || hasCode(error, "identity-missing")) return undefined;
      throw error;
    });
    if (passphrase === undefined) return void this.keys.unopened.push(path);
    const spare = new KeyCheck(async () => decodeText(passphrase).trim());
    const unsalted = await spare.open(path, keys).finally(() => spare.wipe());
    if (unsalted.length + spare.unopened.length > 0)
      throw damagedBackup(`${name} does not open the spare key beside it`);
    this.keys.opened += spare.opened;
  }

  async #close({ path, role = "", names, stores }: OpenFolder): Promise<void> {
    // The demonstration gives some of its roles their settings itself.
    const runsAlone = path === "" || this.role !== "local-mesh";
    const hasFile = (name: string): boolean => names.get(name) === true || names.get(name + SUFFIX) === true;
    const [missing] = runsAlone ? missingFiles(role, hasFile) : [];
    if (missing !== undefined) throw damagedBackup(`${path === "" ? "it" : path} lacks ${missing}`);
    this.#stores += await stores.end();
  }

  async #openEncrypted(): Promise<void> {
    const salt = this.#encrypted.get(HEADER);
    this.#encrypted.delete(HEADER);
    for (const [path, content] of this.#encrypted) {
      if (salt === undefined) throw damagedBackup(`it lacks ${HEADER}, without which nothing opens ${path}`);
      const { recipient } = await this.keys.needed({ path: HEADER, content: salt });
      const secret = await openSecret(recipient, path, content, this.#name);
      try {
        this.#readSettings(path.slice(0, -SUFFIX.length), secret);
      } finally {
        secret.fill(0);
      }
      this.keys.opened++;
    }
  }

  #waiting(content: Buffer): Buffer {
    this.#waitingBytes += content.length;
    if (this.#waitingBytes > MAXIMUM_WAITING_BYTES) throw tooLarge("512 MiB of keys under one salt");
    return content;
  }
}
