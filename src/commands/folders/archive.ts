/**
 * The file of a backup: a tar archive, compressed with gzip and encrypted with age. Its first entry is
 * `swarmkeep-backup.json`, then comes `passphrase` if the folder needs one, and the data folder follows as `data/`. Only
 * files and folders occur. An archive that is not encrypted is read too: one of an earlier version, or the output of
 * `age --decrypt`.
 */
import { createHash } from "node:crypto";
import { mkdirSync } from "node:fs";
import { chmod, open, statfs } from "node:fs/promises";
import { join } from "node:path";
import { Readable, pipeline } from "node:stream";
import { createGunzip, createGzip } from "node:zlib";

import { bytesToHex } from "@noble/hashes/utils.js";
import { type ParsedTarEntry, createTarDecoder, createTarPacker } from "modern-tar";

import * as v from "../../base/encoding/schema.js";
import { ageFormOf } from "../../base/runtime/age-form.js";
import { type AgeKeySource, ageDecrypted } from "../../base/runtime/age.js";
import { PRIVATE_FILE, PRIVATE_FOLDER, PUBLIC_FILE, PUBLIC_FOLDER } from "../../base/runtime/atomic-file.js";
import { SwarmkeepError, hasCode, systemCode } from "../../base/runtime/errors.js";
import { isTransient } from "./roles.js";
import { MAXIMUM_DEPTH, walk } from "./walk.js";

const MANIFEST = "swarmkeep-backup.json";
const TOP = "data";
const PASSPHRASE = "passphrase";
/** Format 2 has single encrypted secrets (earlier-secrets.ts), and format 3 the passphrase. */
const FORMAT = 3;
/** Enough to tell the kind of an encrypted file. */
const START_BYTES = 64;
const MAXIMUM_MANIFEST_BYTES = 1 << 20;
const MAXIMUM_ENTRIES = 20_000_000;
/** Bytes of an entry's headers and padding, with a long name; and of the archive's start and end. */
const ENTRY_OVERHEAD = 8_192;
const BLOCK_BYTES = 4_096;

export type LeftOut = { readonly path: string; readonly reason: string };

export type Manifest = {
  readonly role: string;
  /** Seconds since 1970. */
  readonly createdAt: number;
  /** Files and folders, and the sum of the files' sizes. */
  readonly entries: number;
  readonly bytes: number;
  readonly leftOut: readonly LeftOut[];
};

/** Packs a folder that does not change. */
export function packed(
  folder: string,
  facts: Omit<Manifest, "entries" | "bytes">,
  { read, passphrase }: { read(path: string): AsyncIterable<Uint8Array>; readonly passphrase: string | undefined },
): { manifest: Manifest; content: AsyncIterable<Uint8Array> } {
  const entries = [...walk(folder, () => true)].map(({ path, stats }) => {
    const isFile = stats?.isFile() === true;
    return { path, isFile, size: isFile ? Number(stats.size) : 0, mode: Number(stats?.mode) & 0o777 };
  });
  const manifest = { ...facts, entries: entries.length, bytes: entries.reduce((sum, { size }) => sum + size, 0) };
  const { readable, controller } = createTarPacker();
  const mtime = new Date(facts.createdAt * 1_000);
  async function add(name: string, mode: number, size: number, body?: AsyncIterable<Uint8Array> | Uint8Array[]) {
    const writer = controller.add({ name, mode, size, mtime, type: body ? "file" : "directory" }).getWriter();
    for await (const piece of body ?? []) await writer.write(piece);
    await writer.close();
  }
  async function addAll(): Promise<void> {
    const text = Buffer.from(`${JSON.stringify({ format: FORMAT, ...manifest })}\n`);
    await add(MANIFEST, PRIVATE_FILE, text.length, [text]);
    const secret = passphrase === undefined ? undefined : Buffer.from(`${passphrase}\n`);
    if (secret !== undefined) await add(PASSPHRASE, PRIVATE_FILE, secret.length, [secret]);
    await add(`${TOP}/`, PRIVATE_FOLDER, 0);
    for (const { path, isFile, size, mode } of entries) {
      if (isFile) await add(`${TOP}/${path}`, mode, size, read(join(folder, path)));
      else await add(`${TOP}/${path}/`, mode, 0);
    }
    controller.finalize();
  }
  async function* content(): AsyncGenerator<Uint8Array> {
    addAll().catch((error: unknown) => controller.error(error));
    // An error of either stream ends the iteration of the last one.
    yield* pipeline(Readable.from(readable), createGzip(), () => undefined);
  }
  return { manifest, content: content() };
}

/**
 * Unpacks an archive into an empty folder. Modes are set here: an archive only chooses between private and public.
 * @throws SwarmkeepError `bad-backup`, `backup-newer`, `disk-full`; system errors
 */
