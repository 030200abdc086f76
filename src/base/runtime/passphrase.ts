/**
 * Reads the passphrase that seals a process's secrets, and the PIN of a token, from a file or from the environment.
 * Command-line arguments are not supported, since every user of the machine can read them.
 */
import { existsSync } from "node:fs";
import { stat } from "node:fs/promises";
import { dirname, join, resolve } from "node:path";

import { decodeText } from "../statements/text.js";
import { shellWord } from "../statements/shell.js";
import { readLimited } from "./atomic-file.js";
import { formerReading, isSealedUnder } from "./unnormalised-passphrase.js";
import { SwarmkeepError, fileError } from "./errors.js";
import { isOnReadOnlyMount, isOwnGroup } from "./volumes.js";

export const PASSPHRASE_VARIABLE = "SWARMKEEP_PASSPHRASE";
export const PASSPHRASE_FILE_VARIABLE = "SWARMKEEP_PASSPHRASE_FILE";
export const PIN_VARIABLE = "SWARMKEEP_PIN";
export const PIN_FILE_VARIABLE = "SWARMKEEP_PIN_FILE";

export interface PassphraseSources {
  /** File given by the caller, for example with an option. */
  readonly file?: string | undefined;
  /** Environment variables; `process.env` if not given. */
  readonly environment?: Readonly<Record<string, string | undefined>>;
}

interface Secret {
  readonly name: string;
  /** Prefix of the error codes. */
  readonly code: string;
  readonly variable: string;
  readonly fileVariable: string;
  /** Normalises text as an editor or a shell passes it. */
  readonly meant: (text: string) => string;
}

const PASSPHRASE: Secret = {
  name: "passphrase",
  code: "passphrase",
  variable: PASSPHRASE_VARIABLE,
  fileVariable: PASSPHRASE_FILE_VARIABLE,
  // Trim spaces so that all sources agree: systemd's EnvironmentFile and the shell's `read` strip them too.
  meant: (text) => text.replaceAll("\r\n", "\n").trim(),
};
const PIN: Secret = {
  name: "PIN",
  code: "pin",
  variable: PIN_VARIABLE,
  fileVariable: PIN_FILE_VARIABLE,
  // Keep spaces, which a PIN may contain. Tokens lock after a few wrong PINs, so variants cannot be tried.
  meant: (text) => text.replace(/^\ufeff/, "").replace(/[\r\n]+$/, ""),
};

/** The passphrase that decrypts a third-party key file for import. */
const KEY_PASSPHRASE: Secret = {
  ...PIN,
  name: "passphrase of the key's file",
  code: "key-passphrase",
  variable: "SWARMKEEP_KEY_PASSPHRASE",
  fileVariable: "SWARMKEEP_KEY_PASSPHRASE_FILE",
};

/** Protects a PKCS#12 file that this program writes. */
const PKCS12_PASSWORD: Secret = {
  ...PIN,
  name: "password of the PKCS#12 file",
  code: "pkcs12-password",
  variable: "SWARMKEEP_PKCS12_PASSWORD",
  fileVariable: "SWARMKEEP_PKCS12_PASSWORD_FILE",
};

/** The passwords for a TPM's owner and endorsement hierarchies. */
const TPM_OWNER_PASSWORD: Secret = {
  ...PIN,
  name: "owner password of the TPM",
  code: "tpm-password",
  variable: "SWARMKEEP_TPM_OWNER_PASSWORD",
  fileVariable: "SWARMKEEP_TPM_OWNER_PASSWORD_FILE",
};
const TPM_ENDORSEMENT_PASSWORD: Secret = {
  ...TPM_OWNER_PASSWORD,
  name: "endorsement password of the TPM",
  variable: "SWARMKEEP_TPM_ENDORSEMENT_PASSWORD",
  fileVariable: "SWARMKEEP_TPM_ENDORSEMENT_PASSWORD_FILE",
};

/** Replacement for bytes that are not in the text's encoding. */
const GARBLED = "\ufffd";

