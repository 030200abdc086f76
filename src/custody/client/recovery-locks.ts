/**
 * Encryption of recovery files. A plain file beside the client would give a copy of one disk two approvers, so a file
 * is plain only in a folder that the user has named.
 */
import { existsSync } from "node:fs";
import { readdir } from "node:fs/promises";
import { basename, dirname, join } from "node:path";

import { type AgeLock, ageEncrypt, checkedRecipient } from "../../base/runtime/age.js";
import { eraseFile, readLimited, writeAtomically } from "../../base/runtime/atomic-file.js";
import { SwarmkeepError, fileError, systemCode } from "../../base/runtime/errors.js";
import { RECOVERY_STANZA, keepPrevious } from "../../base/runtime/key-material.js";
import { shellWord } from "../../base/statements/shell.js";
import { missingApprovers } from "../core/approval.js";
import type { KeyPolicy } from "../core/policy.js";
import { type KeyFolder, recoveryFolder } from "./key-folder.js";

export const MAXIMUM_RECOVERY_BYTES = 65_536;
export const ENCRYPTED = ".age";

export interface RecoveryChoice {
  /** A folder for each file; further files are in the client's folder. */
  readonly folders?: readonly string[] | undefined;
  /** An age recipient for each file, or one for all. */
  readonly recipients?: readonly string[] | undefined;
  /** Asked for files in the client's folder, if neither the key nor the client has a recipient. */
  readonly fallback?: (() => Promise<AgeLock | undefined>) | undefined;
}

/**
 * Returns one entry for each recovery file that a new key with this policy needs: its lock, or undefined if it is plain.
 * @throws SwarmkeepError `recovery-unprotected`, `recovery-recipients`, `bad-age-recipient`, and errors of `fallback`
 */
export async function recoveryLocks(
  folder: KeyFolder,
  policy: KeyPolicy,
  { folders = [], recipients = [], fallback }: RecoveryChoice,
): Promise<(AgeLock | undefined)[]> {
  const count = missingApprovers({ customer: folder.identity.pin, policy });
  expectRecipients(recipients.length, count);
  const locks: (AgeLock | undefined)[] = [];
  for (let i = 0; i < count; i++) {
    const isInClient = folders[i] === undefined;
    const recipient = recipients[i] ?? recipients[0] ?? (isInClient ? folder.settings.recoveryRecipient : undefined);
    let lock: AgeLock | undefined;
    if (recipient !== undefined) lock = { recipients: [await checkedRecipient(recipient)] };
    else if (isInClient) lock = await fallback?.();
    if (isInClient && lock === undefined) throw unprotected(folder, count);
    locks.push(lock);
  }
  return locks;
}

function unprotected({ path }: KeyFolder, count: number): SwarmkeepError {
  return new SwarmkeepError(
    `a new key gets ${count} recovery files, which must not lie unencrypted beside the client`,
    {
      kind: "usage",
      code: "recovery-unprotected",
      advice: `Run \`swarmkeep keys init --recovery-recipient age1... --data ${shellWord(path)}\` once, with a key that \`age-keygen\` has made on another machine. Or give each file a folder with --recovery-to.`,
      details: { files: count },
    },
  );
}

/**
 * Checks that recipients match files, so that nobody is named as a recipient without getting a file.
 * @throws SwarmkeepError `recovery-recipients`
 */
function expectRecipients(given: number, files: number): void {
  if (given === 0 || given === files || (given === 1 && files > 0)) return;
  throw new SwarmkeepError(`the key gets ${files} recovery files, and ${given} recipients are given`, {
    kind: "usage",
    code: "recovery-recipients",
    advice: "Give --recovery-recipient one for each file, or one for all.",
  });
}

/** Returns the paths of the unencrypted recovery files in a client's folder. @throws file system errors */
export async function plainRecoveryFiles(client: string): Promise<string[]> {
  const folder = recoveryFolder(client);
  const entries = await readdir(folder, { recursive: true, withFileTypes: true }).catch((error: unknown) => {
    if (systemCode(error) === "ENOENT") return [];
    throw fileError(folder, error);
  });
  const files = entries.filter((entry) => entry.isFile() && entry.name.endsWith(".recovery"));
  return files.map(({ parentPath, name }) => join(parentPath, name)).sort();
}

/**
 * Replaces the plain recovery files in a client's folder by encrypted ones, and returns their paths. The caller must
 * hold the folder's lock.
 * @throws SwarmkeepError `bad-age-recipient`, and file system errors
 */
export async function encryptRecoveryFiles(client: string, recipient: string): Promise<string[]> {
  const encrypted: string[] = [];
  for (const found of await plainRecoveryFiles(client)) {
    // A file that has the new name may be of another key, or the only whole copy after an interrupted erasure.
    const aside = existsSync(found + ENCRYPTED) ? await keepPrevious(dirname(found), [basename(found)]) : undefined;
    const path = aside === undefined ? found : join(aside, basename(found));
    const content = await readLimited(path, MAXIMUM_RECOVERY_BYTES);
    const locked = await ageEncrypt(content, { recipients: [recipient] }, RECOVERY_STANZA).finally(() =>
      content.fill(0),
    );
    await writeAtomically(path + ENCRYPTED, locked);
    await eraseFile(path);
    encrypted.push(path + ENCRYPTED);
  }
  return encrypted;
}
