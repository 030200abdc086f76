/**
 * Prevents commands from overwriting keys. Recognises files that contain key material, and moves key files from an
 * earlier attempt aside.
 */
import { existsSync } from "node:fs";
import { mkdtemp, open, rename } from "node:fs/promises";
import { dirname, join } from "node:path";
import { constants, gunzipSync } from "node:zlib";

import { parseJsonObject } from "../statements/json.js";
import { decodeText, toUtf8 } from "../statements/text.js";
import { readLimited, syncFolder, writeAtomically } from "./atomic-file.js";
import { SwarmkeepError, fileError, systemCode } from "./errors.js";

export const BACKUP = "a backup";
export const PASSPHRASE = "a passphrase";
export const FLEET_KEY = "a delegated key of a fleet";
/** Marks the header of a recovery file that is encrypted with age. */
export const RECOVERY_STANZA = "swarmkeep-recovery";
/** How much of a file is inspected: enough to find a key that follows a certificate chain. */
export const INSPECTED_BYTES = 65_536;

/** A pattern, the material that it recognises, and whether that is unencrypted. */
type Rule = readonly [RegExp, string, "plain"?];

const BY_CONTENT: readonly Rule[] = [
  [/"format":\s*"swarmkeep recovery /, "a recovery file", "plain"],
  [/^\{"version":\d+,"(purpose|kdf)":/, "a sealed secret, or the salt that opens it"],
  [new RegExp(`^-> ${RECOVERY_STANZA}$`, "m"), "a recovery file"],
  // The CBOR array [1, fleet, 32 bytes, versions].
  // oxlint-disable-next-line no-control-regex
  [/^\x84\x01([\x00-\x17]|\x18.|\x19.{2}|\x1a.{4}|\x1b.{8})\x58\x20.{33}/s, FLEET_KEY, "plain"],
  [/"crypto"\s*:\s*\{.{0,2000}"kdf"/is, "a keystore"],
  [/^(-----BEGIN [A-Z0-9 ]*PRIVATE KEY|AGE-SECRET-KEY-|\/key\/swarm\/psk\/)/m, "a private key", "plain"],
];
const BY_NAME: readonly Rule[] = [
  [/\.recovery\.age$/, "a recovery file"],
  [/([\\/]|^)key\.der$|\.(p12|pfx)(\.next|\.\d{8}-\d{6}(\.\d+)?)?$/, "a private key", "plain"],
  [/[\\/]psk$/, "a pre-shared key", "plain"],
  [/[\\/](chain[\\/]keys\.json|geth[\\/](nodekey|jwtsecret))$/, "the keys of a ledger node", "plain"],
  // Includes the copies that editors and people make of the token file.
  [/[\\/]([^\\/]*vault-tokens[^\\/]*|acme-credential\.json|ready\.txt)$/, "an access token", "plain"],
  [/([\\/.]|^)passphrase$/, PASSPHRASE, "plain"],
];

const ENDPOINT_FIELD = /"(?:rpc|webhook|alertmanager)"\s*[:/]/;
/**
 * Any URL except a host and port in quotes. Providers put their tokens in the user name, the path or the query, or in
 * the host as a long word or a UUID.
 */
const TOKEN_URL = /(?:http|ws)s?:(?!\/\/(?:(?!\w{15}|-\w{4}-\w{4}-\w{12})[\w.:[\]-])+\/?")/i;

/** Secrets within text files that commands may rewrite. */
const IN_TEXT: readonly Rule[] = [
  [/\w:\/\/[^\s"/:@]*:[^\s"/@]+@/, "a URL with a password"],
  [/(?<![\w-])([0-9a-hjkmnp-tv-z]{5}-){5}[0-9a-hjkmnp-tv-z](?![\w-])/, "one-time codes"],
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
  return ruleFor(path, start)?.[1];
}

/** Describes the unencrypted secret in a file that begins with `start`; undefined if none can be recognised. */
export function plainSecretOf(path: string, start: Buffer): string | undefined {
  const [, material, form] = ruleFor(path, start) ?? [];
  if (form === "plain") return material;
  if (material !== undefined) return undefined;
  const text = decodeText(start);
  if (mayHaveToken(text)) return "a URL that may have a token";
  return text.includes("\0") ? undefined : IN_TEXT.find(([pattern]) => pattern.test(text))?.[1];
}

/**
 * Whether a file names an endpoint, and has a URL with a possible token anywhere. Searches the parsed fields, where
 * escapes are resolved, and the text, which also has comments and may be invalid.
 */
function mayHaveToken(text: string): boolean {
  const searched = text + parsedFields(text);
  return ENDPOINT_FIELD.test(searched) && TOKEN_URL.test(searched);
}

/** Returns the fields of a settings file as plain JSON; empty for any other text. */
function parsedFields(text: string): string {
  try {
    return JSON.stringify(parseJsonObject(text, (problem) => new SyntaxError(problem)).fields);
  } catch {
    return "";
  }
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

/** A tar archive begins with the name of its first entry. */
function isBackup(start: Buffer): boolean {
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
