/**
 * Prevents commands from overwriting keys. Recognises files that contain key material, and moves key files from an
 * earlier attempt aside.
 */
import { existsSync } from "node:fs";
import { mkdtemp, open, rename } from "node:fs/promises";
import { dirname, join } from "node:path";
import { constants, gunzipSync } from "node:zlib";

import { toUtf8 } from "../statements/text.js";
import { ageFormOf, hasAgePassphrase } from "./age-form.js";
import { readLimited, syncFolder, writeAtomically } from "./atomic-file.js";
import { SwarmkeepError, fileError, systemCode } from "./errors.js";

export const BACKUP = "a backup";
export const FLEET_KEY = "a delegated key of a fleet";
/** Marks the header of a recovery file that is encrypted with age. */
export const RECOVERY_STANZA = "swarmkeep-recovery";
/** Marks the header of a backup that is encrypted to a recipient. */
export const BACKUP_STANZA = "swarmkeep-backup";
/** How much of a file is inspected: enough to find a key that follows a certificate chain. */
const INSPECTED_BYTES = 65_536;

/** A pattern, and the material that it recognises. */
type Rule = readonly [RegExp, string];

const BY_CONTENT: readonly Rule[] = [
  [/"format":\s*"swarmkeep recovery /, "a recovery file"],
  [/^\{"version":\d+,"(purpose|kdf)":/, "a sealed secret, or the salt that opens it"],
  [new RegExp(`^-> ${RECOVERY_STANZA}$`, "m"), "a recovery file"],
  // The CBOR array [1, fleet, 32 bytes, versions].
  // oxlint-disable-next-line no-control-regex
  [/^\x84\x01([\x00-\x17]|\x18.|\x19.{2}|\x1a.{4}|\x1b.{8})\x58\x20.{33}/s, FLEET_KEY],
  [/"crypto"\s*:\s*\{.{0,2000}"kdf"/is, "a keystore"],
  [/^(-----BEGIN [A-Z0-9 ]*PRIVATE KEY|AGE-SECRET-KEY-|\/key\/swarm\/psk\/)/m, "a private key"],
];
const BY_NAME: readonly Rule[] = [
  [/\.recovery\.age$/, "a recovery file"],
  [/([\\/]|^)key\.der$|\.(p12|pfx)(\.next|\.\d{8}-\d{6}(\.\d+)?)?$/, "a private key"],
  [/[\\/]psk$/, "a pre-shared key"],
  [/[\\/](chain[\\/]keys\.json|geth[\\/](nodekey|jwtsecret))$/, "the keys of a ledger node"],
  // Includes the copies that editors and people make of the token file.
  [/[\\/]([^\\/]*vault-tokens[^\\/]*|acme-credential\.json|ready\.txt)$/, "an access token"],
  [/([\\/.]|^)passphrase(\.age)?$/, "a passphrase"],
];

/**
 * Describes the key material in a regular file; undefined if it is missing, empty, or has none that can be recognised.
 */
export async function keyMaterialIn(path: string): Promise<string | undefined> {
  const start = await startOf(path);
  if (start.length === 0) return undefined;
  if (isBackup(start)) return BACKUP;
  const isInClient = /[\\/]keys[\\/][^\\/]+\.cbor$/.test(path) && existsSync(join(dirname(path), "..", "folder.json"));
  if (isInClient) return "the record of a custody key";
  // The header of a file under a passphrase cannot have a mark.
  return ruleFor(path, start)?.[1] ?? (hasAgePassphrase(start) ? BACKUP : undefined);
}

function ruleFor(path: string, start: Buffer): Rule | undefined {
  const text = Buffer.from(toUtf8(start)).toString("latin1");
  return BY_CONTENT.find(([pattern]) => pattern.test(text)) ?? BY_NAME.find(([pattern]) => pattern.test(path));
}

async function startOf(path: string): Promise<Buffer> {
  try {
    const handle = await open(path, "r");
    const { buffer, bytesRead } = await handle
      .read(Buffer.alloc(INSPECTED_BYTES), 0, INSPECTED_BYTES, 0)
      .finally(() => handle.close());
    return buffer.subarray(0, bytesRead);
  } catch (error) {
    if (systemCode(error) === "ENOENT") return Buffer.alloc(0);
    throw fileError(path, error);
  }
}

function isBackup(start: Buffer): boolean {
  if (ageFormOf(start) === "binary") return start.includes(`\n-> ${BACKUP_STANZA}\n`);
  // The backup of an earlier version is a tar archive, which begins with the name of its first entry.
  try {
    const archive = gunzipSync(start.subarray(0, 1_024), { finishFlush: constants.Z_SYNC_FLUSH });
    return archive.toString("latin1", 0, 100).startsWith("swarmkeep-backup.json");
  } catch {
    return false;
  }
}

/** @param content such as "a private key" */
export function keyFileExists(path: string, content: string): SwarmkeepError {
  return new SwarmkeepError(`${path} exists and has ${content}, which is never overwritten`, {
    kind: "usage",
    code: "key-file-exists",
    advice: "Choose another path, or move the file away first.",
    details: { path },
  });
}

/**
 * Moves the named files, where they exist, into a new subfolder `previous-...`. They keep their names, so that backups
 * and passphrase changes still cover them.
 * @param options `isCopy`: leaves the files in place, for a caller that replaces them atomically
 * @returns the subfolder, or undefined if none of the files exists
 * @throws SwarmkeepError if a file operation fails
 */
export async function keepPrevious(
  folder: string,
  names: readonly string[],
  { isCopy = false } = {},
): Promise<string | undefined> {
  const present = names.filter((name) => existsSync(join(folder, name)));
  if (present.length === 0) return undefined;
  try {
    const target = await mkdtemp(join(folder, "previous-"));
    for (const name of present) {
      const [from, to] = [join(folder, name), join(target, name)];
      await (isCopy ? writeAtomically(to, await readLimited(from)) : rename(from, to));
    }
    for (const path of [target, folder]) await syncFolder(path);
    return target;
  } catch (error) {
    throw fileError(folder, error);
  }
}
