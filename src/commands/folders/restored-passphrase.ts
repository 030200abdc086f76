/** Decides the passphrase of a restored folder, for a backup that contains the one which the folder had. */
import { existsSync } from "node:fs";
import { isAbsolute, join, relative, resolve } from "node:path";

import { writeIfAbsent } from "../../base/runtime/atomic-file.js";
import { PASSPHRASE_FILE_VARIABLE, hasPassphrase, readPassphrase } from "../../base/runtime/passphrase.js";
import type { GlobalOptions } from "../../terminal/command.js";
import { typedPassphrase } from "../../terminal/typed-passphrase.js";
import { ownTerminal } from "../shared/terminal.js";
import { changePassphrase } from "./passphrase-change.js";

/** The passphrase that this machine has for the folder, or the missing file that gets the one of the backup. */
export type PassphraseChoice = { readonly read: (draft: string) => Promise<string> } | { readonly file: string };

export type RestoredPassphrase = {
  /** Whether the folder was sealed again, under the passphrase that this machine has. */
  readonly resealed: boolean;
  /** The file to which the passphrase of the backup was written. */
  readonly passphraseFile: string | undefined;
};

/** Follows the sources of every command. If there is none and no terminal, the file is `FOLDER.passphrase`. */
export function passphraseChoice({ passphraseFile, named }: GlobalOptions, folder: string): PassphraseChoice {
  const given =
    passphraseFile ??
    (process.env[PASSPHRASE_FILE_VARIABLE] || undefined) ??
    (hasPassphrase() ? undefined : named?.passphraseFile);
  if (given === undefined && hasPassphrase()) return { read: (draft) => readPassphrase({}, draft) };
  if (given === undefined && ownTerminal().ask !== undefined) {
    const typed = async () => ({ SWARMKEEP_PASSPHRASE: await typedPassphrase(folder, true) });
    return { read: async (draft) => readPassphrase({ environment: await typed() }, draft) };
  }
  const file = given ?? `${resolve(folder)}.passphrase`;
  return existsSync(file) ? { read: (draft) => readPassphrase({ file }, draft) } : { file: resolve(file) };
}

/**
 * Makes the unpacked folder open with the chosen passphrase, before it takes the place of `folder`.
 * @param had the passphrase in the backup
 * @throws SwarmkeepError as `changePassphrase`, and errors of passphrases and files
 */
export async function settlePassphrase(
  { draft, folder }: { readonly draft: string; readonly folder: string },
  had: string,
  choice: PassphraseChoice,
): Promise<RestoredPassphrase> {
  if ("file" in choice) {
    const inner = relative(folder, choice.file);
    await writeIfAbsent(inner.startsWith("..") || isAbsolute(inner) ? choice.file : join(draft, inner), `${had}\n`);
    return { resealed: false, passphraseFile: choice.file };
  }
  const next = await choice.read(draft);
  if (next !== had) await changePassphrase(draft, { old: async () => had, next });
  return { resealed: next !== had, passphraseFile: undefined };
}