export function unpack(archive: AsyncIterable<Uint8Array>, folder: string, source: ArchiveSource): Promise<Digested> {
  return readArchive(archive, source, {
    begin: (manifest) => expectRoom(folder, manifest),
    async take({ path, isPublic, body }) {
      const target = join(folder, path);
      if (body !== undefined) return writeNew(target, body, isPublic ? PUBLIC_FILE : PRIVATE_FILE);
      mkdirSync(target, PRIVATE_FOLDER);
      await chmod(target, isPublic ? PUBLIC_FOLDER : PRIVATE_FOLDER);
    },
  });
}

export interface ArchiveSource {
  /** The archive's name, for error messages. */
  readonly name: string;
  /** The digest that the backup printed. */
  readonly sha256?: Uint8Array | undefined;
  /** Called only for an encrypted archive. */
  readonly key: AgeKeySource;
}

export interface ArchiveEntry {
  /** Path in the data folder. Its parent has come before it. */
  readonly path: string;
  readonly size: number;
  readonly isPublic: boolean;
  /** Undefined for a folder. It has to be read to its end. */
  readonly body: ReadableStream<Uint8Array> | undefined;
}

/** A manifest, the digest of its archive in hexadecimal, and the passphrase in it. */
type Digested = { readonly manifest: Manifest; readonly sha256: string; readonly passphrase: string | undefined };

/**
 * Passes the entries of an archive on. They are known to be intact only when this resolves.
 * @throws SwarmkeepError `bad-backup`, `backup-newer`, `wrong-age-key`; the SwarmkeepErrors and system errors of `reader`
 */
export async function readArchive(
  archive: AsyncIterable<Uint8Array>,
  { name, sha256: wanted, key }: ArchiveSource,
  reader: {
    begin(manifest: Manifest): Promise<void> | void;
    takePassphrase?(passphrase: string): void;
    take(entry: ArchiveEntry): Promise<void>;
  },
): Promise<Digested> {
  let manifest: Manifest | undefined;
  let passphrase: string | undefined;
  const taken = { entries: 0, bytes: 0 };
  const folders = new Set([""]);
  const hash = createHash("sha256");
  /** Guards against decompression bombs by limiting all inflated bytes, including headers and trailing data. */
  async function* inflated(): AsyncGenerator<Uint8Array> {
    let length = 0;
    const compressed = decrypted(hashed(archive, hash), key, name);
    for await (const piece of pipeline(Readable.from(compressed), createGunzip(), () => undefined)) {
      length += (piece as Buffer).length;
      const declared = manifest === undefined ? 0 : manifest.bytes + ENTRY_OVERHEAD * manifest.entries;
      // The decoder reads some megabytes ahead.
      if (length > declared + 16 * MAXIMUM_MANIFEST_BYTES) throw badBackup(name, "it is longer than it declares");
      yield piece as Buffer;
    }
  }
  try {
    const tar = Readable.toWeb(Readable.from(inflated(), { objectMode: false }), { strategy: { highWaterMark: 1 } });
    for await (const entry of (tar as ReadableStream<Uint8Array>).pipeThrough(createTarDecoder({ strict: true }))) {
      const { header, body } = entry;
      if (manifest === undefined) {
        manifest = await manifestOf(entry, name);
        await reader.begin(manifest);
        continue;
      }
      const isFirst = taken.entries === 0 && passphrase === undefined;
      if (isFirst && header.name === PASSPHRASE && header.type === "file" && header.size <= MAXIMUM_MANIFEST_BYTES) {
        passphrase = Buffer.from(await new Response(body).arrayBuffer())
          .toString()
          .replace(/\n$/, "");
        reader.takePassphrase?.(passphrase);
        continue;
      }
      const path = pathOf(header, folders, name);
      if (path !== "") taken.entries++;
      taken.bytes += header.size;
      if (taken.entries > manifest.entries || taken.bytes > manifest.bytes)
        throw badBackup(name, "it has more than it declares");
      const isPublic = ((header.mode ?? 0) & 0o004) !== 0 && !/(\.sealed|^passphrase)$/.test(path);
      const isFile = header.type === "file";
      if (!isFile) await body.cancel();
      if (path === "") continue;
      await reader.take({ path, size: header.size, isPublic, body: isFile ? body : undefined });
      if (!isFile) folders.add(path);
    }
  } catch (error) {
    if (hasCode(error, "age-file")) throw badBackup(name, "it is damaged or incomplete", error);
    if (error instanceof SwarmkeepError) throw error;
    if (systemCode(error) === "EEXIST") throw badBackup(name, "it has a path twice", error);
    if (/^E[A-Z]+$/.test(systemCode(error) ?? "")) throw error;
    throw badBackup(name, `it is damaged or incomplete (${error instanceof Error ? error.message : ""})`, error);
  }
  if (manifest?.entries !== taken.entries || manifest.bytes !== taken.bytes) throw badBackup(name, "files are missing");
  const sha256 = hash.digest("hex");
  if (wanted !== undefined && sha256 !== bytesToHex(wanted)) throw badBackup(name, `its SHA-256 is ${sha256}`);
  return { manifest, sha256, passphrase };
}

