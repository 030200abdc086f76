/**
 * The keys that a former CA has revoked as compromised. CRLs forget expired certificates, and other lists come without
 * a CRL, so the registrar's folder remembers these keys.
 *
 * Each import that finds new ones adds a file, named by its hash, so no lock is needed and folders merge by copying.
 * A line has a key's `hashOfKey` and its `lookupBytes`, in hexadecimal.
 */
import { createHash } from "node:crypto";
import { join } from "node:path";

import { bytesToHex } from "@noble/hashes/utils.js";

import type { CertifiedKey } from "../../base/encoding/certified-key.js";
import { makeFolder, readLimited, writeAtomically } from "../../base/runtime/atomic-file.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { refused } from "../../base/statements/errors.js";
import { hashOfKey } from "../../ca/core/enrolment-codes.js";
import { type BatchFolder, namesIn } from "../batch-folder.js";
import type { FactoryKeyOf } from "../factory-keys.js";
import type { DeviceLot } from "../factory.js";
import { visitKeys } from "../inventory/packed.js";
import { lookupBytes } from "../tls-only-keys.js";

export const COMPROMISED_FOLDER = "compromised-keys";
/** Room for all certificates of the longest list. */
const MAXIMUM_FILE_BYTES = 128 << 20;

/** Both forms of each key, in hexadecimal. */
export type CompromisedKeys = ReadonlySet<string>;

const nameOf = (content: string): string => `${createHash("sha256").update(content).digest("hex")}.txt`;

async function filesIn(folder: string): Promise<string[]> {
  return (await namesIn(join(folder, COMPROMISED_FOLDER))).filter((name) => /^[0-9a-f]{64}\.txt$/.test(name));
}

/** Returns undefined if the file is damaged. */
async function read(folder: string, name: string): Promise<string | undefined> {
  const content = new TextDecoder().decode(
    await readLimited(join(folder, COMPROMISED_FOLDER, name), MAXIMUM_FILE_BYTES),
  );
  return nameOf(content) === name ? content : undefined;
}

async function write(folder: string, content: string): Promise<void> {
  await makeFolder(join(folder, COMPROMISED_FOLDER));
  await writeAtomically(join(folder, COMPROMISED_FOLDER, nameOf(content)), content);
}

/** @param folder the registrar's @throws SwarmkeepError `compromised-keys-damaged` */
export async function compromisedKeys(folder: string): Promise<CompromisedKeys> {
  const keys = new Set<string>();
  for (const name of await filesIn(folder)) {
    const content = await read(folder, name);
    if (content === undefined) {
      throw new SwarmkeepError(`${join(folder, COMPROMISED_FOLDER, name)} is damaged`, {
        kind: "environment",
        code: "compromised-keys-damaged",
        advice: "Restore that file from a backup, or delete it and repeat the import with --former-ca.",
      });
    }
    for (const key of content.trim().split(/\s/)) keys.add(key);
  }
  return keys;
}

export async function rememberCompromised(folder: string, keys: readonly CertifiedKey[]): Promise<void> {
  const lines = keys.map((key) => `${bytesToHex(hashOfKey(key))} ${bytesToHex(lookupBytes(key))}\n`);
  if (lines.length > 0) await write(folder, lines.sort().join(""));
}

/** Copies the intact files to a restored folder. Damage is the usual reason for a restore, so it must not stop one. */
export async function carryCompromised(from: string, to: string): Promise<void> {
  for (const name of await filesIn(from).catch(() => [])) {
    const content = await read(from, name).catch(() => undefined);
    if (content !== undefined) await write(to, content);
  }
}

export function compromisedKey(holder: string, first = ""): SwarmkeepError {
  return refused(
    "compromised-key",
    `${holder} has a key that a former CA has revoked as compromised`,
    `${first}Leave that device out, or give it a new key.`,
  );
}

/** @throws SwarmkeepError `compromised-key` */
export async function expectSoundKey(folder: string, key: CertifiedKey | undefined): Promise<void> {
  if (key !== undefined && (await compromisedKeys(folder)).has(bytesToHex(lookupBytes(key))))
    throw compromisedKey("the request");
}

/** @throws SwarmkeepError `compromised-key` */
export async function expectSoundLots(folder: string, lots: readonly DeviceLot[]): Promise<void> {
  const known = await compromisedKeys(folder);
  if (known.size === 0) return;
  let number = 0;
  for (const keys of lots.flatMap((lot) => ("publicKeys" in lot ? [lot.publicKeys] : []))) {
    for (let i = 0; i < keys.length; i++, number++) {
      const key = bytesToHex(keys.hashAt?.(i) ?? (keys.at(i) as CertifiedKey).bytes);
      if (known.has(key)) throw compromisedKey(`new device number ${number + 1} (${key})`);
    }
  }
}

/** Omits compromised factory keys. A refusal would block the whole batch, whose manifest cannot change. */
export async function soundFactoryKeys(
  folder: string,
  { facts: { base, count } }: BatchFolder,
  listed: FactoryKeyOf,
): Promise<{ readonly keyOf: FactoryKeyOf; readonly warnings: readonly string[] }> {
  const [known, omitted] = [await compromisedKeys(folder), new Set<number>()];
  for (let index = base; known.size > 0 && index < base + count; index++) {
    const hash = listed(index);
    if (hash !== undefined && known.has(bytesToHex(hash))) omitted.add(index);
  }
  return {
    keyOf: (index) => (omitted.has(index) ? undefined : listed(index)),
    warnings: [...omitted].map((index) => `${compromisedKey(`device ${index}`).message}, which was left out`),
  };
}

/** Checks a batch that may be older than the import that found a key. @throws SwarmkeepError `compromised-key` */
export async function expectSoundBatch(folder: string, batch: BatchFolder): Promise<void> {
  const known = await compromisedKeys(folder);
  if (known.size === 0) return;
  await visitKeys(batch, (key, position) => {
    if (!known.has(bytesToHex(key))) return;
    throw compromisedKey(
      `device number ${position + 1} of the batch (${bytesToHex(key)})`,
      `Move ${batch.path} out of the registrar's folder, and create the batch again. `,
    );
  });
}
