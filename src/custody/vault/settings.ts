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

import type { KeyRecord } from "../core/record.js";
import { type KeyFolder, checkedName } from "../client/key-folder.js";
import { JsonFields } from "../../base/encoding/json-fields.js";
import { makeFolder, readIfPresent, writeAtomically } from "../../base/runtime/atomic-file.js";
import { SwarmkeepError, systemCode } from "../../base/runtime/errors.js";
import { parseJsonObject } from "../../base/statements/json.js";

export interface KeySettings {
  /** Whether encrypting and decrypting require a context. */
  readonly isDerived: boolean;
  readonly minDecryption: number;
  /** 0 for no limit, like the next two. */
  readonly minEncryption: number;
  readonly minAvailable: number;
  /** Seconds after which the agent adds a version. */
  readonly rotationPeriod: number;
  /** The one version whose creation time Swarmkeep 0.3.0 has stored, and that time. Later releases use `KeyFolder.time`. */
  readonly timedVersion: number;
  readonly timedSince: number;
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

/** The defaults for a key without settings, or with those of a deleted key of its name. @throws SwarmkeepError `transit-settings` */
export async function readSettings(folder: KeyFolder, name: string, main: KeyRecord): Promise<KeySettings> {
  const fields = await readTransitFile(folder, fileOf(name));
  if (fields === undefined) return DEFAULT_SETTINGS;
  const id = fields.text("id", "a key's id", /^([0-9a-f]{32})?$/);
  if (id !== "" && id !== bytesToHex(main.plan.keyId)) return DEFAULT_SETTINGS;
  return {
    isDerived: fields.oneOf("isDerived", [true, false]),
    minDecryption: fields.integer("minDecryption"),
    minEncryption: fields.integer("minEncryption"),
    minAvailable: fields.integer("minAvailable"),
    rotationPeriod: fields.integer("rotationPeriod"),
    timedVersion: fields.integer("timedVersion"),
    timedSince: fields.integer("timedSince"),
  };
}

/** The caller has the folder's lock. @param main undefined before the key is created, so that it never exists without its settings */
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

/** For a key whose creation has left nothing. */
export function removeSettings(folder: KeyFolder, name: string): Promise<void> {
  return rm(join(folder.path, "transit", fileOf(name)), { force: true });
}

/** Names in the folder, some of which may be of deleted keys. */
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

/** @throws SwarmkeepError `transit-settings`, also by the methods of the result */
export async function readTransitFile(folder: KeyFolder, file: string): Promise<JsonFields | undefined> {
  const path = join(folder.path, "transit", file);
  const content = await readIfPresent(path);
  if (content === undefined) return undefined;
  const refuse = (problem: string): SwarmkeepError =>
    new SwarmkeepError(`the settings in ${path} cannot be read: ${problem}`, {
      kind: "environment",
      code: "transit-settings",
      advice: "Restore the file from a backup, or delete it and make the settings again through the API.",
      details: { path },
    });
  const object = parseJsonObject(new TextDecoder().decode(content), refuse);
  return new JsonFields(object, ({ name, wanted }) => refuse(`${name} must be ${wanted}`));
}

export async function writeTransitFile(folder: KeyFolder, file: string, content: object): Promise<void> {
  const path = join(folder.path, "transit", file);
  await makeFolder(dirname(path));
  await writeAtomically(path, `${JSON.stringify(content, undefined, 2)}\n`);
}
