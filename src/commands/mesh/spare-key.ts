/** The spare root key of a new mesh, for `mesh init`, `mesh create`, `mesh found` and `mesh root spare`. */
import { existsSync } from "node:fs";
import { dirname, join, resolve } from "node:path";

import { bytesToHex } from "@noble/hashes/utils.js";

import type { AgeLock } from "../../base/runtime/age.js";
import { readIfPresent } from "../../base/runtime/atomic-file.js";
import { RECIPIENT_FILE, rememberRecipient } from "../../base/runtime/backup-recipient.js";
import { seconds, systemClock } from "../../base/runtime/clock.js";
import { roleOfFolder } from "../../base/runtime/data-folder.js";
import { fingerprintOf } from "../../base/runtime/mesh-file.js";
import { CLOCK_SKEW_SECONDS } from "../../base/statements/cose.js";
import { shellWord } from "../../base/statements/shell.js";
import type { OperatorFolder, OperatorOptions } from "../../operator/mesh/operator-folder.js";
import { namedSpareFile, readRootCertificate, successorLifetime } from "../../operator/mesh/root-ca.js";
import { createSpare, hasUnnamedSpare, spareFolder } from "../../operator/roots/spare-folder.js";
import type { CommandContext } from "../../terminal/command.js";
import { OWN_MESH } from "../../terminal/contexts.js";
import type { RecipientOption } from "../shared/age-keys.js";
import { chosenLock, expectOtherPassphrase, recipientMissing } from "../shared/backup-lock.js";

const WHAT = "the spare root key";

/** The answers at a terminal, by command line. `mesh create` asks before it waits, and its step `mesh init` uses them. */
const answers = new WeakMap<object, AgeLock | undefined>();

/** Returns the folder of `up` that contains a founder's folder, and is backed up as a whole. */
async function meshAround(founder: string): Promise<string | undefined> {
  const outer = dirname(resolve(founder));
  return existsSync(join(outer, "folder.json")) && (await roleOfFolder(outer)) === OWN_MESH ? outer : undefined;
}

/** Returns the command whose backup takes the spare key off the machine. */
export async function spareBackupCommand(context: CommandContext, founder: string): Promise<string> {
  const mesh = await meshAround(founder);
  if (mesh === undefined)
    return context.next(`backup ${context.globals.data === undefined ? "--role founder " : ""}--out founder.backup`);
  return resolve(context.dataFolder(OWN_MESH)) === mesh
    ? context.next(`backup --role ${OWN_MESH} --out ${OWN_MESH}.backup`)
    : `swarmkeep backup --out ${OWN_MESH}.backup --data ${shellWord(mesh)}`;
}

/** Returns the key to which a new spare key is encrypted; undefined if there is no recipient and no terminal. */
export async function spareLock(
  context: CommandContext,
  founder: string,
  options: RecipientOption,
): Promise<AgeLock | undefined> {
  const mesh = await meshAround(founder);
  const backedUp = mesh !== undefined && existsSync(join(mesh, RECIPIENT_FILE)) ? mesh : founder;
  if (!answers.has(context.globals)) answers.set(context.globals, await chosenLock(backedUp, options, WHAT));
  const lock = answers.get(context.globals);
  if (lock !== undefined && "passphrase" in lock) expectOtherPassphrase(lock, await context.passphrase(founder));
  return lock;
}

/** @param command takes `--recipient` @throws SwarmkeepError `recipient-missing` */
export async function requiredSpareLock(
  context: CommandContext,
  founder: string,
  options: RecipientOption,
  command = context.next("mesh root spare"),
): Promise<AgeLock> {
  return (await spareLock(context, founder, options)) ?? Promise.reject(recipientMissing(WHAT, command));
}

/**
 * Creates a spare key. Later backups go to its recipient too, so that one key restores both root keys.
 * @returns the new path of the previous spare key's folder
 */
export async function makeSpare(
  operator: OperatorFolder,
  lock: AgeLock,
  terms: Partial<OperatorOptions> = {},
): Promise<string | undefined> {
  const { path } = operator.folder;
  const [root, now] = [await readRootCertificate(path), seconds(systemClock) - CLOCK_SKEW_SECONDS];
  if ("recipients" in lock) {
    for (const folder of [path, await meshAround(path)])
      if (folder !== undefined) await rememberRecipient(folder, lock.recipients[0] as string);
  }
  return createSpare(path, lock, {
    // Each key has its own name, since some TLS software finds an issuer by name alone.
    rootName: `Swarmkeep root after ${bytesToHex(fingerprintOf(root.encoded).subarray(0, 8))}`,
    parameters: await operator.parameters(),
    now,
    ...terms,
    rootLifetime: terms.rootLifetime ?? successorLifetime(root.notAfter, now),
  });
}

/** Gives a mesh that is about to be founded a spare key, unless its root is external. @throws SwarmkeepError `recipient-missing` */
export async function ensureSpare(context: CommandContext, operator: OperatorFolder): Promise<void> {
  const { path } = operator.folder;
  if (operator.root.keptIn === "elsewhere" || hasUnnamedSpare(path) || existsSync(join(path, "mesh.json"))) return;
  await makeSpare(operator, await requiredSpareLock(context, path, {}));
}

/** Returns the fingerprint of the spare key that the root has named, or that waits for the founding. */
export async function spareFingerprintOf(founder: string): Promise<Uint8Array | undefined> {
  const certificate = hasUnnamedSpare(founder)
    ? (await readRootCertificate(spareFolder(founder))).encoded
    : await readIfPresent(namedSpareFile(founder, (await readRootCertificate(founder)).encoded));
  return certificate && fingerprintOf(certificate);
}

export function spareLine(fingerprint: Uint8Array): string {
  return `spare key    SHA-256 ${bytesToHex(fingerprint)}; give this value to the validators' operators`;
}
