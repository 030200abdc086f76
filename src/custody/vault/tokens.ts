/**
 * Tokens of applications that use the transit API: one a line, and after it the names of the keys that it may use, or nothing for all
 * keys. Only its owner can read the file, and changes count at once.
 */
import { createHash, randomBytes, timingSafeEqual } from "node:crypto";
import { stat } from "node:fs/promises";

import { readIfPresent, writeAtomically } from "../../base/runtime/atomic-file.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";

const MAXIMUM_BYTES = 65_536;
const OTHERS = 0o077;
/** Shorter ones can be guessed. */
const MINIMUM_LENGTH = 24;

export interface Grant {
  /** Undefined for all keys, and for creating them. */
  readonly keys: ReadonlySet<string> | undefined;
}

/** Creates the file with one token for all keys, unless it exists. @throws SwarmkeepError as `grantOf`, and those of files */
export async function prepareTokens(path: string): Promise<void> {
  if ((await readIfPresent(path, MAXIMUM_BYTES)) === undefined) {
    await writeAtomically(path, `${randomBytes(32).toString("base64url")}\n`);
  }
  await grantOf(path, "");
}

/**
 * What a token permits; undefined for an unknown one. Every line is compared, in constant time.
 * @throws SwarmkeepError `token-file-shared` if others can read the file, `token-short`
 */
export async function grantOf(path: string, token: string): Promise<Grant | undefined> {
  const content = await readIfPresent(path, MAXIMUM_BYTES);
  if (content === undefined) return undefined;
  if (process.platform !== "win32" && ((await stat(path)).mode & OTHERS) !== 0) {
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
    const [known = "", ...names] = line.trim().split(/\s+/);
    if (known === "" || known.startsWith("#")) continue;
    if (known.length < MINIMUM_LENGTH) {
      throw new SwarmkeepError(`a token in ${path} has fewer than ${MINIMUM_LENGTH} characters`, {
        kind: "environment",
        code: "token-short",
        advice: "Replace it by the output of `openssl rand -hex 32`.",
        details: { path },
      });
    }
    const isSame = timingSafeEqual(digest(known), given);
    if (isSame) found = { keys: names.length === 0 ? undefined : new Set(names) };
  }
  return found;
}

function digest(token: string): Buffer {
  return createHash("sha256").update(token).digest();
}
