/** Channel keys in the registrar's commands and daemons. */
import { Option } from "commander";

import { readPassphrase } from "../../base/runtime/passphrase.js";
import type { CommandContext } from "../../terminal/command.js";
import { type KeyEvent, checkKeys, keyFolderOf, textOf, uncheckedEvent } from "../../fleet/channel-keys/service.js";
import type { RegistrarFolder } from "../../fleet/registrar-folder.js";
import { warn } from "../shared/warning.js";

export interface DeliveryOptions {
  readonly devicePassphraseFile?: string;
}

export function devicePassphraseOption(): Option {
  return new Option(
    "--device-passphrase-file <file>",
    "the deliveries' passphrase, if it differs from the folder's; needed to derive channel keys for a new validator",
  );
}

/** Returns the passphrases that may open deliveries. */
export async function passphrasesOf(
  context: CommandContext,
  { folder }: RegistrarFolder,
  { devicePassphraseFile: file }: DeliveryOptions,
): Promise<string[]> {
  return [...(file === undefined ? [] : [await readPassphrase({ file })]), await context.passphrase(folder.path)];
}

export function printKeyEvent(context: CommandContext, event: KeyEvent): void {
  if ("remedy" in event && context.globals.json !== true) warn(context, textOf(event));
  else context.print(event, `keys         ${event.message}`);
}

export async function warnOfMissingKeys(context: CommandContext, registrar: RegistrarFolder): Promise<void> {
  const problems = await checkKeys(keyFolderOf(registrar)).then(
    ({ shortages, unread }) => [...shortages, ...unread.map(uncheckedEvent)],
    (error: unknown) => [uncheckedEvent(error)],
  );
  for (const problem of problems) warn(context, textOf(problem));
}