/** Decrypts an archive, unless its start shows that it is not encrypted. */
async function* decrypted(
  archive: AsyncGenerator<Uint8Array>,
  key: AgeKeySource,
  name: string,
): AsyncGenerator<Uint8Array> {
  let start = Buffer.alloc(0);
  while (start.length < START_BYTES) {
    const { done, value } = await archive.next();
    if (done === true) break;
    start = Buffer.concat([start, value]);
  }
  async function* whole(): AsyncGenerator<Uint8Array> {
    yield start;
    yield* archive;
  }
  try {
    yield* ageFormOf(start) === "binary" ? ageDecrypted({ start, pieces: whole() }, key, name) : whole();
  } finally {
    // Closes the file. A read of a pipe may be pending, so this does not wait.
    archive.return(undefined).catch(() => undefined);
  }
}

export async function* hashed(
  pieces: AsyncIterable<Uint8Array>,
  hash: { update(piece: Uint8Array): unknown },
): AsyncGenerator<Uint8Array> {
  for await (const piece of pieces) {
    hash.update(piece);
    yield piece;
  }
}

/** These texts are printed, so they must not control a terminal. */
const LINE = v.text("a line of text", /^\P{Cc}{1,4096}$/u);
const MANIFEST_FIELDS = v.object({
  role: v.text("the name of a role", /^[a-z][a-z0-9-]{0,31}$/),
  createdAt: v.integer(2 ** 40),
  entries: v.integer(MAXIMUM_ENTRIES),
  bytes: v.integer(),
  leftOut: v.list(v.object({ path: LINE, reason: LINE }), 10_000),
});

async function manifestOf({ header, body }: ParsedTarEntry, name: string): Promise<Manifest> {
  if (header.name !== MANIFEST || header.type !== "file" || header.size > MAXIMUM_MANIFEST_BYTES) {
    throw badBackup(name, `it does not begin with ${MANIFEST}`);
  }
  const refuse: v.Refuse = (_, wrong) =>
    badBackup(
      name,
      wrong ? `${wrong.name} in ${MANIFEST} must be ${wrong.wanted}` : `${MANIFEST} is not a JSON object`,
    );
  const { format, ...fields } = v.readEdited(
    v.looseObject({ format: v.integer() }),
    await new Response(body).text(),
    refuse,
  );
  if (format > FORMAT) {
    throw new SwarmkeepError(`the backup ${name} has format ${format} but this program reads formats up to ${FORMAT}`, {
      kind: "environment",
      code: "backup-newer",
      advice: "Restore it with the version of the program that wrote it.",
    });
  }
  return v.read(MANIFEST_FIELDS, fields, refuse);
}

async function expectRoom(folder: string, { bytes, entries }: Manifest): Promise<void> {
  const { bavail, bsize } = await statfs(folder);
  const needed = bytes + entries * BLOCK_BYTES;
  if (needed <= bavail * bsize) return;
  throw new SwarmkeepError(`the backup needs ${needed} bytes, but the disk has ${bavail * bsize} free`, {
    kind: "environment",
    code: "disk-full",
    advice: "Free some space, or restore to another disk.",
  });
}

/** Returns the path of an entry in the data folder. Its parent is a folder that came before it. */
function pathOf(header: ParsedTarEntry["header"], folders: ReadonlySet<string>, name: string): string {
  const shown = JSON.stringify(header.name.slice(0, 200));
  if (header.type !== "file" && header.type !== "directory")
    throw badBackup(name, `${shown} is neither a file nor a folder`);
  const [top, ...names] = (header.type === "file" ? header.name : header.name.replace(/\/$/, "")).split("/");
  const isPlain = (one: string): boolean => !/^\.{0,2}$|[\\\p{Cc}]/u.test(one) && !isTransient(one);
  const isInside = top === TOP && names.length <= MAXIMUM_DEPTH && folders.has(names.slice(0, -1).join("/"));
  if (!isInside || !names.every(isPlain) || (names.length === 0 && header.type === "file")) {
    throw badBackup(name, `${shown} is not a path in a data folder`);
  }
  return names.join("/");
}

async function writeNew(path: string, body: ReadableStream<Uint8Array>, mode: number): Promise<void> {
  const handle = await open(path, "wx", PRIVATE_FILE);
  try {
    for await (const piece of body) await handle.writeFile(piece);
    await handle.chmod(mode);
  } finally {
    await handle.close();
  }
}

export function badBackup(name: string, problem: string, cause?: unknown): SwarmkeepError {
  return new SwarmkeepError(`${name} is not a valid backup: ${problem}`, {
    kind: "refused",
    code: "bad-backup",
    advice: "Use an unmodified file written by `swarmkeep backup`. Nothing was restored.",
    cause,
  });
}
