/** Channel keys in the registrar's commands and daemons. */
import { Option } from "commander";

import { readPassphrase } from "../../../base/runtime/passphrase.js";
import type { CommandContext } from "../../../cli/shared/command.js";
import {
  type KeyEvent,
  checkKeys,
  keyFolderOf,
  textOf,
  uncheckedEvent,
} from "../../client/registrar/channel-keys/service.js";
import type { RegistrarFolder } from "../../client/registrar/registrar-folder.js";
import { warn } from "./named-devices.js";

export interface DeliveryOptions {
  readonly devicePassphraseFile?: string;
}

export function devicePassphraseOption(): Option {
  return new Option(
    "--device-passphrase-file <file>",
    "passphrase of deliveries that have their own; the channel keys of a new validator derive from them",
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