/** Files of a data folder with the salt and the check of its passphrase. */
export const SEALS = ["seal.json", "kdf.json"];

/** File of a spare root key's folder with its passphrase, encrypted with age. */
export const AGE_PASSPHRASE_FILE = "passphrase.age";

/** A passphrase as given by the user. */
export interface GivenPassphrase {
  /**
   * Returns the passphrase for a new folder, or for the given existing one: folders sealed by versions that did not
   * normalise the passphrase open as well.
   * @throws SwarmkeepError `passphrase-empty`, `passphrase-garbled`
   */
  for(folder?: string): Promise<string>;
}

/**
 * Reads the passphrase from the file given by the caller, else from that of SWARMKEEP_PASSPHRASE_FILE, else from
 * SWARMKEEP_PASSPHRASE itself. A byte order mark, line ends and surrounding spaces are ignored, so that each source
 * gives the same passphrase.
 * @throws SwarmkeepError `passphrase-missing`, `passphrase-exposed`, and file errors
 */
export async function givenPassphrase(sources: PassphraseSources = {}): Promise<GivenPassphrase> {
  const { meant, former } = await readSecret(PASSPHRASE, sources);
  return {
    async for(folder) {
      const isCertain = former === meant && !meant.includes(GARBLED);
      if (folder !== undefined && !isCertain && (await isSealedUnder(folder, SEALS, former, meant))) return former;
      return usable(PASSPHRASE, meant);
    },
  };
}

/** Whether the environment has a passphrase, or names its file. */
export function hasPassphrase(environment: NodeJS.ProcessEnv = process.env): boolean {
  return Boolean(environment[PASSPHRASE_FILE_VARIABLE]) || environment[PASSPHRASE_VARIABLE] !== undefined;
}

/** Returns the path of the file with the salt of a folder's passphrase; undefined if it has none. */
export function sealOf(folder: string): string | undefined {
  return SEALS.map((name) => join(folder, name)).find((path) => existsSync(path));
}

/** Whether a passphrase has already been set for a folder. */
export function isSealed(folder: string): boolean {
  return sealOf(folder) !== undefined;
}

/** Same as `givenPassphrase`, for a single use. @param folder the existing folder to open */
export async function readPassphrase(sources?: PassphraseSources, folder?: string): Promise<string> {
  return (await givenPassphrase(sources)).for(folder);
}

/**
 * Reads the PIN of a token from SWARMKEEP_PIN_FILE or SWARMKEEP_PIN.
 * @throws SwarmkeepError `pin-missing`, `pin-empty`, `pin-garbled`, `pin-exposed`, and file errors
 */
export async function readPin(sources: PassphraseSources = {}): Promise<string> {
  return usable(PIN, (await readSecret(PIN, sources)).meant);
}

/**
 * Reads the passphrase of a file with a key to import from the file given by the caller, from that of SWARMKEEP_KEY_PASSPHRASE_FILE, or
 * from SWARMKEEP_KEY_PASSPHRASE.
 * @throws SwarmkeepError `key-passphrase-missing`, `key-passphrase-exposed`, and file errors
 */
export async function readKeyPassphrase(sources: PassphraseSources = {}): Promise<string> {
  return usable(KEY_PASSPHRASE, (await readSecret(KEY_PASSPHRASE, sources)).meant);
}

/**
 * Reads the password of a PKCS#12 file from the file given by the caller, from that of SWARMKEEP_PKCS12_PASSWORD_FILE, or
 * from SWARMKEEP_PKCS12_PASSWORD.
 * @throws SwarmkeepError `pkcs12-password-missing`, `pkcs12-password-exposed`, and file errors
 */
export async function readPkcs12Password(sources: PassphraseSources = {}): Promise<string> {
  return usable(PKCS12_PASSWORD, (await readSecret(PKCS12_PASSWORD, sources)).meant);
}

