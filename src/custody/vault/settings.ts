/**
 * Settings of transit keys. The agent enforces them, and custodians do not know them. In the client's folder:
 *
 * ```
 * transit/keys/<name>.json    KeySettings, and the id of the key that they are for
 * transit/mounts.json         see mounts.ts
 * ```
 */
import { readdir, rm } from "node:fs/promises";
import { dirname, join } from "node:path";

import { bytesToHex } from "@noble/hashes/utils.js";

import * as v from "../../base/encoding/schema.js";
import type { KeyRecord } from "../core/record.js";
import { type KeyFolder, checkedName } from "../client/key-folder.js";
import { makeFolder, readIfPresent, writeAtomically } from "../../base/runtime/atomic-file.js";
import { SwarmkeepError, systemCode } from "../../base/runtime/errors.js";
import type { TimedVersion } from "./timed-version.js";

export interface KeySettings extends TimedVersion {
  /** Whether encrypting and decrypting require a context. */
  readonly isDerived: boolean;
  readonly minDecryption: number;
  /** Lowest version that may encrypt. 0 disables this setting, and likewise the next two. */
  readonly minEncryption: number;
  readonly minAvailable: number;
  /** Seconds after which the agent adds a version. */
  readonly rotationPeriod: number;
}

export const DEFAULT_SETTINGS: KeySettings = {
  isDerived: false,
  minDecryption: 1,
  minEncryption: 0,
  minAvailable: 0,
  rotationPeriod: 0,
  timedVersion: 0,
  timedSince: 0,
};

const SETTINGS = v.looseObject({
  id: v.text("a key's id", /^([0-9a-f]{32})?$/),
  isDerived: v.boolean(),
  ...v.each(["minDecryption", "minEncryption", "minAvailable"], v.integer()),
  ...v.each(["rotationPeriod", "timedVersion", "timedSince"], v.integer()),
});

/**
 * Reads a key's settings. Returns the defaults if there are none, or if they belong to a deleted key with the same
 * name.
 * @throws SwarmkeepError `transit-settings`
 */
export async function readSettings(folder: KeyFolder, name: string, main: KeyRecord): Promise<KeySettings> {
  const stored = await readTransitFile(SETTINGS, folder, fileOf(name));
  if (stored === undefined) return DEFAULT_SETTINGS;
  const { id, ...settings } = stored;
  return id === "" || id === bytesToHex(main.plan.keyId) ? settings : DEFAULT_SETTINGS;
}

/**
 * Writes a key's settings. The caller must hold the folder's lock.
 * @param main undefined if the key is about to be created. Settings are written first, so that no key exists without
 *   them.
 */
export function writeSettings(
  folder: KeyFolder,
  name: string,
  main: KeyRecord | undefined,
  settings: KeySettings,
): Promise<void> {
  return writeTransitFile(folder, fileOf(name), {
    id: main === undefined ? "" : bytesToHex(main.plan.keyId),
    ...settings,
  });
}

/** Removes the settings of a key whose creation failed without storing anything. */
export function removeSettings(folder: KeyFolder, name: string): Promise<void> {
  return rm(join(folder.path, "transit", fileOf(name)), { force: true });
}

/** Lists the key names that have a settings file. Some may belong to deleted keys. */
export async function keysWithSettings(folder: KeyFolder): Promise<string[]> {
  const files = await readdir(join(folder.path, "transit", "keys")).catch((error: unknown) => {
    if (systemCode(error) === "ENOENT") return [];
    throw error;
  });
  return files.flatMap((file) => /^(\w.*)\.json$/.exec(file)?.[1] ?? []);
}

function fileOf(name: string): string {
  return join("keys", `${checkedName(name)}.json`);
}

/**
 * Reads and validates a JSON file in the `transit` folder; undefined if it does not exist.
 * @throws SwarmkeepError `transit-settings` if the file is invalid
 */
export async function readTransitFile<T>(schema: v.Schema<T>, folder: KeyFolder, file: string): Promise<T | undefined> {
  const path = join(folder.path, "transit", file);
  const content = await readIfPresent(path);
  if (content === undefined) return undefined;
  const refuse = (problem: string): SwarmkeepError =>
    new SwarmkeepError(`the settings in ${path} cannot be read: ${problem}`, {
      kind: "environment",
      code: "transit-settings",
      advice: "Restore the file from a backup, or delete it and configure the settings again through the API.",
      details: { path },
    });
  return v.readEdited(schema, content, refuse);
}

export async function writeTransitFile(folder: KeyFolder, file: string, content: object): Promise<void> {
  const path = join(folder.path, "transit", file);
  await makeFolder(dirname(path));
  await writeAtomically(path, `${JSON.stringify(content, undefined, 2)}\n`);
}
