/**
 * Writes to paths that users name, such as the value of `--out`. A file is replaced atomically unless it has key material, a
 * link is followed, a device or pipe is written to, and `-` is the standard output.
 */
import { createHash } from "node:crypto";
import { type Stats, createReadStream, fstatSync, statSync } from "node:fs";
import { open, readlink, realpath, stat } from "node:fs/promises";
import { basename, dirname, isAbsolute, join, resolve as absolute } from "node:path";

import { type FileContent, PRIVATE_FILE, readIfPresent, writeOutside } from "./atomic-file.js";
import { fileError, systemCode } from "./errors.js";
import { keyFileExists, keyMaterialIn } from "./key-material.js";

/** Folders whose entries stand for open descriptors: replacing the file behind one would detach it from its reader. */
const DESCRIPTORS = /^\/(proc\/.+|dev)\/fd$/;
/** The limit of Linux (MAXSYMLINKS); `stat` refuses longer chains first. */
const MAXIMUM_LINKS = 40;

type Target =
  | { readonly kind: "standard-output" }
  | { readonly kind: "stream"; readonly flags: "w" | "a" }
  | { readonly kind: "file"; readonly path: string };

/** Returns whether `path` is `-`, or another name of this process's standard output, such as /dev/stdout. */
export function isStandardOutput(path: string): boolean {
  if (path === "-") return true;
  try {
    const [named, own] = [statSync(path), fstatSync(1)];
    // Exclude character devices such as /dev/null or a terminal, where data and messages need not be kept apart.
    return !named.isCharacterDevice() && named.ino !== 0 && named.dev === own.dev && named.ino === own.ino;
  } catch {
    return false;
  }
}

/**
 * @param mode permissions if a file is written.
 * @throws SwarmkeepError `key-file-exists`, file errors, and errors from `content`
 */
export async function writeOutput(path: string, content: FileContent, mode = PRIVATE_FILE): Promise<void> {
  await write(path, await targetOf(path), content, mode);
}

/**
 * Works like `writeOutput`, for chunks that are known to be valid only after the last chunk. A file appears only once
 * it is complete. Writes to a stream cannot be undone, so `pieces` is first read once to validate it.
 */
export async function writeCheckedOutput(path: string, pieces: () => AsyncIterable<Uint8Array>): Promise<void> {
  const target = await targetOf(path);
  if (target.kind !== "file") for await (const piece of pieces()) void piece;
  await write(path, target, pieces(), PRIVATE_FILE);
}

/**
 * Works like `writeOutput`, for a raw key. Raw keys cannot be recognised, so a file with different content is never
 * overwritten.
 */
export async function writeKeyOutput(path: string, key: Uint8Array): Promise<void> {
  if ((await readReplaced(path))?.length) await expectSame(path, key, "other content that may be a key");
  await writeOutput(path, key);
}

/** Returns the file that `writeOutput` would write, after all links; undefined for a stream. */
export async function outputFile(path: string): Promise<string | undefined> {
  const target = await targetOf(path);
  return target.kind === "file" ? target.path : undefined;
}

/**
 * Throws unless the file already has this content, so that repeating a command is allowed.
 * @throws SwarmkeepError `key-file-exists`
 */
async function expectSame(path: string, content: FileContent, material: string): Promise<void> {
  if ((await digestOf(content)) !== (await digestOf(createReadStream(path)))) throw keyFileExists(path, material);
}

async function digestOf(content: FileContent): Promise<string> {
  const hash = createHash("sha256");
  for await (const piece of piecesOf(content)) hash.update(piece);
  return hash.digest("hex");
}

function piecesOf(content: FileContent): AsyncIterable<Uint8Array> | readonly (Uint8Array | string)[] {
  return typeof content === "string" || content instanceof Uint8Array ? [content] : content;
}

/** Returns the content that `writeOutput` would replace; none for a stream, which must not be read. */
export async function readReplaced(path: string, maximumBytes?: number): Promise<Uint8Array | undefined> {
  return (await targetOf(path)).kind === "file" ? readIfPresent(path, maximumBytes) : undefined;
}

async function write(path: string, target: Target, content: FileContent, mode: number): Promise<void> {
  if (target.kind === "file") {
    const material = await keyMaterialIn(absolute(target.path));
    return material === undefined ? writeOutside(target.path, content, mode) : expectSame(path, content, material);
  }
  const pieces = piecesOf(content);
  try {
    if (target.kind === "standard-output") {
      for await (const piece of pieces) await print(piece);
      return;
    }
    const handle = await open(path, target.flags, mode);
    try {
      for await (const piece of pieces) await handle.writeFile(piece);
    } finally {
      await handle.close();
    }
  } catch (error) {
    throw fileError(path, error);
  }
}

function print(piece: Uint8Array | string): Promise<void> {
  return new Promise((resolve, reject) => process.stdout.write(piece, (error) => (error ? reject(error) : resolve())));
}

async function targetOf(path: string): Promise<Target> {
  if (isStandardOutput(path)) return { kind: "standard-output" };
  try {
    // Call `stat` first, so that the kernel can reject other users' symbolic links in shared folders.
    const found: Stats | undefined = await stat(path).catch(ignoring("ENOENT"));
    if (found !== undefined && !found.isFile()) return { kind: "stream", flags: "w" };
    let current = path;
    for (let links = 0; links < MAXIMUM_LINKS; links++) {
      const next = await readlink(current).catch(ignoring("ENOENT", "EINVAL"));
      if (next === undefined) break;
      const folder = await realpath(dirname(current));
      if (DESCRIPTORS.test(folder)) return { kind: "stream", flags: "a" };
      // Avoid `join`, which would collapse `..` without following symbolic links to folders.
      const joined = isAbsolute(next) ? next : `${folder}/${next}`;
      current = join(await realpath(dirname(joined)), basename(joined));
    }
    return { kind: "file", path: current };
  } catch (error) {
    throw fileError(path, error);
  }
}

function ignoring(...codes: readonly string[]): (error: unknown) => undefined {
  return (error) => {
    if (!codes.includes(systemCode(error) ?? "")) throw error;
    return undefined;
  };
}