/** Returns the file of that password which the environment names, or `fallback` if the environment gives no password. */
export function pkcs12PasswordFileOr(fallback: string | undefined): string | undefined {
  const { fileVariable, variable } = PKCS12_PASSWORD;
  return process.env[fileVariable] || (process.env[variable] === undefined ? fallback : undefined);
}

/**
 * Reads the password of a TPM's hierarchy; undefined if none is given, since most TPMs have none.
 * @throws SwarmkeepError `tpm-password-exposed`, `tpm-password-empty`, `tpm-password-garbled`, and file errors
 */
export async function readTpmPassword(hierarchy: "owner" | "endorsement"): Promise<string | undefined> {
  const secret = hierarchy === "owner" ? TPM_OWNER_PASSWORD : TPM_ENDORSEMENT_PASSWORD;
  if (!process.env[secret.fileVariable] && !process.env[secret.variable]) return undefined;
  return usable(secret, (await readSecret(secret, {})).meant);
}

/**
 * A secret in its normalised form, and as earlier versions read it: a file without one final newline, a variable
 * unchanged.
 */
interface Readings {
  readonly meant: string;
  readonly former: string;
}

async function readSecret(
  { name, code, variable, fileVariable, meant }: Secret,
  { file: given, environment = process.env }: PassphraseSources,
): Promise<Readings> {
  // Shells and unit files unset a variable by setting it to the empty string.
  const file = given ?? (environment[fileVariable] || undefined);
  if (file !== undefined) {
    const content = await secretFile(file, { code, variable }, environment["CREDENTIALS_DIRECTORY"]);
    return { meant: meant(decodeText(content)), former: formerReading(content) };
  }
  const text = environment[variable];
  if (text !== undefined) return { meant: meant(text), former: text };
  throw new SwarmkeepError(`no ${name} was given`, {
    kind: "usage",
    code: `${code}-missing`,
    advice: `Set ${fileVariable} to the path of a file that only you can read, or ${variable} to the ${name}.`,
  });
}

function usable({ name, code }: Secret, secret: string): string {
  if (secret === "") {
    throw new SwarmkeepError(`the ${name} is empty`, {
      kind: "usage",
      code: `${code}-empty`,
      advice: "Use at least one character, and preferably a long random value.",
    });
  }
  // Reject invalid encodings. Every invalid byte decodes to U+FFFD, so the secret would differ from the same text in
  // UTF-8.
  if (secret.includes(GARBLED)) {
    throw new SwarmkeepError(`the ${name} is not encoded in UTF-8`, {
      kind: "usage",
      code: `${code}-garbled`,
      advice: "Save its file in UTF-8, which is not the default of older Windows editors.",
    });
  }
  return secret;
}

/** @param credentials folder of systemd's LoadCredential */
async function secretFile(
  path: string,
  { code, variable }: Pick<Secret, "code" | "variable">,
  credentials: string | undefined,
): Promise<Uint8Array> {
  const { mode, uid, gid } = await stat(path).catch((error: unknown) => {
    throw fileError(path, error);
  });
  // systemd gives the unit's user access by an access list, whose mask appears in the mode as read permission of the
  // group.
  const isCredential = credentials !== undefined && dirname(resolve(path)) === resolve(credentials);
  const isReadOnly = (mode & 0o077) !== 0 && (await isOnReadOnlyMount(path));
  // Kubernetes gives a Secret to root and the pod's fsGroup.
  const isMounted = isReadOnly && uid === 0 && isOwnGroup(gid);
  if (process.platform !== "win32" && (mode & (isCredential || isMounted ? 0o037 : 0o077)) !== 0) {
    throw new SwarmkeepError(`${path} can be read or changed by other users (mode ${(mode & 0o777).toString(8)})`, {
      kind: "environment",
      code: `${code}-exposed`,
      advice: isReadOnly
        ? `Mount it with mode 0400, or for root and a group of this user with 0440 (in Kubernetes: defaultMode and fsGroup). Or set ${variable} instead.`
        : `Run: chmod 600 ${shellWord(path)}`,
      details: { path, mode: mode & 0o777 },
    });
  }
  return readLimited(path, 4096);
}
