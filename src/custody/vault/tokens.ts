/**
 * The transit API's token file, with one token per line: `<token> [<key> ...] [allow=<operation>,...]`. The file must
 * be accessible only to its owner. Changes take effect immediately.
 */
import { createHash, randomBytes, timingSafeEqual } from "node:crypto";
import { stat } from "node:fs/promises";

import { readIfPresent, writeAtomically } from "../../base/runtime/atomic-file.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";

const MAXIMUM_BYTES = 65_536;
const OTHERS = 0o077;
/** Minimum token length, to prevent guessing. */
const MINIMUM_LENGTH = 24;

const USES = ["read", "encrypt", "decrypt", "rewrap", "datakey", "sign", "verify", "hmac"] as const;
const PERMISSIONS = [...USES, "create", "rotate", "config", "mount"] as const;
export type Permission = (typeof PERMISSIONS)[number];
const ALLOW = "allow=";

export class Grant {
  /** Permitted key names, or prefixes followed by `*`. Undefined permits all keys. */
  readonly keys: readonly string[] | undefined;
  readonly operations: readonly Permission[];
  /** Seconds since 1970 at which the file was last changed. */
  readonly since: number;

  /** @param operations defaults to all operations or, if `keys` is restricted, to those that do not modify keys */
  constructor(keys: readonly string[], operations: readonly Permission[] | undefined, since: number) {
    this.keys = keys.length === 0 ? undefined : keys;
    this.operations = operations ?? (keys.length === 0 ? PERMISSIONS : USES);
    this.since = since;
  }

  get isRoot(): boolean {
    return this.keys === undefined && PERMISSIONS.every((one) => this.operations.includes(one));
  }

  /**
   * Whether the token permits an operation on a key.
   * @param key the key's name, prefixed with its mount's scope; undefined if the request concerns no single key
   */
  permits(operation: Permission, key?: string): boolean {
    if (!this.operations.includes(operation)) return false;
    if (this.keys === undefined) return true;
    if (key === undefined) return operation === "read";
    return this.keys.some((one) => matches(one, key));
  }
}

/** `*` and `mount/*` include the mounts below. The beginning of a name, such as `app*`, matches no mount's path. */
function matches(pattern: string, key: string): boolean {
  if (!pattern.endsWith("*")) return key === pattern;
  const prefix = pattern.slice(0, -1);
  return key.startsWith(prefix) && (prefix === "" || prefix.endsWith("/") || !key.includes("/", prefix.length));
}

export const NO_GRANT = new Grant([], [], 0);

/**
 * Creates the file with one token for all keys, unless it exists.
 * @throws SwarmkeepError from `grantOf`, and file system errors
 */
export async function prepareTokens(path: string): Promise<void> {
  if ((await readIfPresent(path, MAXIMUM_BYTES)) === undefined) {
    await writeAtomically(path, `${randomBytes(32).toString("base64url")}\n`);
  }
  await grantOf(path, "");
}

/**
 * Returns a token's permissions, or undefined if it is unknown. Compares every line in constant time.
 * @throws SwarmkeepError `token-file-shared` if others can read the file, `token-short`, `token-operation`
 */
export async function grantOf(path: string, token: string): Promise<Grant | undefined> {
  const content = await readIfPresent(path, MAXIMUM_BYTES);
  if (content === undefined) return undefined;
  const { mode, mtimeMs } = await stat(path);
  if (process.platform !== "win32" && (mode & OTHERS) !== 0) {
    throw new SwarmkeepError(`other users of this machine have access to the tokens in ${path}`, {
      kind: "environment",
      code: "token-file-shared",
      advice: `Run: chmod 600 ${path}; and replace the tokens if others may have read them.`,
      details: { path },
    });
  }
  const given = digest(token);
  let found: Grant | undefined;
  for (const line of Buffer.from(content).toString("utf8").split("\n")) {
    const [known = "", ...words] = line.trim().split(/\s+/);
    if (known === "" || known.startsWith("#")) continue;
    if (known.length < MINIMUM_LENGTH) {
      throw new SwarmkeepError(`a token in ${path} has fewer than ${MINIMUM_LENGTH} characters`, {
        kind: "environment",
        code: "token-short",
        advice: "Replace it by the output of `openssl rand -hex 32`.",
        details: { path },
      });
    }
    const grant = grantIn(words, path, Math.floor(mtimeMs / 1_000));
    if (timingSafeEqual(digest(known), given)) found = grant;
  }
  return found;
}

/**
 * Reads the words that follow a token. A trailing comment grants nothing. Older versions read it as keys and operations,
 * so it keeps the restrictions that it had there: otherwise `<token> # note` would become a root token.
 */
function grantIn(words: readonly string[], path: string, since: number): Grant {
  const comment = words.findIndex((word) => word.includes("#"));
  const stated = comment < 0 ? words : words.slice(0, comment);
  const names = stated.filter((word) => !word.startsWith(ALLOW));
  const mentioned = operationsIn(words, path);
  if (comment < 0) return new Grant(names, mentioned, since);
  if (names.length === 0) return new Grant([], [], since);
  return new Grant(names, operationsIn(stated, path) ?? USES.filter((one) => mentioned?.includes(one) ?? true), since);
}

function operationsIn(words: readonly string[], path: string): Permission[] | undefined {
  const named = words.flatMap((word) => (word.startsWith(ALLOW) ? word.slice(ALLOW.length).split(",") : []));
  // Reject a misspelt `allow=`, which would otherwise be read as a key name and restrict no operation. Skip trailing
  // comments, which older versions tolerated.
  const comment = words.findIndex((word) => word.startsWith("#"));
  const misspelt = words.slice(0, comment < 0 ? undefined : comment).find((word) => /^(?!allow=).*=/.test(word));
  const unknown = misspelt ?? named.find((one) => !PERMISSIONS.includes(one as Permission));
  if (unknown === undefined) return named.length === 0 ? undefined : (named as Permission[]);
  throw new SwarmkeepError(`a token in ${path} allows the unknown operation ${JSON.stringify(unknown.slice(0, 20))}`, {
    kind: "environment",
    code: "token-operation",
    advice: `Write allow= and some of these, with commas and no spaces: ${PERMISSIONS.join(",")}`,
    details: { path },
  });
}

function digest(token: string): Buffer {
  return createHash("sha256").update(token).digest();
}
