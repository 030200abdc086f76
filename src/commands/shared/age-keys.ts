/** Options and prompts for the age keys of files that have to open without this machine, such as backups. */
import { ReadStream, isatty } from "node:tty";

import { Option } from "commander";

import {
  type AgeKey,
  type AgeKeySource,
  type AgeLock,
  checkedRecipient,
  parseIdentities,
  readIdentityFile,
} from "../../base/runtime/age.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { type Keyboard, typedPassphrase } from "../../terminal/typed-passphrase.js";
import { type Terminal, ownTerminal } from "./terminal.js";

export const RECIPIENT_VARIABLE = "SWARMKEEP_BACKUP_RECIPIENT";
export const IDENTITY_VARIABLE = "SWARMKEEP_BACKUP_IDENTITY";
export const IDENTITY_FILE_VARIABLE = "SWARMKEEP_BACKUP_IDENTITY_FILE";

/** A thief of the file can guess without limit. Five random words meet both bounds. */
const MINIMUM_LENGTH = 20;
const MINIMUM_DISTINCT = 10;

export interface RecipientOption {
  readonly recipient?: string | undefined;
}

export interface IdentityOption {
  readonly identityFile?: string | undefined;
}

/** A person at a terminal. */
export interface Person extends Terminal {
  /** Reads a passphrase without echo; a new one twice. Undefined without a terminal. */
  readonly askHidden: ((name: string, isNew: boolean) => Promise<string>) | undefined;
}

/** @param isInputTaken whether the standard input has data, so that keys are read from the standard error's terminal */
export function ownPerson(isInputTaken = false): Person {
  const terminal = ownTerminal();
  if (terminal.ask !== undefined) return { ...terminal, askHidden: (name, isNew) => typedPassphrase(name, isNew) };
  if (!isInputTaken || !isatty(2)) return { ...terminal, askHidden: undefined };
  return {
    ...terminal,
    async askHidden(name, isNew) {
      const input = new ReadStream(2);
      const keyboard: Keyboard = { input, write: terminal.write };
      return typedPassphrase(name, isNew, keyboard).finally(() => input.unref());
    },
  };
}

/** @param what such as "the backup" */
export function recipientOption(what: string): Option {
  return new Option(
    "--recipient <key>",
    `public key of age (age1...) to which ${what} is encrypted; or ${RECIPIENT_VARIABLE}. Keep its private key on another machine`,
  );
}

export function identityOption(what: string): Option {
  return new Option("--identity-file <file>", `private key of age that opens ${what}; or ${IDENTITY_FILE_VARIABLE}`);
}

/** Returns the recipient of the option, else of the environment. @throws SwarmkeepError `bad-age-recipient` */
export async function givenRecipient({ recipient }: RecipientOption): Promise<string | undefined> {
  const given = recipient ?? (process.env[RECIPIENT_VARIABLE] || undefined);
  return given === undefined ? undefined : checkedRecipient(given);
}

/**
 * Asks for a recipient or a new passphrase. Returns undefined without a terminal.
 * @param what such as "the backup"
 * @throws SwarmkeepError `bad-age-recipient`, `passphrase-weak`, and errors of `typedPassphrase`
 */
export async function askedLock(what: string, { ask, askHidden, write } = ownPerson()): Promise<AgeLock | undefined> {
  if (ask === undefined || askHidden === undefined) return undefined;
  write(`Choose the key for ${what}. On another machine, \`age-keygen -o backup.key\` makes one.\n`);
  const answer = (await ask("Its public key (age1...), or Enter to type a passphrase instead: ")).trim();
  if (answer !== "") return { recipients: [await checkedRecipient(answer)] };
  const passphrase = await askHidden(what, true);
  if (passphrase.trim().length >= MINIMUM_LENGTH && new Set(passphrase).size >= MINIMUM_DISTINCT) return { passphrase };
  throw new SwarmkeepError(`the passphrase for ${what} is too easy to guess`, {
    kind: "usage",
    code: "passphrase-weak",
    advice: `Use five random words or more: at least ${MINIMUM_LENGTH} characters, ${MINIMUM_DISTINCT} of them different.`,
  });
}

/**
 * Returns the source of the key that opens `name`: the option or the environment for a private key, and the terminal
 * for a passphrase. The source throws `identity-missing`, `bad-age-identity`, and file errors.
 */
export function keySource({ identityFile }: IdentityOption, name: string, { askHidden } = ownPerson()): AgeKeySource {
  const file = identityFile ?? (process.env[IDENTITY_FILE_VARIABLE] || undefined);
  const text = process.env[IDENTITY_VARIABLE] || undefined;
  const read: AgeKeySource = async (needed) => {
    if (needed === "identity" && file !== undefined) return readIdentityFile(file);
    if (needed === "identity" && text !== undefined) return parseIdentities(text, IDENTITY_VARIABLE);
    if (needed === "passphrase" && askHidden !== undefined) return { passphrase: await askHidden(name, false) };
    const lock = needed === "identity" ? "to an age recipient" : "under a typed passphrase";
    throw new SwarmkeepError(`${name} is encrypted ${lock}, and nothing was given that opens it`, {
      kind: "usage",
      code: "identity-missing",
      advice: `Give the recipient's private key with --identity-file or ${IDENTITY_FILE_VARIABLE}. Type a passphrase at a terminal.`,
    });
  };
  // The file may be a pipe, and nobody should type twice.
  const keys: Partial<Record<string, Promise<AgeKey>>> = {};
  return (needed) => (keys[needed] ??= read(needed));
}
